internal import ConcordDrivers
internal import ConcordGateway
internal import ConcordRaft
internal import ConcordReplica

extension MetricsText {
    /// Writes the member's figures under the names that etcd's alert rules use, where the meaning is the same.
    mutating func addMetricsOfEtcd(_ status: StatusView, _ metrics: Metrics, _ peers: PeerNetwork) {
        let raft = status.raftStatus
        add(.gauge, "etcd_server_has_leader", raft.leader == nil ? 0 : 1, "Whether this member knows a leader.")
        add(.gauge, "etcd_server_is_leader", raft.role == .leader ? 1 : 0, "Whether this member is the leader.")
        add(.counter, "etcd_server_leader_changes_seen_total", metrics.leaderChanges, "Terms seen to have a leader.")
        add(.gauge, "etcd_mvcc_db_total_size_in_bytes", status.stateBytes, "The size of the state.")
        add(.gauge, "etcd_mvcc_db_total_size_in_use_in_bytes", status.stateBytes, "The size of the state.")
        add(.gauge, "etcd_server_quota_backend_bytes", status.stateBytesMax, "The limit state_bytes_max in force.")
        begin(.histogram, "etcd_disk_wal_fsync_duration_seconds", "Time to write and sync a batch of the log.")
        sample(metrics.logSyncs)
        addLinks(metrics, peers)
    }

    private mutating func addLinks(_ metrics: Metrics, _ peers: PeerNetwork) {
        // A member that has moved may have a link to each of its addresses.
        let groups = Dictionary(grouping: peers.linkFigures, by: \.peer).sorted { $0.key.rawValue < $1.key.rawValue }
        func labels(_ peer: MemberID) -> Labels {
            [("To", String(UInt64(truncatingIfNeeded: peer.rawValue), radix: 16))]
        }
        begin(.counter, "etcd_network_peer_sent_failures_total", "Failed attempts to connect to a member.")
        for (peer, links) in groups { sample(links.reduce(0) { $0 + $1.failuresCount }, labels(peer)) }
        begin(.histogram, "etcd_network_peer_round_trip_time_seconds", "TCP's round trip to a member, at each scrape.")
        let earlier = exchange(&metrics.roundTrips, with: [:])
        for (peer, links) in groups {
            var histogram = earlier[peer] ?? DurationHistogram()
            for time in links.compactMap(\.roundTripMicroseconds) { histogram.record(nanoseconds: time * 1000) }
            metrics.roundTrips[peer] = histogram
            sample(histogram, labels(peer))
        }
    }
}
