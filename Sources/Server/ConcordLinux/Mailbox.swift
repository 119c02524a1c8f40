internal import Synchronization

/// A multi-producer, single-consumer FIFO queue that the consumer drains in batches.
///
/// No wakeup is lost, because producers signal after enqueuing and the consumer clears the signal before draining.
package final class Mailbox<Value: Sendable>: Sendable {
    private let waiting = Mutex<[Value]>([])
    /// Lets an event loop look at an empty mailbox in every turn without locking. It changes only under the lock.
    private let isEmpty = Atomic(true)
    private let wakeup: Wakeup

    /// - Parameter wakeup: the wakeup that the consumer, or its event loop, waits on.
    package init(waking wakeup: Wakeup) {
        self.wakeup = wakeup
    }

    package func post(_ value: Value) {
        let wasEmpty = waiting.withLock { waiting in
            waiting.append(value)
            isEmpty.store(false, ordering: .sequentiallyConsistent)
            return waiting.count == 1
        }
        if wasEmpty { wakeup.signal() }
    }

    package func post(_ values: [Value]) {
        if values.isEmpty { return }
        let wasEmpty = waiting.withLock { waiting in
            let wasEmpty = waiting.isEmpty
            waiting.append(contentsOf: values)
            isEmpty.store(false, ordering: .sequentiallyConsistent)
            return wasEmpty
        }
        if wasEmpty { wakeup.signal() }
    }

    package var hasValues: Bool { !isEmpty.load(ordering: .sequentiallyConsistent) }

    /// Removes and returns all queued values without blocking.
    package func takeAll() -> [Value] {
        if isEmpty.load(ordering: .sequentiallyConsistent) { return [] }
        return waiting.withLock { waiting in
            isEmpty.store(true, ordering: .sequentiallyConsistent)
            let taken = waiting
            waiting = []
            return taken
        }
    }

    /// Blocks until the queue is not empty, then drains it. The wakeup must not be shared with an event loop or another
    /// mailbox.
    package func waitAndTakeAll() -> [Value] {
        while true {
            let taken = takeAll()
            if !taken.isEmpty { return taken }
            _ = wakeup.wait()
        }
    }

    /// Like `waitAndTakeAll()`, but returns an empty array on timeout.
    package func waitAndTakeAll(milliseconds: Int32) -> [Value] {
        let taken = takeAll()
        if !taken.isEmpty || milliseconds <= 0 { return taken }
        let deadline = SystemClock.monotonicMilliseconds() + UInt64(milliseconds)
        while true {
            let now = SystemClock.monotonicMilliseconds()
            if now >= deadline { return takeAll() }
            _ = wakeup.wait(milliseconds: Int32(deadline - now))
            let taken = takeAll()
            if !taken.isEmpty { return taken }
        }
    }
}
