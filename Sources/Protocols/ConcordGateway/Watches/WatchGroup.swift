import ConcordModel
import ConcordState

/// Watch output that is encoded once and shared by all watchers of a group that are at the same revision.
final class WatchBatch {
    /// The revision at which the batch starts (exclusive).
    let after: Revision
    /// The revision at which the batch ends (inclusive). For a state, it is `nil` until a job has copied one.
    var through: Revision?
    /// `nil` until the worker has encoded them.
    var parts: [WatchPart]?
    /// Whether the revisions were compacted before the worker got to them.
    var isLost = false
    var urgency = WatchUrgency.captured
    private var budget: BatchBudget?

    init(after: Revision, through: Revision?, parts: [WatchPart]? = nil) {
        self.after = after
        self.through = through
        self.parts = parts
    }

    deinit { budget?.usedBytes -= bytesCount }

    private var bytesCount: Int { parts?.reduce(0) { $0 + $1.heldBytes } ?? 0 }

    /// Counts an encoded batch against `budget` until it is released.
    func charge(to budget: BatchBudget) {
        guard self.budget == nil, parts != nil else { return }
        self.budget = budget
        budget.usedBytes += bytesCount
    }

    /// Whether a stream loses nothing by waiting for this batch instead of ordering its own.
    func serves(_ wanted: WatchUrgency) -> Bool { parts != nil || urgency <= wanted }

    func isCharged(to budget: BatchBudget) -> Bool { self.budget === budget }
    func bytes(in budget: BatchBudget) -> Int { isCharged(to: budget) ? bytesCount : 0 }
}

/// The memory of batches that slow watchers can keep from being released.
package final class BatchBudget {
    package var usedBytes = 0
}

/// The streams that watch the same subject with the same options.
final class WatchGroup<Encoder: WatchEncoder>: Hashable {
    let encoder: Encoder
    let number: Int
    let slot: Int
    let subject: WatchSubject
    let content: WatchContent
    let progressMilliseconds: UInt64
    private(set) var streams: [WatchStream<Encoder>] = []
    /// The subject has not changed after this revision.
    var changedAt: Revision
    /// The number of the last sweep that the group needs no more.
    var sweptBy = 0
    /// The most recent batch, cached because most watchers are at the same revision.
    private var latest: WatchBatch?
    private var latestMessages: MessageBatch?
    /// About the size of the batch that the loop has last encoded and cached.
    private(set) var cachedBytes = 0

    init(_ encoder: Encoder, number: Int, slot: Int, revision: Revision) {
        self.encoder = encoder
        self.number = number
        self.slot = slot
        subject = encoder.subject
        content = encoder.content
        progressMilliseconds = encoder.progressMilliseconds
        changedAt = revision
    }

    var sendsState: Bool { if case .state = content { true } else { false } }

    static func == (left: WatchGroup, right: WatchGroup) -> Bool { left.encoder == right.encoder }
    func hash(into hasher: inout Hasher) { hasher.combine(encoder) }

    func append(_ stream: WatchStream<Encoder>) {
        stream.position = streams.count
        streams.append(stream)
    }

    func remove(_ stream: WatchStream<Encoder>) {
        guard let position = stream.position.take(), let last = streams.popLast(), last !== stream else { return }
        last.position = position
        streams[position] = last
    }

    /// Returns the changes after `revision`. If they are too large for a turn, a job fills in the batch later.
    /// - Parameter isWhole: whether to return all changes, ignoring the limits of a step.
    /// - Returns: `nil` if the revision has been compacted.
    func batch(
        after revision: Revision, _ state: StateMachine, isWhole: Bool, _ jobs: WatchJobs<Encoder>,
        urgency: WatchUrgency = .captured
    ) -> WatchBatch? {
        if let cached = cachedBatch(after: revision, state, isWhole: isWhole), cached.serves(urgency) { return cached }
        guard case .events(let withValues) = content else {
            latest = jobs.encodeState(for: self)
            return latest
        }
        guard revision < state.revision else { return WatchBatch(after: revision, through: revision, parts: []) }
        guard revision.next >= state.historyFloor else { return nil }
        if let large = state.largeRevision(after: revision) {
            latest = jobs.encodeEvents(for: self, after: revision, through: large, state, urgency)
            return latest
        }
        let (events, through) = state.events(
            of: subject, after: revision, limit: isWhole ? .max : WatchLimits.eventsPerStep,
            bytesMax: isWhole ? .max : withValues ? OverloadLimits.streamOutputBytes : WatchLimits.passedBytesPerStep)
        let bytes = events.reduce(0) {
            $0 + OverloadLimits.itemBytes + $1.key.bytes.count + (withValues ? $1.value?.count ?? 0 : 0)
        }
        if bytes > OverloadLimits.inlineBytesMax {
            latest = jobs.encodeEvents(for: self, after: revision, through: through, state, urgency)
        } else {
            latest = WatchBatch(after: revision, through: through, parts: encoder.encode(events))
            cachedBytes = bytes
        }
        return latest
    }

    /// Returns a batch with the same parts as an earlier one, or `nil` if its revisions have been compacted.
    func batch(
        after revision: Revision, through: Revision, _ state: StateMachine, _ jobs: WatchJobs<Encoder>,
        urgency: WatchUrgency
    ) -> WatchBatch? {
        if let latest, latest.after == revision, latest.through == through, latest.serves(urgency) { return latest }
        if revision.next < state.historyFloor { return nil }
        latest = jobs.encodeEvents(for: self, after: revision, through: through, state, urgency)
        return latest
    }

    /// Like `batch`, but reaches the current revision, however many events must be scanned.
    func wholeBatch(after revision: Revision, _ state: StateMachine, _ jobs: WatchJobs<Encoder>) -> WatchBatch? {
        guard state.eventsCount(after: revision) ?? 0 > StateMachine.scannedEventsMax else {
            return batch(after: revision, state, isWhole: true, jobs)
        }
        latest =
            cachedBatch(after: revision, state, isWhole: true)
            ?? jobs.encodeEvents(for: self, after: revision, through: state.revision, state, .captured)
        return latest
    }

    /// Returns the most recent batch if it serves a watcher at `revision`.
    func cachedBatch(after revision: Revision, _ state: StateMachine, isWhole: Bool) -> WatchBatch? {
        guard let latest else { return nil }
        let through = latest.through ?? state.revision
        let isCurrent = through == state.revision
        // A state does not depend on the watcher's previous revision, so all watchers can share it.
        if sendsState { return isCurrent ? latest : nil }
        // An older batch must at least advance the watcher, which would otherwise ask for it forever.
        return latest.after == revision && (isCurrent || !isWhole && through > revision) ? latest : nil
    }

    /// Returns the messages of the watched topic from `offset` on.
    func messages(from offset: UInt64, _ state: StateMachine) -> MessageBatch {
        if let latestMessages, latestMessages.from == offset, latestMessages.revision == state.revision {
            return latestMessages
        }
        let batch = MessageBatch(for: encoder, from: offset, state)
        latestMessages = batch
        cachedBytes = batch.bytes.count
        return batch
    }

    var hasBatch: Bool { latest != nil || latestMessages != nil }

    /// Releases the cached batch, unless further watchers can still join it before it is encoded.
    func forgetBatch() {
        latestMessages = nil
        cachedBytes = 0
        if latest?.parts != nil { latest = nil }
    }
}
