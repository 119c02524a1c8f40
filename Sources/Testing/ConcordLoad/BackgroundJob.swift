import ConcordLinux
import Synchronization

/// Runs blocking work on a thread of its own.
package final class BackgroundJob<Value: Sendable>: Sendable {
    private let result = Mutex<Result<Value, any Error>?>(nil)
    private let finished: Wakeup

    package init(_ body: @escaping @Sendable () throws -> Value) throws {
        finished = try Wakeup()
        try Thread.start(name: "job") { [self] in
            let outcome = Result { try body() }
            result.withLock { $0 = outcome }
            finished.signal()
        }.detach()
    }

    package var isFinished: Bool { result.withLock { $0 != nil } }

    /// Waits for the work to finish.
    package func value() throws -> Value {
        while true {
            if let outcome = result.withLock({ $0 }) { return try outcome.get() }
            _ = finished.wait()
        }
    }
}

package enum Polling {
    /// Blocks until `holds`, which is tried every 10 ms. An error counts as not yet.
    /// - Returns: the time of success, in monotonic nanoseconds.
    @discardableResult
    package static func wait(for what: String, seconds: UInt64, _ holds: () throws -> Bool) throws -> UInt64 {
        let deadline = SystemClock.monotonicMilliseconds() + seconds * 1000
        let pause = try Wakeup()
        var reason = ""
        repeat {
            do {
                if try holds() { return SystemClock.monotonicNanoseconds() }
            } catch {
                reason = ": \(error)"
            }
            _ = pause.wait(milliseconds: 10)
        } while SystemClock.monotonicMilliseconds() < deadline
        throw BenchFailure(description: "timed out waiting for \(what)\(reason)")
    }
}
