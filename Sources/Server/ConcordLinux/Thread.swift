internal import CConcordLinux

/// A POSIX thread.
package struct Thread: Sendable {
    private let handle: UInt64

    /// Starts a thread that runs `body` and then exits.
    /// - Parameter name: the name shown by `top -H`, at most 15 bytes.
    package static func start(
        name: String, _ body: @escaping @Sendable () -> Void
    ) throws(SystemError) -> Thread {
        var handle: UInt64 = 0
        // Safe: the retained body is released exactly once, by the new thread or, if it fails to start, below.
        let context = unsafe Unmanaged.passRetained(Body(body))
        let result = unsafe concord_thread_start(enter, context.toOpaque(), String(name.prefix(15)), &handle)
        if result < 0 {
            // Safe: no thread was started, so the reference is still ours.
            unsafe context.release()
        }
        _ = try checked(result, "start the thread \(name)")
        return Thread(handle: handle)
    }

    /// Gives the calling thread about a third of the usual share of a busy processor.
    package static func lowerPriority() { concord_lower_thread_priority() }

    /// Waits for the thread to exit. Call this at most once, and not from the thread itself.
    package func join() {
        let result = concord_thread_join(handle)
        precondition(result == 0, "a thread was joined twice, or by itself")
    }

    /// Lets the system reclaim the thread's stack when it exits. Call either this or `join`, at most once.
    package func detach() {
        let result = concord_thread_detach(handle)
        precondition(result == 0, "detached a thread that no longer exists")
    }

    private final class Body: Sendable {
        let run: @Sendable () -> Void

        init(_ run: @escaping @Sendable () -> Void) {
            self.run = run
        }
    }

    private static let enter: @convention(c) (UnsafeMutableRawPointer?) -> UnsafeMutableRawPointer? = { context in
        // Safe: `start` passed a retained `Body`, which is consumed exactly once here.
        if let context = unsafe context {
            unsafe Unmanaged<Body>.fromOpaque(context).takeRetainedValue().run()
        }
        return nil
    }
}
