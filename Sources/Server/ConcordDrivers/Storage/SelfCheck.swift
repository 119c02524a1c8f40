package import ConcordLinux
package import ConcordReplica
internal import ConcordStorage
internal import Synchronization

/// Finds out every second whether the member's disk answers, and whether the member could start again. It has a thread
/// of its own, which a hung disk holds up, so the age of the last check is the measure.
package final class SelfCheck: Sendable {
    private struct Outcome {
        var beganAt: UInt64
        var faults: [MemberFault] = []
    }

    let logEnd: LogEndRecorder
    private let outcome: Mutex<Outcome>
    /// When the log's present operation began, or `.max` while there is none.
    private let busySince = Atomic<UInt64>(.max)
    /// When the last successful sync of the log began.
    private let syncedAt = Atomic<UInt64>(0)
    private let probes = Mutex<[DiskPace.Probe]>([])

    /// - Parameter findFaults: returns the faults that only a look at the files shows.
    package init(
        lock: DirectoryLock, logEnd: LogEndRecorder, findFaults: @escaping @Sendable () -> [MemberFault]
    ) throws(SystemError) {
        self.logEnd = logEnd
        outcome = Mutex(Outcome(beganAt: SystemClock.monotonicMilliseconds()))
        // It is never signalled, and only used to sleep.
        let pause = try Wakeup()
        _ = try Thread.start(name: "self-check") { [self] in
            var group = logEnd.groupNumber
            while true {
                _ = pause.wait(milliseconds: ServerLimits.vitalsMilliseconds)
                let began = SystemClock.monotonicMilliseconds()
                let faults = findFaults()
                let synced = syncedAt.load(ordering: .relaxed)
                // An idle member would learn of a hung disk only when it is needed for a vote.
                // Syncs of votes alone must not put off the record of the log's end.
                let earlier = exchange(&group, with: logEnd.groupNumber)
                let hasGrown = earlier != group
                let isBusy = hasGrown && began < synced + ServerLimits.recentSyncMilliseconds
                guard isBusy || probe(lock) else { continue }
                outcome.withLock { $0 = Outcome(beganAt: isBusy ? min(began, synced) : began, faults: faults) }
            }
        }
    }

    /// Stores the log's end in the lock file, or else a byte. A sync alone succeeds on a frozen file system, and may
    /// never reach the device.
    /// - Returns: whether the disk has answered.
    private func probe(_ lock: DirectoryLock) -> Bool {
        let began = SystemClock.monotonicNanoseconds()
        var hasRecorded = false
        do throws(DiskError) {
            hasRecorded = try logEnd.record()
        } catch {
            guard error.kind == .full else { return false }
        }
        guard let hasWritten = hasRecorded ? true : storeByte(in: lock) else { return false }
        let ended = SystemClock.monotonicNanoseconds()
        let probe = DiskPace.Probe(
            endedAt: ended / 1_000_000, microseconds: (ended - min(ended, began)) / 1000, hasWritten: hasWritten)
        probes.withLock { $0 = $0.suffix(ServerLimits.diskProbesMin) + [probe] }
        return true
    }

    /// - Returns: whether there was space for it, or `nil` if the disk has failed.
    private func storeByte(in lock: DirectoryLock) -> Bool? {
        var hasWritten = true
        do throws(SystemError) {
            try lock.file.write([0], at: 0)
        } catch {
            // A full disk has a finding of its own.
            guard error.isFull else { return nil }
            hasWritten = false
        }
        return (try? lock.file.synchronizeData()) == nil ? nil : hasWritten
    }

    /// Gives `pace` the latest probes, and returns the time of a write in microseconds.
    package func measure(_ pace: inout DiskPace, now: UInt64) -> UInt64 {
        pace.measure(adding: probes.withLock { exchange(&$0, with: []) }, now: now)
    }

    package var faults: [MemberFault] { outcome.withLock { $0.faults } }

    /// For how long the disk has not been seen to answer.
    package func age(now: UInt64) -> UInt64 {
        now - min(now, outcome.withLock { $0.beganAt }, busySince.load(ordering: .relaxed))
    }

    func beginOperation(now: UInt64) { busySince.store(now, ordering: .relaxed) }

    func endOperation(hasSynced: Bool) {
        if hasSynced { syncedAt.store(busySince.load(ordering: .relaxed), ordering: .relaxed) }
        busySince.store(.max, ordering: .relaxed)
    }
}
