import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import ConcordState
import ConcordStorage

/// Leads small clusters into the situations that docs/internals/protocol.md describes, and checks what the members do
/// and when.
///
/// The cluster simulation demands that a cluster stays correct and recovers. It cannot tell whether a timer, a budget or
/// a notice is right if another mechanism makes up for it.
final class ReplicaScenario: Scenario {
    typealias Call = ScriptedCluster.Call
    typealias Roles = (leader: ScriptedMember, followers: [ScriptedMember])
    typealias Times = ClosedRange<UInt64>
    typealias Body = ReplicaRequest.Body

    private static let stepsPerSeed = 7
    /// Overdue requests are looked for this often.
    static let slack: UInt64 = 50
    static let localBackup = Body.backup(.local, minimum: .zero)

    var trace: ((String) -> Void)?
    private(set) var stepsCount = 0
    var random: SeededRandom
    var paths: Paths?
    let seed: UInt64
    /// How often the seeds before this one have run the current episode. In a test, the first `rotate` forks.
    private var round: Int?
    private(set) var cluster: ScriptedCluster
    private var configure: (inout ReplicaStart) -> Void = { _ in }

    init(seed: UInt64) {
        self.seed = seed
        random = SeededRandom(seed: seed)
        cluster = ScriptedCluster(now: 0)
    }

    var episodes: [Episode] { scriptedEpisodes + drawnEpisodes }

    /// These draw their course, so every seed runs them. Each has a cluster or a state of its own.
    private var drawnEpisodes: [Episode] {
        successionEpisodes + observerEpisodes + lapseEpisodes + doctorEpisodes + reportEpisodes + poolEpisodes
            + tableEpisodes
    }

    private var scriptedEpisodes: [Episode] {
        requestEpisodes + leadershipEpisodes + snapshotEpisodes + divergenceEpisodes + membershipEpisodes
            + workEpisodes + leaseEpisodes + healthEpisodes + watchEpisodes + accessEpisodes
    }

    func run() throws {
        let steps = Episode.steps(scriptedEpisodes)
        for offset in 0..<ReplicaScenario.stepsPerSeed {
            let number = Int(seed % 1_000_000_000) * ReplicaScenario.stepsPerSeed + offset
            round = number / steps.count
            stepsCount += 1
            for episode in steps[number % steps.count] { try naming(episode) { try runAlone(episode) } }
        }
        round = Int(seed % 1_000_000_000)
        for episode in Episode.steps(drawnEpisodes).joined() {
            stepsCount += 1
            try naming(episode, episode.run)
        }
    }

    func runAlone(_ episode: Episode) throws {
        defer { (cluster.filter, cluster.afterTurn) = ({ _ in true }, { _, _ in }) }
        try episode.run()
        try checkRest()
    }

    /// Returns the options in turn, so that any 30 consecutive seeds take each of up to three.
    func rotate<Option>(_ options: Option...) -> Option { rotate(among: options) }

    /// In a drawn episode, each seed takes the next option.
    func rotate<Option>(among options: [Option]) -> Option {
        let round = round ?? fork(among: Array(options.indices))
        self.round = round
        return options[round % options.count]
    }

    private func checkRest() throws {
        try cluster.settle()
        try require(cluster.replies.isEmpty, "nobody awaits \(cluster.replies)")
        for member in cluster.members where member.halt == nil {
            try expect(member.targets, member.replica.targets, "the addresses that \(member.name) dials")
            let leftovers = member.replica.leftovers.filter { $0.size != 0 }
            try require(leftovers.isEmpty, "\(member.name) still holds \(leftovers)")
            try expect(member.replica.heldRequests.count, 0, "the requests that \(member.name) holds")
            try expect(member.status.waitingRequests, 0, "the requests that \(member.name) counts")
            try expect(member.status.stateHash, member.replica.state.stateHash, "the hash that \(member.name) shows")
            try require(member.disk.openFiles.count { $0.hasPrefix("snapshot") } <= 1, "snapshots stay open")
        }
    }

    // MARK: Clusters

    /// Starts members that have not met.
    func start(_ count: Int, _ configure: @escaping (inout ReplicaStart) -> Void = { _ in }) throws {
        cluster = ScriptedCluster(now: 100_000 + random.below(1000))
        self.configure = configure
        let names = (0..<count).map { "m\($0)" }
        for name in names { add(name, listed: names) }
    }

    /// - Parameter listed: without any names, the member waits to be added.
    @discardableResult
    func add(_ name: String, listed: [String] = []) -> ScriptedMember {
        var start = ReplicaStart(
            inMemory: name, id: MemberID(UInt128(random.next())), listed: listed, seed: random.next(), now: cluster.now)
        configure(&start)
        let member = ScriptedMember(start)
        cluster.add(member)
        return member
    }

    /// Starts a cluster, and waits until all its members serve.
    func form(_ count: Int = 3, _ configure: @escaping (inout ReplicaStart) -> Void = { _ in }) throws -> Roles {
        try start(count, configure)
        for member in cluster.members { cluster.connect(member) }
        let leader = try awaitLeader()
        for member in cluster.members {
            try expect(cluster.send(read(), to: member), "notFound")
            member.notices = []
        }
        try cluster.pass(random.below(100))
        cluster.sent = []
        return (leader, cluster.members.filter { $0 !== leader })
    }

    /// Returns a leader that is not cut off.
    func awaitLeader(within milliseconds: UInt64 = 2500) throws -> ScriptedMember {
        var leader: ScriptedMember?
        _ = try cluster.pass(milliseconds) {
            leader = cluster.members.first { member in
                member.halt == nil && member.replica.isLeader && !cluster.cutOff.contains { $0 === member }
            }
            return leader != nil
        }
        guard let leader else { throw Violation("no leader is elected within \(milliseconds) ms") }
        return leader
    }

