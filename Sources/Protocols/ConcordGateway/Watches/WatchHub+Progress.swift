import ConcordBytes
import ConcordModel
import ConcordState

// Idle watches get periodic progress notifications, so a client can treat silence as a dead connection.

/// Schedules progress notifications for watchers.
struct WatchProgress {
    /// When the next notification is due.
    var nextAt: UInt64 = .max
    /// The read barrier that the due notifications wait for. Only a barrier can confirm that watchers have missed no
    /// events.
    var barrier: UInt64?

    mutating func expect(at time: UInt64) { nextAt = min(nextAt, time) }
}

extension WatchHub {
    /// Sends idle watchers the current revision, or notifies them that there is no leader.
    func sendProgress(_ state: StateMachine) {
        let (now, isOutage) = (gateway.now, gateway.member.isInOutage)
        if let outageAt = gateway.member.outageAt, !isOutage { progress.expect(at: outageAt) }
        let isConfirmed = gateway.confirmedBarrier >= progress.barrier ?? .max
        guard now >= progress.nextAt || isConfirmed else { return }
        guard isOutage || isConfirmed else {
            progress.nextAt = now + WatchLimits.progressRetryMilliseconds
            if gateway.member.hasLeader, progress.barrier == nil || !gateway.isBarrierUnderWay {
                progress.barrier = gateway.requestBarrier()
            }
            return
        }
        progress = WatchProgress()
        checkRights(state)
        for watcher in watchers.elements {
            progress.expect(at: max(sendProgress(to: watcher, state, isOutage: isOutage), now + 100))
        }
    }

    /// - Returns: the time at which this watcher's next notification is due.
    private func sendProgress(to watcher: Watcher<Encoder>, _ state: StateMachine, isOutage: Bool) -> UInt64 {
        guard let first = watcher.streams.first else { return .max }
        guard isAllowed(watcher, state) else { return gateway.now }
        let dueAt = watcher.channel.lastSent + watcher.progressMilliseconds
        // A channel with pending output needs no progress notification.
        let isDue = watcher.channel.output.isEmpty && gateway.now >= dueAt
        guard
            isOutage ? isDue || !watcher.hasReportedOutage : isDue && !watcher.streams.contains(where: { $0.isBehind })
        else { return dueAt }
        watcher.hasReportedOutage = isOutage
        for stream in watcher.streams where !isOutage { stream.skip(to: state.revision) }
        let notice: WatchNotice = isOutage ? .noLeader : .progress(state.revision, next: first.offset)
        send(first.group.encoder.encode(notice), to: watcher)
        return gateway.now + watcher.progressMilliseconds
    }
}
