internal import ConcordLinux

/// The connections that have TLS handshake messages to process.
///
/// A handshake costs as much as a hundred requests. If each were handled in the order of the epoll events, a burst of
/// new connections would hold up the heartbeats behind it.
package struct HandshakeQueue {
    private var started: ArraySlice<UInt64> = []
    private var fresh: ArraySlice<UInt64> = []
    private var keys: Set<UInt64> = []

    package init() {}

    package var isEmpty: Bool { keys.isEmpty }

    /// Adds a connection unless it is already waiting.
    /// - Parameter hasStarted: whether its hello has been answered. Such connections go first, so that under overload
    ///   some handshakes complete instead of all timing out halfway.
    package mutating func add(_ key: UInt64, hasStarted: Bool) {
        guard keys.insert(key).inserted else { return }
        if hasStarted { started.append(key) } else { fresh.append(key) }
    }

    package mutating func next() -> UInt64? {
        (started.popFirst() ?? fresh.popFirst()).flatMap { keys.remove($0) }
    }

    /// Repeats `step` until it returns false or a port's time for handshakes in this turn is up.
    package static func withinBudget(_ step: () -> Bool) {
        let end = SystemClock.monotonicNanoseconds() + ServerLimits.handshakeNanosecondsPerTurn
        while step(), SystemClock.monotonicNanoseconds() < end {}
    }
}
