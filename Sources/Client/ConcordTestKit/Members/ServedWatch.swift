import ConcordBytes
import ConcordEndpoints
import ConcordHTTP
import ConcordModel
import ConcordReplica

/// Streams one watch. Unlike the server, it needs no flow control, so it catches up with the member in every turn.
final class ServedWatch {
    let exchange: Exchange
    private let watched: WatchedSubject
    /// The revision up to which everything has been sent, and the rest of the initial listing.
    private var cursor: WatchStart
    private var isNew = true
    private var lastProgress: UInt64
    private var leaderLastKnown: UInt64

    init(_ watched: WatchedSubject, _ start: WatchStart, on exchange: Exchange, now: UInt64) {
        self.watched = watched
        self.exchange = exchange
        cursor = start
        lastProgress = now
        leaderLastKnown = now
    }

    /// Sends what is new after a turn of the replica.
    /// - Returns: false if the watch has ended.
    func serve(_ replica: Replica, _ changes: ChangedSubjects?, now: UInt64) -> Bool {
        if cursor.isDiverged { return end(.diverged) }
        switch watched.content {
        case _ where cursor.offset != nil:
            if let reason = sendMessages(replica) { return end(reason) }
        case .events(let withValues):
            sendListing(withValues: withValues)
            guard sendEvents(replica, withValues: withValues) else { return end(.compacted) }
        case .state(let query):
            guard isNew || changes.map({ $0.subjects?.contains(watched.subject) ?? true }) == true else { break }
            send { WatchLines.state(replica.watchedState(query), of: watched, revision: replica.revision, into: &$0) }
        }
        isNew = false
        sendProgress(replica, now: now)
        return true
    }

    private func sendListing(withValues: Bool) {
        guard var listing = cursor.listing.take() else { return }
        while let nodes = listing.next(nodesMax: TestKitLimits.watchPartEvents, bytesMax: TestKitLimits.watchPartBytes)
        {
            send { for node in nodes { WatchLines.initial(node, withValue: withValues, id: watched.id, into: &$0) } }
        }
        send { WatchLines.synced(cursor.revision, id: watched.id, into: &$0) }
    }

    /// - Returns: false if the history no longer has the events.
    private func sendEvents(_ replica: Replica, withValues: Bool) -> Bool {
        while cursor.revision < replica.revision {
            let next = replica.events(
                of: watched.subject, after: cursor.revision, limit: TestKitLimits.watchPartEvents,
                bytesMax: TestKitLimits.watchPartBytes)
            guard case .events(let events, let through) = next else { return false }
            for lines in WatchLines.events(events, withValues: withValues, id: watched.id) {
                send { $0.writeRaw(lines) }
            }
            cursor.revision = through
        }
        return true
    }

    /// - Returns: the reason if the topic's stream cannot continue.
    private func sendMessages(_ replica: Replica) -> WatchLines.End? {
        if isNew { send { WatchLines.progress(cursor.revision, next: cursor.offset, into: &$0) } }
        while let offset = cursor.offset {
            let batch = MessageBatch(
                of: watched.subject.key, from: offset, limit: TestKitLimits.watchPartEvents,
                bytesMax: TestKitLimits.watchPartBytes, replica)
            (cursor.offset, cursor.revision) = (batch.next, batch.revision)
            if !batch.chunk.isEmpty { exchange.respond { $0.append(batch.chunk) } }
            if !batch.hasMore { return batch.end }
        }
        return nil
    }

    private func sendProgress(_ replica: Replica, now: UInt64) {
        if replica.hasLeader {
            leaderLastKnown = now
            guard now >= lastProgress + watched.progressMilliseconds else { return }
            lastProgress = now
            send { WatchLines.progress(replica.revision, next: cursor.offset, into: &$0) }
        } else if now >= leaderLastKnown + replica.outageMilliseconds {
            leaderLastKnown = now
            send { WatchLines.noLeader(into: &$0) }
        }
    }

    private func end(_ reason: WatchLines.End) -> Bool {
        send { WatchLines.end(reason, cursor.revision, next: cursor.offset, id: watched.id, into: &$0) }
        exchange.respond { $0.write { $0.endChunkedBody() } }
        return false
    }

    private func send(_ write: (inout ByteWriter) -> Void) {
        var lines = ByteWriter()
        write(&lines)
        if !lines.bytes.isEmpty { exchange.respond { $0.write { $0.writeChunk(lines.bytes) } } }
    }
}
