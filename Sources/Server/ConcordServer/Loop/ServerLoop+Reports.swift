internal import ConcordDrivers
internal import ConcordGateway
internal import ConcordRaft
internal import ConcordReplica
internal import ConcordStorage

// Log messages about the replica's notices and the state's size.

extension ServerLoop {
    func report(_ notice: Notice) {
        switch notice {
        case .formed(let cluster): reportFormed(cluster)
        case .raftStatus(let raftStatus): report(raftStatus)
        case .memberStalled(let progress, let milliseconds): reportStall(of: progress, milliseconds: milliseconds)
        case .transferAbandoned(let transfer):
            log.warning(
                "leadership_stays",
                [("to", .text(name(of: transfer.target))), ("reason", "\(transfer.reason)")])
        case .leaderLimps(let leader): log.warning("leader_limps", [("leader", .text(name(of: leader)))])
        case .prefers(let member, let milliseconds):
            log.info("leader_preferred", [("member", .text(name(of: member))), ("wait_ms", .number(milliseconds))])
        case .diskHangs(let milliseconds):
            log.warning(
                "disk_hangs",
                [
                    ("waiting_ms", .number(milliseconds)),
                    ("advice", "this member has given up leadership until its disk responds: check the disk"),
                ])
        case .followerDisksHang(let members): reportHungDisks(of: members)
        case .snapshotPostponed(let milliseconds):
            log.warning(
                "snapshot_postponed",
                [
                    ("retry_after_ms", .number(milliseconds)),
                    ("reason", "the disk is full; the partial snapshot was removed"),
                    ("advice", "free space on the disk of --data: without snapshots the log grows"),
                ])
        case .listDiffers(let peer):
            guard throttle.admit("list \(peer)", now: now) != nil else { return }
            log.warning(
                "cluster_list_differs",
                [
                    ("peer", .text(name(of: peer))),
                    ("advice", "give every member the same --cluster, with the same names and addresses"),
                ])
        case .snapshotInstalled(let index):
            log.info("snapshot_installed", [("index", .number(index.rawValue))])
        case .logLossResolved:
            log.resolve("entries_lost_everywhere")
            log.info("doubt_over", [("meaning", "the lost log entries were recovered from other members")])
        case .logLossUnrecoverable:
            log.error(
                "entries_lost_everywhere",
                [
                    ("meaning", "the disk lost entries that may have been acknowledged, and no member has them"),
                    ("advice", "bring back the disk of a member that has them, or restore a backup"),
                ])
        case .snapshotRefused(let identity):
            log.warning(
                "snapshot_refused",
                [
                    ("index", .number(identity.index.rawValue)),
                    ("advice", "the snapshot from the leader is invalid and will be sent again"),
                ])
        case .stateDiverged, .statesDivided, .statesAgreeAgain, .snapshotUnusable: reportState(notice)
        }
    }

    private func report(_ raftStatus: RaftStatus) {
        var fields: [(StaticString, LogValue)] = [
            ("role", "\(raftStatus.role)"), ("term", .number(raftStatus.term.rawValue)),
            ("leader", .text(raftStatus.leader.map { name(of: $0) } ?? "")),
        ]
        if loggedLeader != nil, loggedLeader != raftStatus.leader, let loss = replica.leaderLoss {
            fields.append(("reason", .text(loss.rawValue)))
            if loss == .leaderSilent { fields.append(("timeout_ms", .number(replica.electionTimeoutMilliseconds))) }
        }
        loggedLeader = raftStatus.leader
        log.info("standing", fields)
    }

    private func reportStall(of progress: MemberProgress, milliseconds: UInt64) {
        let isSilent = progress.silentMilliseconds >= milliseconds
        let lacks =
            progress.needsSnapshot ? "no part of the snapshot that it needs" : "none of the entries that it lacks"
        log.warning(
            "member_stalled",
            [
                ("member", .text(name(of: progress.id))), ("milliseconds", .number(milliseconds)),
                ("reason", isSilent ? "it does not answer" : "it answers, but has stored \(lacks)"),
                ("advice", "check that member's log, its disk and its link"),
            ])
    }

    func reportApplyStall(_ milliseconds: UInt64) {
        log.warning(
            "apply_stalled",
            [
                ("milliseconds", .number(milliseconds)), ("reason", "no committed entry has been applied"),
                ("advice", "its clients get no answers: read this log for the cause, or restart this member"),
            ])
    }

    /// Warns once in a run.
    func warnIfOpen() {
        guard exchange(&mayWarnOfOpenAccess, with: false), !gateway.member.access.isEnabled else { return }
        log.warning(
            "open_to_anyone",
            [
                (
                    "reason",
                    "the cluster has no tokens, so whoever reaches the client port may read and write everything"
                ),
                ("advice", "run 'concord token init', and remove --allow-unauthenticated once TLS is required"),
            ])
    }

