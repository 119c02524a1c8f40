internal import ConcordDrivers
internal import ConcordGateway
internal import ConcordLinux
internal import ConcordModel
internal import ConcordRaft
internal import ConcordReplica
internal import ConcordState
internal import ConcordStorage

// Joining or forming a cluster, and the conditions that force a member to halt.

extension ServerLoop {
    // MARK: Joining

    /// Stops accepting peers until the id of the cluster to join is known, since they could belong to another cluster.
    func awaitClusterToJoin() {
        let binding = ClusterBinding(own: replica.record.clusterID, expected: replica.expectedCluster)
        guard join != nil, !binding.isBound else { return }
        peerListener.pause()
    }

    func handle(_ event: JoinThread.Event) {
        switch event {
        case .found(let cluster):
            member.step(.joins(cluster))
            peers.credentials.expectedCluster = cluster
            peerListener.resume(now: now)
        case .rejected(let reason):
            join = nil
            halt(reason)
        case .ended: join = nil
        }
    }

    /// Halts the member because its request to join can never succeed.
    func halt(_ end: JoinThread.Rejection) {
        switch end {
        case .buildTooOld(let level): halt(.buildTooOld(featureLevel: level))
        case .formerMember: haltFormer()
        case .loopbackAddress(let own, let other):
            log.error(
                "join_refused",
                [
                    (
                        "reason",
                        "the member at \(other) is on another machine, and cannot reach the peer address \(own)"
                    ),
                    ("advice", "give --peer-listen an address of this machine that the other members can reach"),
                ])
            exit = .configuration
        case .otherCluster(let target, let theirs, let own):
            log.error(
                "other_cluster",
                [
                    ("member", .text("\(target)")), ("cluster", "\(theirs)"), ("own_cluster", "\(own)"),
                    ("reason", "the data directory belongs to another cluster than the one that --join names"),
                    (
                        "advice",
                        .text(
                            "to join that cluster, start this member with an empty data directory; to stay in its "
                                + "own, remove --join")
                    ),
                ])
            exit = .configuration
        }
    }

    /// Reports the member's faults. A copy that was meant as a new member exits, because it would take its
    /// original's place at that one's next restart.
    func examine() {
        faults.examine(member, stalls: turns.stalls, peerTroubles: peers.findTroubles(now: now))
        guard isRenamedJoiner, peers.isTakenForCopy else { return }
        log.error(
            "join_refused",
            [
                ("reason", "the data directory is a copy of that of member \(replica.record.name), which is running"),
                ("advice", "start a new member with an empty data directory"),
            ])
        exit = .configuration
    }

    private func haltFormer() {
        log.error(
            "former_member",
            [
                ("id", "\(replica.record.id)"),
                (
                    "reason",
                    .text(
                        "the cluster never uses this id again: the change that was to add it was cancelled, or it was a "
                            + "member and was removed")
                ),
                ("advice", "delete the data directory and start the new member with an empty one"),
            ])
        exit = .removed
    }

    // MARK: Forming and halting

    func reportFormed(_ cluster: ClusterID) {
        log.info("formed", [("cluster", "\(cluster)")])
        guard let members = replica.record.initialConfiguration?.members, members.map(\.id) == [replica.record.id]
        else {
            return
        }
        log.warning(
            "formed_alone",
            [
                ("cluster", "\(cluster)"),
                ("reason", "this member has formed a new cluster, of which it is the only member"),
                (
                    "advice",
                    .text(
                        "if it was meant to join another cluster, stop it, and start it with an empty data directory "
                            + "and --join; if not, start it with --cluster-id \(cluster) from now on, so that it "
                            + "never forms another one"
                    )
                ),
            ])
    }

