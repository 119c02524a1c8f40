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
        /// When the last packet will have left a narrow or distant link's queue.
        var queueEnd = ContinuousClock.now
        var pollIndex: Int?
        var isOpen = true
        var hasEnded = false
        var hasForwardedEnd = false

        /// A slow link takes 10 ms of data at a time, so that a large message arrives bit by bit.
        var packetBytesMax: Int {
            faults.compactMap(\.link.bytesPerSecond).min().map { max(LinkProxy.segmentBytes, $0 / 100) } ?? 1 << 16
        }
    }

    /// With this many packets of up to 64 KiB waiting, the proxy stops reading and TCP slows the sender down.
    private static let waitingMax = 128
    /// Linux's minimum retransmission timeout.
    private static let retransmissionTime = Duration.milliseconds(200)

    /// How much of a link's queue one connection can fill.
    private static let queueTime = Duration.milliseconds(50)

    private let dialer: LoopbackSocket
    private var acceptor: LoopbackSocket?
    private let port: UInt16
    private let hasSmallBuffers: Bool
    private var there: Direction
    private var back: Direction
    private(set) var isOver = false

    init(_ dialer: LoopbackSocket, from sender: Int, to receiver: Int, port: UInt16, hasSmallBuffers: Bool) {
        self.dialer = dialer
        self.port = port
        self.hasSmallBuffers = hasSmallBuffers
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
        do throws(SocketError) {
            acceptor = try LoopbackSocket.connecting(to: port, hasSmallBuffers: hasSmallBuffers)
        } catch { isOver = true }
    }

    private static func apply(_ faults: [LinkProxy.Fault], to direction: inout Direction) {
        let active = faults.filter { $0.routes.contains(direction.route) }
        if direction.faults.contains(where: { old in !active.contains { $0 === old } }) {
            // The backlog of a slow link must not outlast the fault.
            for index in direction.waiting.indices { direction.waiting[index].due = .now }
            direction.queueEnd = .now
        }
        direction.faults = active
        direction.isOpen = !active.contains { $0.link == .cut }
    }

    /// When the next packet that is still under way is due.
    func nextArrival(after now: ContinuousClock.Instant) -> ContinuousClock.Instant? {
        [there, back].compactMap(\.waiting.first?.due).filter { $0 > now }.min()
    }

    func register(in poll: inout SocketPoll, at now: ContinuousClock.Instant) {
        guard let acceptor else { return }
        register(&there, from: dialer, to: acceptor, in: &poll, at: now)
        register(&back, from: acceptor, to: dialer, in: &poll, at: now)
    }

    private func register(
        _ direction: inout Direction, from source: LoopbackSocket, to target: LoopbackSocket, in poll: inout SocketPoll,
        at now: ContinuousClock.Instant
    ) {
        guard direction.isOpen else { return }
        let hasRoom = direction.waiting.count < Self.waitingMax && direction.queueEnd - now < Self.queueTime
        let isReading = !direction.hasEnded && hasRoom
        direction.pollIndex = isReading ? poll.add(source, reading: true) : nil
        if !direction.waiting.isEmpty, direction.waiting[0].due <= now { _ = poll.add(target, writing: true) }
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
            switch source.receive(direction.packetBytesMax) {
            case .moved(let bytes):
                let packet = Self.packet(bytes, in: &direction, &random)
                direction.waiting.append(packet)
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

    private static func packet(_ bytes: [UInt8], in direction: inout Direction, _ random: inout RunRandom) -> Packet {
        var packet = Packet(bytes: bytes, due: .now)
        for fault in direction.faults {
            switch fault.link {
            case .open, .cut, .closed: continue
            case .delayed(let time): packet.due += time * (50 + random.below(51)) / 100
            case .lossy(let percent):
                let timeouts = timeouts(atLoss: percent, &random)
                guard timeouts > 0 else { continue }
                packet.due += retransmissionTime * timeouts
            case .slow(let rate):
                packet.due = max(packet.due, direction.waiting.last?.due ?? packet.due) + .seconds(bytes.count) / rate
            case .resetting(let percent):
                guard random.below(100) < percent else { continue }
                packet.bytes = Array(bytes.prefix(random.below(bytes.count)))
                packet.isFollowedByReset = true
            case .narrow:
                fault.queueEnds.withLock { ends in
                    packet.due = max(packet.due, ends[direction.route] ?? packet.due) + fault.link.time(of: bytes.count)
                    ends[direction.route] = packet.due
                }
                direction.queueEnd = packet.due
            case .distant(let delay):
                direction.queueEnd = max(.now, direction.queueEnd) + fault.link.time(of: bytes.count)
                let segments = stride(from: 0, to: bytes.count, by: LinkProxy.segmentBytes)
                let timeouts = segments.map { _ in Self.timeouts(atLoss: 1, &random) }.max() ?? 0
                packet.due = max(packet.due, direction.queueEnd) + delay + (retransmissionTime + delay * 2) * timeouts
            }
            fault.hits.add(1, ordering: .relaxed)
        }
        return packet
    }

    /// Draws how many retransmission timeouts a packet waits. Each further loss doubles the wait.
    private static func timeouts(atLoss percent: Int, _ random: inout RunRandom) -> Int {
        var losses = 0
        while losses < 5, random.below(100) < percent { losses += 1 }
        return (1 << losses) - 1
    }
}

extension LinkProxy.Link {
    /// The rate at which the link takes data from the sender, if it limits that.
    fileprivate var bytesPerSecond: Int? {
        switch self {
        case .narrow(let bitsPerSecond): bitsPerSecond / 8
        // At 1 % loss, TCP sends about 12 segments a round trip (Mathis et al., 1997).
        case .distant(let delay): Int(Double(12 * LinkProxy.segmentBytes) / (delay * 2 / .seconds(1)))
        case .open, .cut, .closed, .delayed, .lossy, .slow, .resetting: nil
        }
    }

    fileprivate func time(of bytes: Int) -> Duration { bytesPerSecond.map { .seconds(bytes) / $0 } ?? .zero }
}
