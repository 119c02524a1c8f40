import Synchronization

/// The two sockets of a proxied connection between members. Only the proxy's thread accesses it.
final class ProxiedConnection {
    /// The bytes of one read.
    private struct Packet {
        var bytes: [UInt8]
        var due: ContinuousClock.Instant
        var isFollowedByReset = false
    }

    /// One direction of the connection, with the packets received but not yet forwarded.
    private struct Direction {
        let route: LinkProxy.Route
        var faults: [LinkProxy.Fault] = []
        var waiting: [Packet] = []
        var pollIndex: Int?
        var isOpen = true
        var hasEnded = false
        var hasForwardedEnd = false
    }

    /// With this many packets of up to 64 KiB waiting, the proxy stops reading and TCP slows the sender down.
    private static let waitingMax = 128
    /// Linux's minimum retransmission timeout.
    private static let retransmissionTime = Duration.milliseconds(200)

    private let dialer: LoopbackSocket
    private var acceptor: LoopbackSocket?
    private let port: UInt16
    private var there: Direction
    private var back: Direction
    private(set) var isOver = false

    init(_ dialer: LoopbackSocket, from sender: Int, to receiver: Int, port: UInt16) {
        self.dialer = dialer
        self.port = port
        there = Direction(route: .init(from: sender, to: receiver))
        back = Direction(route: .init(from: receiver, to: sender))
    }

    func apply(_ faults: [LinkProxy.Fault]) {
        let before = there.faults + back.faults
        if before.contains(where: { $0.link == .cut && $0.isClosingHeld.load(ordering: .relaxed) }) { isOver = true }
        Self.apply(faults, to: &there)
        Self.apply(faults, to: &back)
        for fault in faults where fault.routes.contains(there.route) || fault.routes.contains(back.route) {
            if fault.link == .closed { isOver = true }
            if fault.link == .closed || fault.link == .cut, !before.contains(where: { $0 === fault }) {
                fault.hits.add(1, ordering: .relaxed)
            }
        }
        // A TCP handshake needs both directions, so connect only while neither is cut.
        guard acceptor == nil, there.isOpen, back.isOpen, !isOver else { return }
        do throws(SocketError) { acceptor = try LoopbackSocket.connecting(to: port) } catch { isOver = true }
    }

    private static func apply(_ faults: [LinkProxy.Fault], to direction: inout Direction) {
        let active = faults.filter { $0.routes.contains(direction.route) }
        if direction.faults.contains(where: { old in !active.contains { $0 === old } }) {
            // The backlog of a slow link must not outlast the fault.
            for index in direction.waiting.indices { direction.waiting[index].due = .now }
        }
        direction.faults = active
        direction.isOpen = !active.contains { $0.link == .cut }
    }

    func register(in poll: inout SocketPoll) {
        guard let acceptor else { return }
        register(&there, from: dialer, to: acceptor, in: &poll)
        register(&back, from: acceptor, to: dialer, in: &poll)
    }

    private func register(
        _ direction: inout Direction, from source: LoopbackSocket, to target: LoopbackSocket, in poll: inout SocketPoll
    ) {
        guard direction.isOpen else { return }
        let isReading = !direction.hasEnded && direction.waiting.count < Self.waitingMax
        direction.pollIndex = isReading ? poll.add(source, reading: true) : nil
        if !direction.waiting.isEmpty, direction.waiting[0].due <= .now { _ = poll.add(target, writing: true) }
    }

    func move(_ poll: SocketPoll, _ random: inout RunRandom) {
        guard let acceptor else { return }
        move(&there, from: dialer, to: acceptor, poll, &random)
        move(&back, from: acceptor, to: dialer, poll, &random)
        if there.hasForwardedEnd && back.hasForwardedEnd { isOver = true }
    }

    private func move(
        _ direction: inout Direction, from source: LoopbackSocket, to target: LoopbackSocket, _ poll: SocketPoll,
        _ random: inout RunRandom
    ) {
        guard direction.isOpen, !isOver else { return }
        if let index = direction.pollIndex, poll.isReady(index) {
            switch source.receive() {
            case .moved(let bytes): direction.waiting.append(Self.packet(bytes, in: direction, &random))
            case .blocked: break
            case .ended: direction.hasEnded = true
            case .failed: isOver = true
            }
        }
        while !direction.waiting.isEmpty, !isOver, direction.waiting[0].due <= .now {
            switch target.send(direction.waiting[0].bytes) {
            case .moved(let left) where !left.isEmpty: return direction.waiting[0].bytes = left
            case .moved:
                guard direction.waiting.removeFirst().isFollowedByReset else { continue }
                source.resetOnClose()
                target.resetOnClose()
                isOver = true
            case .blocked: return
            case .ended, .failed: isOver = true
            }
        }
        if direction.hasEnded && direction.waiting.isEmpty && !direction.hasForwardedEnd {
            target.finishSending()
            direction.hasForwardedEnd = true
        }
    }

    private static func packet(_ bytes: [UInt8], in direction: Direction, _ random: inout RunRandom) -> Packet {
        var packet = Packet(bytes: bytes, due: .now)
        for fault in direction.faults {
            switch fault.link {
            case .open, .cut, .closed: continue
            case .delayed(let time): packet.due += time * (50 + random.below(51)) / 100
            case .lossy(let percent):
                var losses = 0
                while losses < 5, random.below(100) < percent { losses += 1 }
                guard losses > 0 else { continue }
                packet.due += retransmissionTime * ((1 << losses) - 1)
            case .slow(let rate):
                packet.due = max(packet.due, direction.waiting.last?.due ?? packet.due) + .seconds(bytes.count) / rate
            case .resetting(let percent):
                guard random.below(100) < percent else { continue }
                packet.bytes = Array(bytes.prefix(random.below(bytes.count)))
                packet.isFollowedByReset = true
            }
            fault.hits.add(1, ordering: .relaxed)
        }
        return packet
    }
}
