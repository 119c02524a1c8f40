internal import CConcordLinux

/// Lets a thread look for work briefly before it sleeps, but only while work keeps arriving. Waking an idle processor
/// takes longer than most steps of a write.
package struct Lookout: Sendable {
    /// About what it costs to sleep and to be woken, so that a look in vain at most doubles that.
    package static let lookNanoseconds: UInt64 = 60_000
    /// Work that arrives less often than this is not worth any waiting.
    package static let gapNanosecondsMax: UInt64 = 2_000_000
    /// Ends the looking even if the clock stands still.
    package static let looksMax = 1000
    /// A batch of this size takes much longer than waking up, so looking would only take time from other threads.
    package static let batchBytes = 16 << 10
    /// For how long such a batch ends the looking. Under load, small ones come in between.
    package static let batchNanoseconds: UInt64 = 20_000_000
    /// A thread whose looks mostly find nothing tries only one in this many.
    package static let trialGap = 8

    private var restsUntil: UInt64 = 0
    private var lastWork: UInt64?
    private var expectsUntil: UInt64 = 0
    /// The recent looks that found work after a wait, less those that found none. It stays within `trialGap` of zero.
    private var balance = 0
    private var skipped = 0

    package init() {}

    package mutating func noteWork(at nanoseconds: UInt64, bytes: Int = 0) {
        if bytes >= Lookout.batchBytes { restsUntil = nanoseconds + Lookout.batchNanoseconds }
        if nanoseconds < restsUntil {
            expectsUntil = 0
        } else if let lastWork, nanoseconds < lastWork + Lookout.gapNanosecondsMax {
            expectsUntil = nanoseconds + Lookout.gapNanosecondsMax
        }
        lastWork = nanoseconds
    }

    /// Calls `finds` until it is true or the time is up, and lets other threads run in between.
    /// - Returns: false if the thread should sleep.
    package mutating func look<Failure>(
        clock: () -> UInt64 = SystemClock.monotonicNanoseconds, _ finds: () throws(Failure) -> Bool
    ) throws(Failure) -> Bool {
        let start = clock()
        guard start < expectsUntil else { return false }
        skipped = (skipped + 1) % Lookout.trialGap
        guard balance >= 0 || skipped == 0 else { return false }
        let end = min(expectsUntil, start + Lookout.lookNanoseconds)
        for count in 0..<Lookout.looksMax {
            if try finds() {
                if count > 0 { balance = min(balance + 1, Lookout.trialGap) }
                return true
            }
            guard clock() < end else { break }
            concord_yield()
        }
        balance = max(balance - 1, -Lookout.trialGap)
        return false
    }
}
