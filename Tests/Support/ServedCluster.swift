import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScenarios
import ConcordScripted
import ConcordState
import Testing

/// A scripted cluster whose members can serve clients. The tests of each module add their shorthands in a subclass.
class ServedCluster {
    /// The time that passes within turns.
    final class WorkClock {
        var nanosecondsPerLook: UInt64 = 0
        private var nanoseconds: UInt64 = 0

        func look() -> UInt64 {
            nanoseconds += nanosecondsPerLook
            return nanoseconds
        }
    }

    let scripted: ScriptedCluster
    let workClock = WorkClock()
    /// The position of the first leader, until a test notes another.
    var leader = 0
    private var readers: [ObjectIdentifier: ScriptedHTTPClient] = [:]

    /// Messages from and to these members are lost.
    var unreachable: [Int] = [] { didSet { scripted.cutOff = unreachable.map { members[$0] } } }
    /// While this is set, the workers' jobs wait.
    var holdsJobs = false { didSet { for member in members { member.held = holdsJobs ? [.gatewayJobs] : [] } } }

    /// A subclass adds the members itself.
    init(now: UInt64) { scripted = ScriptedCluster(now: now) }

    /// - Parameter serve: adds the front ends of a member.
    init(
        count: Int = 3, level: UInt16 = ModelLimits.featureLevel, snapshots: SnapshotSettings = SnapshotSettings(),
        requiresTokens: Bool = false, serve: (MemoryPort) -> Void
    ) {
        scripted = ScriptedCluster(now: 0)
        var random = SeededRandom(seed: 1)
        let environment = Gateway.Environment(
            nanoseconds: { [weak scripted, workClock] in (scripted?.now ?? 0) * 1_000_000 + workClock.look() },
            randomBytes: { (0..<$0).map { _ in UInt8(random.below(256)) } })
        let names = (1...count).map { "m\($0)" }
        for (number, name) in names.enumerated() {
            var start = ReplicaStart(
                inMemory: name, id: MemberID(UInt128(number + 1)), listed: names, seed: UInt64(number), now: 0)
            (start.featureLevel, start.advertisedFeatureLevel) = (level, level)
            start.snapshots = snapshots
            let member = ScriptedMember(start, environment: environment, requiresTokens: requiresTokens)
            serve(member.port)
            member.port.send = { [unowned self] channel in check { try readers[ObjectIdentifier(channel)]?.read() } }
            scripted.add(member)
        }
        scripted.connectAll()
        pass(1000)
        leader = members.firstIndex { $0.replica.isLeader } ?? 0
    }

    var members: [ScriptedMember] { scripted.members }
    /// The member that clients use unless they name another. In a cluster of one, it is the leader.
    var follower: Int { (leader + 1) % members.count }
    var port: MemoryPort { members[follower].port }
    var gateway: Gateway { port.gateway }
    var state: StateMachine { members[leader].replica.state }
    var lastIndex: UInt64 { members[leader].replica.lastIndex.rawValue }

    // MARK: Time

    /// Lets time pass. At its end, every member has a turn, so that it knows the time.
    func pass(_ milliseconds: UInt64) {
        check { try scripted.pass(milliseconds) }
        for member in members { member.hasInput = true }
        settle()
    }

    /// Lets milliseconds pass in which no member has more than one turn, until the condition holds.
    func step(atMost count: Int = 1, until isDone: () -> Bool = { false }) {
        for _ in 0..<count where !isDone() {
            scripted.stall(1)
            check { _ = try scripted.round() }
        }
    }

    func settle() { check(scripted.settle) }

    /// Records a violation, or a failure of a simulated disk, as an issue of the test.
    func check(_ body: () throws -> Void) {
        do { try body() } catch { Issue.record(error) }
    }

    /// Keeps the followers from getting their read barriers until they have noticed. They still hear their leader.
    func failReads() {
        scripted.filter = { sent in
            if case .raft(let message) = sent.message, case .barrierResponse = message.body { false } else { true }
        }
        pass(5000)
        #expect(gateway.member.hasLeader)
    }

    // MARK: Requests

    /// Writes the operations in one entry, without a front end.
    func apply(_ operations: Operation..., as principal: Principal = .anonymous) {
        for operation in operations { scripted.send(.write(operation, .none), to: members[leader], as: principal) }
        settle()
    }

    /// Turns access control on if it is off, and returns a new token with a role of the same name.
    func issueToken(_ id: String, _ rights: Right...) -> String {
        let (name, text) = (Array(id.utf8), TokenText.token(id: id, secret: String(repeating: "5e", count: 32)))
        let digest = SHA256.digest(ArraySlice(text.utf8))
        if !state.isAccessEnabled {
            apply(.access(.initialize(id: Array("first".utf8), digest: digest, .closed)), as: .local)
        }
        apply(.access(.setRole(AccessRole(name: name, rights: rights))), as: .local)
        apply(.access(.createToken(id: name, .digest(digest), TokenSettings(roles: [name]))), as: .local)
        #expect(state.access.token(named: name) != nil)
        return text
    }

    /// Opens an HTTP connection whose client reads all that arrives.
    /// - Parameter frontEnd: by default the member's first.
    func dialHTTP(
        as token: String? = nil, at member: Int? = nil, isAdmin: Bool = false, to frontEnd: (any FrontEnd)? = nil,
        from address: String = "10.0.0.1"
    ) -> ScriptedHTTPClient {
        let port = members[member ?? follower].port
        let channel = port.connect(to: frontEnd, from: Channel.Origin(address: address, isAdmin: isAdmin))
        let exchange = ScriptedHTTPClient(on: channel, of: port, token: token)
        readers[ObjectIdentifier(channel)] = exchange
        return exchange
    }

    /// Sends a request such as `GET /readyz` on a new connection, and returns what has arrived after 30 ms.
    @discardableResult func fetch(
        _ line: String, _ body: String = "", token: String? = nil, certificate: String? = nil,
        from frontEnd: (any FrontEnd)? = nil
    ) -> (status: Int, body: String) {
        let exchange = dialHTTP(as: token, to: frontEnd)
        if let certificate { exchange.channel.certificate = Principal(certificate: Array(certificate.utf8)) }
        exchange.send("\(line) \(body)")
        pass(30)
        return (exchange.status, exchange.body)
    }
}
