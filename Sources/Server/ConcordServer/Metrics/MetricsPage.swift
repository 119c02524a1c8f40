internal import ConcordAPI
internal import ConcordDrivers
internal import ConcordEndpoints
internal import ConcordEtcd
internal import ConcordGateway
internal import ConcordLinux
internal import ConcordModel
internal import ConcordRaft
internal import ConcordReplica
internal import ConcordState

/// The body of `/metrics`.
struct MetricsPage {
    private var page = MetricsText()
    private let metrics: Metrics
    private let status: StatusView
    private let gauges: ReplicaGauges

    init(
        _ metrics: Metrics, _ ingress: Ingress, _ replica: Replica, _ peers: PeerNetwork,
        certificates: [(port: String, seconds: Int64)]
    ) {
        self.metrics = metrics
        status = replica.status
        gauges = replica.gauges
        for frontEnd in ingress.frontEnds { frontEnd.writeMetrics(to: &page) }
        ingress.gateway.metrics.write(to: &page)
        addConnections(ingress)
        addLoad(ingress.gateway)
        addRaft(voters: replica.votersCount, isObserver: replica.isObserver)
        addState(replica.state, zones: ingress.gateway.environment.zones)
        addCapacity(replica, ingress.gateway)
        addHealth(replica.state, replica.probeMetrics)
        addMember(isReady: ingress.gateway.member.isHealthy)
        page.begin(.gauge, "concord_certificate_expiry_timestamp_seconds", "When a port's certificate expires.")
        for (port, seconds) in certificates { page.sample(seconds, [("port", port)]) }
        if let etcd = ingress.servedEtcd {
            etcd.writeMetricsOfEtcd(to: &page)
            page.addMetricsOfEtcd(status, metrics, peers)
        }
    }

    var text: String { page.text }

    private mutating func addConnections(_ ingress: Ingress) {
        let ports = ingress.streamPorts.filter { !$0.isAdmin }
        page.begin(.gauge, "concord_port_connections", "Open connections of each port.")
        for port in ports { page.sample(port.count, [("port", port.name)]) }
        page.begin(.gauge, "concord_port_connections_limit", "The limit of each port's connections.")
        for port in ports { page.sample(port.connectionsMax, [("port", port.name)]) }
        page.add(.gauge, "concord_connections", ports[0].count, "Open client connections.")
        page.add(
            .gauge, "concord_connections_limit", ports[0].connectionsMax, "The limit of client connections.")
        page.add(.gauge, "concord_watches", ingress.http.watches.count, "Open watch streams.")
    }

    private mutating func addLoad(_ gateway: Gateway) {
        page.begin(.gauge, "concord_waits", "Requests that wait for a lock or for a change.")
        page.sample(gauges.lockWaits, [("kind", "lock")])
        page.sample(gauges.polls, [("kind", "poll")])
        page.begin(.gauge, "concord_queue_length", "Requests in each queue, or committed entries to apply.")
        page.sample(gateway.queuedCount, [("queue", "admission")])
        page.sample(gauges.writes, [("queue", "writes")])
        page.sample(gauges.reads, [("queue", "reads")])
        page.sample(gauges.keepAlives, [("queue", "keep_alives")])
        page.sample(gauges.unappliedEntries, [("queue", "apply")])
        page.begin(.gauge, "concord_buffered_bytes", "Unanswered requests, unsent responses and unapplied writes.")
        page.sample(gateway.buffered.requests, [("buffer", "requests")])
        page.sample(gateway.buffered.responses, [("buffer", "responses")])
        page.sample(gauges.writeBytes, [("buffer", "writes")])
        page.begin(.histogram, "concord_loop_turn_duration_seconds", "Time that the event loop works per turn.")
        page.sample(metrics.turns)
        page.begin(.histogram, "concord_loop_turn_cpu_seconds", "CPU time that the event loop uses per turn.")
        page.sample(metrics.turnWork)
        page.add(
            .gauge, "concord_loop_turn_cpu_max_seconds", Double(metrics.longestTurnWorkNanoseconds) / 1e9,
            "The most CPU time that one turn has used.")
    }

    private mutating func addRaft(voters: Int, isObserver: Bool) {
        let raft = status.raftStatus
        flag("concord_raft_is_leader", raft.role == .leader, "Whether this member is the leader.")
        flag("concord_raft_is_observer", isObserver, "Whether this member is an observer.")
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
        page.begin(.gauge, "concord_raft_peer_stalled_seconds", "Time that a member has trailed without progress.")
        for peer in gauges.peers { page.sample(Double(peer.stalledMilliseconds) / 1000, [("peer", peer.name)]) }
        page.add(
            .gauge, "concord_raft_apply_stalled_seconds",
            Double(metrics.applyStall.milliseconds(now: SystemClock.monotonicMilliseconds())) / 1000,
            "Time that this member has applied none of its committed entries.")
        page.begin(.histogram, "concord_raft_commit_duration_seconds", "Time from a leader's append to its commit.")
        page.sample(metrics.commits)
        page.begin(.histogram, "concord_log_fsync_duration_seconds", "Time to write and sync a batch of the log.")
        page.sample(metrics.logSyncs)
        page.add(.counter, "concord_snapshots_written_total", metrics.snapshotsWritten, "Snapshots written.")
    }

