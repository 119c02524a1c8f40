internal import ConcordBytes
package import ConcordGateway
package import ConcordHTTP
package import ConcordLinux
package import ConcordReplica
package import ConcordState

/// Gives each stream of a multiplexed connection a channel, so that the HTTP front end takes it for a connection of its own,
/// with its own caller, limits and timeouts. It is the port of those channels, and the front end of the connections.
package final class MultiplexPort {
    private final class Connection {
        let channel: Channel
        var streams: [UInt32: Stream] = [:]
        /// The channels of the streams that wait for room in the output, oldest first.
        var stalled: [Channel] = []
        var idleSince: UInt64

        init(_ channel: Channel, now: UInt64) {
            self.channel = channel
            idleSince = now
        }

        var hasRoom: Bool { channel.output.count < ServerLimits.multiplexedOutputBytesMax }
    }

    private final class Stream {
        let number: UInt32
        let channel: Channel
        let connection: Connection
        var credit = MultiplexFrame.firstCredit
        var isStalled = false

        init(_ number: UInt32, _ channel: Channel, on connection: Connection) {
            self.number = number
            self.channel = channel
            self.connection = connection
        }
    }

    private let frontEnd: any FrontEnd
    private let port: StreamPort
    private let gateway: Gateway
    private let places: MemberPool
    private let queues = ChannelQueues()
    private var connections = SlotTable<Connection>()
    private var streams = SlotMap<Stream>()
    private var nextSweep: UInt64 = 0
    private var isListening = true

    /// - Parameter port: the one whose connections may be upgraded.
    package init(_ frontEnd: any FrontEnd, on port: StreamPort) {
        self.frontEnd = frontEnd
        self.port = port
        gateway = port.gateway
        places = gateway.pools.add(
            "places for the requests of agents", .connections, limit: ServerLimits.multiplexedStreamsMax,
            bytesEach: OverloadLimits.connectionBytes)
    }

    /// Takes the channel over if the request asks for that.
    package func upgrade(_ request: HTTPRequest, on channel: Channel) -> Bool {
        guard request.method == .get, request.path.equals(MultiplexFrame.path),
            request.headers.first("upgrade")?.equals(MultiplexFrame.protocolName) == true,
            port.links[channel.key]?.channel === channel, !channel.speaksForOther, isListening
        else { return false }
        channel.output.write {
            $0.writeStatusLine(101, keepAlive: true)
            $0.writeHeader("Connection", "Upgrade")
            $0.writeHeader("Upgrade", MultiplexFrame.protocolName)
            $0.writeNoBody()
        }
        gateway.handOver(channel, to: self)
        return true
    }

    // MARK: Streams

    private func receive(_ frame: MultiplexFrame, on connection: Connection) {
        switch (frame.kind, connection.streams[frame.stream]) {
        case (.request, nil): open(frame, on: connection)
        case (.credit, let stream?):
            stream.credit = min(stream.credit + frame.count, Int(UInt32.max))
            gateway.markDirty(stream.channel)
        case (.end, let stream?): gateway.close(stream.channel)
        // The member's own end of the stream was on its way.
        case (.credit, nil), (.end, nil): break
        case (.ping, _):
            frame.write(to: &connection.channel.output)
            gateway.markDirty(connection.channel)
        case (.request, _?), (.response, _), (.refusal, _): gateway.close(connection.channel)
        }
    }

    private func open(_ frame: MultiplexFrame, on connection: Connection) {
        let (outer, key) = (connection.channel, streams.reserve())
        let origin = Channel.Origin(address: outer.origin.address, port: outer.origin.port)
        let channel = gateway.open(frontEnd, key: key, from: origin, queues: queues, among: places)
        let stream = Stream(frame.stream, channel, on: connection)
        streams.fill(key, with: stream)
        connection.streams[frame.stream] = stream
        channel.certificate = outer.certificate
        channel.subject = outer.subject
        channel.input.append(outer.input.take(frame.count))
        channel.receivedBytes = UInt64(frame.count)
        guard isListening, channel.origin.excess == nil else { return drop(stream, saying: .refusal) }
        _ = frontEnd.wake(channel)
        gateway.didReceive(on: channel)
    }

    private func flush(_ stream: Stream) {
        let (channel, connection) = (stream.channel, stream.connection)
        guard channel.stage != .closed else { return drop(stream) }
        let count = min(channel.output.count, stream.credit, MultiplexFrame.bytesMax)
        if count > 0, connection.hasRoom {
            MultiplexFrame(.response, of: stream.number, count: count).write(to: &connection.channel.output)
            channel.output.move(count, to: &connection.channel.output.storage)
            stream.credit -= count
            channel.lastSent = gateway.now
            channel.sentBytes += UInt64(count)
            gateway.markDirty(connection.channel)
        }
        gateway.didSend(on: channel)
        if channel.output.isEmpty {
            if channel.stage != .open { drop(stream) }
        } else if stream.credit > 0, !stream.isStalled {
            stream.isStalled = true
            connection.stalled.append(channel)
            gateway.markDirty(connection.channel)
        }
    }

    private func drop(_ stream: Stream, saying kind: MultiplexFrame.Kind = .end) {
        let connection = stream.connection
        gateway.close(stream.channel)
        gateway.endShare(of: stream.channel)
        streams.remove(stream.channel.key)
        connection.streams[stream.number] = nil
        connection.idleSince = gateway.now
        guard connection.channel.stage == .open else { return }
        MultiplexFrame(kind, of: stream.number).write(to: &connection.channel.output)
        gateway.markDirty(connection.channel)
    }

    /// A stream that waits for room in its connection is left to that connection's timeout.
    private func deadline(of stream: Stream) -> UInt64 {
        let channel = stream.channel
        let isUnread = stream.credit == 0 && !channel.output.isEmpty
        return min(
            isUnread ? channel.lastSent + ServerLimits.sendMilliseconds : .max, channel.frontEnd.deadline(of: channel))
    }
}

