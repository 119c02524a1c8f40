import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState

/// A client's connection to the first member.
protocol ScenarioLink: AnyObject {
    var channel: Channel { get }

    /// Passes on what the client has written, and returns whether there was anything.
    func transmit(to port: MemoryPort) -> Bool
    /// Takes what the client reads of the channel's output.
    func read()
}

/// A scripted cluster whose first member serves the clients.
///
/// That member gets a turn only when it has input or asks for one, so a forgotten wake-up leaves a call unanswered. The
/// replicas and the front end have separate clocks, which stand still unless the scenario moves them.
@dynamicMemberLookup
final class ScenarioCluster<Link: ScenarioLink> {
    static var tickMilliseconds: UInt64 { 200 }
    /// The low 64 bits have another order than the whole ids, and one of them is negative as a signed number.
    static var ids: [UInt128] { [1 << 64 | 7, 2 << 64 | 1 << 63, 3 << 64 | 5] }

    let member: ScriptedMember
    var links: [Link] = []
    var holdsJobs = false { didSet { member.held = holdsJobs ? [.gatewayJobs] : [] } }
    var isCutOff = false { didSet { cluster.cutOff = isCutOff ? [member] : [] } }
    private let cluster = ScriptedCluster(now: 1000)

    /// - Parameter hurryPercent: how often a step of the front end finds that its time is up.
    /// - Parameter adapt: may change the front ends' clock and randomness.
    init(membersCount: Int, hurryPercent: UInt64, seed: UInt64, adapt: (inout Gateway.Environment) -> Void = { _ in }) {
        var (random, nanoseconds) = (SeededRandom(seed: seed), UInt64(0))
        var environment = Gateway.Environment(
            nanoseconds: {
                if random.chance(percent: hurryPercent) { nanoseconds += 3_000_000 }
                return nanoseconds
            }, randomBytes: { count in (0..<count).map { _ in UInt8(random.below(256)) } })
        adapt(&environment)
        let names = (0..<membersCount).map { "m\($0)" }
        for (id, name) in zip(Self.ids, names) {
            var start = ReplicaStart(inMemory: name, id: MemberID(id), listed: names, seed: random.next(), now: 1000)
            start.raft = RaftSettings(heartbeatMilliseconds: 200, electionTimeoutMilliseconds: 1000)
            cluster.add(ScriptedMember(start, environment: environment))
        }
        member = cluster.members[0]
        member.interference.now = cluster.now
        cluster.connectAll()
        port.send = { [unowned self] channel in links.first { $0.channel === channel }?.read() }
        cluster.beforeRound = { [unowned self] in
            for link in links where link.transmit(to: port) { member.hasInput = true }
        }
    }

    subscript<Value>(dynamicMember path: WritableKeyPath<ScriptedMember.Interference, Value>) -> Value {
        get { member.interference[keyPath: path] }
        set { member.interference[keyPath: path] = newValue }
    }

    var frontEndTime: UInt64 {
        get { member.interference.now ?? 0 }
        set { member.interference.now = newValue }
    }

    var port: MemoryPort { member.port }
    var replicaTime: UInt64 { cluster.now }
    var membersCount: Int { cluster.members.count }
    var jobsCount: Int { member.finished.gatewayJobs }
    var state: StateMachine { member.replica.state }
    var status: StatusView { member.replica.status }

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
        cluster.stall(Self.tickMilliseconds)
        // A lease expires only after two polls. The end of the turn completes the other.
        for member in cluster.members { member.inputs.append(.pollCompleted) }
        try settle()
    }

    /// Carries out an operation of Concord's own API.
    func administer(_ operation: Operation) throws {
        cluster.send(.write(operation, .none), to: member, timeout: 1000, as: .local)
        try settle()
    }

    /// Gives the member a turn that it has not asked for, and lets the cluster come to rest.
    func turn() throws {
        member.hasInput = true
        try settle()
    }

    /// Runs until nobody has anything to do.
    func settle() throws { try cluster.settle() }
}