    /// Cuts a member off until it has noticed.
    func isolate(_ member: ScriptedMember) throws {
        cluster.cutOff.append(member)
        try expect("the loss of the leader", in: 0...500) { member.status.raftStatus.leader == nil }
    }

    func makeLeader(_ member: ScriptedMember, line: Int = #line) throws {
        try expect(cluster.send(.transferLeadership(to: member.name), to: member), leads(member), line: line)
    }

    // MARK: Requests

    func put(_ path: String = "/a", bytes: Int = 1, owner: NodeOwner = .unspecified) -> Body {
        let value = [UInt8](repeating: 0x76, count: bytes)
        return .write(.put(PutOperation(key: key(path), value: value, createsParents: true, owner: owner)), .none)
    }

    func read(_ path: String = "/a", _ consistency: ReadConsistency = .linearizable) -> Body {
        .read(.node(NodeQuery(key: key(path))), consistency, minimum: .zero)
    }

    func poll(_ path: String = "/polled", wait: UInt64) -> Body {
        .poll(.node(NodeQuery(key: key(path))), .node(key(path)), after: nil, minimum: .zero, waitMilliseconds: wait)
    }

    func pollLock() -> Body {
        .poll(.coordination(.lock(key("/l"))), .lock(key("/l")), after: nil, minimum: .zero, waitMilliseconds: 9000)
    }

    func claim(_ lease: LeaseID, wait: UInt64) -> Body {
        .write(.lock(.acquire(LockClaimRequest(lock: key("/l"), lease: lease, waitMilliseconds: wait))), .none)
    }

    func renewal(_ leases: LeaseID..., renews: Bool = true) -> Body {
        .keepAlive(KeepAlive(leases: leases, renews: renews))
    }

    func deleteTree(_ path: String) -> Body { .write(.delete(DeleteOperation(key: key(path), recursive: true)), .none) }

    func key(_ path: String) -> Key { Key(Array(path.utf8)) }

    func apply(_ operation: Operation, at member: ScriptedMember, line: Int = #line) throws {
        try expect(cluster.send(.write(operation, .none), to: member, as: .local), "applied", line: line)
    }

    /// Gives a member an input, and lets the cluster come to rest.
    func feed(_ input: ReplicaInput, to member: ScriptedMember) throws {
        member.inputs.append(input)
        try cluster.settle()
    }

    /// Sends each request in a turn of its own.
    @discardableResult
    func sendSingly(_ bodies: [Body], to member: ScriptedMember, timeout: UInt64 = 5000) throws -> [Call] {
        try bodies.map { body in
            let call = cluster.send(body, to: member, timeout: timeout)
            try cluster.settle()
            return call
        }
    }

    /// Writes `count` entries.
    func write(_ count: Int = 1, bytes: Int = 1, at member: ScriptedMember) throws {
        for _ in 0..<count { try expect(cluster.send(put(bytes: bytes), to: member), "applied") }
    }

    func grant(_ ttl: UInt64 = 60_000, at member: ScriptedMember) throws -> LeaseID {
        let call = cluster.send(.write(.lease(.grant(ttlMilliseconds: ttl)), .none), to: member)
        try expect(call, "applied")
        return LeaseID(call.reply?.revision.rawValue ?? 0)
    }

    func backUp(_ member: ScriptedMember) throws -> BackupSource {
        let call = try sendSingly([Self.localBackup], to: member)[0]
        guard case .backup(let source) = call.reply?.result else { throw Violation("there is no backup") }
        return source
    }

    func leads(_ member: ScriptedMember) -> String { "\(member.name) at http://\(member.name):1 leads" }

    // MARK: Expectations

    /// Waits for a reply, which must come at one of these times after the request.
    func expect(_ call: Call, _ kind: String, after range: Times = 0...0, line: Int = #line) throws {
        let end = call.sentAt + range.upperBound
        _ = try cluster.pass(end - min(end, cluster.now)) { call.reply != nil }
        try require(
            call.kind == kind && range.contains(call.milliseconds),
            "line \(line) gets \(call.kind) after \(call.milliseconds) ms, not \(kind) after \(range)")
    }

    /// Waits for something that must first be true at one of these times from now.
    func expect(_ what: String, in range: Times, _ isTrue: () -> Bool) throws {
        let time = try cluster.pass(range.upperBound, until: isTrue)
        try require(time.map(range.contains) == true, "\(what) comes after \(time as Any) ms, not \(range)")
    }

    /// Checks and forgets what a member has told its operator.
    func expectNotices(_ notices: [Notice], of member: ScriptedMember) throws {
        try expect(exchange(&member.notices, with: []), notices, "the notices of \(member.name)")
    }

    /// When a member has sent messages of a kind, counted from `start`.
    func times(of kind: String, from member: ScriptedMember, to receiver: ScriptedMember? = nil, since start: UInt64)
        -> [UInt64]
    {
        cluster.sent.filter { $0.from === member && $0.to === receiver ?? $0.to && $0.at >= start }
            .filter { $0.message.kind == kind }.map { $0.at - start }
    }

    /// Checks that the times follow each other at one of these intervals.
    func expect(_ times: [UInt64], every interval: Times, atLeast count: Int, _ what: String) throws {
        let isSteady = zip(times, times.dropFirst()).allSatisfy { interval.contains($1 - $0) }
        try require(isSteady && times.count >= count, "\(what) come at \(times), not every \(interval) ms")
    }
}
