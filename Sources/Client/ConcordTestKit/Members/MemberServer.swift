import ConcordAPI
import ConcordBytes
import ConcordClient
import ConcordEndpoints
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordStorage

/// One boot of a member. It takes the place of the server's event loop around the production `Member`.
final class MemberServer: MemberOwner {
    let member: MemberMachine
    private let core: Member
    let gateway: Gateway
    let frontEnd: HTTPFrontEnd
    let queues = ChannelQueues()
    var connections: [UInt64: (exchange: Exchange, channel: Channel)] = [:]

    private let id: MemberID
    private var storage: InlineStorage<SimulatedDisk>
    private var isDiskScheduled = false
    private var hasHalted = false
    /// The time of the earliest scheduled tick, in milliseconds.
    private var tickAt = UInt64.max

    init(_ member: MemberMachine, _ replica: Replica, _ storage: InlineStorage<SimulatedDisk>) {
        self.member = member
        self.storage = storage
        id = replica.record.id
        let timeline = member.timeline
        let environment = Gateway.Environment(
            nanoseconds: { timeline.now * 1000 },
            randomBytes: { (0..<$0).map { _ in UInt8(truncatingIfNeeded: timeline.random.next()) } },
            zones: ZoneDatabase(member.zones.zone))
        core = Member(replica, environment: environment, now: timeline.milliseconds)
        gateway = core.gateway
        var settings = EndpointSettings(version: MemberMachine.build, build: MemberMachine.build)
        // No probe leaves the process.
        settings.probeAllowList = .everything
        frontEnd = HTTPFrontEnd(Endpoints(settings: settings), gateway)
        gateway.add(frontEnd)
    }

    deinit { gateway.releaseFrontEnds() }

    var replica: Replica { core.replica }
    var timeline: Timeline { member.timeline }
    var wallMilliseconds: UInt64 { UInt64(timeline.wallMilliseconds(on: member.host)) }
    private var isRunning: Bool { member.server === self }

    /// Whether this member reaches `leader`, accepts it as its leader and has enabled all features.
    func follows(_ leader: MemberServer) -> Bool {
        let status = replica.status
        return member.host.reaches(leader.member.host) && status.raftStatus.leader == leader.id
            && status.featureLevel == ModelLimits.featureLevel
    }

    /// Runs a turn with at most one input.
    /// - Parameter receive: passes input from clients to the gateway.
    func turn(_ input: ReplicaInput? = nil, receive: () -> Void = {}) {
        guard isRunning else { return }
        let now = timeline.milliseconds
        core.beginTurn(now: now, wallMilliseconds: wallMilliseconds)
        receive()
        if let input { core.step(input) }
        core.endTurn(self)
        gateway.notices = []
        guard !hasHalted else { return member.kill() }
        // Jobs take no time.
        guard gateway.jobs.isEmpty else { return turn { while gateway.runOldestJob() {} } }
        scheduleTick()
    }

    func perform(_ effects: inout ReplicaEffects) {
        storage.add(effects)
        scheduleDiskWork()
        for (receiver, message) in effects.messages {
            if let peer = member.peers.first(where: { $0.id == receiver }) {
                send(.peerMessage(from: id, message), to: peer)
            }
        }
        for (id, probe) in effects.probes { answer(id, probe) }
        for case .raftStatus(let status) in effects.notices where status.role == .leader {
            timeline.note(member.host, "leads in term \(status.term.rawValue)")
        }
        hasHalted = effects.halt != nil
    }

    private func scheduleTick() {
        let deadline = max(core.nextDeadline, timeline.milliseconds + 1)
        guard deadline < tickAt else { return }
        tickAt = deadline
        timeline.schedule(on: member.host, at: deadline * 1000) { [self] in
            guard tickAt == deadline else { return }
            tickAt = .max
            turn()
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
        send(.peerConnected(replica.identity), to: peer)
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

    private func scheduleDiskWork() {
        guard storage.isBusy, !isDiskScheduled else { return }
        isDiskScheduled = true
        timeline.schedule(on: member.host, at: timeline.now + timeline.latency()) { [self] in
            guard isRunning else { return }
            isDiskScheduled = false
            for completion in MemberMachine.onDisk({ try storage.finish() }) { turn(completion) }
        }
    }
}
