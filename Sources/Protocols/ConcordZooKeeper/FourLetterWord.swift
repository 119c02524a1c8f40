import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState

/// A text command in place of a connect request. Read as a length, four letters would exceed any packet.
struct FourLetterWord {
    let text: String

    init?(prefix: Int) {
        let letters = (0..<4).map { UInt8(truncatingIfNeeded: prefix >> (24 - 8 * $0)) }
        guard letters.allSatisfy({ (UInt8(ascii: "a")...UInt8(ascii: "z")).contains($0) }) else { return nil }
        text = String(decoding: letters, as: UTF8.self)
    }
}

extension ZooKeeperFrontEnd {
    /// Answers in ZooKeeper's layout, which monitoring tools parse, and closes the connection.
    func answer(_ word: FourLetterWord, on connection: ZooKeeperConnection, _ state: StateMachine) -> Bool {
        guard !connection.isWaiting else { return false }
        if word.text == "mntr", gateway.member.isLeader, connection.members == nil {
            let ticket = gateway.submit(
                .cluster, as: owner(of: connection.channel), timeoutMilliseconds: ZooKeeperLimits.connectMilliseconds,
                cost: nil, for: self)
            submissions.insert(.members(connection), at: ticket.slot)
            connection.isWaiting = true
            return false
        }
        connection.channel.output.append(Array(text(for: word.text, on: connection, state).utf8))
        close(connection)
        return true
    }

    private func text(for word: String, on connection: ZooKeeperConnection, _ state: StateMachine)
        -> String
    {
        if word == "ruok" { return "imok" }
        guard ["srvr", "stat", "mntr", "isro", "envi", "conf", "cons", "wchs"].contains(word) else {
            return "\(word) is not executed because it is not in the whitelist.\n"
        }
        guard !connection.channel.lacksTLS else { return "\(word) is not executed because this port requires TLS.\n" }
        connection.owner = owner(of: connection.channel)
        let denial = state.denial(of: .settings, to: connection.owner, clock: gateway.member.access.clock)
        guard word == "isro" || denial == nil && !gateway.member.awaitsFirstToken else {
            deny(word, [], .noAuth, connection)
            return "\(word) is not executed because it needs the right cluster:read.\n"
        }
        if word == "envi" { return "Environment:\nzookeeper.version=\(version)\n" }
        guard let mode = mode(in: state), outageReason == nil, !gateway.member.status.readsFail else {
            return word == "isro" ? "null" : "This ZooKeeper instance is not currently serving requests\n"
        }
        switch word {
        case "isro": return "rw"
        case "srvr": return "Zookeeper version: \(version)\n" + summary(mode, state)
        case "stat":
            return "Zookeeper version: \(version)\nClients:\n\(clients(withSessions: false))\n" + summary(mode, state)
        case "cons": return clients(withSessions: true) + "\n"
        case "wchs":
            return "\(watches.connectionsCount) connections watching \(watches.pathsCount) paths\n"
                + "Total watches:\(watches.count)\n"
        case "conf":
            return "clientPort=\(settings.port)\nminSessionTimeout=\(settings.sessionMilliseconds.lowerBound)\n"
                + "maxSessionTimeout=\(settings.sessionMilliseconds.upperBound)\n"
        default: return monitor(mode, state, members: connection.members ?? [])
        }
    }

    /// `nil` while no leader is known.
    private func mode(in state: StateMachine) -> String? {
        guard gateway.member.hasLeader else { return nil }
        let voters = state.members.members.filter { $0.role.votes }
        if gateway.member.isLeader { return voters.count == 1 ? "standalone" : "leader" }
        return voters.contains { $0.id == gateway.member.id && $0.role == .voter } ? "follower" : "observer"
    }

    /// Clients choose features by the number. Tools expect a build date, which Concord's builds do not record.
    private var version: String {
        "3.9.0-concord-\(String(settings.build.map { $0 == "+" ? "-" : $0 })), built on 01/01/1970 00:00 UTC"
    }

    private var outstandingCount: Int { connections.values.reduce(-1) { $0 + $1.queue.count } }

    private var averageLatency: UInt64 { counters.latency.sum / max(counters.latency.count, 1) }

    private func summary(_ mode: String, _ state: StateMachine) -> String {
        """
        Latency min/avg/max: \(counters.latency.min)/\(averageLatency)/\(counters.latency.max)
        Received: \(counters.packetsReceived)
        Sent: \(counters.packetsSent)
        Connections: \(connections.count)
        Outstanding: \(outstandingCount)
        Zxid: 0x\(String(state.revision.rawValue, radix: 16))
        Mode: \(mode)
        Node count: \(state.nodesCount + 1)

        """
    }

    private func monitor(_ mode: String, _ state: StateMachine, members: [ClusterView.Member]) -> String {
        var values: [(String, String)] = [
            ("version", version), ("server_state", mode), ("avg_latency", "\(averageLatency)"),
            ("max_latency", "\(counters.latency.max)"), ("min_latency", "\(counters.latency.min)"),
            ("packets_received", "\(counters.packetsReceived)"), ("packets_sent", "\(counters.packetsSent)"),
            ("num_alive_connections", "\(connections.count)"), ("outstanding_requests", "\(outstandingCount)"),
            ("znode_count", "\(state.nodesCount + 1)"), ("watch_count", "\(watches.count)"),
            ("ephemerals_count", "\(state.ephemeralsCount)"),
            ("approximate_data_size", "\(state.stateBytes)"), ("uptime", "\(now - min(startedAt, now))"),
            ("quorum_size", "\(state.members.members.count { $0.role.votes })"),
        ]
        if let (open, limit) = descriptors?() {
            values += [("open_file_descriptor_count", "\(open)"), ("max_file_descriptor_count", "\(limit)")]
        }
        if mode == "leader" { values += followerCounts(among: members).map { ($0, "\($1)") } }
        return values.map { "zk_\($0)\t\($1)\n" }.joined()
    }

    /// ZooKeeper calls every member that is connected to the leader a learner, and before 3.6 a follower.
    private func followerCounts(among members: [ClusterView.Member]) -> [(String, Int)] {
        let connected = members.filter {
            $0.id.rawValue != gateway.member.id && $0.silentMilliseconds ?? .max < ZooKeeperLimits.syncedMilliseconds
        }
        let synced = connected.filter { $0.lag ?? .max <= ZooKeeperLimits.syncedLagMax }
        return [
            ("learners", connected.count), ("followers", connected.count { $0.role.votes }),
            ("synced_followers", synced.count { $0.role.votes }),
            ("synced_observers", synced.count { !$0.role.votes }), ("pending_syncs", 0),
        ]
    }

    private func clients(withSessions: Bool) -> String {
        connections.values.sorted { $0.id < $1.id }.map { connection in
            let (received, sent) = connection.packets
            var details = "queued=\(connection.queue.count),recved=\(received),sent=\(sent)"
            if withSessions, let session = connection.attachment?.session {
                details += ",sid=0x\(String(session.rawValue, radix: 16)),to=\(connection.timeoutMilliseconds)"
            }
            let address = "\(connection.address):\(connection.channel.origin.port)"
            return " /\(address)[\(connection.channel.wantsInput ? 1 : 0)](\(details))\n"
        }.joined()
    }
}
