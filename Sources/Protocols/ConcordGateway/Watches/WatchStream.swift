internal import ConcordBytes
internal import ConcordEndpoints
internal import ConcordHTTP
internal import ConcordModel
internal import ConcordReplica

/// Watch output that is encoded once and shared by all watchers of a group that are at the same revision.
final class WatchBatch {
    /// The revision at which the batch starts (exclusive).
    let after: Revision
    /// The revision at which the batch ends (inclusive).
    let through: Revision
    /// HTTP body chunks of up to about 1 MiB each.
    let parts: [[UInt8]]
    private var budget: CaptureBudget?

    init(after: Revision, through: Revision, lines: [[UInt8]]) {
        self.after = after
        self.through = through
        parts = lines.map { lines in
            var writer = ByteWriter(capacity: lines.count + 16)
            writer.writeChunk(lines)
            return writer.bytes
        }
    }

    deinit { budget?.usedBytes -= bytesCount }

    private var bytesCount: Int { parts.reduce(0) { $0 + $1.count } }

    /// Counts this batch against `budget` until it is released.
    func charge(to budget: CaptureBudget) {
        guard self.budget == nil else { return }
        self.budget = budget
        budget.usedBytes += bytesCount
    }
}

/// The memory held by batches that watchers captured ahead of compaction.
package final class CaptureBudget {
    package var usedBytes = 0

    var isExhausted: Bool { usedBytes >= ServerLimits.capturedEventBytesMax }
}

/// The connections that watch the same subject with the same options.
final class WatchGroup {
    let watched: WatchedSubject
    private(set) var watchers: [(connection: ClientConnection, stream: WatchStream)] = []
    /// The most recent batch, cached because most watchers are at the same revision.
    private var latest: WatchBatch?
    private var latestMessages: MessageBatch?

    init(_ watched: WatchedSubject) {
        self.watched = watched
    }

    func append(_ stream: WatchStream, of connection: ClientConnection) { watchers.append((connection, stream)) }

    func remove(_ stream: WatchStream) {
        guard let position = watchers.lastIndex(where: { $0.stream === stream }) else { return }
        watchers.swapAt(position, watchers.count - 1)
        watchers.removeLast()
    }

    /// Returns the changes after `revision`.
    /// - Parameter isWhole: whether to return all changes, ignoring the per-turn limits.
    /// - Returns: `nil` if the revision has been compacted.
    func batch(after revision: Revision, _ replica: Replica, isWhole: Bool) -> WatchBatch? {
        if let cached = cachedBatch(after: revision, replica, isWhole: isWhole) { return cached }
        let batch: WatchBatch
        switch watched.content {
        case .state(let query):
            var writer = ByteWriter()
            WatchLines.state(replica.watchedState(query), of: watched, revision: replica.revision, into: &writer)
            batch = WatchBatch(after: revision, through: replica.revision, lines: [writer.bytes])
        case .events(let withValues):
            let limit = isWhole ? Int.max : ServerLimits.watchedEventsPerTurn
            let bytesMax = isWhole || !withValues ? Int.max : ServerLimits.streamOutputBytes
            guard
                case .events(let events, let through) = replica.events(
                    of: watched.subject, after: revision, limit: limit, bytesMax: bytesMax)
            else { return nil }
            batch = WatchBatch(
                after: revision, through: through,
                lines: WatchLines.events(events, withValues: withValues, id: watched.id))
        }
        latest = batch
        return batch
    }

    /// Returns the most recent batch if it serves a watcher at `revision`.
    func cachedBatch(after revision: Revision, _ replica: Replica, isWhole: Bool) -> WatchBatch? {
        guard let latest else { return nil }
        let isCurrent = latest.through == replica.revision
        // A state line does not depend on the watcher's previous revision, so all watchers can share it.
        if case .state = watched.content { return isCurrent ? latest : nil }
        // An older batch must at least advance the watcher, which would otherwise ask for it forever.
        return latest.after == revision && (isCurrent || !isWhole && latest.through > revision) ? latest : nil
    }

    /// Returns the messages of the watched topic from `offset` on.
    func messages(from offset: UInt64, _ replica: Replica) -> MessageBatch {
        if let latestMessages, latestMessages.from == offset, latestMessages.revision == replica.revision {
            return latestMessages
        }
        let batch = MessageBatch(
            of: watched.subject.key, from: offset, limit: ServerLimits.watchedEventsPerTurn,
            bytesMax: ServerLimits.streamOutputBytes, replica)
        latestMessages = batch
        return batch
    }

    var hasBatch: Bool { latest != nil || latestMessages != nil }

    /// Releases the cached batch.
    func forgetBatch() { (latest, latestMessages) = (nil, nil) }
}

/// A single watch: a cursor into the event history that every member keeps. It advances only when its connection has
/// buffer space, so a slow watcher does not affect the others.
final class WatchStream {
    /// The listing or batch that is being sent.
    private enum Sending {
        case listing(Listing)
        case batch(WatchBatch)
    }

    private final class Listing {
        var rest: WatchListing
        init(_ rest: WatchListing) { self.rest = rest }
    }

