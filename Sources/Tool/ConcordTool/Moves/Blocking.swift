#if SocketTransport
    import Foundation
    import Synchronization

    /// The ways between a copy, which blocks, and the tasks of the tool.
    enum Blocking {
        /// Gives the work a thread of its own.
        static func run<Value: Sendable, Failure>(_ work: @escaping @Sendable () throws(Failure) -> Value)
            async throws(Failure) -> Value
        {
            let result = await withCheckedContinuation { continuation in
                Thread.detachNewThread { continuation.resume(returning: Result(catching: work)) }
            }
            return try result.get()
        }

        /// Blocks such a thread until the work has ended.
        static func wait<Value: Sendable, Failure>(for work: @escaping @Sendable () async throws(Failure) -> Value)
            throws(Failure) -> Value
        {
            let (slot, done) = (Slot<Result<Value, Failure>>(), DispatchSemaphore(value: 0))
            Task {
                let result: Result<Value, Failure>
                do throws(Failure) { result = .success(try await work()) } catch { result = .failure(error) }
                slot.value.withLock { $0 = result }
                done.signal()
            }
            done.wait()
            guard let result = slot.value.withLock({ $0 }) else { preconditionFailure("a task has no result") }
            return try result.get()
        }

        private final class Slot<Value: Sendable>: Sendable {
            let value = Mutex<Value?>(nil)
        }
    }
#endif
