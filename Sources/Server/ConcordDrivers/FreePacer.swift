package import ConcordLinux
internal import Synchronization

/// Keeps a thread that frees the event loop's memory from running ahead of the loop.
///
/// mimalloc only queues a block that another thread frees. The thread that allocated it takes back the whole queue
/// within one later allocation, which takes about as long as the freeing did.
package final class FreePacer: Sendable {
    private let loop: Wakeup
    private let collected: Wakeup
    private let isWaiting = Atomic(false)

    package init(waking loop: Wakeup) throws(SystemError) {
        self.loop = loop
        collected = try Wakeup()
    }

    /// Runs `work` on the freeing thread. Its argument waits for the loop whenever a slice of time has passed.
    package func pace<Result>(_ work: (_ pause: () -> Void) -> Result) -> Result {
        var began = SystemClock.monotonicNanoseconds()
        return work {
            guard SystemClock.monotonicNanoseconds() >= began + ServerLimits.freeNanosecondsPerTurn else { return }
            isWaiting.store(true, ordering: .sequentiallyConsistent)
            loop.signal()
            _ = collected.wait()
            began = SystemClock.monotonicNanoseconds()
        }
    }

    /// Takes back the freed memory and lets the other thread continue. The event loop calls this in every turn.
    package func collect() {
        guard isWaiting.load(ordering: .sequentiallyConsistent) else { return }
        isWaiting.store(false, ordering: .sequentiallyConsistent)
        ProcessEnvironment.collectFreedMemory()
        collected.signal()
    }
}