    let group: WatchGroup
    /// All changes up to this revision have been written to the output buffer.
    private(set) var revision: Revision
    private var sending: Sending?
    /// For a topic, the offset of the next message to send, which is the cursor instead of `revision`.
    private(set) var offset: UInt64?
    private var partsSent: UInt32 = 0
    /// Whether the subject may have changed since `revision`. If false, the watcher is up to date with this member.
    private(set) var isBehind = true
    /// Whether the watcher has been notified that there is currently no leader.
    var hasReportedOutage = false

    init(_ group: WatchGroup, _ start: WatchStart) {
        self.group = group
        revision = start.revision
        offset = start.offset
        sending = start.listing.map { .listing(Listing($0)) }
    }

    /// Records that the subject changed after `revision`. An up-to-date watcher first skips ahead to that revision.
    func wake(since revision: Revision) {
        skip(to: revision)
        isBehind = true
    }

    /// Advances an up-to-date watcher past revisions that did not affect its subject.
    func skip(to revision: Revision) {
        if !isBehind { self.revision = max(self.revision, revision) }
    }

    /// Captures all pending events in a batch, so that compaction cannot discard them.
    /// - Returns: false if some have already been compacted.
    func captureEvents(_ replica: Replica, _ budget: CaptureBudget) -> Bool {
        guard isBehind, sending == nil, offset == nil else { return true }
        // Without budget, the watcher keeps reading from the history and may find it compacted.
        if budget.isExhausted, group.cachedBatch(after: revision, replica, isWhole: true) == nil { return true }
        guard let batch = group.batch(after: revision, replica, isWhole: true) else { return false }
        batch.charge(to: budget)
        sending = .batch(batch)
        return true
    }

    enum Step {
        /// The bytes to send. Empty if no event matched.
        case lines([UInt8])
        case end(WatchLines.End)
    }

    /// Returns the next part of the stream.
    func advance(_ replica: Replica) -> Step {
        if let offset {
            let batch = group.messages(from: offset, replica)
            (self.offset, revision, isBehind) = (batch.next, batch.revision, batch.hasMore)
            return batch.end.map(Step.end) ?? .lines(batch.chunk)
        }
        switch sending {
        case .listing(let listing): return .lines(next(of: listing))
        case .batch(let batch): return .lines(next(of: batch, replica))
        case nil:
            guard let batch = group.batch(after: revision, replica, isWhole: false) else { return .end(.compacted) }
            return .lines(next(of: batch, replica))
        }
    }

    private func next(of batch: WatchBatch, _ replica: Replica) -> [UInt8] {
        let part = Int(partsSent)
        if part + 1 < batch.parts.count {
            partsSent += 1
            sending = .batch(batch)
        } else {
            partsSent = 0
            sending = nil
            revision = batch.through
            isBehind = revision < replica.revision
        }
        return part < batch.parts.count ? batch.parts[part] : []
    }

    private func next(of listing: Listing) -> [UInt8] {
        guard case .events(let withValues) = group.watched.content else { return [] }
        let id = group.watched.id
        var lines = ByteWriter()
        if let nodes = listing.rest.next(
            nodesMax: ServerLimits.watchedEventsPerTurn, bytesMax: ServerLimits.streamOutputBytes)
        {
            for node in nodes { WatchLines.initial(node, withValue: withValues, id: id, into: &lines) }
        } else {
            WatchLines.synced(revision, id: id, into: &lines)
            sending = nil
        }
        var writer = ByteWriter()
        writer.writeChunk(lines.bytes)
        return writer.bytes
    }
}

/// The watches of one connection. The common case of a single watch avoids allocating an array.
enum WatchedStreams {
    case none
    case one(WatchStream)
    case several([WatchStream])

    init(_ streams: [WatchStream]) {
        switch streams.count {
        case 0: self = .none
        case 1: self = .one(streams[0])
        default: self = .several(streams)
        }
    }

    var isEmpty: Bool { if case .none = self { true } else { false } }

    var all: [WatchStream] {
        switch self {
        case .none: []
        case .one(let stream): [stream]
        case .several(let streams): streams
        }
    }

    var hasBehind: Bool { contains(where: \.isBehind) }

    /// Visits the watches that lag, until `body` returns false. Those that lag the most come first, so that a busy
    /// watch cannot starve the others on its connection.
    func forEachBehind(_ body: (WatchStream) -> Bool) {
        switch self {
        case .none: break
        case .one(let stream): if stream.isBehind { _ = body(stream) }
        case .several(let streams): _ = streams.filter(\.isBehind).sorted { $0.revision < $1.revision }.allSatisfy(body)
        }
    }

    func contains(where matches: (WatchStream) -> Bool) -> Bool {
        switch self {
        case .none: false
        case .one(let stream): matches(stream)
        case .several(let streams): streams.contains(where: matches)
        }
    }

    func forEach(_ body: (WatchStream) -> Void) {
        switch self {
        case .none: break
        case .one(let stream): body(stream)
        case .several(let streams): streams.forEach(body)
        }
    }
}
