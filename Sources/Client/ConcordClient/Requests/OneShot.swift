import Synchronization

/// A one-time signal with a single waiting task.
final class OneShot: Sendable {
    private let state = Mutex((hasFired: false, waiter: CheckedContinuation<Void, Never>?.none))

    func fire() {
        let waiter = state.withLock { state in
            state.hasFired = true
            return state.waiter.take()
        }
        waiter?.resume()
    }

    /// Waits until the signal fires or the task is cancelled.
    func wait() async {
        await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                let hasFired = state.withLock { state in
                    if !state.hasFired { state.waiter = continuation }
                    return state.hasFired
                }
                if hasFired { continuation.resume() }
            }
        } onCancel: {
            fire()
        }
    }
}
