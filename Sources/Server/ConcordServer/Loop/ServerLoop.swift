internal import ConcordBytes
internal import ConcordDrivers
internal import ConcordGateway
internal import ConcordLinux
internal import ConcordModel
internal import ConcordRaft
internal import ConcordReplica
internal import ConcordState
internal import ConcordStorage

/// A member's event loop, which performs the I/O for the pure `Member`. One thread owns it and the sockets.
///
/// Each iteration ("turn") waits for events, feeds the input from the disk, peers and clients to the member as one
/// batch, dispatches the resulting log writes, messages and replies, and flushes each connection once.
final class ServerLoop: MemberOwner {
    let poller: Poller
    let log: Logger
    let tls: ServerTLS
    let storage: StorageThread
    let snapshots: SnapshotThread
    private let directoryWatch: DirectoryWatch
    private var vitals: VitalsKeeper
    let faults: FaultKeeper
    let dataDirectory: String
    let peers: PeerNetwork
    /// What the member was last told of the links that are full.
    private var backlogs: [PeerBacklog] = []
    let ingress: Ingress
    let member: Member
    let gateway: Gateway
    /// Encodes what is too large for a turn.
    let clientWorker: WorkerThread
    /// Applies entries that are too large for a turn. The log must not wait behind responses.
    private let stateWorker: WorkerThread
    private let freePacer: FreePacer
    private let probes: MemberProbes
    private var checkChanges: CheckChangeLog
    let metrics = Metrics()
    private let signals: StopSignals
    let peerListener: Listener
    var mayWarnOfOpenAccess: Bool
    /// `nil` if the member is not trying to join a cluster.
    var join: JoinThread?
    let isRenamedJoiner: Bool
    private var hasJoined = false
    private let scratch = ScratchBuffer()
    private var ready: [ReadyDescriptor] = []
    /// The index of the first unhandled event in `ready`. Events carry over when a turn exceeds its time budget.
    private var nextReady = 0
    /// While writes follow each other closely, so do their acknowledgements and commits.
    private var lookout = Lookout()
    var turns = TurnTimes()
    var throttle = LogThrottle(intervalMilliseconds: 10_000)
    /// A reason for dropping a client can quote the client, which must not crowd out the member's own warnings.
    var dropThrottle = LogThrottle(intervalMilliseconds: 10_000)
    var exit: ServerExit?
    /// `nil` once clients no longer wait for word of a successor.
    var startHold: StartHold?
    private var wasReady = false
    /// The leader in the latest line of the log.
    var loggedLeader: MemberID?
    private var leaderless = LeaderlessTimer()
    var quotaAlarms = (bytes: QuotaAlarm(), nodes: QuotaAlarm())
    private(set) var now: UInt64

    struct Components {
        var poller: Poller
        var log: Logger
        var tls: ServerTLS
        var logEnd: LogEndRecorder
        var storage: StorageThread
        var snapshots: SnapshotThread
        var directoryWatch: DirectoryWatch
        var vitals: VitalsKeeper
        var faults: FaultKeeper
        var dataDirectory: String
        /// Whether other machines reach the client port before there are tokens.
        var isExposed: Bool
        var peers: PeerNetwork
        /// See `StartHold`.
        var absence: UInt64
        var ingress: Ingress
        var peerListener: Listener
        var probes: MemberProbes
        var join: JoinThread?
        /// Whether `--join` comes with another `--name` than the directory's.
        var isRenamedJoiner: Bool
        var member: Member
    }

