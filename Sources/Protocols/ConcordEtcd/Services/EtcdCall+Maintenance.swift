internal import ConcordAPI
internal import ConcordBackup
internal import ConcordGateway
internal import ConcordHTTP2
internal import ConcordModel
internal import ConcordRaft
internal import ConcordReplica
internal import ConcordState

// The Cluster and Maintenance services. The ids of members and of the cluster are the low 64 bits of Concord's.

extension EtcdCall {
    func maintain(_ request: ProtoFields, _ state: StateMachine) throws(GRPCStatus) {
        switch method {
        case .check:
            // etcd registers only the empty name, which stands for the whole server.
            guard request.bytes(1).isEmpty else { throw GRPCStatus(.notFound, "unknown service") }
            var answer = Response()
            answer.add(1, gateway.member.isHealthy ? 1 : 2)
            reply(answer)
        case .snapshot: sendSnapshot(state)
        case .moveLeader:
            let target = state.members.members.first { Int64(truncatingIfNeeded: $0.id) == request.signed(1) }
            authorize(.right(Right(.cluster, .write)), in: state) { [self] _ in
                guard let target else { return end(.badTransferee) }
                submit(.transferLeadership(to: HexadecimalText.text(target.id))) { [self] in
                    reply(at: $0.outcomeRevision)
                }
            }
        case .alarm: try handleAlarm(request)
        default:
            // A new member knows the others only after a read barrier.
            let isLocal = method != .memberList || !request.bool(1) && !state.members.members.isEmpty
            let need: EtcdNeed =
                switch method {
                case .defragment: .right(Right(.cluster, .write))
                case .hash, .hashKV: .right(Right(.cluster, .read))
                default: .anyRight
                }
            authorize(need, in: isLocal ? state : nil) { [self] state in
                if method == .hashKV, let refusal = refusal(ofHashAt: request.signed(1), state) {
                    return end(refusal)
                }
                // etcd's member list has no revision.
                var answer = Response(frontEnd.header(at: method == .memberList ? 0 : state.etcdRevision))
                if method == .memberList { addMembers(of: state, to: &answer) }
                if method == .status { addStatus(of: state, to: &answer) }
                if method == .hash || method == .hashKV {
                    answer.add(2, UInt64(UInt32(truncatingIfNeeded: state.nodesDigest)))
                }
                if method == .hashKV { answer.add(3, signed: state.etcdFloor) }

                reply(answer)
            }
        }
    }

    /// Only the present has a digest. Giving it for another revision would look like corruption after the next write.
    private func refusal(ofHashAt revision: Int64, _ state: StateMachine) -> GRPCStatus? {
        guard revision > 0, revision != state.etcdRevision else { return nil }
        return GRPCStatus(revision > state.etcdRevision ? .futureRevision : .compacted)
    }

    private func addMembers(of state: StateMachine, to answer: inout Response) {
        for member in state.members.members.sorted(by: {
            UInt64(truncatingIfNeeded: $0.id) < UInt64(truncatingIfNeeded: $1.id)
        }) {
            answer.add(2) {
                $0.add(1, UInt64(truncatingIfNeeded: member.id))
                $0.add(2, text: member.name)
                $0.add(3, text: "http://" + (member.info?.peerAddress ?? member.peerAddress))
                $0.add(4, text: member.info?.clientURL ?? "")
                $0.add(5, !member.role.votes)
            }
        }
    }

    private func addStatus(of state: StateMachine, to answer: inout Response) {
        let status = gateway.member.status
        // Some clients take a size of 0 for a missing one.
        let bytes = max(state.stateBytes, 1)
        answer.add(2, text: frontEnd.settings.version)
        answer.add(3, bytes)
        answer.add(4, UInt64(truncatingIfNeeded: status.raftStatus.leader?.rawValue ?? 0))
        answer.add(5, status.commitIndex.rawValue)
        answer.add(6, status.raftStatus.term.rawValue)
        answer.add(7, status.appliedIndex.rawValue)
        if !gateway.member.hasLeader { answer.add(8, text: GRPCStatus.noLeader.message) }
        answer.add(9, bytes)
        answer.add(10, state.members.members.contains { $0.id == gateway.member.id && !$0.role.votes })
    }

    // MARK: Alarms

