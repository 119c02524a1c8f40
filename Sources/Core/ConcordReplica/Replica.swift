import ConcordBytes
import ConcordModel
package import ConcordRaft
package import ConcordState
package import ConcordStorage

/// One cluster member. It connects Raft, the state machine and client requests.
///
/// A replica is deterministic: it has no clock, disk, network or randomness. Feed it inputs, then take the effects once
/// at the end of the turn. A turn's work is batched into one proposal, one log write and one read barrier.
package struct Replica: Sendable {
    package internal(set) var record: MemberRecord
    package internal(set) var state: StateMachine
    package internal(set) var appliedIndex: LogIndex
    /// What every turn needs to know about `state`. Whatever changes the state calls `noteStateChanged`.
    var summary: StateSummary
    /// Counts those calls.
    var stateVersion: UInt64 = 1
    /// The version whose lists of changed locks, topics and leases have been taken.
    var followedStateVersion: UInt64 = 0

    /// `nil` until the cluster is formed.
    var raft: Raft? {
        @inline(__always) get { consensus }
        @inline(__always) _modify {
            raftMayHaveOutput = true
            yield &consensus
        }
    }
    /// Change it only through `raft`, except to take its output.
    var consensus: Raft?
    /// Whether `raft` was changed since its output was last taken.
    var raftMayHaveOutput = true
    /// Empty between uses. It is kept for its storage.
    var raftOutput = Output()
    /// The position of `raft` when its output was last taken. Within a turn, it is current after `processRaftOutput`.
    var raftPosition = RaftPosition.none
    /// The same as `raft != nil`, which would copy it.
    package internal(set) var isFormed = false
    var logLoss = LogLossReport()
    /// `nil` once the cluster is formed.
    var formation: Formation?
    /// The only cluster this member may belong to; `nil` allows any.
    package internal(set) var expectedCluster: ClusterID?
    /// Its snapshot and entries are dropped once Raft has started.
    var start: ReplicaStart

    var now: UInt64
    var wallMilliseconds: UInt64 = 0
    var clockEstimate = ClockEstimate()
    var raftStatus: RaftStatus
    var outage: Outage
    var peers = PeerDirectory()
    var runs: RunDirectory
    var stalls = StallWatch()
    /// The client URL of `raftStatus.leader`. Whatever changes the leader or a member's info calls `noteLeaderURL`.
    var leaderClientURL: String?
    var effects = ReplicaEffects()

    // Writes.
    var writes: WriteDispatcher
    var pacer = WritePacer()
    /// Only the simulator lowers this limit.
    package var pendingWriteBytesMax = ReplicaLimits.waitingBytesMax

    // Leadership transfers.
    var transfers: TransferTable
    var takeovers = TakeoverBackoff()
    var succession = Succession()

    // Reads.
    var reads: ReadTable
    var readProbe: ReadProbe
    var positionReads: PositionReads
    var logBackup: LogBackup?
    /// Known only during a long outage, and used only until the member has caught up.
    var logEndAccess: LogEndAccess?

    // Leases and locks.
    var keepAlives: KeepAliveTable
    var leaseExpiry = LeaseExpiry()
    var lockWaits = LockWaits()
    var polls = PollTable()

    // Health checks.
    var probes: ProbeTable
    /// `nil` unless this member leads a cluster that has checks.
    var healthMonitor: HealthMonitor?
    /// Every turn asks this, and to ask the monitor would copy it.
    var hasHealthMonitor = false

    // Applying.
    var backlog = ApplyBacklog()
    /// Empty between entries. It is kept for its storage.
    var decoded = DecodedBatch()
    @Indirect var entryJob: EntryJob?
    var lastJobID: UInt64 = 0

    // Snapshots.
    var snapshots: SnapshotTracker
    var snapshotTransfers = SnapshotTransfers()
    var incoming: IncomingSnapshot?

    var durability = DurabilityGate()
    private var nextRequestCheck: UInt64 = 0
    /// The requests that `dropAbandoned` has yet to look for.
    private(set) var abandoned: Set<RequestID> = []

    // Divergence detection.
    var comparison: HashComparison
    var scrubs: ScrubSchedule
    var divergence: Divergence
    var snapshotRequests = SnapshotRequests()

    var proposals = LeaderProposals()

    // Disk space and memory.
    var space = DiskSpaceTracker()
    var vitals = VitalsBoard()
    var healthReports = HealthBoard()

    package init(_ start: ReplicaStart) {
        self.start = start
        record = start.record
        expectedCluster = start.clusterID
        now = start.now
        let state = start.snapshot?.state ?? StateMachine()
        self.state = state
        summary = state.summary
        appliedIndex = start.snapshot?.snapshot.identity.index ?? .zero
        snapshots = SnapshotTracker(start.snapshot, now: start.now)
        comparison = HashComparison(now: start.now)
        scrubs = ScrubSchedule(start)
        divergence = Divergence(upTo: start.stateDivergence)
        runs = RunDirectory(boot: start.record.boot, seed: start.seed, now: start.now)
        writes = WriteDispatcher(firstSequence: runs.firstSequence)
        reads = ReadTable(boot: start.record.boot)
        readProbe = ReadProbe(start.raft)
        transfers = TransferTable(boot: start.record.boot)
        keepAlives = KeepAliveTable(boot: start.record.boot)
        probes = ProbeTable(boot: start.record.boot)
        positionReads = PositionReads(boot: start.record.boot)
        raftStatus = RaftStatus(role: .follower, term: start.hardState.term, leader: nil)
        outage = Outage(since: start.now)
        if let configuration = start.record.initialConfiguration {
            startRaft(configuration)
        } else if !start.joins {
            formation = Formation(own: start.record.id, ownName: start.record.name, listed: start.listed)
            continueFormation()
        }
    }

    /// Processes one input. The resulting effects are returned by the next `takeEffects()`.
    package mutating func step(_ input: ReplicaInput) {
        if !abandoned.isEmpty, !input.isAbandon { dropAbandoned() }
        switch input {
        case .tick(let now, let wallMilliseconds): tick(now: now, wallMilliseconds: wallMilliseconds)
        case .pollCompleted: leaseExpiry.pollCompleted()
        case .inputEnded(let time): catchUp(to: time)
        case .request(let request): submit(request)
        case .abandon(let request): abandon(request)
        case .peerConnected(let peer): connected(peer)
        case .peerMessage(let sender, let message): receive(message, from: sender)
        case .peerLost(let peer): raft?.leaderConnectionLost(peer)
        case .ancestorsMet(let addresses): learn(ancestors: addresses)
        case .peerSending(let peer): raft?.receivingMessage(from: peer)
        case .peerBacklogs(let backlogs): pacer.backlogs = backlogs
        case .logDurable(let sequence): logDurable(sequence)
        case .logRead(let first, let entries): logRead(from: first, entries)
        case .logUnreadable(let first): logUnreadable(from: first)
        case .memberRecordDurable: memberRecordDurable()
        case .joins(let cluster): expectedCluster = cluster
        case .snapshot(let result): handle(result)
        case .jobFinished(let result): jobFinished(result)
        case .probed(let id, let result): probed(id, result)
        case .diskSpace(let isFull): diskSpace(isFull: isFull)
        case .measured(let vitals): measured(vitals)
        case .examined(let report): examined(report)
        case .directoryLost: leaveConsensus()
        case .resign: raft?.resign()
        case .stepDown: stepDown()
        case .leaveOffice:
            raft?.isLeaving = true
            stepDown()
        case .endWaits:
            polls.endWaits()
            cutPollsShort()
            endLockWaits(dueBy: .max)
            renewCandidacy()
        case .endRequests: endAllRequests()
        }
    }

    /// The time (milliseconds) at which a tick is due; earlier ticks are harmless.
    package var nextDeadline: UInt64 {
        let deadline = min(raft?.nextDeadline ?? .max, ownDeadline(clock: raft?.clusterClock ?? 0))
        return checksHealth ? min(deadline, nextHealthDeadline) : deadline
    }

    /// The deadline without those of Raft and of health checks.
    @inline(__always) func ownDeadline(clock: UInt64) -> UInt64 {
        if !backlog.isEmpty, entryJob == nil { return now }
        if reads.hasAnswerable || lockWaits.hasPostponed { return now }
        if logBackup?.awaitsDisk == false { return now }
        var deadline = writes.nextDeadline
        deadline = min(deadline, reads.nextBarrierAt ?? .max)
        deadline = min(deadline, stateCheckDeadline)
        if isFormed { deadline = min(deadline, now + start.raft.turnIntervalMilliseconds) }
        deadline = min(deadline, space.nextDeadline)
        deadline = min(deadline, snapshots.nextDeadline(after: now))
        if tracksLeases { deadline = min(deadline, nextExpiryDeadline(clock: clock)) }
        if !snapshotTransfers.isIdle { deadline = min(deadline, snapshotTransfers.nextDeadline) }
        if transfers.count > 0 { deadline = min(deadline, transfers.nextAsk(after: now) ?? .max) }
        if keepAlives.count > 0 { deadline = min(deadline, keepAlives.nextDeadline(after: now)) }
        if waitingCount == 0, !peers.hasNonMembers, !logBackup.isSet { return deadline }
        return min(deadline, nextRequestCheck)
    }

    // MARK: Inputs

    private mutating func tick(now: UInt64, wallMilliseconds: UInt64) {
        self.now = max(self.now, now)
        self.wallMilliseconds = wallMilliseconds
        leaseExpiry.advance(to: self.now)
        probes.advance(to: self.now)
        let time = self.now
        let clock = raft?.beginTurn(now: time) ?? 0
        noteClusterClock(clock)
        if self.now >= nextRequestCheck {
            nextRequestCheck = self.now + 50
            endOverdueRequests()
            let silentSince = self.now - min(self.now, ReplicaLimits.resendMilliseconds)
            askPositionsAgain(askedUntil: silentSince)
            askForTransfersAgain(askedUntil: silentSince)
            keepAlives.askAgain(askedUntil: silentSince)
            if let leader = raftStatus.leader, leader != record.id { writes.resendUnanswered(now: self.now) }
            if peers.dropSilentNonMembers(now: self.now) { effects.targets = targets }
            askWhetherMember()
            lookForMovedMembers()
            if !isLongOutage { logEndAccess = nil }
            beginLogBackup()
            if self.now >= stalls.nextCheck { reportStalledMembers() }
        }
        writes.tick(now: self.now)
        reads.resumeBarriers(dueBy: self.now)
        if self.now >= nextStateCheck { checkState() }
    }

    /// A lease's margin covers one millisecond.
    private mutating func catchUp(to time: UInt64) {
        guard time > now + 1, raft?.catchUp(to: time) == true else { return }
        wallMilliseconds += time - now
        now = time
        leaseExpiry.advance(to: time)
        probes.advance(to: time)
    }

    /// The same as `step(.request(request))`, without wrapping the request.
    package mutating func submit(_ request: ReplicaRequest) {
        if !abandoned.isEmpty { dropAbandoned() }
        guard isFormed || awaitsFormation(request.body) else { return reply(request.id, .failed(.recovering)) }
        guard !isStateDiverged else { return reply(request.id, .failed(.diverged)) }
        guard waitingCount < ReplicaLimits.waitingRequestsMax || hasRoom(forRenewal: request.body) else {
            return reply(request.id, .failed(.overloaded))
        }
        let deadline = now + request.timeoutMilliseconds
        switch request.body {
        case .write where comparison.isReadOnly: reply(request.id, .failed(.readOnly))
        case .write(let operation, let retry, let tokens):
            admit(operation, retry, tokens, of: request, deadline: deadline, isCurrent: false)
        default: submit(other: request, deadline: deadline)
        }
    }

    @inline(never) private mutating func submit(other request: ReplicaRequest, deadline: UInt64) {
        switch request.body {
        case .write, .keepAlive, .transferLeadership: admit(request, deadline: deadline, isCurrent: false)
        case .poll(let query, let subject, let after, let minimum, let waitMilliseconds):
            let poll = Poll(query: query, subject: subject, after: after, until: now + waitMilliseconds)
            reads.append(pendingRead(request, deadline: deadline, .poll(poll), minimum: minimum))
        case .watch(let watches):
            reads.append(pendingRead(request, deadline: deadline, .watch(watches)))
        case .read(let query, let consistency, let minimum):
            enqueue(
                pendingRead(request, deadline: deadline, .query(query), minimum: minimum),
                consistency)
        case .backup(let consistency, let minimum):
            enqueue(
                pendingRead(
                    request, deadline: deadline, .backup(isLocal: consistency == .local),
                    minimum: minimum), consistency)
        case .cluster:
            reads.append(pendingRead(request, deadline: deadline, .cluster))
        }
    }

    @inline(__always) private func hasRoom(forRenewal body: ReplicaRequest.Body) -> Bool {
        guard case .keepAlive(let keepAlive) = body else { return false }
        return waitingCount < keepAlive.waitingMax
    }

    /// Drops a request whose client has disconnected. A write continues, unless it still waits for a full link.
    private mutating func abandon(_ request: RequestID) {
        if polls.remove(request) == nil, !lockWaits.remove(request) { abandoned.insert(request) }
    }

    /// Thousands of clients may disconnect at once, so one scan of the tables serves consecutive disconnections.
    mutating func dropAbandoned() {
        let requests = abandoned
        abandoned = []
        _ = reads.remove { $0.keepAlive == nil && requests.contains($0.request) }
        transfers.abandon(requests)
        writes.abandon(requests)
        _ = keepAlives.remove { requests.contains($0.request) }
        logBackup?.reads.removeAll { requests.contains($0.request) }
    }

    private mutating func logDurable(_ sequence: WriteSequence) {
        raft?.persisted(sequence)
        durability.open(through: sequence, into: &effects)
    }

    // MARK: Effects

    @inline(__always) var isHalting: Bool { effects.halt.isSet }

    mutating func send(_ message: consuming PeerMessage, to peer: MemberID) {
        effects.messages.append((to: peer, message: message))
    }

    mutating func reply(_ request: RequestID, _ result: consuming ReplicaReply.Result) {
        // Never expose the revision or epoch of a diverged state.
        let revision = isStateDiverged ? .zero : state.revision
        let epoch = isStateDiverged ? .zero : state.epoch
        effects.replies.append(ReplicaReply(id: request, result: result, revision: revision, epoch: epoch))
    }
}

extension ReplicaInput {
    fileprivate var isAbandon: Bool { if case .abandon = self { true } else { false } }
}