    init(_ components: Components, signals: StopSignals, now: UInt64) throws(SystemError) {
        poller = components.poller
        log = components.log
        tls = components.tls
        storage = components.storage
        snapshots = components.snapshots
        directoryWatch = components.directoryWatch
        vitals = components.vitals
        faults = components.faults
        dataDirectory = components.dataDirectory
        mayWarnOfOpenAccess = components.isExposed
        peers = components.peers
        startHold = StartHold(absence: components.absence, now: now)
        ingress = components.ingress
        gateway = ingress.gateway
        clientWorker = try WorkerThread(name: "responses", isUrgent: false, waking: poller.wakeup)
        stateWorker = try WorkerThread(name: "state", isUrgent: true, waking: poller.wakeup)
        freePacer = try FreePacer(waking: poller.wakeup)
        peerListener = components.peerListener
        probes = components.probes
        checkChanges = CheckChangeLog(canProbe: components.probes.canProbe)
        join = components.join
        isRenamedJoiner = components.isRenamedJoiner
        member = components.member
        self.now = now
        try components.poller.loop.watch(
            signals.source.descriptor.number, token: Token(.signals).rawValue, interest: .readable)
        self.signals = signals
        peers.credentials.tls = tls.peers
        signals.loopDidStart()
        ingress.renderMetrics { [unowned self] in
            Array(MetricsPage(metrics, ingress, replica, peers, certificates: tls.expiries).text.utf8)
        }
        awaitClusterToJoin()
    }

    /// Runs until the member shuts down or halts.
    func run() throws(SystemError) -> ServerExit {
        defer {
            gateway.stop(.ended)
            drainGateway()
            ingress.close()
        }
        follow(targets: replica.targets)
        member.beginTurn(now: now, wallMilliseconds: SystemClock.wallMilliseconds())
        member.endTurn(self)
        beginStartHold()
        _ = turns.takeWork(threadNanoseconds: SystemClock.threadTimeNanoseconds())
        while exit == nil {
            try turn()
        }
        return exit ?? .failed
    }

    private func turn() throws(SystemError) {
        let polls = nextReady == ready.count
        let deadline = polls ? nextDeadline : 0
        if polls {
            try poll(until: deadline)
            nextReady = 0
        }
        let start = SystemClock.monotonicNanoseconds()
        now = start / 1_000_000
        member.beginTurn(now: now, wallMilliseconds: SystemClock.wallMilliseconds())
        takeCompletions()
        takeTimers()
        var intake = takeInput(isNew: polls, start: start)
        takePeerEvents()
        if startHold != nil { endStartHoldIfOver() }
        intake.endedAt = SystemClock.monotonicNanoseconds() / 1_000_000
        member.endTurn(self, after: intake)
        if member.shutdown.hasEnded { finishShutdown() }
        drainGateway()
        let ended = SystemClock.monotonicNanoseconds()
        noteTurn(from: start, to: ended)
        turns.stalls.noteTurn(deadline: deadline, began: start / 1_000_000, ended: ended / 1_000_000)
        warnAboutSlowTurn(milliseconds: (ended - start) / 1_000_000)
    }

    private func poll(until deadline: UInt64) throws(SystemError) {
        func finds() throws(SystemError) -> Bool { try poller.loop.wait(until: 0, into: &ready) }
        if deadline > now, try lookout.look(finds) { return }
        try poller.loop.wait(until: deadline, into: &ready)
    }

    /// A copy of the replica, for the rare turn that reports something.
    var replica: Replica { member.replica }

    private var nextDeadline: UInt64 {
        guard backlogs == peers.backlogs else { return 0 }
        let deadline = min(member.nextDeadline, peers.nextDeadline, ingress.nextDeadline, startHold?.deadline ?? .max)
        return min(deadline, peerListener.resumesAt ?? .max, checkChanges.nextDeadline, faults.nextDeadline)
    }

    // MARK: Input

    private func takeCompletions() {
        if directoryWatch.takeFinding() {
            reportLostDirectory()
            member.step(.directoryLost)
        }
        if let reading = vitals.watch.takeReading() {
            vitals.pass(reading, to: member, certificateExpiry: tls.expiries.map(\.seconds).min(), log: log)
        }
        for completion in storage.takeCompletions() {
            switch completion {
            case .log(let result, let nanoseconds): take(result, after: nanoseconds)
            case .diskSpace(let isFull):
                metrics.isDiskFull = isFull
                reportSpace(isFull: isFull)
                member.step(.diskSpace(isFull: isFull))
            }
        }
        for event in join?.takeEvents() ?? [] { handle(event) }
        for result in snapshots.takeResults() {
            recordSnapshotResult(result)
            member.step(.snapshot(result))
        }
        for (id, result) in probes.takeResults() { member.step(.probed(id, result)) }
        freePacer.collect()
        stateWorker.finishJobs()
        clientWorker.finishJobs()
        ingress.networkWorker.finishJobs()
        ingress.kerberosWorker?.finishJobs()
    }

