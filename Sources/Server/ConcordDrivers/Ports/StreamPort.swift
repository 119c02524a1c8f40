internal import ConcordBytes
package import ConcordGateway
package import ConcordLinux

/// A listening socket and its connections, for any protocol. The port accepts, limits, secures, times out, reads and
/// sends; its front end sees only channels.
package final class StreamPort: Port {
    package struct Limits {
        /// A heavy user's connection beyond this goes into the reserve, where it has time for one urgent request.
        package var connectionsMax: Int
        /// There is no limit by default, because all clients behind a proxy share one address.
        package var connectionsPerAddress: Int?
        /// Whether a connection beyond the limit takes the place of an idle one instead.
        package var evictsIdle = false

        package init(connectionsMax: Int, connectionsPerAddress: Int? = nil, evictsIdle: Bool = false) {
            self.connectionsMax = connectionsMax
            self.connectionsPerAddress = connectionsPerAddress
            self.evictsIdle = evictsIdle
        }
    }

    /// The label of the port's metrics.
    package let name: String
    package var limits: Limits {
        didSet { places.limit = limits.connectionsMax }
    }
    /// Whether the clients have all rights.
    package var isAdmin: Bool
    package let gateway: Gateway
    package let log: Logger
    package var tls: ServerTLS.Port? {
        didSet { places.bytesEach = OverloadLimits.connectionBytes + (tls == nil ? 0 : OverloadLimits.tlsBytes) }
    }
    package var acceptsHTTP2 = false
    package var threads: IOThreads?
    package var handshakes = HandshakeQueue()
    package var throttle = LogThrottle(intervalMilliseconds: 10_000)
    private(set) var links = SlotMap<StreamLink>()
    private let frontEnd: any FrontEnd
    private let listener: Listener
    private let queues = ChannelQueues()
    /// The number of connections from each address, without those beyond the limit for an address.
    private var addresses: [String: Int] = [:]
    /// The connections accepted beyond a limit, oldest first.
    private var reserve: [StreamLink] = []
    private let places: MemberPool
    private var wheel: TimingWheel

    package init(
        _ name: String, _ frontEnd: any FrontEnd, on listener: Listener, limits: Limits, _ gateway: Gateway, log: Logger
    ) {
        self.name = name
        self.frontEnd = frontEnd
        self.listener = listener
        self.limits = limits
        isAdmin = listener.isLocal
        self.gateway = gateway
        self.log = log
        places = gateway.pools.add(
            "connections on its \(name) port", .connections, limit: limits.connectionsMax,
            bytesEach: OverloadLimits.connectionBytes)
        wheel = TimingWheel(now: gateway.now)
    }

    package var count: Int { links.count }
    /// How many connections one user can have, which the member's memory may lower.
    package var connectionsMax: Int {
        limits.evictsIdle ? places.limit : min(places.limit, gateway.pools.memory.limit / places.bytesEach)
    }
    package var hasRunnable: Bool { queues.runnableCount > 0 }

    package var descriptorsMax: Int {
        isAdmin
            ? 0 : limits.connectionsMax + (limits.evictsIdle ? 0 : places.margin + ServerLimits.reserveConnectionsMax)
    }

    package var nextDeadline: UInt64 {
        if hasRunnable || !handshakes.isEmpty || queues.dirtyCount > 0 { return 0 }
        return min(wheel.nextDeadline ?? .max, listener.resumesAt ?? .max)
    }

    package func hold(_ isHeld: Bool) { if isHeld { listener.pause() } else { listener.resume(now: gateway.now) } }

    /// The admin socket stays open to the end, because an operator may need it most during a shutdown.
    package func stopListening() { if !isAdmin { listener.close() } }

    // MARK: Accepting

    package func acceptAll() { listener.acceptAll(now: gateway.now, log: log) { accept($0) } }

    private func accept(_ socket: consuming StreamSocket) {
        let remote = socket.remoteEnd
        let address = remote?.host.description
        if limits.evictsIdle, links.count >= limits.connectionsMax { evictIdle() }
        let isCrowded = address.map { addresses[$0, default: 0] >= limits.connectionsPerAddress ?? .max } ?? false
        let origin = Channel.Origin(
            address: address, port: remote?.port ?? 0, isAdmin: isAdmin, excess: isCrowded ? .address : nil)
        let key = links.reserve()
        guard (try? listener.poller.loop.watch(socket.number, token: token(key), interest: .readable)) != nil else {
            return links.remove(key)
        }
        // Plaintext is let through, so that the front end can answer a health check and refuse the rest with a reason.
        if let tls {
            socket.tls = TLSSession(accepting: tls.source.current, allowsPlaintext: true, acceptsHTTP2: acceptsHTTP2)
        }
        let isShared = !listener.isLocal && !limits.evictsIdle
        let channel = gateway.open(frontEnd, key: key, from: origin, queues: queues, among: isShared ? places : nil)
        let link = StreamLink(socket, channel, now: gateway.now)
        links.fill(key, with: link)
        if !isCrowded, let address { addresses[address, default: 0] += 1 }
        if channel.origin.excess != nil { updateReserve(for: link) }
        scheduleCheck(of: link)
    }

    /// Closes the connection that would time out first, among those of the address that has most.
    private func evictIdle() {
        func rank(_ link: StreamLink) -> (Int, UInt64) {
            (-addresses[link.channel.origin.address ?? "", default: 0], deadline(of: link))
        }
        if let idlest = links.elements.min(by: { rank($0) < rank($1) }) { drop(idlest) }
    }

    /// Moves a connection into the reserve or out of it, as the gateway has decided. The oldest one makes way, so that
    /// silent connections cannot keep a health check or an administrator out.
    private func updateReserve(for link: StreamLink) {
        link.isInReserve = link.channel.origin.excess != nil
        guard link.isInReserve else { return reserve.removeAll { $0 === link } }
        if reserve.count == ServerLimits.reserveConnectionsMax {
            let oldest = reserve[0]
            if oldest.channel.origin.excess == nil { updateReserve(for: oldest) } else { timeOut(oldest) }
        }
        reserve.append(link)
    }

    private func token(_ key: UInt64) -> UInt64 { listener.token.rawValue | key }

    // MARK: Input

    package func receiveAhead(_ events: [ReadyDescriptor], scratch: borrowing ScratchBuffer) {
        guard let threads else { return }
        let readers = events.compactMap { event -> StreamLink? in
            let token = Token(rawValue: event.token)
            guard token.kind == listener.token.kind, event.isReadable, let link = links[token.key] else { return nil }
            return link.mayReceiveAhead ? link : nil
        }
        threads.run(.receive, on: readers, scratch: scratch, now: gateway.now)
    }

    package func handle(_ event: ReadyDescriptor, scratch: borrowing ScratchBuffer) {
        guard event.token != listener.token.rawValue else { return acceptAll() }
        guard let link = links[Token(rawValue: event.token).key] else { return }
        let channel = link.channel
        if link.lingersSince != nil {
            if link.receive(scratch: scratch) == nil { drop(link) }
            return channel.input = ByteQueue()
        }
        guard channel.stage != .closed else { return }
        let reads = link.interest.contains(.readable) || link.hasReceivedAhead
        if event.isClosed && !reads { return drop(link) }
        if link.socket.isHandshaking { return queueHandshake(of: link, hasEnded: event.hasEnded, scratch: scratch) }
        if event.isReadable && reads {
            // Under overload, pipelined requests stay in the kernel until the pending one is answered. One read and one
            // send then serve them all.
            channel.isReadPaused = gateway.isShedding && channel.isOccupied && !link.hasReceivedAhead
            if !channel.isReadPaused { return receiveNew(on: link, scratch: scratch) }
        }
        gateway.markDirty(channel)
    }

    private func receiveNew(on link: StreamLink, scratch: borrowing ScratchBuffer) {
        link.channel.isQuiet = false
        receive(on: link, scratch: scratch)
        // TLS may have bytes of its own to send.
        if link.wantedInterest == link.interest {
            gateway.didReceive(on: link.channel)
        } else {
            gateway.markDirty(link.channel)
        }
    }

    private func receive(on link: StreamLink, scratch: borrowing ScratchBuffer) {
        var taken = 0
        while taken < ServerLimits.receiveBytesPerTurn / 4 {
            let count = link.receive(scratch: scratch)
            if count == nil { link.channel.hasInputEnded = true }
            // A short read means that the socket is drained.
            guard link.channel.stage == .open, link.channel.frontEnd.wake(link.channel), count == scratch.count else {
                return
            }
            taken += scratch.count
        }
    }

    package func runWaiting(scratch: borrowing ScratchBuffer, untilNanoseconds end: UInt64) {
        for position in 0..<queues.runnableCount {
            guard position == 0 || SystemClock.monotonicNanoseconds() <= end, let channel = queues.takeRunnable() else {
                return
            }
            guard channel.stage == .open, let link = links[channel.key] else { continue }
            if channel.isReadPaused, channel.input.isEmpty {
                receive(on: link, scratch: scratch)
            } else {
                _ = channel.frontEnd.wake(channel)
            }
            channel.isReadPaused = channel.isReadPaused && gateway.isShedding && channel.isOccupied
            gateway.markDirty(channel)
        }
    }

    // MARK: Output

    package func flush(scratch: borrowing ScratchBuffer, nanoseconds budget: UInt64?) {
        guard queues.dirtyCount > 0 else { return }
        let end = budget.map { SystemClock.monotonicNanoseconds() + $0 } ?? .max
        while queues.dirtyCount > 0 {
            let count = min(queues.dirtyCount, EventLoop.readyMax)
            if let threads {
                // The loop then finds the output gone, and does the bookkeeping.
                let writers = queues.firstDirty(count).filter { !$0.output.isEmpty && !$0.isReadPaused }
                threads.run(.send, on: writers.compactMap { links[$0.key] }, scratch: scratch, now: gateway.now)
            }
            for position in 1...count {
                guard let channel = queues.takeDirty(), let link = links[channel.key] else { continue }
                // A few small sends take too little time to look at the clock.
                let isTimed = position % 16 == 0 || channel.output.count > OverloadLimits.smallBytes
                flush(link)
                if isTimed, SystemClock.monotonicNanoseconds() > end { return }
            }
        }
    }

    private func flush(_ link: StreamLink) {
        let (channel, now) = (link.channel, gateway.now)
        if link.isInReserve != (channel.origin.excess != nil) { updateReserve(for: link) }
        if link.lingersSince != nil || channel.isReadPaused && holdsBackOutput(of: link) { return }
        if channel.resetsIfCutShort, !link.resetsOnClose { link.resetsOnClose = true }
        if channel.stage != .closed, link.send(now: now) {
            gateway.didSend(on: channel)
        } else {
            gateway.close(channel)
        }
        if channel.stage == .closing, channel.output.isEmpty {
            gateway.close(channel)
            link.lingersSince = now
            if link.resetsOnClose { link.resetsOnClose = false }
            link.socket.shutdownWrite()
        }
        if channel.stage == .closed && link.lingersSince == nil || !updateInterest(of: link) { drop(link) }
    }

    /// Whether the output of a connection that pipelines under overload waits for more, to share a send with it.
    private func holdsBackOutput(of link: StreamLink) -> Bool {
        let channel = link.channel
        guard channel.stage == .open, !gateway.isOutOfMemory else { return false }
        // Output that is held back for the next turn must not run into the send timeout.
        if channel.isRunnable { return gateway.now < channel.lastSent + ServerLimits.sendMilliseconds / 2 }
        return channel.expectsOutput && channel.isOccupied && link.interest.isEmpty
            && channel.output.count < OverloadLimits.smallBytes
            && gateway.now < channel.lastSent + ServerLimits.heldOutputMilliseconds
    }

    /// - Returns: false if the registration with epoll fails.
    private func updateInterest(of link: StreamLink) -> Bool {
        let wanted = link.wantedInterest
        guard wanted != link.interest else { return true }
        link.interest = wanted
        return (try? listener.poller.loop.change(link.socket.number, token: token(link.channel.key), interest: wanted))
            != nil
    }

    // MARK: Timeouts

    package func tick() {
        listener.tick(now: gateway.now)
        for key in wheel.advance(to: gateway.now) {
            guard let link = links[key] else { continue }
            // The response for which its output waits may take long.
            if link.channel.isReadPaused, !link.channel.output.isEmpty { gateway.markDirty(link.channel) }
            if deadline(of: link) > gateway.now { scheduleCheck(of: link) } else { timeOut(link) }
        }
    }

    /// The time at which the connection ends unless the client makes progress.
    private func deadline(of link: StreamLink) -> UInt64 {
        if let since = link.lingersSince { return since + ServerLimits.lingerMilliseconds }
        if link.channel.stage == .closed { return 0 }
        if link.channel.origin.excess != nil { return link.openedAt + ServerLimits.reserveMilliseconds }
        if link.socket.isHandshaking { return link.openedAt + ServerLimits.clientHandshakeMilliseconds }
        let sendDeadline = link.channel.output.isEmpty ? .max : link.channel.lastSent + ServerLimits.sendMilliseconds
        return min(sendDeadline, link.channel.frontEnd.deadline(of: link.channel))
    }

    /// Checks at least once a second, because a deadline moves earlier when an idle connection starts a request.
    private func scheduleCheck(of link: StreamLink) {
        wheel.insert(link.channel.key, deadline: min(deadline(of: link), gateway.now + 1000))
    }

    private func timeOut(_ link: StreamLink) {
        let channel = link.channel
        guard channel.stage == .open else { return drop(link) }
        channel.frontEnd.timeOut(channel)
        if channel.origin.excess != nil {
            _ = link.send(now: gateway.now)
        } else if channel.stage == .closing {
            gateway.markDirty(channel)
            return scheduleCheck(of: link)
        }
        drop(link)
    }

    func drop(_ link: StreamLink, because reason: String? = nil) {
        gateway.close(link.channel, because: reason)
        gateway.endShare(of: link.channel)
        if link.isInReserve { reserve.removeAll { $0 === link } }
        if link.channel.origin.excess != .address, let address = link.channel.origin.address,
            let count = addresses[address]
        {
            addresses[address] = count > 1 ? count - 1 : nil
        }
        links.remove(link.channel.key)
    }
}
