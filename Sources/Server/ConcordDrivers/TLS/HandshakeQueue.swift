internal import ConcordLinux

/// The connections that have TLS handshake messages to process.
///
/// A handshake costs as much as a hundred requests. If each were handled in the order of the epoll events, a burst of
/// new connections would hold up the heartbeats behind it.
///
/// Handshakes that have started go first, so that under overload some complete instead of all timing out halfway. Then
/// the addresses take turns. A hello that has waited long goes last, because its client is about to give up.
package struct HandshakeQueue {
    private typealias Hello = (key: UInt64, since: UInt64)

    private var started: ArraySlice<UInt64> = []
    /// The hellos of each address, oldest first. `turns` has each of these addresses once.
    private var fresh: [String?: ArraySlice<Hello>] = [:]
    private var turns: ArraySlice<String?> = []
    private var late: ArraySlice<Hello> = []
    private var keys: Set<UInt64> = []

    package init() {}

    package var isEmpty: Bool { keys.isEmpty }

    /// Adds a connection unless it is already waiting.
    /// - Parameter hasStarted: whether its hello has been answered.
    package mutating func add(_ key: UInt64, from address: @autoclosure () -> String?, hasStarted: Bool, now: UInt64) {
        guard keys.insert(key).inserted else { return }
        guard !hasStarted else { return started.append(key) }
        let address = address()
        if fresh[address] == nil { turns.append(address) }
        fresh[address, default: []].append((key, now))
    }

    package mutating func next(now: UInt64) -> UInt64? {
        // These connections have timed out.
        while let oldest = late.first, now > oldest.since + ServerLimits.clientHandshakeMilliseconds {
            keys.remove(late.removeFirst().key)
        }
        return (started.popFirst() ?? nextFresh(now: now) ?? late.popLast()?.key).flatMap { keys.remove($0) }
    }

    private mutating func nextFresh(now: UInt64) -> UInt64? {
        while let address = turns.popFirst() {
            var hellos = fresh.removeValue(forKey: address) ?? []
            while let oldest = hellos.first, now >= oldest.since + ServerLimits.lateHelloMilliseconds {
                late.append(hellos.removeFirst())
            }
            guard let hello = hellos.popFirst() else { continue }
            if !hellos.isEmpty {
                fresh[address] = hellos
                turns.append(address)
            }
            return hello.key
        }
        return nil
    }

    /// Repeats `step` until it returns false or a port's time for handshakes in this turn is up.
    package static func withinBudget(_ step: () -> Bool) {
        let end = SystemClock.monotonicNanoseconds() + ServerLimits.handshakeNanosecondsPerTurn
        while step(), SystemClock.monotonicNanoseconds() < end {}
    }
}