    private func take(_ result: LogResult, after nanoseconds: UInt64) {
        if let input = result.input { member.step(input) }
        switch result {
        case .durable:
            metrics.logSyncs.record(nanoseconds: nanoseconds)
            vitals.noteSync(nanoseconds: nanoseconds)
        case .unreadable(let first, let error): reportUnreadableLog(from: first, error)
        case .memberRecordDurable: peers.credentials.identity = replica.identity
        case .read, .needsSegment: break
        }
    }

    private func takeTimers() {
        peers.tick(now: now)
        peerListener.tick(now: now)
        for port in ingress.ports { port.tick() }
        if now >= faults.nextDeadline { examine() }
    }

    /// Reads from peers and clients within the turn's budget.
    /// - Parameter isNew: whether `ready` comes from this turn's poll.
    private func takeInput(isNew: Bool, start: UInt64) -> Member.Intake {
        let budget = gateway.inputNanoseconds
        for port in ingress.ports {
            if isNew { port.receiveAhead(ready, scratch: scratch) }
            port.runWaiting(scratch: scratch, untilNanoseconds: start + budget)
        }
        // New events have a budget of their own, or pipelining clients could starve all others.
        let end = SystemClock.monotonicNanoseconds() + budget
        while nextReady < ready.count {
            handle(ready[nextReady])
            nextReady += 1
            if SystemClock.monotonicNanoseconds() > end { break }
        }
        var intake = Member.Intake()
        intake.isPollCompleted = nextReady == ready.count
        intake.isDrained = intake.isPollCompleted && ready.count < EventLoop.readyMax - 1
        // An earlier turn's poll says nothing of the answers that have arrived since.
        if !intake.isDrained || !isNew { peers.receiveFromMembers(scratch: scratch, now: now) }
        intake.hasRunnable = ingress.ports.contains { $0.hasRunnable }
        serveTLS()
        return intake
    }

    private func handle(_ event: ReadyDescriptor) {
        switch Token(rawValue: event.token).kind {
        case .port(let index): ingress.ports[index].handle(event, scratch: scratch)
        case .peerListener: peerListener.acceptAll(now: now, log: log) { peers.accept($0, now: now) }
        case .outbound: peers.handleOutbound(event, scratch: scratch, now: now)
        case .inbound: peers.handleInbound(event, scratch: scratch, now: now)
        case .signals: takeSignals()
        }
    }

    private func serveTLS() {
        if !peers.handshakes.isEmpty {
            HandshakeQueue.withinBudget { peers.continueNextHandshake(scratch: scratch, now: now) }
        }
        let isReloaded = tls.takeReload()
        for port in ingress.ports { port.serveTLS(scratch: scratch, isReloaded: isReloaded) }
        if isReloaded { peers.closeDistrusted(now: now) }
    }

    private func takePeerEvents() {
        if exchange(&backlogs, with: peers.backlogs) != backlogs { member.step(.peerBacklogs(backlogs)) }
        peers.events.drain { event in
            switch event {
            case .connected(let peer):
                member.step(.peerConnected(peer))
                faults.greetPeer(of: member)
            case .message(let sender, let message): member.receive(message, from: sender)
            case .sending(let peer): member.step(.peerSending(peer))
            case .lost(let peer): member.step(.peerLost(peer))
            case .superseded(let successor): halt(supersededBy: successor)
            case .ancestorsMet(let addresses): learn(ancestors: addresses)
            }
        }
    }

    // MARK: Effects

