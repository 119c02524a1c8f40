import ConcordSimulator
import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordStorage

/// A client's connection to the first member.
protocol ScenarioLink: AnyObject {
    var channel: Channel { get }

    /// Passes on what the client has written, and returns whether there was anything.
    func transmit(to port: SimulatedIngress) -> Bool
    /// Takes what the client reads of the channel's output.
    func read()
}

/// Production replicas with an instant network and instant disks. The first one serves the clients.
///
/// That member gets a turn only when it has input or asks for one, so a forgotten wake-up leaves a call unanswered. The
/// replicas and the front end have separate clocks, which stand still unless the scenario moves them.
final class ScenarioCluster<Link: ScenarioLink> {
    private final class Member {
        var replica: Replica
        var inputs: [ReplicaInput] = []

        init(_ replica: Replica) { self.replica = replica }
    }

    static var tickMilliseconds: UInt64 { 200 }
    /// The low 64 bits have another order than the whole ids, and one of them is negative as a signed number.
    static var ids: [UInt128] { [1 << 64 | 7, 2 << 64 | 1 << 63, 3 << 64 | 5] }

    let port: SimulatedIngress
    var links: [Link] = []
    var frontEndTime: UInt64 = 1000
    private(set) var replicaTime: UInt64 = 1000
    /// While this is set, the front end's requests collect in `heldRequests`.
    var holdsRequests = false
    var heldRequests: [ReplicaRequest] = []
    /// Replies that the scenario has made up.
    var replies: [ReplicaReply] = []
    var holdsJobs = false
    private(set) var jobsCount = 0
    var isCutOff = false
    var isDiverged = false
    /// Gives the first member a turn, as an event on one of its sockets does.
    var hasInput = false
    private var members: [Member] = []

    /// - Parameter hurryPercent: how often a step of the front end finds that its time is up.
    init(
        membersCount: Int, hurryPercent: UInt64, seed: UInt64,
        makePort: (StatusView, Gateway.Environment, _ now: UInt64) -> SimulatedIngress
    ) {
        let listed = (0..<membersCount).map { ListedMember(name: "m\($0)", peerAddress: "m\($0):2") }
        let identities = zip(Self.ids, listed).map { id, own in
            PeerIdentity(
                id: MemberID(id), name: own.name, boot: 1, peerAddress: own.peerAddress,
                clientURL: "http://\(own.name):1", featureLevel: ModelLimits.featureLevel, build: "simulated",
                clusterID: nil)
        }
        var (random, nanoseconds) = (SeededRandom(seed: seed), UInt64(0))
        let raft = RaftSettings(heartbeatMilliseconds: 200, electionTimeoutMilliseconds: 1000)
        for own in identities {
            let start = ReplicaStart(
                record: MemberRecord(id: own.id, name: own.name, boot: own.boot),
                hardState: HardState(term: .zero, votedFor: nil), entries: [], listed: listed,
                peerAddress: own.peerAddress, clientURL: own.clientURL, build: own.build, raft: raft,
                seed: random.next(), now: replicaTime)
            let member = Member(Replica(start))
            member.inputs = identities.filter { $0.id != own.id }.map { .peerConnected($0) }
            members.append(member)
        }
        let environment = Gateway.Environment(
            nanoseconds: {
                if random.chance(percent: hurryPercent) { nanoseconds += 3_000_000 }
                return nanoseconds
            }, randomBytes: { count in (0..<count).map { _ in UInt8(random.below(256)) } })
        port = makePort(members[0].replica.status, environment, frontEndTime)
    }

    var membersCount: Int { members.count }
    var state: StateMachine { members[0].replica.state }
    var status: StatusView { members[0].replica.status }

    /// Runs until all features are enabled, and the member knows every address.
    func form() throws {
        for _ in 0..<100 {
            try tick()
            let isComplete = state.members.members.allSatisfy { $0.info != nil }
            if isComplete, status.featureLevel == ModelLimits.featureLevel { return try tick() }
        }
        throw Violation("the cluster does not form")
    }

    /// Moves the replicas' clock.
    func tick() throws {
        replicaTime += Self.tickMilliseconds
        for member in members { member.inputs.append(.pollCompleted) }
        try settle()
    }

    /// Carries out an operation of Concord's own API.
    func administer(_ operation: Operation) throws {
        let request = ReplicaRequest(
            id: RequestID(.max), timeoutMilliseconds: 1000, body: .write(operation, .none), principal: .local)
        members[0].inputs.append(.request(request))
        try settle()
    }

    /// Runs until nobody has anything to do.
    func settle() throws {
        for _ in 0..<20_000 {
            var isBusy = false
            for link in links where link.transmit(to: port) { hasInput = true }
            if !holdsJobs, !port.gateway.jobs.isEmpty {
                jobsCount += 1
                port.runJob()
                hasInput = true
            }
            if !holdsRequests { members[0].inputs += exchange(&heldRequests, with: []).map { .request($0) } }
            let isDue = hasInput || !replies.isEmpty || port.nextDeadline <= frontEndTime
            for member in members where !member.inputs.isEmpty || member === members[0] && isDue {
                turn(member)
                isBusy = true
            }
            // An idle front end does no work, so its deadline would come again and again.
            if let idle = port.frontEnds.first(where: { $0.isIdle && $0.nextDeadline != .max }) {
                throw Violation("\(type(of: idle)) is idle, but asks for a turn")
            }
            guard isBusy else { return }
        }
        throw Violation("the member asks for turns without end")
    }

    private func turn(_ member: Member) {
        let isFirst = member === members[0]
        member.replica.step(.tick(now: replicaTime, wallMilliseconds: replicaTime))
        if isFirst {
            hasInput = false
            let requests = port.beginTurn(now: frontEndTime, member.replica.state)
            if holdsRequests { heldRequests += requests } else { member.inputs += requests.map { .request($0) } }
        }
        for input in exchange(&member.inputs, with: []) { member.replica.step(input) }
        member.replica.step(.pollCompleted)
        let effects = member.replica.takeEffects()
        if effects.memberRecord != nil { member.inputs.append(.memberRecordDurable) }
        if let last = effects.logWrites.last { member.inputs.append(.logDurable(last.sequence)) }
        member.inputs += effects.jobs.compactMap { $0.run() }.map { .jobFinished($0) }
        for (id, message) in effects.messages {
            let receiver = members[Int(id.rawValue >> 64) - 1]
            guard !isCutOff || !isFirst && receiver !== members[0] else { continue }
            receiver.inputs.append(.peerMessage(from: member.replica.record.id, message))
        }
        guard isFirst else { return }
        port.gateway.observe(&member.replica, effects.changes)
        if isDiverged {
            var status = status
            status.agreement = .diverged
            port.gateway.member = MemberView(status: status)
        }
        for reply in effects.replies + exchange(&replies, with: []) where reply.id != RequestID(.max) {
            port.gateway.deliver(reply)
        }
        port.endTurn(member.replica.state) { channel in links.first { $0.channel === channel }?.read() }
        member.replica.trackChanges(port.gateway.isWatching)
    }
}
