package import ConcordZooKeeper
package import ConcordConsul
import ConcordAPI
import ConcordBytes
package import ConcordEndpoints
package import ConcordEtcd
package import ConcordGateway
import ConcordReference
package import ConcordReplica
package import ConcordState

/// A member's client port without sockets: the production gateway and front ends, wired as the server wires them.
package final class SimulatedIngress {
    package let gateway: Gateway
    private let http: HTTPFrontEnd
    private var zooKeeper: ZooKeeperFrontEnd?
    private let queues = ChannelQueues()
    private var channelsCount: UInt64 = 0
    package private(set) var frontEnds: [any FrontEnd] = []
    /// Those that have not been seen closed.
    package private(set) var channels: [Channel] = []
    /// Whether a client that makes no progress is disconnected.
    package var enforcesDeadlines = false

    /// - Parameter consul: makes this the port of Consul's API instead.
    /// - Parameter zooKeeper: makes the member serve ZooKeeper's protocol instead of etcd's.
    package init(
        status: StatusView, environment: Gateway.Environment, budgets: EtcdBudgets, consul: ConsulSettings? = nil,
        zooKeeper: ZooKeeperSettings? = nil, endpoints: EndpointSettings = .simulated, now: UInt64
    ) {
        gateway = Gateway(member: MemberView(status: status), environment: environment, now: now)
        let service = consul.map { [gateway] in ConsulFrontEnd(settings: $0, gateway) }
        http = HTTPFrontEnd(Endpoints(settings: endpoints), gateway, service: service)
        add(http)
        http.renderMetrics = { [unowned self] in Array(metrics.utf8) }
        if let service {
            add(service)
            return
        }
        self.zooKeeper = zooKeeper.map { ZooKeeperFrontEnd(settings: $0, gateway) }
        if let frontEnd = self.zooKeeper {
            add(frontEnd)
            return
        }
        var settings = EtcdSettings { password, salt, _ in SHA256.digest((salt + password)[...]) }
        settings.progressMilliseconds = 200
        settings.budgets = budgets
        let etcd = EtcdFrontEnd(settings: settings, gateway)
        http.guest = HTTPGuest(
            etcd, largeBodyPaths: EtcdFrontEnd.largeBodyPaths, claims: EtcdFrontEnd.claims, serve: etcd.serve)
        add(etcd)
    }

    deinit {
        gateway.releaseFrontEnds()
        while queues.takeDirty() ?? queues.takeRunnable() != nil {}
    }

    package func add(_ frontEnd: any FrontEnd) {
        frontEnds.append(frontEnd)
        gateway.add(frontEnd)
    }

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

    package func connect(toZooKeeper: Bool = false, isAdmin: Bool = false) -> Channel {
        connect(toZooKeeper: toZooKeeper, from: Channel.Origin(address: "10.0.0.1", isAdmin: isAdmin))
    }

    package func connect(toZooKeeper: Bool, from origin: Channel.Origin) -> Channel {
        connect(to: (toZooKeeper ? zooKeeper : nil) ?? http, from: origin)
    }

    package func connect(to frontEnd: any FrontEnd, from origin: Channel.Origin) -> Channel {
        channelsCount += 1
        channels.append(gateway.open(frontEnd, key: channelsCount, from: origin, queues: queues))
        return channels[channels.count - 1]
    }

    package func receive(_ bytes: [UInt8], on channel: Channel) {
        guard channel.stage == .open else { return }
        channel.input.append(bytes)
        channel.receivedBytes += UInt64(bytes.count)
        _ = channel.frontEnd.wake(channel)
        gateway.didReceive(on: channel)
    }

    /// - Returns: the requests for the replica.
    package func beginTurn(now: UInt64, _ state: StateMachine) -> [ReplicaRequest] {
        gateway.beginTurn(now: now, wallMilliseconds: now)
        for _ in 0..<queues.runnableCount {
            guard let channel = queues.takeRunnable(), channel.stage == .open else { continue }
            _ = channel.frontEnd.wake(channel)
            gateway.markDirty(channel)
        }
        for channel in channels where deadline(of: channel) <= now {
            channel.frontEnd.timeOut(channel)
            if channel.stage == .closing { gateway.markDirty(channel) } else { gateway.close(channel) }
        }
        gateway.serveQueue()
        if !gateway.areFrontEndsIdle { gateway.prepare(state) }
        defer { gateway.requests = [] }
        return gateway.requests
    }

    /// Runs the oldest job of the worker thread.
    package func runJob() {
        guard !gateway.jobs.isEmpty else { return }
        let job = gateway.jobs.removeFirst()
        job.run()
        job.finish()
    }

    /// - Parameter send: takes what a client reads of a channel's output.
    package func endTurn(_ state: StateMachine, send: (Channel) -> Void) {
        if !gateway.areFrontEndsIdle { gateway.advance(state) }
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

extension EndpointSettings {
    package static var simulated: EndpointSettings {
        var settings = EndpointSettings(version: "simulated", build: "simulated")
        settings.probeAllowList = (try? ProbeAllowList(parsing: "10.1.0.0/16")) ?? .none
        settings.allowedHosts = APIHistory.allowedHosts
        settings.allowedOrigins = [PageOrigin(APIHistory.allowedOrigin)].compactMap(\.self)
        settings.openAPI = APIHistory.openAPI
        return settings
    }
}
