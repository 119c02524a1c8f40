import ConcordBytes
package import ConcordGateway

/// A member's client port without sockets, for any front ends.
package final class MemoryPort {
    package let gateway: Gateway
    package private(set) var frontEnds: [any FrontEnd] = []
    /// Those that have not been seen closed.
    package private(set) var channels: [Channel] = []
    /// Whether a client that makes no progress is disconnected.
    package var enforcesDeadlines = false
    /// Takes what a client reads of a channel's output. By default, the output stays until a test takes it.
    package var send: (Channel) -> Void = { _ in }
    private let queues = ChannelQueues()
    private var channelsCount: UInt64 = 0

    package init(_ gateway: Gateway) { self.gateway = gateway }

    deinit {
        gateway.releaseFrontEnds()
        while queues.takeDirty() ?? queues.takeRunnable() != nil {}
    }

    package func add(_ frontEnd: any FrontEnd) {
        frontEnds.append(frontEnd)
        gateway.add(frontEnd)
    }

    /// When the port or the gateway needs a turn.
    package var nextDeadline: UInt64 {
        guard queues.runnableCount + queues.dirtyCount == 0 else { return 0 }
        return channels.reduce(gateway.nextDeadline) { min($0, deadline(of: $1)) }
    }

    private func deadline(of channel: Channel) -> UInt64 {
        enforcesDeadlines && channel.stage == .open ? channel.frontEnd.deadline(of: channel) : .max
    }

    /// The part of `/metrics` that the gateway and the front ends write.
    package var metrics: String {
        var page = MetricsText()
        gateway.metrics.write(to: &page)
        for frontEnd in frontEnds { frontEnd.writeMetrics(to: &page) }
        return page.text
    }

    /// - Parameter frontEnd: by default the first.
    /// - Parameter places: see `Gateway.open`.
    package func connect(
        to frontEnd: (any FrontEnd)? = nil, from origin: Channel.Origin = .init(address: "10.0.0.1"),
        among places: MemberPool? = nil
    ) -> Channel {
        channelsCount += 1
        let channel = gateway.open(
            frontEnd ?? frontEnds[0], key: channelsCount, from: origin, queues: queues, among: places)
        channels.append(channel)
        return channel
    }

    package func receive(_ bytes: [UInt8], on channel: Channel) {
        guard channel.stage == .open else { return }
        channel.input.append(bytes)
        channel.receivedBytes += UInt64(bytes.count)
        _ = channel.frontEnd.wake(channel)
        gateway.didReceive(on: channel)
    }

    /// Continues with leftover input, and ends the connections that are overdue. Call it when a turn has begun.
    package func runWaiting() {
        for _ in 0..<queues.runnableCount {
            guard let channel = queues.takeRunnable(), channel.stage == .open else { continue }
            _ = channel.frontEnd.wake(channel)
            gateway.markDirty(channel)
        }
        for channel in channels where deadline(of: channel) <= gateway.now {
            channel.frontEnd.timeOut(channel)
            if channel.stage == .closing { gateway.markDirty(channel) } else { gateway.close(channel) }
        }
    }

    package func flush() {
        while let channel = queues.takeDirty() {
            guard channel.stage != .closed else { continue }
            var wasTaken: Bool
            repeat {
                let before = channel.output.count
                send(channel)
                wasTaken = before > 0 && channel.output.isEmpty
                channel.sentBytes += UInt64(before - channel.output.count)
                gateway.didSend(on: channel)
            } while wasTaken && !channel.output.isEmpty
            if channel.stage == .closing, channel.output.isEmpty { gateway.close(channel) }
        }
        channels.removeAll { $0.stage == .closed }
    }
}
