internal import ConcordRaft
internal import ConcordReplica
internal import ConcordStorage

// Log messages about state divergence, state size and backups.

extension ServerLoop {
    func reportState(_ notice: Notice) {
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
            .snapshotPostponed, .diskHangs, .logLossResolved, .logLossUnrecoverable:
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
                ("advice", "at the limit, writes that grow the state get no_space: delete nodes or raise the setting"),
            ])
    }

    func report(_ backup: FinishedBackup, abortReason reason: LogValue = "the client went away, or was too slow") {
        let fields: [(StaticString, LogValue)] = [
            ("bytes", .number(backup.bytes)), ("milliseconds", .number(backup.milliseconds)),
        ]
        if backup.isComplete {
            log.info("backup_sent", fields)
        } else {
            log.warning("backup_cut", fields + [("reason", reason)])
        }
    }

    func logMemoryCorruption() {
        log.error(
            "state_unsound",
            [
                ("reason", "the in-memory state is corrupt, and no other voter has a copy"),
                ("advice", "test the memory of this machine; a restart reloads the state from disk"),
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
