import Foundation
import Synchronization

/// Proxies the connections between members, so that each direction of each link can be cut without network privileges.
///
///     member a ──▶ port of b here ──▶ b's own peer port
///
/// All members use the same proxy port to reach b, so the proxy looks up the dialling member for each connection.
package final class LinkProxy: Sendable {
    /// The state of the one-way link from one member to another.
    package enum Link: Equatable, Sendable {
        case open
        /// Traffic stops silently and connections stay open, as if the network dropped all packets.
        case cut
        /// Existing and new connections are closed immediately, as if a firewall rejected them.
        case closed
        /// Data arrives after half to all of this time, in order.
        case delayed(Duration)
        /// This share of the packets is lost. TCP retransmits them, so the stream stalls with exponential backoff.
        case lossy(percent: Int)
        case slow(bytesPerSecond: Int)
        /// This share of the packets arrives in part, followed by a TCP reset.
        case resetting(percent: Int)
        /// All connections share this bandwidth, and wait for it in one queue.
        case narrow(bitsPerSecond: Int)
        /// Data takes this long, and 1 % of its segments is lost. A loss stalls the stream for a retransmission timeout,
        /// and a connection is only as fast as TCP can be at that loss and round trip.
        case distant(Duration)
    }

    /// The direction from one member to another.
    package struct Route: Hashable, Sendable {
        package let sender: Int
        package let receiver: Int

        package init(from sender: Int, to receiver: Int) {
            self.sender = sender
            self.receiver = receiver
        }
    }

    /// One fault on some links. Several may apply to the same link, and each is healed separately.
    package final class Fault: Sendable {
        let link: Link
        let routes: Set<Route>
        let hits = Atomic<Int>(0)
        /// Whether to close the connections that the fault stalled, which simulates a TCP timeout.
        let isClosingHeld = Atomic<Bool>(false)
        /// When each narrow link will have sent what is in its queue.
        let queueEnds = Mutex<[Route: ContinuousClock.Instant]>([:])

        fileprivate init(_ link: Link, _ routes: Set<Route>) {
            self.link = link
            self.routes = routes
        }
    }

    private struct State {
        var faults: [Fault] = []
        var hasChanged = false
        var isStopping = false
        var hasSmallBuffers = false
    }

    /// The poll timeout, which bounds how long a link change takes to apply.
    private static let turnMilliseconds = 10.0

    /// The payload of a TCP segment on Ethernet.
    static let segmentBytes = 1448

    private let listeners: [LoopbackSocket]
    private let targets: [UInt16]
    private let state = Mutex(State())
    private let identify: @Sendable (LoopbackSocket) -> Int?

    /// - Parameter targets: each member's real peer port.
    /// - Parameter identify: returns the member that opened an accepted connection, or `nil` if unknown.
    package init(targets: [UInt16], identify: @escaping @Sendable (LoopbackSocket) -> Int?) throws(SocketError) {
        var listeners: [LoopbackSocket] = []
        for _ in targets { listeners.append(try LoopbackSocket.listening()) }
        self.listeners = listeners
        self.targets = targets
        self.identify = identify
    }

    /// The proxy port at which each member's peers reach it.
    package var ports: [UInt16] { listeners.map(\.port) }

    package func set(_ link: Link, from sender: Int, to receiver: Int) {
        let fault = Fault(link, [Route(from: sender, to: receiver)])
        change { $0 = $0.filter { $0.routes != fault.routes } + [fault] }
    }

    package func inject(_ link: Link, on routes: [Route]) -> Fault {
        let fault = Fault(link, Set(routes))
        change { $0.append(fault) }
        return fault
    }

    /// - Parameter closingHeld: whether connections stalled by a cut are closed instead of resumed.
    /// - Returns: the number of connections that the fault cut, closed or reset, or of packets that it held back.
    @discardableResult
    package func heal(_ fault: Fault, closingHeld: Bool = false) -> Int {
        fault.isClosingHeld.store(closingHeld, ordering: .relaxed)
        change { $0.removeAll { $0 === fault } }
        return fault.hits.load(ordering: .relaxed)
    }

    /// Heals all faults.
    package func heal(closingHeld: Bool) {
        for fault in state.withLock({ $0.faults }) { heal(fault, closingHeld: closingHeld) }
    }

    private func change(_ body: (inout [Fault]) -> Void) {
        state.withLock { state in
            body(&state.faults)
            state.hasChanged = true
        }
    }

    /// - Parameter seed: decides which packets are lost, and how long each is delayed.
    /// - Parameter hasSmallBuffers: whether senders must feel a narrow or distant link as they would a real one.
    package func start(seed: UInt64 = 0, hasSmallBuffers: Bool = false) {
        state.withLock { $0.hasSmallBuffers = hasSmallBuffers }
        if hasSmallBuffers { for listener in listeners { listener.shrinkBuffers() } }
        let thread = Thread { [self] in
            var connections: [ProxiedConnection] = []
            var random = RunRandom(seed: seed, stream: 999)
            while turn(&connections, &random) {}
        }
        thread.name = "link proxy"
        thread.start()
    }

    package func stop() { state.withLock { $0.isStopping = true } }

    /// Runs one iteration of the event loop. Returns `false` once the proxy is stopped.
    private func turn(_ connections: inout [ProxiedConnection], _ random: inout RunRandom) -> Bool {
        let current = state.withLock { state in
            defer { state.hasChanged = false }
            return state
        }
        if current.isStopping { return false }
        if current.hasChanged { for connection in connections { connection.apply(current.faults) } }
        connections.removeAll(where: \.isOver)
        var poll = SocketPoll()
        let accepting = listeners.map { poll.add($0, reading: true) }
        let now = ContinuousClock.now
        for connection in connections { connection.register(in: &poll, at: now) }
        let rest = connections.compactMap { $0.nextArrival(after: now) }.min().map { ($0 - now) / .milliseconds(1) }
        poll.wait(milliseconds: Int32(min(Self.turnMilliseconds, rest ?? .infinity).rounded(.up)))
        for connection in connections { connection.move(poll, &random) }
        for (receiver, index) in accepting.enumerated() where poll.isReady(index) {
            // One connection per turn, so that a member that keeps dialling cannot stall the other links.
            if let socket = listeners[receiver].accepted() {
                guard let sender = identify(socket) else { continue }
                let connection = ProxiedConnection(
                    socket, from: sender, to: receiver, port: targets[receiver],
                    hasSmallBuffers: current.hasSmallBuffers)
                connection.apply(current.faults)
                connections.append(connection)
            }
        }
        return true
    }
}