    func perform(_ effects: inout ReplicaEffects) {
        effects.forEachLogJob(storage.add)
        if !effects.logWrites.isEmpty {
            lookout.noteWork(
                at: SystemClock.monotonicNanoseconds(), bytes: LogJob.write(effects.logWrites).payloadBytes)
        }
        for job in effects.snapshotJobs { add(job) }
        for job in effects.jobs { start(job) }
        if !effects.probes.isEmpty {
            probes.submit(effects.probes, members: member.withReplica { $0.state.members.members })
        }
        effects.messages.drain { peers.send($0.message, to: $0.to, now: now) }
        // The peers answer while the replies are delivered. An answer that missed the next turn as well would make a
        // leader that is short of processor time step down.
        peers.flush(now: now)
        if let targets = effects.targets { follow(targets: targets) }
        for notice in effects.notices { report(notice) }
        if let reason = effects.halt { halt(reason) }
        if let thread = join, !hasJoined, member.withReplica({ $0.hasJoined }) {
            log.info("joined", [("name", .text(replica.record.name))])
            thread.stop()
            hasJoined = true
        }
    }

    private func follow(targets: [String]) {
        peers.setTargets(targets, ancestral: member.withReplica { $0.ancestralTargets }, now: now)
        peers.observers = member.withReplica { $0.observers }
    }

    private func start(_ job: ReplicaJob) {
        let work = Job(
            { [freePacer] in freePacer.pace(job.run) },
            then: { [unowned self] in if let result = $0 { member.step(.jobFinished(result)) } })
        stateWorker.add([work])
    }

    func flushPorts() {
        // At a shutdown there may be no next turn.
        let budget = member.shutdown.isUnderWay || exit != nil ? nil : ServerLimits.sendNanosecondsPerTurn
        for port in ingress.ports { port.flush(scratch: scratch, nanoseconds: budget) }
        // No reply waits for a send to an observer.
        if !peers.observers.isEmpty { peers.flush(now: now, toObservers: true) }
    }

    func observeStatus() {
        let (status, isReady) = (gateway.member.status, gateway.member.isHealthy)
        metrics.observe(status, nanoseconds: SystemClock.monotonicNanoseconds())
        if isReady && !wasReady {
            log.info("ready", [("revision", .number(status.revision.rawValue))])
            vitals.watch.noteCaughtUp()
            warnIfOpen()
        }
        let stall = metrics.applyStall.update(applied: status.appliedIndex, committed: status.commitIndex, now: now)
        if let stall { reportApplyStall(stall) }
        let leads = status.raftStatus.role == .leader
        wasReady = isReady
        if isReady { warnIfNearlyFull(status) }
        member.withReplica { checkChanges.follow($0.state, isReady: isReady, leads: leads, now: now, log: log) }
        // No leader contacts a member before adding it, and `join_waits` gives the reason for that.
        let awaitsJoin = join != nil && status.lastIndex == .zero
        let isLeaderless = status.raftStatus.leader == nil && status.clusterID != nil && !awaitsJoin
        guard let milliseconds = leaderless.update(isLeaderless: isLeaderless, now: now) else { return }
        log.warning(
            "no_leader",
            [
                ("milliseconds", .number(milliseconds)), ("reason", .text(status.leaderlessReason ?? "")),
                ("advice", "check that a majority of the voters is running, and check their peer ports and disks"),
            ])
    }

    private func warnAboutSlowTurn(milliseconds: UInt64) {
        guard milliseconds >= 100, let repeated = throttle.admit("turn", now: now) else { return }
        log.warning("slow_turn", [("milliseconds", .number(milliseconds)), ("repeated", .number(repeated))])
    }

    // MARK: Shutdown

    private func takeSignals() {
        while let signal = try? signals.source.next() {
            if signal == .hangup {
                tls.requestReload()
            } else if member.shutdown.isUnderWay {
                let elapsed = member.shutdown.elapsed(now: now)
                if elapsed >= ServerLimits.duplicateSignalMilliseconds { exit = .success }
            } else {
                log.info("stopping", [("signal", "\(signal)")])
                for port in ingress.ports { port.stopListening() }
                member.beginShutdown()
            }
        }
    }

    private func finishShutdown() {
        log.info(
            "stopped",
            [
                ("after_ms", .number(member.shutdown.elapsed(now: now))),
                ("longest_turn_us", .number(turns.longest / 1000)),
            ])
        exit = .success
    }
}
