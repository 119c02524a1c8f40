internal import ConcordBytes
internal import ConcordEndpoints
internal import ConcordHTTP
internal import ConcordModel
internal import ConcordReplica

// Idle watches get periodic progress notifications, so a client can treat silence as a dead connection.

/// Schedules progress notifications for watchers.
struct WatchProgress {
    /// When the next notification is due.
    private(set) var nextAt: UInt64 = .max
    /// Whether a read barrier is in flight. Only a barrier can confirm that watchers have missed no events.
    var isBarrierPending = false
    var isConfirmed = false
    /// When this member lost its leader, or `nil` if it has one.
    var leaderlessSince: UInt64?

    mutating func expect(at time: UInt64) { nextAt = min(nextAt, time) }

    mutating func expectNothing() { nextAt = .max }
}

extension ClientConnections {
    /// The id of the internal read barrier request, which belongs to no connection.
    static let barrierRequest = RequestID(.max)

    /// Sends idle watchers the current revision, or notifies them that there is no leader.
    func sendProgress(_ replica: Replica, now: UInt64) {
        let outageMilliseconds = replica.outageMilliseconds
        if replica.hasLeader {
            watches.progress.leaderlessSince = nil
        } else if watches.progress.leaderlessSince == nil {
            watches.progress.leaderlessSince = now
            watches.progress.expect(at: now + outageMilliseconds)
        }
        guard now >= watches.progress.nextAt else { return }
        let isOutage = watches.progress.leaderlessSince.map { now >= $0 + outageMilliseconds } ?? false
        if !isOutage, !watches.progress.isConfirmed {
            watches.progress.expectNothing()
            watches.progress.expect(at: now + ServerLimits.progressRetryMilliseconds)
            guard !watches.progress.isBarrierPending, replica.hasLeader else { return }
            watches.progress.isBarrierPending = true
            submittedRequests.append(
                ReplicaRequest(
                    id: ClientConnections.barrierRequest, timeoutMilliseconds: 2000,
                    body: .read(.access(.barrier), .linearizable, minimum: .zero)))
            return
        }
        watches.progress.isConfirmed = false
        watches.progress.expectNothing()
        for connection in connections.elements where !connection.watches.isEmpty {
            guard endForbiddenWatches(on: connection, replica, now: now) else { continue }
            let due = sendProgress(on: connection, replica, isOutage: isOutage, now: now)
            watches.progress.expect(at: max(due, now + 100))
        }
    }

    /// - Returns: the time at which this watcher's next notification is due.
    private func sendProgress(
        on connection: ClientConnection, _ replica: Replica, isOutage: Bool, now: UInt64
    ) -> UInt64 {
        let interval = connection.progressMilliseconds
        let hasReportedOutage = isOutage && !connection.watches.contains { !$0.hasReportedOutage }
        // A connection with pending output needs no progress notification.
        let isDue = connection.output.isEmpty && now >= connection.lastSent + interval
        guard isOutage ? isDue || !hasReportedOutage : isDue && !connection.watches.hasBehind else {
            return connection.lastSent + interval
        }
        var writer = ByteWriter()
        connection.watches.forEach { stream in
            stream.hasReportedOutage = isOutage
            if !isOutage { stream.skip(to: replica.revision) }
        }
        if isOutage {
            WatchLines.noLeader(into: &writer)
        } else {
            WatchLines.progress(replica.revision, next: connection.watches.all.first?.offset, into: &writer)
        }
        connection.output.write { $0.writeChunk(writer.bytes) }
        markDirty(connection)
        return now + interval
    }

    /// Handles the reply to the read barrier.
    func barrierAnswered(_ reply: ReplicaReply) {
        watches.progress.isBarrierPending = false
        guard case .answer = reply.result else { return }
        watches.progress.isConfirmed = true
        watches.progress.expect(at: 0)
    }
}
