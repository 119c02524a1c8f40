import ConcordBytes
import ConcordModel
import ConcordReplica
import ConcordState

/// A single watch: a cursor into the event history that every member keeps. It advances only when its channel has
/// buffer space, so a slow watcher does not affect the others.
final class WatchStream<Encoder: WatchEncoder> {
    /// The listing or batch that is being sent.
    private enum Sending {
        case listing(Listing)
        case batch(WatchBatch)
        /// A batch that was released halfway, and is encoded again once the channel has room.
        case released(through: Revision)
    }

    private final class Listing {
        var rest: WatchListing
        var nodes: StateCopy<StateMachine>?
        init(_ rest: WatchListing) { self.rest = rest }
    }

    let group: WatchGroup<Encoder>
    /// Where the group lists this stream; `nil` once it has left.
    var position: Int?
    /// Like the group, the watcher holds this stream until the hub removes it.
    let watcher: Watcher<Encoder>
    /// All changes up to this revision have been written to the output buffer. The current batch begins after it.
    private(set) var revision: Revision
    private var sending: Sending?
    /// For a topic, the offset of the next message to send, which is the cursor instead of `revision`.
    private(set) var offset: UInt64?
    private var partsSent: UInt32 = 0
    /// The last revision that those parts hold whole.
    private var partsRevision = Revision.zero
    /// How often the current batch may still be released.
    private var releasesLeft = WatchLimits.releasesMax
    /// Whether the client has taken its last batch of several parts without a release.
    private var hasKeptUp = false
    /// Whether the subject may have changed since `revision`. If false, the watcher is up to date with this member.
    private(set) var isBehind = true

    init(_ group: WatchGroup<Encoder>, _ start: WatchStart, of watcher: Watcher<Encoder>) {
        self.group = group
        self.watcher = watcher
        revision = start.revision
        offset = start.offset
        sending = start.listing.map { .listing(Listing($0)) }
    }

    /// Whether the stream lags and does not wait for the worker.
    var canAdvance: Bool {
        if case .batch(let batch) = sending { batch.parts != nil } else { isBehind }
    }

    /// Where a client can resume, also in the middle of a batch.
    var sentRevision: Revision { max(revision, partsRevision) }

    /// The batch that the stream is sending, or waits for.
    var batch: WatchBatch? {
        if case .batch(let batch) = sending { batch } else { nil }
    }

    /// Whether the batch could be encoded again.
    func canRelease(_ state: StateMachine) -> Bool {
        releasesLeft > 0 && (group.sendsState || revision.next >= state.historyFloor)
    }

    func releaseBatch() {
        guard let through = batch?.through else { return }
        releasesLeft -= 1
        hasKeptUp = false
        sending = partsSent == 0 ? nil : .released(through: through)
    }

    /// Records that the subject changed after `revision`. An up-to-date watcher first skips ahead to that revision.
    func wake(since revision: Revision) {
        if !isBehind, sending == nil, watcher.channel.output.isEmpty { watcher.hasCaughtUp = true }
        skip(to: revision)
        isBehind = true
    }

    /// Advances an up-to-date watcher past revisions that did not affect its subject.
    func skip(to revision: Revision) {
        if !isBehind { self.revision = max(self.revision, revision) }
    }

    /// Captures all pending events in a batch, so that compaction cannot discard them.
    /// - Parameter since: where this turn's changes begin. A stream that is further behind gets only one scan.
    /// - Returns: false if some have already been compacted.
    func captureEvents(
        since: Revision, _ state: StateMachine, _ budget: BatchBudget, bytesMax: Int, _ jobs: WatchJobs<Encoder>
    ) -> Bool {
        guard isBehind, sending == nil, offset == nil, !group.sendsState else { return true }
        // Without budget, the watcher keeps reading from the history and may find it compacted.
        if budget.usedBytes >= bytesMax, group.cachedBatch(after: revision, state, isWhole: true) == nil { return true }
        let batch =
            revision >= since
            ? group.wholeBatch(after: revision, state, jobs) : group.batch(after: revision, state, isWhole: true, jobs)
        guard let batch else { return false }
        batch.charge(to: budget)
        releasesLeft = 0
        sending = .batch(batch)
        return true
    }

    /// Gives a listing that needs further turns a copy of the nodes. Without one, or once it is revoked, each page has to
    /// undo the changes since the start, and the history must reach back to them.
    func keepNodes(of state: StateMachine, _ gateway: Gateway) {
        guard case .listing(let listing) = sending, !listing.rest.isComplete, listing.rest.revision == state.revision
        else { return }
        listing.nodes = gateway.copy(state.nodesOnly, of: state, .nodes, for: watcher.channel)
    }

    func endListing() {
        guard case .listing(let listing) = sending else { return }
        sending = nil
        listing.nodes?.end()
    }

