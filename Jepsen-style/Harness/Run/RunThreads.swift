import Foundation
import Synchronization

/// A group of threads that can be joined together.
package final class RunThreads: Sendable {
    private let condition = NSCondition()
    private let running = Mutex(0)

    package init() {}

    package func start(_ name: String, _ body: @escaping @Sendable () -> Void) {
        running.withLock { $0 += 1 }
        let thread = Thread { [self] in
            body()
            running.withLock { $0 -= 1 }
            condition.lock()
            condition.broadcast()
            condition.unlock()
        }
        thread.name = name
        thread.start()
    }

    package func join() {
        condition.lock()
        while running.withLock({ $0 > 0 }) { condition.wait() }
        condition.unlock()
    }
}

/// A one-shot event that threads can wait for.
package final class RunSignal: Sendable {
    private let isGiven = Atomic<Bool>(false)
    private static let sliceSeconds = 0.02

    package init() {}

    package var isSet: Bool { isGiven.load(ordering: .acquiring) }

    package func set() { isGiven.store(true, ordering: .releasing) }

    /// - Returns: `true` if the signal is set, `false` on timeout.
    @discardableResult
    package func wait(for time: Duration) -> Bool {
        let deadline = ContinuousClock.now + time
        while !isSet {
            let rest = (deadline - .now) / .seconds(1)
            if rest <= 0 { return false }
            Thread.sleep(forTimeInterval: min(rest, Self.sliceSeconds))
        }
        return true
    }

    package func wait() { while !wait(for: .seconds(3600)) {} }
}

/// Polls `condition`, and returns whether it held before the time was over.
@discardableResult
func eventually(within time: Duration, _ condition: () throws -> Bool) rethrows -> Bool {
    let deadline = ContinuousClock.now + time
    while try !condition() {
        guard ContinuousClock.now < deadline else { return false }
        Thread.sleep(forTimeInterval: 0.05)
    }
    return true
}