    func reportLostDirectory() {
        let advice =
            "if the others have their data, replace this member. If not, its memory may be the last copy: do not stop "
            + "it before 'concord snapshot save --local FILE' has run against it"
        log.error(
            "directory_removed",
            [
                ("data", .text(dataDirectory)),
                ("reason", "files of the data directory are gone, so this member no longer votes or acknowledges"),
                ("advice", .text(advice)),
            ])
    }

    func name(of member: MemberID) -> String {
        if member == replica.record.id { return replica.record.name }
        return replica.name(of: member) ?? "\(member)"
    }

    private func reportHungDisks(of members: [MemberID]) {
        log.warning(
            "follower_disk_hangs",
            [
                ("members", .text(members.map { name(of: $0) }.joined(separator: ","))),
                ("advice", "this member has given up leadership: check those disks, and the members it cannot reach"),
            ])
    }

    private func reportState(_ notice: Notice) {
        switch notice {
        case .stateDiverged(let index, let cause):
            log.error(
                "state_diverged",
                [
                    ("index", .number(index.rawValue)), ("reason", .text(reason(cause))),
                    (
                        "advice",
                        .text(
                            "no requests are served until the state is replaced automatically from a peer; "
                                + advice(cause))
                    ),
                ])
        case .statesDivided(let index):
            log.error(
                "states_divided",
                [
                    ("index", .number(index.rawValue)),
                    ("reason", "the voters' states differ, and no majority agrees on one"),
                    (
                        "advice",
                        .text(
                            "writes are suspended; compare state_hash of GET /v1/status at equal applied_index, and "
                                + "restart the diverged members so that they reload from disk")
                    ),
                ])
        case .statesAgreeAgain(let index):
            log.info("states_agree", [("index", .number(index.rawValue))])
        case .snapshotUnusable(let identity):
            log.warning(
                "snapshot_unusable",
                [
                    ("index", .number(identity.index.rawValue)),
                    ("reason", "the snapshot file is corrupt; a new snapshot will be taken"),
                    ("advice", "check this member's disk"),
                ])
        case .formed, .raftStatus, .transferAbandoned, .listDiffers, .snapshotInstalled, .snapshotRefused,
            .snapshotPostponed, .diskHangs, .followerDisksHang, .logLossResolved, .logLossUnrecoverable, .memberStalled,
            .leaderLimps, .prefers:
            break
        }
    }

    private func reason(_ cause: DivergenceCause) -> String {
        switch cause {
        case .outvoted(let index):
            "a majority of the voters had another state hash at index \(index.rawValue)"
        case .memory: "the in-memory state is corrupt"
        case .remembered: "the state had already diverged before the last restart"
        }
    }

    private func advice(_ cause: DivergenceCause) -> String {
        switch cause {
        case .memory: "test the memory of this machine"
        case .outvoted, .remembered: "report it: equal logs must give equal states"
        }
    }

    func warnIfNearlyFull(_ status: StatusView) {
        if quotaAlarms.bytes.update(used: status.stateBytes, limit: status.stateBytesMax, now: now) {
            warnNearlyFull("state_bytes_max", used: status.stateBytes, limit: status.stateBytesMax)
        }
        if quotaAlarms.nodes.update(used: status.nodesCount, limit: status.stateNodesMax, now: now) {
            warnNearlyFull("state_nodes_max", used: status.nodesCount, limit: status.stateNodesMax)
        }
    }

    private func warnNearlyFull(_ setting: String, used: UInt64, limit: UInt64) {
        log.warning(
            "state_nearly_full",
            [
                ("setting", .text(setting)), ("used", .number(used)), ("limit", .number(limit)),
                ("advice", "at the limit, writes that grow the state get no_space: 'concord doctor' says what to do"),
            ])
    }

    func logMemoryCorruption() {
        log.error(
            "state_unsound",
            [
                ("reason", "the in-memory state is corrupt, and no other voter has a copy"),
                ("advice", "test the memory of this machine; a restart reloads the state from disk"),
            ])
    }

    func reportUnreadableLog(from index: LogIndex, _ error: StorageError) {
        log.warning(
            "log_unreadable",
            [
                ("index", .number(index.rawValue)), ("reason", "\(error)"),
                ("advice", "check this member's disk; members that need these entries get a snapshot instead"),
            ])
    }

    func reportSpace(isFull: Bool) {
        guard isFull else { return log.info("disk_has_space", []) }
        log.error(
            "disk_full",
            [
                ("reason", "there is no space for the next log segment"),
                (
                    "advice",
                    .text(
                        "free space on the disk of --data: this member keeps running until its current segment is "
                            + "full, and gives up leadership if another member can lead")
                ),
            ])
    }
}
