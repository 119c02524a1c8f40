internal import ConcordEndpoints
internal import ConcordLinux
internal import ConcordModel
internal import ConcordRaft
internal import ConcordReplica
internal import ConcordState
internal import ConcordZooKeeper

extension Server {
    /// Opens the ZooKeeper port if `--zookeeper-listen` was given.
    static func zooKeeperServer(
        _ configuration: ServerConfiguration, _ components: ServerLoop.Components
    ) throws(StartFailure) -> ZooKeeperServer? {
        guard case (var address, var settings)? = configuration.zooKeeper else { return nil }
        let listener = try listener(address, kind: .zooKeeperListener, flag: "--zookeeper-listen", components.poller)
        (address.port, settings.port, settings.build) = (listener.port, listener.port, ServerConfiguration.build)
        components.log.info("zookeeper_listening", [("address", "\(address)")])
        return ZooKeeperServer(
            listener: listener, settings: settings, tls: components.tls.clients,
            connectionsPerAddress: configuration.connectionsPerAddress, poller: components.poller)
    }
}

extension ServerLoop {
    /// Gives the front end the log, the audit log and the rate limits that it shares with HTTP.
    func connect(_ frontEnd: ZooKeeperFrontEnd) {
        clients.metrics.zooKeeper = frontEnd
        frontEnd.report = { [unowned self] address, reason in
            guard let repeated = throttle.admit("zookeeper \(reason)", now: now) else { return }
            log.info(
                "zookeeper_client_dropped",
                [("address", .text(address)), ("reason", .text(reason)), ("repeated", .number(repeated))])
        }
        frontEnd.rateLimit = { [unowned self] principal in
            clients.localMember.access.token(of: principal).flatMap {
                clients.access.rates.delay(for: $0, isRenewal: false, now: now)
            }
        }
        guard let audit = clients.access.audit else { return }
        frontEnd.audit = { [unowned self] record in
            let fields: [(StaticString, LogValue)] = [
                ("address", .text(record.address)), ("method", .text("zookeeper \(record.operation)")),
                ("path", .text(record.path)), ("result", .text(record.result)),
            ]
            audit.append(
                LogLine.encode(
                    wallMilliseconds: SystemClock.wallMilliseconds(), level: record.isDenial ? .warning : .info,
                    event: "audit", fields: clients.auditFields(of: record.principal) + fields))
        }
    }

    /// Lets the front end work on the current state. Call only between entries.
    func advance(_ server: ZooKeeperServer) {
        let status = clients.localMember.status
        server.leaderlessSince = status.raftStatus.leader == nil ? server.leaderlessSince ?? now : nil
        guard !server.frontEnd.isIdle else { return }
        var (member, outageMilliseconds) = withReplica { replica in
            let mode: ZooKeeperMember.Mode =
                replica.isLeader
                ? (replica.votersCount == 1 ? .standalone : .leader) : replica.isVoter ? .follower : .observer
            let member = ZooKeeperMember(
                state: replica.state, clusterClock: clients.localMember.access.clock,
                mode: replica.hasLeader ? mode : nil)
            return (member, replica.outageMilliseconds)
        }
        if status.agreement == .diverged {
            member.refusal = "this member's state is being replaced"
        } else if let since = server.leaderlessSince, now - since >= outageMilliseconds {
            member.refusal = "this member has no leader"
        }
        member.awaitsFirstToken = clients.endpoints.settings.requiresTokens && !member.state.isAccessEnabled
        // The turn's own time may be older than a request, if the process was paused in between.
        server.frontEnd.advance(member, now: SystemClock.monotonicMilliseconds())
    }
}