    func halt(_ reason: HaltReason) {
        switch reason {
        case .notAMember(let peer, hasFoundersName: false): haltAsLatecomer(peer)
        case .notAMember(let peer, _):
            log.error(
                "not_a_member",
                [
                    ("peer", .text(peer.name)), ("peer_url", .text(peer.clientURL)), ("id", "\(replica.record.id)"),
                    ("reason", "\(peer.name) belongs to a cluster that was formed without this member's id"),
                    (
                        "advice",
                        .text(
                            "this data directory is new or was wiped: restore the one that this member had, or "
                                + "remove the lost member and let a new one take its place, with an empty data "
                                + "directory: 'concord member remove \(replica.record.name)' and 'concordd serve "
                                + "--name \(replica.record.name) --join \(peer.clientURL)', with "
                                + "--join-token-file if the cluster has tokens")
                    ),
                ])
            exit = .configuration
        case .buildTooOld(let level):
            log.error(
                "build_too_old",
                [
                    ("feature_level", .number(UInt64(level))), ("reason", .text(FeatureLevelAdvice.reason(level))),
                    ("advice", .text(FeatureLevelAdvice.advice)),
                ])
            exit = .configuration
        case .unreadableLog(let index):
            log.error("storage_failed", [("reason", "the log cannot be read from entry \(index.rawValue) on")])
            exit = .storageFailed
        case .unreadableEntry(let index):
            log.error(
                "unreadable_entry",
                [
                    ("index", .number(index.rawValue)),
                    ("advice", "a newer version has written this entry: start that version"),
                ])
            exit = .configuration
        case .removed(let index):
            log.warning(
                "removed",
                [
                    ("id", "\(replica.record.id)"), ("index", .number(index.rawValue)),
                    ("reason", "this member was removed from its cluster, and its id is never used again"),
                    (
                        "advice",
                        .text(
                            "delete its data directory; to add this machine again, start it with an empty one and "
                                + "--join")
                    ),
                ])
            exit = .removed
        case .corruptState:
            logMemoryCorruption()
            exit = .failed
        case .rolledBack(let evidence): haltAfterRollback(evidence)
        case .observerTooSmall(let bytes):
            log.error(
                "observer_too_small",
                [
                    ("reason", "the cluster's data does not fit into this observer's memory limit"),
                    ("advice", "give it as much memory as the voters have; today it needs \(bytes >> 20 + 1) MiB"),
                ])
            exit = .configuration
        }
    }

    private func haltAsLatecomer(_ peer: PeerIdentity) {
        log.error(
            "not_a_member",
            [
                ("peer", .text(peer.name)), ("peer_url", .text(peer.clientURL)), ("id", "\(replica.record.id)"),
                ("reason", "\(peer.name) belongs to a cluster that is already formed, and --cluster adds no members"),
                ("advice", "start this member with --join \(peer.clientURL) in place of --cluster"),
            ])
        exit = .configuration
    }

    private func haltAfterRollback(_ evidence: RollbackEvidence) {
        let finding =
            switch evidence {
            case .laterRun(let witness): "\(name(of: witness)) has met a start of this member that it does not record"
            case .brokenPromise(let witness):
                "it lacks a term or entries that this member has shown to \(name(of: witness))"
            case .forgottenWrites: "the cluster has writes of this member that it does not account for"
            }
        let reason = "the data directory is an older copy, as after reverting a machine: \(finding)"
        let replica = replica
        let other = replica.state.members.members.first { $0.id != replica.record.id.rawValue && $0.info != nil }
        exit = StopMark.rolledBack.report(reason, name: replica.record.name, peerURL: other?.info?.clientURL, log: log)
        StopMark.rolledBack.write(reason, in: dataDirectory, log: log)
    }

    // MARK: Takeovers

    func beginStartHold() {
        guard replica.record.clusterID != nil, startHold?.isOver(hasTriedAll: peers.hasTriedAll, now: now) == false
        else { return startHold = nil }
        for port in ingress.ports { port.hold(true) }
    }

    func endStartHoldIfOver() {
        guard exit == nil, startHold?.isOver(hasTriedAll: peers.hasTriedAll, now: now) == true else { return }
        startHold = nil
        for port in ingress.ports { port.hold(false) }
    }

    /// This writes on the loop, which happens only when an old member names one that nobody knew.
    func learn(ancestors: [String]) {
        let known = peers.credentials.peers + [peers.credentials.identity.peerAddress]
        let new = ancestors.filter { !known.contains($0) }
        guard !new.isEmpty, known.count <= ModelLimits.membersMax else { return }
        member.step(.ancestorsMet(new))
        TakeoverFile.update(in: dataDirectory, log: log) { $0.addresses = AncestralAddresses($0.addresses + new).all }
    }

    func halt(supersededBy successor: ClusterID) {
        guard exit == nil else { return }
        let reason = "cluster \(successor) has taken over from this member's"
        exit = StopMark.superseded.report(reason, name: replica.record.name, log: log)
        StopMark.superseded.write(reason, in: dataDirectory, log: log)
    }
}
