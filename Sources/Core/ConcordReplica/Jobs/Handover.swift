import Synchronization

/// Passes a value to another thread together with the duty to free it. Arrays and mailboxes may go on holding the
/// handover, but not the value.
///
/// The lock is never contended and decides nothing, so the replica stays deterministic.
final class Handover<Value: Sendable>: Sendable {
    private let value: Mutex<Value?>

    init(_ value: consuming Value) {
        self.value = Mutex(value)
    }

    /// Returns the value to the first caller.
    func take() -> Value? { value.withLock { $0.take() } }
}