    enum Step {
        /// Empty if no event matched, or if the worker has yet to encode them.
        case bytes([UInt8])
        case end(WatchEnd)
    }

    /// Returns the next part of the stream.
    func advance(_ state: StateMachine, _ jobs: WatchJobs<Encoder>, _ gateway: Gateway) -> Step {
        if let offset {
            let batch = group.messages(from: offset, state)
            self.offset = batch.next
            revision = batch.revision
            isBehind = batch.hasMore
            return batch.end.map(Step.end) ?? .bytes(batch.bytes)
        }
        switch sending {
        case .listing(let listing):
            guard !listing.rest.isComplete else {
                endListing()
                return .bytes(group.encoder.encode(.synced(revision)))
            }
            let nodes = listing.rest.next(
                in: listing.nodes?.content ?? state, nodesMax: WatchLimits.eventsPerStep,
                bytesMax: watcher.channel.streamBytes, for: gateway.identify(watcher.principal, in: state))
            return nodes.map { .bytes(group.encoder.encode(.initial($0))) } ?? .end(.compacted)
        case .batch(let batch): return send(batch, state, gateway)
        case .released(let through):
            return send(group.batch(after: revision, through: through, state, jobs, urgency: urgency), state, gateway)
        case nil:
            return send(group.batch(after: revision, state, isWhole: false, jobs, urgency: urgency), state, gateway)
        }
    }

    private var urgency: WatchUrgency {
        if hasKeptUp { return .keptUp }
        let earlier = watcher.channel.share.user?.firstBatch
        return earlier == nil || earlier?.parts != nil ? .firstOfUser : .ordinary
    }

    private func send(_ batch: WatchBatch?, _ state: StateMachine, _ gateway: Gateway) -> Step {
        guard let batch, !batch.isLost else { return .end(.compacted) }
        if batch.parts == nil, batch.urgency == .firstOfUser { watcher.channel.share.user?.firstBatch = batch }
        guard let part = next(of: batch, state) else { return .bytes([]) }
        guard !part.secrets.isEmpty else { return .bytes(part.bytes) }
        let caller = gateway.identify(watcher.principal, in: state)
        let hidden = part.secrets.filter { !caller.mayRead($0.key, under: $0.acls) }
        return .bytes(hidden.isEmpty ? part.bytes : group.encoder.hide(hidden, in: part.bytes))
    }

    private func next(of batch: WatchBatch, _ state: StateMachine) -> WatchPart? {
        sending = .batch(batch)
        guard let parts = batch.parts, let through = batch.through else { return nil }
        let part = Int(partsSent)
        if part + 1 < parts.count {
            partsSent += 1
            partsRevision = Revision(parts[part + 1].revision.rawValue - 1)
        } else {
            partsSent = 0
            if parts.count > 1, releasesLeft == WatchLimits.releasesMax { hasKeptUp = true }
            releasesLeft = WatchLimits.releasesMax
            sending = nil
            revision = through
            isBehind = revision < (group.sendsState ? group.changedAt : state.revision)
        }
        return part < parts.count ? parts[part] : nil
    }
}

/// The watches of one channel.
final class Watcher<Encoder: WatchEncoder> {
    let channel: Channel
    let principal: Principal
    var streams: [WatchStream<Encoder>] = [] {
        didSet { progressMilliseconds = streams.lazy.map { $0.group.progressMilliseconds }.min() ?? 0 }
    }
    /// The shortest interval that a watch asks for. It is stored because every watcher is checked ten times a second.
    private(set) var progressMilliseconds: UInt64 = 0
    /// Whether the watcher is in the hub's queue.
    var isReady = false
    /// Whether the watcher has been notified that there is currently no leader.
    var hasReportedOutage = false
    /// The version of the tokens and roles that allows all its watches, and until when on the cluster clock.
    var allowed: (version: UInt128, until: UInt64) = (0, 0)
    /// Whether the watcher waits in the hub for a check of its rights.
    var isInDoubt = false
    /// Whether the client has ever waited for the next change with nothing left to read.
    var hasCaughtUp = false
    /// Since when it has been waiting for memory for responses.
    var pausedSince: UInt64?

    init(_ channel: Channel, _ principal: Principal) {
        self.channel = channel
        self.principal = principal
    }

    var hasRoom: Bool { channel.output.count < channel.streamBytes }

    /// Whether the client has read everything, and waits for the worker.
    var isStarving: Bool {
        channel.output.isEmpty && streams.contains { $0.batch != nil && !$0.canAdvance }
    }

    /// The watches that can advance. Those that lag the most come first, so that a busy watch cannot starve the others.
    var laggingStreams: [WatchStream<Encoder>] {
        streams.count == 1 && streams[0].canAdvance
            ? streams : streams.filter { $0.canAdvance }.sorted { $0.revision < $1.revision }
    }
}
