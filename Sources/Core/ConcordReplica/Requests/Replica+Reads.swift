import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordState
import ConcordStorage

// Linearizable reads. Pending reads share one read barrier and are then answered from the applied state.

extension Replica {
    mutating func beginBarrier() {
        guard raftStatus.leader != nil, let barrier = reads.beginBarrier(now: now) else { return }
        raft?.readBarrier(id: barrier)
    }

    mutating func answerReads() {
        guard !isStateDiverged else { return }
        let newCount = reads.newCount
        var answerable = reads.takeAnswerable(applied: appliedIndex, revision: state.revision)
        if entryJob != nil { answerable.insert(contentsOf: takeUnaffectedRenewals(), at: 0) }
        // Without jobs, nothing bounds a turn, and only the steps that queries report are counted.
        let stepsPerLookup = start.jobThreshold == nil ? 0 : StateLimits.stepsPerNode
        var stepsTaken = 0
        var undecided: [PendingRead] = []
        let isAccessEnabled = state.isAccessEnabled
        let mayLackLevel = state.featureLevel < ModelLimits.featureLevel
        answerable.reverseByMoving()
        while stepsTaken < ReplicaLimits.answerStepsPerTurn, !answerable.isEmpty {
            let read = answerable.removeLast()
            stepsTaken += stepsPerLookup
            if mayLackLevel, awaitsFeatureLevel(read) {
                undecided.append(read)
                continue
            }
            if isAccessEnabled, !authorize(read) { continue }
            switch read.question {
            case .admission(let request):
                admit(request, deadline: read.deadline, isCurrent: true)
                // This turn has dispatched its writes already, so another must follow at once.
                writes.retry(at: now)
            case .query(let query): answer(query, for: read, stepsTaken: &stepsTaken)
            case .cluster: askPositions(for: read)
            case .backup: answerBackup(read)
            case .poll(let poll): answerPoll(read, poll, stepsTaken: &stepsTaken)
            case .watch(let watches): answerWatches(watches, of: read.request)
            case .lease(let lease, let remaining):
                var answer = answer(.coordination(.lease(lease)), stepsTaken: &stepsTaken)
                if case .coordination(.lease(var view)) = answer {
                    view.remainingMilliseconds = remaining
                    answer = .coordination(.lease(view))
                }
                reply(read.request, .answer(answer))
            case .keepAlive(let id, let keepAlive, let member):
                stepsTaken += keepAlive.leases.count * max(stepsPerLookup, 1)
                if !answerKeepAlive(id: id, keepAlive, from: member) { undecided.append(read) }
            }
        }
        // These requests wait for an entry to be applied, so they must not trigger an immediate next turn.
        reads.returnUndecided(undecided)
        answerable.reverseByMoving()
        reads.putBack(answerable)
        // This turn has begun its barrier already, so a read that needs a second one needs another turn.
        if reads.newCount > newCount { reads.askForTurn() }
    }

    // MARK: Replication progress, fetched from the leader

    private mutating func askPositions(for read: PendingRead) {
        guard let leader = raftStatus.leader else { return reads.append(read) }
        if leader == record.id {
            reply(read.request, .cluster(clusterView(positions)))
        } else {
            let id = positionReads.add(read, now: now)
            send(.positionsRequest(id: id), to: leader)
        }
    }

    /// Retries the position requests sent at or before `time`, after a leader change or a lost message.
    mutating func askPositionsAgain(askedUntil time: UInt64) {
        for read in positionReads.remove(where: { askedAt, _ in askedAt <= time }) {
            reads.append(read)
        }
    }

    mutating func sendPositions(id: UInt64, to peer: MemberID) {
        send(.positionsResponse(id: id, raftStatus.role == .leader ? positions : []), to: peer)
    }

    mutating func answerCluster(id: UInt64, positions: [MemberPosition]) {
        guard let read = positionReads.remove(id) else { return }
        reply(read.request, .cluster(clusterView(positions)))
    }

    private var positions: [MemberPosition] {
        guard let raft else { return [] }
        return raft.progress(now: now).map { progress in
            let lag = raft.lastIndex.rawValue - min(raft.lastIndex.rawValue, progress.matchIndex.rawValue)
            return MemberPosition(
                id: progress.id, matchIndex: progress.matchIndex, lag: lag,
                silentMilliseconds: progress.silentMilliseconds)
        }
    }

    private func clusterView(_ positions: [MemberPosition]) -> ClusterView {
        let configuration = raft?.configuration ?? Configuration(members: [])
        let members = configuration.members.map { member in
            let position = positions.first { $0.id == member.id }
            let info = info(of: member.id)
            return ClusterView.Member(
                id: member.id, name: member.name, peerAddress: address(of: member), clientURL: info?.clientURL,
                build: info?.build, featureLevel: info?.featureLevel, role: member.role,
                priority: priority(of: member.id),
                matchIndex: position?.matchIndex, lag: position?.lag, silentMilliseconds: position?.silentMilliseconds)
        }
        var view = ClusterView(
            clusterID: record.clusterID ?? ClusterID(0), leader: raftStatus.leader, members: members,
            change: state.members.change, featureLevel: state.featureLevel)
        view.lackingRoom = members.filter { $0.isObserver && waitsFor($0.id) && lacksRoomToVote($0.id) }.map(\.name)
        return view
    }
}