    private func handleAlarm(_ request: ProtoFields) throws(GRPCStatus) {
        let (action, member, kind) = (request.signed(1), UInt64(bitPattern: request.signed(2)), request.signed(3))
        guard (0...2).contains(action), action != 1 || kind <= 1 else {
            throw GRPCStatus(
                .unimplemented, "concord: only NOSPACE can be raised; members replace a corrupt state themselves")
        }
        let answer = { [self] (members: [UInt64], revision: UInt64) in
            reply(at: revision) { response in
                for member in members {
                    response.add(2) {
                        $0.add(1, member)
                        $0.add(2, 1)
                    }
                }
            }
        }
        authorize(action == 0 ? .anyRight : .right(Right(.cluster, .admin))) { [self] state in
            guard action != 0 else {
                return answer(kind <= 1 ? gateway.member.alarms(in: state) : [], state.etcdRevision)
            }
            guard kind == 1, action == 1 || state.etcdAlarms.contains(member) else {
                return answer([], state.etcdRevision)
            }
            submit(.write(.etcd(.alarm(member: member, isRaised: action == 1)), .none)) {
                answer([member], $0.outcomeRevision)
            }
        }
    }

    // MARK: Snapshots

    /// A stranger must not hold one of the few places while the replica decides. This member's own state is enough
    /// to let a caller in, as for any local backup, so that the survivor of a lost majority still gives one.
    private func sendSnapshot(_ state: StateMachine) {
        let need = EtcdNeed.right(Right(.backups, .read))
        // Without a leader no barrier ends, and `etcdctl` would try again for ever.
        if !gateway.member.hasLeader, !gateway.member.access.isCatchingUp, let denial = denial(of: need, in: state) {
            return end(denial)
        }
        authorize(need, in: state) { [self] _ in
            guard frontEnd.snapshotsCount < CallLimits.snapshotsMax else { return refuse(.waits) }
            frontEnd.snapshotsCount += 1
            onEnd = { [frontEnd] _ in frontEnd.snapshotsCount -= 1 }
            submit(.backup(.local, minimum: .zero)) { [self] reply in
                guard case .backup(let source) = reply.result else { return end(.timeout) }
                if isOpen { send(source) }
            }
        }
    }

    private func send(_ source: BackupSource) {
        let backup = gateway.copy(
            PaddedBackup(source, frontEnd.settings), of: source.state, .withoutHistory, for: channel
        ) { [self] in
            end(GRPCStatus(.resourceExhausted, "concord: too much of the state has changed since the snapshot began"))
        }
        onEnd = { [onEnd] status in
            onEnd?(status)
            backup.end()
        }
        send(backup, sentBytes: 0, since: gateway.now)
    }

    private func send(_ backup: StateCopy<PaddedBackup>, sentBytes: UInt64, since: UInt64) {
        // A download holds one of the few places, so it must keep up the rate that Concord's own must.
        guard gateway.now - since <= 10_000 + sentBytes * 1000 / (256 << 10) else {
            return end(GRPCStatus(.deadlineExceeded, "concord: the snapshot was read too slowly"))
        }
        backup.lend {
            ($0.next(), $0.count, $0.isEnded)
        } then: { [self] (parts: [[UInt8]], count: UInt64, isEnded: Bool) in
            for part in parts {
                var message = Response()
                message.add(3, bytes: part)
                send(message)
            }
            guard !isEnded else {
                gateway.endBackup(bytes: count, begunAt: since, abortReason: nil)
                return end(.ok)
            }
            if isOpen { onDrain = { [self] in send(backup, sentBytes: count, since: since) } }
        }
    }
}

extension MemberView {
    /// Returns the members with NOSPACE. Besides those that clients have named, this one has it while less than a
    /// hundredth of a quota is left.
    func alarms(in state: StateMachine) -> [UInt64] {
        let own = UInt64(truncatingIfNeeded: id)
        let isFull =
            status.stateBytes > status.stateBytesMax / 100 * 99 || status.nodesCount > status.stateNodesMax / 100 * 99
        return state.etcdAlarms + (isFull && !state.etcdAlarms.contains(own) ? [own] : [])
    }
}

/// A backup as `etcdctl` expects a snapshot: padded to 512 bytes, and followed by its SHA-256.
private struct PaddedBackup: Sendable {
    private var stream: BackupStream
    private var hash: any StreamDigest
    private(set) var count: UInt64 = 0
    private(set) var isEnded = false

    init(_ source: BackupSource, _ settings: EtcdSettings) {
        stream = BackupStream(source)
        hash = settings.makeDigest()
    }

    /// Returns the next messages. They are small, because gRPC's clients refuse more than 4 MiB by default.
    mutating func next() -> [[UInt8]] {
        var bytes: [UInt8]
        (bytes, isEnded) = stream.next() ?? ([], true)
        count += UInt64(bytes.count)
        if isEnded { bytes += repeatElement(0, count: BackupLimits.etcdPadding(after: count)) }
        hash.update(bytes[...])
        let parts = stride(from: 0, to: bytes.count, by: 256 << 10).map { Array(bytes[$0...].prefix(256 << 10)) }
        return isEnded ? parts + [hash.finish()] : parts
    }
}
