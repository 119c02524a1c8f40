internal import ConcordDNS
internal import ConcordEndpoints
internal import ConcordHTTP
internal import ConcordLinux
internal import ConcordModel
internal import ConcordRaft
package import ConcordReplica
internal import ConcordState
internal import ConcordZooKeeper

/// The body of `/metrics`.
package struct MetricsPage {
    private var page = MetricsText()
    private let metrics: Metrics
    private let status: StatusView
    private let gauges: ReplicaGauges

    package init(_ clients: ClientConnections, _ replica: Replica, certificates: [(port: String, seconds: Int64)] = [])
    {
        (metrics, status, gauges) = (clients.metrics, replica.status, replica.gauges)
        addRequests()
        addZooKeeper(metrics.zooKeeper)
        addLoad(clients)
        addRaft(voters: replica.votersCount)
        addState(replica.state)
        addMember()
        page.begin(.gauge, "concord_certificate_expiry_timestamp_seconds", "When a port's certificate expires.")
        for (port, seconds) in certificates { page.sample(seconds, [("port", port)]) }
    }

    package var text: String { page.text }

    private mutating func addRequests() {
        let names = Endpoints.table.map { ("\($0.method.name)", $0.pathTemplate) } + [("other", "other")]
        let routes = zip(metrics.routes, names.map { [(name: "method", value: $0), (name: "endpoint", value: $1)] })
        page.begin(.counter, "concord_http_requests_total", "HTTP responses by route and status.")
        for (route, labels) in routes {
            for (status, count) in route.responses { page.sample(count, labels + [("code", "\(status)")]) }
        }
        page.begin(.histogram, "concord_http_request_duration_seconds", "Time from a complete request to its response.")
        for (route, labels) in routes where route.durations.count > 0 { page.sample(route.durations, labels) }
        page.add(.counter, "concord_slow_requests_total", metrics.slowRequests, "Requests slower than --slow-request.")
        page.begin(.counter, "concord_dns_queries_total", "DNS responses by code.")
        for code in DNSCode.allCases { page.sample(metrics.dnsResponses[code] ?? 0, [("code", code.name)]) }
    }

    private mutating func addZooKeeper(_ frontEnd: ZooKeeperFrontEnd?) {
        let (connections, watches) = (UInt64(frontEnd?.connectionsCount ?? 0), UInt64(frontEnd?.watchesCount ?? 0))
        let (requests, notifications) = (frontEnd?.counters.packetsReceived, frontEnd?.counters.notifications)
        page.add(.gauge, "concord_zookeeper_connections", connections, "Open connections of ZooKeeper clients.")
        page.add(.gauge, "concord_zookeeper_watches", watches, "Watches of ZooKeeper clients.")
        page.add(.counter, "concord_zookeeper_requests_total", requests ?? 0, "Packets from ZooKeeper clients.")
        page.add(.counter, "concord_zookeeper_notifications_total", notifications ?? 0, "ZooKeeper watches fired.")
    }

    private mutating func addLoad(_ clients: ClientConnections) {
        page.begin(.counter, "concord_overload_refusals_total", "Requests refused by admission control.")
        for (reason, count) in zip(OverloadReason.allCases, metrics.refusals) {
            page.sample(count, [("reason", reason.label)])
        }
        page.add(
            .counter, "concord_slow_readers_dropped_total", metrics.slowReadersDropped,
            "Connections closed to free the memory of unread responses.")
        page.add(.gauge, "concord_connections", clients.count, "Open client connections.")
        page.add(.gauge, "concord_connections_limit", clients.connectionsMax, "The limit of client connections.")
        page.add(.gauge, "concord_watches", clients.watches.count, "Open watch streams.")
        page.begin(.gauge, "concord_waits", "Requests that wait for a lock or for a change.")
        page.sample(gauges.lockWaits, [("kind", "lock")])
        page.sample(gauges.polls, [("kind", "poll")])
        page.begin(.gauge, "concord_queue_length", "Requests in each queue, or committed entries to apply.")
        page.sample(clients.admission.queue.count, [("queue", "admission")])
        page.sample(gauges.writes, [("queue", "writes")])
        page.sample(gauges.reads, [("queue", "reads")])
        page.sample(gauges.keepAlives, [("queue", "keep_alives")])
        page.sample(gauges.unappliedEntries, [("queue", "apply")])
        page.begin(.gauge, "concord_buffered_bytes", "Unanswered requests, unsent responses and unapplied writes.")
        page.sample(clients.buffered.requests, [("buffer", "requests")])
        page.sample(clients.buffered.responses, [("buffer", "responses")])
        page.sample(gauges.writeBytes, [("buffer", "writes")])
        page.begin(.histogram, "concord_loop_turn_duration_seconds", "Time that the event loop works per turn.")
        page.sample(metrics.turns)
    }

    private mutating func addRaft(voters: Int) {
        let raft = status.raftStatus
        flag("concord_raft_is_leader", raft.role == .leader, "Whether this member is the leader.")
        flag("concord_raft_has_leader", raft.leader != nil, "Whether this member knows a leader.")
        page.add(.counter, "concord_raft_leader_changes_total", metrics.leaderChanges, "Terms seen to have a leader.")
        page.add(.gauge, "concord_raft_term", raft.term.rawValue, "The current term.")
        page.add(.gauge, "concord_raft_voters", voters, "Voting members.")
        page.add(.gauge, "concord_raft_last_index", status.lastIndex.rawValue, "The last entry in the log.")
        page.add(.gauge, "concord_raft_commit_index", status.commitIndex.rawValue, "The last committed entry.")
        page.add(.gauge, "concord_raft_applied_index", status.appliedIndex.rawValue, "The last applied entry.")
        page.begin(.gauge, "concord_raft_peer_lag_entries", "Entries by which a member trails this leader.")
        for peer in gauges.peers { page.sample(peer.lag, [("peer", peer.name)]) }
        page.begin(.gauge, "concord_raft_peer_silence_seconds", "Time since this leader heard from a member.")
        for peer in gauges.peers { page.sample(Double(peer.silentMilliseconds) / 1000, [("peer", peer.name)]) }
        page.begin(.histogram, "concord_raft_commit_duration_seconds", "Time from a leader's append to its commit.")
        page.sample(metrics.commits)
        page.begin(.histogram, "concord_log_fsync_duration_seconds", "Time to write and sync a batch of the log.")
        page.sample(metrics.logSyncs)
        page.add(.counter, "concord_snapshots_written_total", metrics.snapshotsWritten, "Snapshots written.")
    }

    private mutating func addState(_ state: StateMachine) {
        page.add(.gauge, "concord_revision", status.revision.rawValue, "The applied revision.")
        page.add(.gauge, "concord_nodes", status.nodesCount, "Nodes in the state.")
        page.add(.gauge, "concord_nodes_limit", status.stateNodesMax, "The setting state_nodes_max.")
        page.add(.gauge, "concord_state_bytes", status.stateBytes, "The size of the state.")
        page.add(.gauge, "concord_state_limit_bytes", status.stateBytesMax, "The setting state_bytes_max.")
        page.add(.gauge, "concord_leases", state.leasesCount, "Live leases.")
        page.add(.gauge, "concord_locks", state.locksCount, "Held locks.")
        flag(
            "concord_state_diverged", status.agreement == .diverged || status.agreement == .divided,
            "Whether this member's state differs from that of the others.")
    }

    private mutating func addMember() {
        page.begin(.gauge, "concord_member_info", "This member's identity.")
        page.sample(
            1, [("name", status.name), ("build", ServerConfiguration.build), ("cluster_id", status.clusterText ?? "")])
        flag("concord_ready", status.readiness == .ready, "Whether /readyz succeeds.")
        flag("concord_disk_full", metrics.isDiskFull, "Whether the disk has no space for the next log segment.")
        page.add(.gauge, "concord_feature_level", status.featureLevel, "The cluster's feature level.")
        page.add(.counter, "process_cpu_seconds_total", Double(SystemClock.processTimeNanoseconds()) / 1e9, "CPU time.")
        page.add(.gauge, "process_resident_memory_bytes", ProcessEnvironment.residentBytes, "Resident memory.")
        page.add(.gauge, "process_start_time_seconds", metrics.startSeconds, "The Unix time of this member's start.")
    }

    private mutating func flag(_ name: String, _ isSet: Bool, _ help: String) {
        page.add(.gauge, name, isSet ? 1 : 0, help)
    }
}
