package import ConcordLinux
package import ConcordReplica
internal import Synchronization

/// Finds out every second whether the member's disk answers, and whether the member could start again. It has a thread
/// of its own, which a hung disk holds up, so the age of the last check is the measure.
package final class SelfCheck: Sendable {
    private struct Outcome {
        var beganAt: UInt64
        var faults: [MemberFault] = []
    }

    private let outcome: Mutex<Outcome>
    /// When the log's present operation began, or `.max` while there is none.
    private let busySince = Atomic<UInt64>(.max)
    /// When the last successful sync of the log began.
    private let syncedAt = Atomic<UInt64>(0)
    private let probes = Mutex<[DiskPace.Probe]>([])

    /// - Parameter findFaults: returns the faults that only a look at the files shows.
    package init(lock: DirectoryLock, findFaults: @escaping @Sendable () -> [MemberFault]) throws(SystemError) {
        outcome = Mutex(Outcome(beganAt: SystemClock.monotonicMilliseconds()))
        // It is never signalled, and only used to sleep.
        let pause = try Wakeup()
        _ = try Thread.start(name: "self-check") { [self] in
            while true {
                _ = pause.wait(milliseconds: ServerLimits.vitalsMilliseconds)
                let began = SystemClock.monotonicMilliseconds()
                let faults = findFaults()
                let synced = syncedAt.load(ordering: .relaxed)
                // An idle member would learn of a hung disk only when it is needed for a vote.
                let isBusy = began < synced + ServerLimits.recentSyncMilliseconds
                guard isBusy || probe(lock) else { continue }
                outcome.withLock { $0 = Outcome(beganAt: isBusy ? min(began, synced) : began, faults: faults) }
            }
        }
    }

    /// Stores a byte in the lock file. A sync alone succeeds on a frozen file system, and may never reach the device.
    /// - Returns: whether the disk has answered.
    private func probe(_ lock: DirectoryLock) -> Bool {
        let began = SystemClock.monotonicNanoseconds()
        var hasWritten = true
        do throws(SystemError) {
            try lock.file.write([0], at: 0)
        } catch {
            // A full disk has a finding of its own.
            guard error.isFull else { return false }
            hasWritten = false
        }
        guard (try? lock.file.synchronizeData()) != nil else { return false }
        let ended = SystemClock.monotonicNanoseconds()
        let probe = DiskPace.Probe(
            endedAt: ended / 1_000_000, microseconds: (ended - min(ended, began)) / 1000, hasWritten: hasWritten)
        probes.withLock { $0 = $0.suffix(ServerLimits.diskProbesMin) + [probe] }
        return true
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
