internal import ConcordEndpoints
internal import ConcordLinux
internal import ConcordModel
internal import ConcordRaft
internal import ConcordReplica
internal import ConcordState
internal import ConcordStorage
internal import ConcordZooKeeper

/// A member's event loop, which performs the I/O for the pure replica. One thread owns the sockets, the HTTP state and
/// the replica.
///
/// Each iteration ("turn") waits for events, feeds the input from the disk, peers and clients to the replica as one
/// batch, dispatches the resulting log writes, messages and replies, and flushes each connection once.
final class ServerLoop {
    let poller: Poller
    let log: Logger
    let tls: ServerTLS
    let storage: StorageThread
    let snapshots: SnapshotThread
    let peers: PeerNetwork
    let clients: ClientConnections
    private let dns: DNSServer?
    let zooKeeper: ZooKeeperServer?
    private let signals: StopSignals
    private let clientListener: Listener
    private let adminListener: Listener?
    let peerListener: Listener
    /// `nil` if the member is not trying to join a cluster.
    var join: JoinThread?
    private var hasJoined = false
    var replica: Replica
    private let scratch = ScratchBuffer()
    private var ready: [ReadyDescriptor] = []
    /// The index of the first unhandled event in `ready`. Events carry over when a turn exceeds its time budget.
    private var nextReady = 0
    var turns = TurnTimes()
    var throttle = LogThrottle(intervalMilliseconds: 10_000)
    private var stop = GracefulShutdown()
    var exit: ServerExit?
    private var wasReady = false
    private var leaderless = LeaderlessTimer()
    var quotaAlarms = (bytes: QuotaAlarm(), nodes: QuotaAlarm())
    private(set) var now: UInt64

    struct Components {
        var poller: Poller
        var log: Logger
        var tls: ServerTLS
        var storage: StorageThread
        var snapshots: SnapshotThread
        var peers: PeerNetwork
        var clients: ClientConnections
        var dns: DNSServer?
        var zooKeeper: ZooKeeperServer?
        var clientListener: Listener
        var peerListener: Listener
        var join: JoinThread?
        /// The loop takes it out. A second copy would keep the state and log of the start in memory.
        var replica: Replica?
        var adminListener: Listener?
    }

    init(_ components: inout Components, signals: StopSignals, now: UInt64) throws(SystemError) {
        poller = components.poller
        log = components.log
        tls = components.tls
        storage = components.storage
        snapshots = components.snapshots
        peers = components.peers
        clients = components.clients
        dns = components.dns
        zooKeeper = components.zooKeeper
        clientListener = components.clientListener
        adminListener = components.adminListener
        peerListener = components.peerListener
        join = components.join
        guard let replica = components.replica.take() else { preconditionFailure("two loops share a replica") }
        self.replica = replica
        self.now = now
        try components.poller.loop.watch(
            signals.source.descriptor.number, token: Token(.signals).rawValue, interest: .readable)
        self.signals = signals
        clients.tls = tls.clients
        peers.credentials.tls = tls.peers
        signals.loopDidStart()
        clients.renderMetrics = { [unowned self] in
            Array(MetricsPage(clients, self.replica, certificates: tls.expiries).text.utf8)
        }
        if let zooKeeper { connect(zooKeeper.frontEnd) }
        awaitClusterToJoin()
    }

    /// Runs until the member shuts down or halts.
    func run() throws(SystemError) -> ServerExit {
        peers.setTargets(replica.targets, now: now)
        perform(replica.takeEffects())
        while exit == nil {
            try turn()
        }
        for backup in clients.abortBackups(now: now) {
            report(backup, abortReason: "this member stopped before the backup was sent")
        }
        return exit ?? .failed
    }

