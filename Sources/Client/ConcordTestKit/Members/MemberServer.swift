import ConcordAPI
import ConcordBytes
import ConcordClient
import ConcordEndpoints
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordStorage

/// One boot of a member. It takes the place of the server's event loop around the production replica and front end.
final class MemberServer {
    let member: Member
    private(set) var replica: Replica
    let gateway: Gateway
    let frontEnd: HTTPFrontEnd
    let queues = ChannelQueues()
    var connections: [UInt64: (exchange: Exchange, channel: Channel)] = [:]

    private let id: MemberID
    private var data: DataDirectory<SimulatedDisk>
    private var snapshots: SnapshotWorker<SimulatedDisk>
    /// The effects that wait for the disk.
    private var diskQueue: [ReplicaEffects] = []
    /// The time of the earliest scheduled tick, in milliseconds.
    private var tickAt = UInt64.max

    /// The wall clock starts at 2030-01-01T00:00:00Z in every run.
    private static let wallStartMilliseconds: UInt64 = 1_893_456_000_000

    init(
        _ member: Member, _ replica: Replica, _ data: DataDirectory<SimulatedDisk>,
        _ snapshots: SnapshotWorker<SimulatedDisk>
    ) {
        self.member = member
        self.replica = replica
        self.data = data
        self.snapshots = snapshots
        id = data.member.record.id
        let timeline = member.timeline
        let environment = Gateway.Environment(
            nanoseconds: { timeline.now * 1000 },
            randomBytes: { (0..<$0).map { _ in UInt8(truncatingIfNeeded: timeline.random.next()) } })
        gateway = Gateway(
            member: MemberView(status: replica.status), environment: environment, now: timeline.milliseconds)
        var settings = EndpointSettings(version: Member.build, build: Member.build)
        // No probe leaves the process.
        settings.probeAllowList = .everything
        frontEnd = HTTPFrontEnd(Endpoints(settings: settings), gateway)
        gateway.add(frontEnd)
    }

    deinit { gateway.releaseFrontEnds() }

    var timeline: Timeline { member.timeline }
    private var isRunning: Bool { member.server === self }

    /// Whether this member reaches `leader`, accepts it as its leader and has enabled all features.
    func follows(_ leader: MemberServer) -> Bool {
        let status = replica.status
        return member.host.reaches(leader.member.host) && status.raftStatus.leader == leader.id
            && status.featureLevel == ModelLimits.featureLevel
    }

    /// Passes one input to the replica and carries out its effects.
    /// - Parameter receive: passes input from clients to the gateway.
    func turn(_ input: ReplicaInput, receive: () -> Void = {}) {
        guard isRunning else { return }
        let (now, wallMilliseconds) = (
            timeline.milliseconds, MemberServer.wallStartMilliseconds + timeline.milliseconds
        )
        replica.trackChanges(gateway.isWatching)
        replica.step(.tick(now: now, wallMilliseconds: wallMilliseconds))
        gateway.beginTurn(now: now, wallMilliseconds: wallMilliseconds)
        receive()
        gateway.serveQueue()
        gateway.feed(&replica)
        replica.step(input)
        replica.step(.pollCompleted)
        let effects = replica.takeEffects()
        queueDiskWork(effects)
        for (receiver, message) in effects.messages {
            if let peer = member.peers.first(where: { $0.id == receiver }) {
                send(.peerMessage(from: id, message), to: peer)
            }
        }
        for (id, probe) in effects.probes { answer(id, probe) }
        gateway.observe(&replica, effects.changes)
        for reply in effects.replies { gateway.deliver(reply) }
        serveClients()
        for case .raftStatus(let status) in effects.notices where status.role == .leader {
            timeline.note(member.host, "leads in term \(status.term.rawValue)")
        }
        if effects.halt == nil { scheduleTick() } else { member.kill() }
    }

    private func scheduleTick() {
        let deadline = max(min(replica.nextDeadline, gateway.nextDeadline), timeline.milliseconds + 1)
        guard deadline < tickAt else { return }
        tickAt = deadline
        timeline.schedule(on: member.host, at: deadline * 1000) { [self] in
            guard tickAt == deadline else { return }
            tickAt = .max
            turn(.pollCompleted)
        }
    }

    private func answer(_ id: ProbeID, _ probe: Probe) {
        let health = member.health(of: AuthorityText.text(address: probe.host, port: probe.port))
        let reason = "set by the test"
        let result: ProbeResult =
            switch health {
            case .passing: .answered(.passing, reason: "")
            case .warning: .answered(.warning, reason: reason)
            case .failing: .answered(.failing, reason: reason)
            case .unreachable: .unanswered(.unreachable, reason: reason)
            }
        let delay = health == .unreachable ? probe.timeoutMilliseconds * 1000 : timeline.latency()
        timeline.schedule(on: member.host, at: timeline.now + delay) { [self] in turn(.probed(id, result)) }
    }

    // MARK: Peers

    func greetPeers() {
        for peer in member.peers { greet(peer) }
    }

    /// Sends this member's half of the handshake.
    func greet(_ peer: MemberServer) {
        let record = data.member.record
        let identity = PeerIdentity(
            id: id, name: record.name, boot: record.boot, peerAddress: member.peerAddress, clientURL: member.clientURL,
            featureLevel: ModelLimits.featureLevel, build: Member.build, clusterID: record.clusterID)
        send(.peerConnected(identity), to: peer)
    }

    /// Closes all connections, as the kernel does for a process that has died.
    func closeConnections() {
        for peer in member.peers { send(.peerLost(id), to: peer) }
        disconnectClients()
    }

    private func send(_ input: ReplicaInput, to peer: MemberServer) {
        timeline.send(from: member.host, to: peer.member.host) { peer.turn(input) }
    }

    // MARK: Disk

    private func queueDiskWork(_ effects: ReplicaEffects) {
        let hasLogWork = !effects.logWrites.isEmpty || !effects.logReads.isEmpty || effects.releasedLog != nil
        guard hasLogWork || effects.memberRecord != nil || !effects.snapshotJobs.isEmpty else { return }
        diskQueue.append(effects)
        guard diskQueue.count == 1 else { return }
        timeline.schedule(on: member.host, at: timeline.now + timeline.latency()) { [self] in
            guard isRunning else { return }
            let completions = Member.onDisk { try diskQueue.flatMap(store) }
            diskQueue = []
            for completion in completions { turn(completion) }
        }
    }

    /// - Returns: the inputs that report the work as done.
    private func store(_ effects: ReplicaEffects) throws -> [ReplicaInput] {
        var completions: [ReplicaInput] = []
        if let record = effects.memberRecord {
            try data.member.write(record)
            completions.append(.memberRecordDurable)
        }
        var writes = effects.logWrites
        while !writes.isEmpty {
            if let preparation = data.log.nextPreparation() {
                var disk = member.disk
                try preparation.run(on: &disk)
                data.log.prepared(preparation)
            }
            writes = try data.log.write(writes).map { [$0.rest] } ?? []
        }
        if let last = effects.logWrites.last { completions.append(.logDurable(last.sequence)) }
        for index in effects.logReads { completions.append(.logRead(from: index, try data.log.entries(from: index))) }
        if let index = effects.releasedLog { try data.log.release(upTo: index) }
        for job in effects.snapshotJobs { snapshots.add(job) }
        while snapshots.isBusy { completions += try snapshots.step().map { .snapshot($0) } }
        return completions
    }
}