extension MultiplexPort: Port {
    package var hasRunnable: Bool { queues.runnableCount > 0 }

    package var nextDeadline: UInt64 { hasRunnable || queues.dirtyCount > 0 ? 0 : streams.count > 0 ? nextSweep : .max }

    package func tick() {
        guard streams.count > 0, gateway.now >= nextSweep else { return }
        nextSweep = gateway.now + ServerLimits.multiplexSweepMilliseconds
        for stream in streams.elements where deadline(of: stream) <= gateway.now {
            let channel = stream.channel
            guard channel.stage == .open else {
                drop(stream)
                continue
            }
            channel.frontEnd.timeOut(channel)
            if channel.stage == .closing { gateway.markDirty(channel) } else { drop(stream) }
        }
    }

    package func runWaiting(scratch: borrowing ScratchBuffer, untilNanoseconds end: UInt64) {
        for position in 0..<queues.runnableCount {
            guard position == 0 || SystemClock.monotonicNanoseconds() <= end, let channel = queues.takeRunnable() else {
                return
            }
            guard channel.stage == .open else { continue }
            _ = channel.frontEnd.wake(channel)
            gateway.markDirty(channel)
        }
    }

    package func flush(scratch: borrowing ScratchBuffer, nanoseconds budget: UInt64?) {
        guard queues.dirtyCount > 0 else { return }
        let end = budget.map { SystemClock.monotonicNanoseconds() + $0 } ?? .max
        while let channel = queues.takeDirty() {
            if let stream = streams[channel.key] { flush(stream) }
            if SystemClock.monotonicNanoseconds() > end { break }
        }
        port.flush(scratch: scratch, nanoseconds: budget)
    }

    package func stopListening() { isListening = false }

    // The sockets are those of the other port.
    package func handle(_ event: ReadyDescriptor, scratch: borrowing ScratchBuffer) {}
    package func hold(_ isHeld: Bool) {}
}

extension MultiplexPort: FrontEnd {
    package func open(_ channel: Channel) {
        connections.insert(Connection(channel, now: gateway.now), at: channel.slot)
    }

    package func wake(_ channel: Channel) -> Bool {
        guard let connection = connections[channel.slot] else { return false }
        do {
            for _ in 0..<ServerLimits.multiplexedFramesPerTurn {
                guard channel.stage == .open, let frame = try MultiplexFrame.take(from: &channel.input) else {
                    return true
                }
                receive(frame, on: connection)
            }
            gateway.markRunnable(channel)
        } catch {
            gateway.close(channel)
        }
        return false
    }

    package func didSend(on channel: Channel) {
        guard let connection = connections[channel.slot] else { return }
        if channel.hasInputEnded { return gateway.close(channel) }
        channel.wantsInput = !channel.isRunnable && !channel.isFull
        guard connection.hasRoom else { return }
        for stalled in exchange(&connection.stalled, with: []) {
            streams[stalled.key]?.isStalled = false
            gateway.markDirty(stalled)
        }
    }

    package func close(_ channel: Channel) {
        guard let connection = connections.remove(at: channel.slot) else { return }
        for stream in connection.streams.values { gateway.close(stream.channel) }
    }

    package func deadline(of channel: Channel) -> UInt64 {
        guard let connection = connections[channel.slot] else { return 0 }
        return connection.streams.isEmpty ? connection.idleSince + ServerLimits.multiplexIdleMilliseconds : .max
    }

    // It submits nothing itself, and so needs no turns of the gateway.
    package var isBusy: Bool { false }
    package var isWatching: Bool { false }
    package func refuse(_ ticket: Ticket) {}
    package func deliver(_ reply: ReplicaReply, for ticket: Ticket, queuedMilliseconds: UInt64) {}
    package func advance(_ state: StateMachine) {}
    package func stop(_ phase: StopPhase) {}
    package func writeMetrics(to page: inout MetricsText) {}
}