    private func turn() throws(SystemError) {
        let polls = nextReady == ready.count
        if polls {
            try poller.loop.wait(until: clients.hasWork ? 0 : nextDeadline, into: &ready)
            nextReady = 0
        }
        let start = SystemClock.monotonicNanoseconds()
        now = start / 1_000_000
        replica.trackChanges(clients.isWatched || zooKeeper?.frontEnd.watchesCount ?? 0 > 0)
        let wallMilliseconds = SystemClock.wallMilliseconds()
        clients.localMember.setClock(wallMilliseconds: wallMilliseconds)
        replica.step(.tick(now: now, wallMilliseconds: wallMilliseconds))
        takeCompletions()
        takeTimers()
        if polls { clients.receiveInParallel(ready, scratch: scratch, now: now) }
        let budget = clients.inputNanoseconds
        clients.runWaiting(scratch: scratch, now: now, untilNanoseconds: start + budget)
        // New events have a budget of their own, or pipelining clients could starve all others.
        let end = SystemClock.monotonicNanoseconds() + budget
        while nextReady < ready.count {
            handle(ready[nextReady])
            nextReady += 1
            if SystemClock.monotonicNanoseconds() > end { break }
        }
        let isInputDrained = nextReady == ready.count && ready.count < EventLoop.readyMax - 1
        if !isInputDrained { peers.receiveFromMembers(scratch: scratch, now: now) }
        clients.serveQueue(isInputDrained: isInputDrained, now: now)
        serveTLS(scratch: scratch)
        feedReplica()
        if nextReady == ready.count { replica.step(.pollCompleted) }
        perform(replica.takeEffects())
        withReplica { clients.serveWatches(from: $0, now: now, untilNanoseconds: end + ServerLimits.turnNanoseconds) }
        peers.flush(now: now)
        if let zooKeeper {
            advance(zooKeeper)
            zooKeeper.flush()
        }
        clients.sendInParallel(scratch: scratch, now: now)
        clients.flush(now: now)
        dns?.flush()
        for backup in clients.finishedBackups { report(backup) }
        clients.finishedBackups.removeAll()
        if stop.isUnderWay { continueStop() }
        let ended = SystemClock.monotonicNanoseconds()
        noteTurn(from: start, to: ended)
        warnAboutSlowTurn(milliseconds: (ended - start) / 1_000_000)
    }

    /// Accesses the replica in place. Reading the property would copy the whole value and retain all of its tables.
    @inline(never) func withReplica<Result>(_ body: (inout Replica) -> Result) -> Result { body(&replica) }

    private var nextDeadline: UInt64 {
        var deadline = min(withReplica { $0.nextDeadline }, peers.nextDeadline, clients.nextDeadline)
        if let at = clientListener.resumesAt { deadline = min(deadline, at) }
        if let at = peerListener.resumesAt { deadline = min(deadline, at) }
        return min(deadline, dns?.nextDeadline ?? .max, zooKeeper?.nextDeadline ?? .max, stop.nextDeadline)
    }

    // MARK: Input

    private func takeCompletions() {
        for completion in storage.takeCompletions() {
            switch completion {
            case .logDurable(let sequence, let nanoseconds):
                clients.metrics.logSyncs.record(nanoseconds: nanoseconds)
                replica.step(.logDurable(sequence))
            case .logRead(let first, let entries): replica.step(.logRead(from: first, entries))
            case .logUnreadable(let first, let error):
                reportUnreadableLog(from: first, error)
                replica.step(.logUnreadable(from: first))
            case .memberRecordDurable:
                replica.step(.memberRecordDurable)
                peers.credentials.identity.clusterID = replica.record.clusterID
            case .diskSpace(let isFull):
                clients.metrics.isDiskFull = isFull
                reportSpace(isFull: isFull)
                replica.step(.diskSpace(isFull: isFull))
            }
        }
        for event in join?.takeEvents() ?? [] { handle(event) }
        for result in snapshots.takeResults() {
            recordSnapshotResult(result)
            replica.step(.snapshot(result))
        }
        for chunk in clients.backups.takeChunks() { clients.deliver(chunk, now: now) }
    }

    private func takeTimers() {
        peers.tick(now: now)
        clients.tick(now: now)
        dns?.tick(now: now)
        zooKeeper?.listener.tick(now: now)
        clientListener.tick(now: now)
        adminListener?.tick(now: now)
        peerListener.tick(now: now)
    }

    private func handle(_ event: ReadyDescriptor) {
        switch Token(rawValue: event.token).kind {
        case .clientListener: accept(clientListener) { clients.accept(secured($0), now: now) }
        case .adminListener: adminListener.map { accept($0) { clients.accept($0, isAdmin: true, now: now) } }
        case .peerListener: accept(peerListener) { peers.accept($0, now: now) }
        case .client: clients.handle(event, scratch: scratch, now: now)
        case .outbound: peers.handleOutbound(event, scratch: scratch, now: now)
        case .inbound: peers.handleInbound(event, scratch: scratch, now: now)
        case .dnsDatagrams: dns?.receiveDatagrams(scratch: scratch)
        case .dnsListener: if let dns { accept(dns.listener) { dns.accept($0, now: now) } }
        case .dnsConnection: dns?.handleConnection(event, scratch: scratch, now: now)
        case .zooKeeperListener:
            if let zooKeeper { accept(zooKeeper.listener) { zooKeeper.accept(secured($0), now: now) } }
        case .zooKeeperConnection: zooKeeper?.handle(event, scratch: scratch)
        case .signals: takeSignals()
        case nil: preconditionFailure("received an event with an unknown token")
        }
    }

    private func accept(_ listener: Listener, _ take: (consuming StreamSocket) -> Void) {
        guard let error = listener.acceptAll(now: now, take) else { return }
        guard throttle.admit("accept", now: now) != nil else { return }
        log.warning(
            "accept_failed",
            [
                ("reason", "\(error)"),
                ("advice", "raise the limit of open files (ulimit -n), or find out who holds so many connections"),
            ])
    }

