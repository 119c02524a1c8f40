import ConcordGateway
import ConcordModel
import ConcordState

/// The changes whose watches have yet to fire. They are copied out of the history, which may compact them in the next
/// turn. The worker thread copies a large batch.
final class ChangeQueue {
    /// A batch in pieces, so that it is also freed over several turns.
    private struct Batch: Sendable {
        var pieces: [ArraySlice<ZNodeChange>]
        let eventsCount: Int

        init(after revision: Revision, eventsCount: Int, _ state: StateMachine) {
            let (all, size) = (state.znodeChanges(after: revision, limit: .max) ?? [], ZooKeeperLimits.workPerTurn)
            pieces = stride(from: 0, to: all.count, by: size).reversed().map { Array(all[$0...].prefix(size))[...] }
            self.eventsCount = eventsCount
        }
    }

    private let gateway: Gateway
    /// The changes up to this revision are in `batches`, or have been announced.
    private var revision = Revision.zero
    /// A batch is `nil` while the worker reads it.
    private var batches: [Batch?] = []
    private var firstBatch = 0
    private var eventsCount = 0
    private var jobsCount = 0
    /// Counts the times that the queue was cleared, which makes the running jobs obsolete.
    private var generation = 0

    init(_ gateway: Gateway) { self.gateway = gateway }

    var isEmpty: Bool { batches.isEmpty }

    /// Changes are announced in order, so the queue waits until the worker has filled its gaps.
    var canAnnounce: Bool { !batches.isEmpty && jobsCount == 0 }

    /// - Returns: false if some of the new changes are compacted, or if there are too many.
    func read(_ state: StateMachine) -> Bool {
        let (after, position) = (revision, batches.count)
        guard after < state.revision else { return true }
        guard let count = state.eventsCount(after: after), eventsCount + count <= ZooKeeperLimits.unannouncedChangesMax
        else { return false }
        revision = state.revision
        eventsCount += count
        batches.append(nil)
        guard count > ZooKeeperLimits.workPerTurn else {
            batches[position] = Batch(after: after, eventsCount: count, state)
            return true
        }
        jobsCount += 1
        gateway.offload {
            Batch(after: after, eventsCount: count, state)
        } then: { [self, generation] batch in
            guard generation == self.generation else { return gateway.discard(batch) }
            jobsCount -= 1
            batches[position] = batch
        }
        return true
    }

    func next() -> ZNodeChange? {
        while canAnnounce {
            guard firstBatch < batches.count else {
                skip(to: revision)
                break
            }
            if let last = batches[firstBatch]?.pieces.indices.last {
                if let change = batches[firstBatch]?.pieces[last].popFirst() { return change }
                batches[firstBatch]?.pieces.removeLast()
            } else {
                eventsCount -= batches[firstBatch]?.eventsCount ?? 0
                firstBatch += 1
            }
        }
        return nil
    }

    /// Forgets all changes up to `revision`.
    func skip(to revision: Revision) {
        self.revision = revision
        guard !batches.isEmpty else { return }
        if eventsCount > ZooKeeperLimits.workPerTurn { gateway.discard(batches) }
        batches = []
        (firstBatch, eventsCount, jobsCount) = (0, 0, 0)
        generation += 1
    }
}