    private mutating func addState(_ state: StateMachine, zones: ZoneDatabase) {
        page.add(.gauge, "concord_revision", status.revision.rawValue, "The applied revision.")
        page.add(.gauge, "concord_nodes", status.nodesCount, "Nodes in the state.")
        page.add(.gauge, "concord_nodes_limit", status.stateNodesMax, "The limit state_nodes_max in force.")
        page.add(.gauge, "concord_state_bytes", status.stateBytes, "The size of the state.")
        page.add(.gauge, "concord_state_limit_bytes", status.stateBytesMax, "The limit state_bytes_max in force.")
        page.add(.gauge, "concord_leases", state.leasesCount, "Live leases.")
        page.add(.gauge, "concord_locks", state.locksCount, "Held locks.")
        metrics.oldestLocks.write(state, wallMilliseconds: SystemClock.wallMilliseconds(), to: &page)
        page.addMachines(state)
        page.addBackups(state.sightings.backups)
        page.addMoves(state.moves)
        page.addSchedules(state, wallMilliseconds: SystemClock.wallMilliseconds(), zones: zones)
        flag(
            "concord_state_diverged", status.agreement == .diverged || status.agreement == .divided,
            "Whether this member's state differs from that of the others.")
    }

    private mutating func addCapacity(_ replica: Replica, _ gateway: Gateway) {
        let (state, own) = (replica.state, replica.memberConditions.first(where: \.isOwn)?.vitals)
        page.add(.gauge, "concord_history_bytes", state.historyBytes, "The size of the history.")
        page.add(.gauge, "concord_history_limit_bytes", state.historyBytesMax, "The limit history_bytes_max in force.")
        page.add(
            .gauge, "concord_memory_limit_bytes", own?.memoryBytes ?? 0, "This member's limit, or its machine's memory."
        )
        page.add(.gauge, "concord_disk_free_bytes", own?.diskFreeBytes ?? 0, "Free space on the data directory's disk.")
        page.add(.gauge, "concord_disk_used_bytes", own?.diskUsedBytes ?? 0, "The size of the data directory.")
        page.begin(.gauge, "concord_table_used", "What each bounded table holds.")
        for table in state.tables { page.sample(table.used, [("table", table.name)]) }
        page.begin(.gauge, "concord_table_limit", "The limit of each bounded table.")
        for table in state.tables { page.sample(table.limit, [("table", table.name)]) }
        let findings = Diagnosis(replica, gateway, wallMilliseconds: SystemClock.wallMilliseconds(), namesTokens: false)
            .findings
        page.begin(.gauge, "concord_findings", "What 'concord doctor' would report from this member.")
        for (labels, group) in Dictionary(grouping: findings, by: { [$0.id, $0.severity.rawValue] }).sorted(by: {
            $0.key.lexicographicallyPrecedes($1.key)
        }) {
            page.sample(group.count, [("id", labels[0]), ("severity", labels[1])])
        }
    }

    private mutating func addHealth(_ state: StateMachine, _ probes: ProbeMetrics) {
        page.begin(.gauge, "concord_service_instances", "Service instances by their worst check, or draining.")
        for status in CheckStatus.allCases { page.sample(state.instancesCount(status), [("status", status.name)]) }
        page.sample(state.drainingInstancesCount, [("status", "draining")])
        page.add(
            .gauge, "concord_services_in_panic", state.servicesInPanicCount, "Services that list unreachable instances."
        )
        page.add(
            .counter, "concord_check_changes_total", state.checkChangesCount, "Applied changes of a check's status.")
        page.begin(.counter, "concord_probes_total", "This member's finished probes.")
        for status in CheckStatus.allCases {
            page.sample(probes.results[Int(status.rawValue)], [("result", status.name)])
        }
        page.sample(probes.voidResults, [("result", "void")])
        page.add(.gauge, "concord_probes_in_flight", probes.inFlight, "This member's unfinished probes.")
        page.add(
            .gauge, "concord_probe_delay_seconds", Double(probes.delayMilliseconds) / 1000,
            "How long this leader's most overdue probe has waited to start.")
    }

    private mutating func addMember(isReady: Bool) {
        page.begin(.gauge, "concord_member_info", "This member's identity.")
        page.sample(
            1, [("name", status.name), ("build", ServerConfiguration.build), ("cluster_id", status.clusterText ?? "")])
        flag("concord_ready", isReady, "Whether /readyz succeeds.")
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