    private func feedReplica() {
        for event in peers.events {
            switch event {
            case .connected(let peer): replica.step(.peerConnected(peer))
            case .message(let sender, let message): replica.step(.peerMessage(from: sender, message))
            case .lost(let peer): replica.step(.peerLost(peer))
            }
        }
        peers.events.removeAll(keepingCapacity: true)
        for request in clients.abandonedRequests { replica.step(.abandon(request)) }
        clients.abandonedRequests.removeAll(keepingCapacity: true)
        for request in clients.submittedRequests { replica.step(.request(request)) }
        clients.submittedRequests.removeAll(keepingCapacity: true)
        for request in dns?.lookups.takeRequests(now: now, naming: service) ?? [] { replica.step(.request(request)) }
        guard let zooKeeper else { return }
        advance(zooKeeper)
        for request in zooKeeper.frontEnd.takeRequests() { replica.step(.request(request)) }
    }

    private func service(labelled label: [UInt8]) -> [UInt8] { withReplica { $0.state.service(labelled: label) } }

    // MARK: Effects

    private func perform(_ effects: ReplicaEffects) {
        if !effects.logWrites.isEmpty { storage.write(effects.logWrites) }
        for index in effects.logReads { storage.read(from: index) }
        if let record = effects.memberRecord { storage.write(record) }
        if let index = effects.releasedLog { storage.release(upTo: index) }
        for job in effects.snapshotJobs { add(job) }
        for (member, message) in effects.messages { peers.send(message, to: member, now: now) }
        refreshLocalMember()
        if let changes = effects.changes { clients.note(changes) }
        for reply in effects.replies {
            if reply.id.isFromDNS {
                dns?.lookups.deliver(clients.unlessLocked(reply), now: now, naming: service)
            } else if reply.id.isFromZooKeeper {
                zooKeeper?.frontEnd.deliver(reply)
            } else {
                clients.deliver(reply, now: now)
            }
        }
        if let targets = effects.targets { peers.setTargets(targets, now: now) }
        for notice in effects.notices { report(notice) }
        if let reason = effects.halt { halt(reason) }
        if let thread = join, !hasJoined, replica.isVoter {
            log.info("joined", [("name", .text(replica.record.name))])
            thread.stop()
            hasJoined = true
        }
    }

    private func refreshLocalMember() {
        let status = withReplica { $0.status }
        clients.localMember.refresh(status: status, readiness: status.readiness)
        clients.localMember.access = withReplica { $0.accessGate }
        clients.metrics.observe(status, nanoseconds: SystemClock.monotonicNanoseconds())
        let isReady = status.readiness == .ready
        if isReady && !wasReady { log.info("ready", [("revision", .number(status.revision.rawValue))]) }
        wasReady = isReady
        if isReady { warnIfNearlyFull(status) }
        // No leader contacts a member before adding it, and `join_waits` gives the reason for that.
        let awaitsJoin = join != nil && status.lastIndex == .zero
        let isLeaderless = status.raftStatus.leader == nil && status.clusterID != nil && !awaitsJoin
        guard let milliseconds = leaderless.update(isLeaderless: isLeaderless, now: now) else { return }
        log.warning(
            "no_leader",
            [
                ("milliseconds", .number(milliseconds)),
                ("advice", "check that a majority of the voters is running and that their peer ports are reachable"),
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
                reload()
            } else if stop.isUnderWay {
                if stop.elapsed(now: now) >= ServerLimits.duplicateSignalMilliseconds { exit = .success }
            } else {
                log.info("stopping", [("signal", "\(signal)")])
                beginStop()
            }
        }
    }

    private func beginStop() {
        let leads = replica.status.raftStatus.role == .leader && replica.votersCount > 1
        stop.begin(now: now, leads: leads)
        clients.isStopping = true
        clientListener.close()
        zooKeeper?.listener.close()
        clients.endAllWatches(now: now)
        replica.step(.endWaits)
        if leads { replica.step(.stepDown) }
    }

    private func continueStop() {
        let isBusy = clients.isBusy || zooKeeper?.frontEnd.isIdle == false
        for step in stop.advance(now: now, hasLeader: hasOtherLeader, isBusy: isBusy) {
            switch step {
            case .closeIdle:
                clients.closeIdle(now: now)
                zooKeeper?.frontEnd.isStopping = true
            case .end:
                log.info(
                    "stopped",
                    [
                        ("after_ms", .number(stop.elapsed(now: now))),
                        ("longest_turn_us", .number(turns.longest / 1000)),
                    ])
                exit = .success
            }
        }
    }

    private var hasOtherLeader: Bool {
        guard let leader = replica.status.raftStatus.leader else { return false }
        return leader != replica.record.id
    }
}
