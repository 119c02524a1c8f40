import ConcordAPI
import ConcordBytes
import ConcordEtcd
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import ConcordState

/// A scripted cluster whose members measure and examine their machines once a second, as servers do. It knows the truth
/// about those machines and their links. Members are named by their positions, and the first one leads at the start.
final class MeasuredCluster {
    struct Host {
        var vitals = Vitals()
        var faults: [MemberFault] = []
        /// How long ago its disk last answered.
        var checkedMilliseconds: UInt64 = 0
        var clockError: Int64 = 0
        /// Its place on a line, in milliseconds one way.
        var place = 0
        /// The members that do not get its messages.
        var unheardBy: Set<Int> = []

        mutating func limitMemory(toMebibytes count: UInt64) {
            vitals.flags.insert(.hasMemoryLimit)
            vitals.memoryBytes = count << 20
        }
    }

    let scripted = ScriptedCluster(now: 100_000)
    var hosts: [Host]
    /// Says whether a message is lost on a link that works otherwise.
    var loses: ((_ from: Int, _ to: Int, PeerMessage) -> Bool)?
    private(set) var down: Set<Int> = []
    private var measurements: [UInt64]
    private var travelling: [(until: UInt64, sent: ScriptedCluster.Sent)] = []

    /// - Parameter places: those of the first members.
    init(_ count: Int, at places: [Int] = [], seed: UInt64, _ configure: (inout ReplicaStart) -> Void = { _ in }) throws
    {
        var random = SeededRandom(seed: seed)
        let (names, now) = ((0..<count).map { "m\($0)" }, scripted.now)
        hosts = names.indices.map { Host(place: $0 < places.count ? places[$0] : 0) }
        measurements = names.map { _ in now + random.below(1000) }
        for (position, name) in names.enumerated() {
            var start = ReplicaStart(
                inMemory: name, id: MemberID(UInt128(position + 1)), listed: names, seed: random.next(), now: now)
            configure(&start)
            let member = ScriptedMember(start)
            member.interference.wallOffset = 1_800_000_000_000
            member.port.serveEtcd()
            scripted.add(member)
        }
        scripted.filter = { [unowned self] in arrives($0) }
        scripted.connectAll()
        try wait("the first leader", in: 0...5000) { leader != nil }
        try run(300)
        if count > 1 { try moveLead(to: 0) }
    }

    var members: [ScriptedMember] { scripted.members }
    var now: UInt64 { scripted.now }
    var wallMilliseconds: UInt64 { now + members[0].interference.wallOffset }
    var running: [Int] { members.indices.filter { !down.contains($0) && members[$0].halt == nil } }
    var state: StateMachine { members[leader ?? 0].replica.state }

    /// The leader of the highest term.
    var leader: Int? {
        running.filter { members[$0].gateway.member.isLeader }
            .max { members[$0].status.termNumber < members[$1].status.termNumber }
    }

    subscript(position: Int) -> ScriptedMember { members[position] }

    // MARK: Time and links

    func hears(_ receiver: Int, _ sender: Int) -> Bool {
        !down.contains(receiver) && !down.contains(sender) && !hosts[sender].unheardBy.contains(receiver)
    }

    func areLinked(_ one: Int, _ other: Int) -> Bool { hears(one, other) && hears(other, one) }

    func cut(_ one: Int, _ other: Int) {
        hosts[one].unheardBy.insert(other)
        hosts[other].unheardBy.insert(one)
    }

    private func arrives(_ sent: ScriptedCluster.Sent) -> Bool {
        let (from, to) = (Int(sent.from.id.rawValue) - 1, Int(sent.to.id.rawValue) - 1)
        guard hears(to, from), loses?(from, to, sent.message) != true else { return false }
        let distance = UInt64(abs(hosts[from].place - hosts[to].place))
        if distance > 0 { travelling.append((sent.at + distance, sent)) }
        return distance == 0
    }

    func run(_ milliseconds: UInt64) throws {
        let end = now + milliseconds
        repeat {
            var next = min(end, measurements.min() ?? end)
            for message in travelling { next = min(next, message.until) }
            // The places are multiples of 5 ms, so no message is due before the end of the step in which it is sent.
            if hosts.contains(where: { $0.place != 0 }) { next = min(next, now + 5) }
            try scripted.pass(next - min(next, now))
            for (until, sent) in travelling where until <= now { sent.to.receive(sent.message, from: sent.from) }
            travelling.removeAll { $0.until <= now }
            for position in measurements.indices where measurements[position] <= now { measure(position) }
        } while now < end
        try scripted.settle()
        scripted.sent = []
    }

    private func measure(_ position: Int) {
        measurements[position] = now + 1000
        let host = hosts[position]
        let report = HealthReport(
            wallMilliseconds: UInt64(Int64(wallMilliseconds) + host.clockError),
            checkedMilliseconds: host.checkedMilliseconds, faults: host.faults)
        if !down.contains(position) { members[position].inputs += [.measured(host.vitals), .examined(report)] }
    }

    /// Waits for something that must first be true at one of these times from now. It looks a hundred times at most.
    func wait(_ what: String, in range: ClosedRange<UInt64>, _ isTrue: () throws -> Bool) throws {
        let began = now
        try scripted.settle()
        while try !isTrue() {
            guard now - began < range.upperBound else { throw Violation("\(what) does not come within \(range) ms") }
            try run(max(range.upperBound / 100, 10))
        }
        if now - began < range.lowerBound { throw Violation("\(what) comes after \(now - began) ms, not \(range)") }
    }

    // MARK: Processes

    func kill(_ position: Int) {
        down.insert(position)
        scripted.paused = down.map { members[$0] }
    }

    /// Lets a member hand over, as after SIGTERM, and ends it.
    func stop(_ position: Int) throws {
        members[position].inputs += [.endWaits, .leaveOffice]
        try wait("a successor", in: 0...1000) { leader ?? position != position }
        kill(position)
    }

    func restart(_ position: Int, _ change: (inout ReplicaStart) -> Void = { _ in }) throws {
        let member = members[position]
        down.remove(position)
        scripted.paused = down.map { members[$0] }
        try member.restart(now: now) { start in
            start.seed &+= 1
            change(&start)
        }
        member.port.serveEtcd()
        for other in running where other != position && areLinked(position, other) {
            scripted.connect(member, members[other])
        }
    }

    /// Pauses a member for less than an election timeout, and then lets it run for a moment.
    func stall(_ position: Int, times: Int = 1) throws {
        for _ in 0..<times {
            scripted.paused.append(members[position])
            try run(180)
            scripted.paused.removeLast()
            try run(20)
        }
    }

    // MARK: Requests

    @discardableResult
    func send(_ body: ReplicaRequest.Body, to position: Int? = nil) throws -> ScriptedCluster.Call {
        let call = scripted.send(body, to: members[position ?? leader ?? 0], as: .local)
        try wait("an answer", in: 0...1000) { call.reply != nil }
        return call
    }

    func apply(_ operation: Operation, at position: Int? = nil) throws {
        let kind = try send(.write(operation, .none), to: position).kind
        guard kind == "applied" else { throw Violation("\(kind) for \(String(describing: operation).prefix(200))") }
    }

    func put(_ path: String = "/a", bytes: Int = 1, at position: Int? = nil) throws {
        try apply(.put(PutOperation(key: Key(text: path), value: Array(repeating: 1, count: bytes))), at: position)
    }

    func moveLead(to position: Int) throws {
        try send(.transferLeadership(to: members[position].name), to: position)
        guard leader == position else { throw Violation("the lead does not move to m\(position)") }
    }

    /// - Parameter priorities: those of the first members.
    func assign(voters: [Int] = [], observers: [Int] = [], priorities: [UInt8] = []) throws {
        let ids = members.map(\.id.rawValue)
        let assignments = MemberAssignments(
            voters: voters.map { ids[$0] }, observers: observers.map { ids[$0] },
            priorities: zip(ids, priorities).map { .init(of: $0, $1) })
        try apply(.changeMembers(ChangeMembersOperation(assignments: assignments)))
    }

    // MARK: HTTP

    static func secret(of token: String) -> String {
        TokenText.token(id: token, secret: String(repeating: "5e", count: 32))
    }

    func principal(of token: String) -> Principal { TokenText.principal(of: ArraySlice(Self.secret(of: token).utf8)) }

    /// Creates a token with a role of the same name. Callers without a token keep their rights.
    func issue(_ token: String, _ rights: [Right], ttl: UInt64? = nil) throws {
        let (name, digest) = (Array(token.utf8), SHA256.digest(ArraySlice(Self.secret(of: token).utf8)))
        if !state.isAccessEnabled {
            try apply(.access(.initialize(id: Array("first".utf8), digest: digest, .keepingAnonymous)))
        }
        try apply(.access(.setRole(AccessRole(name: name, rights: rights))))
        try apply(.access(.createToken(id: name, .digest(digest), TokenSettings(roles: [name], ttlMilliseconds: ttl))))
    }

    /// Sends a request on a new connection, whose client reads nothing yet.
    /// - Parameter caller: a token, or the address of a caller without one. `nil` stands for the admin socket.
    func dial(
        _ request: String, as caller: String?, at position: Int = 0, to frontEnd: (any FrontEnd)? = nil,
        among places: MemberPool? = nil
    ) throws
        -> ScriptedHTTPClient
    {
        let (member, token) = (members[position], caller?.contains(".") == false ? caller : nil)
        let origin = Channel.Origin(address: token == nil ? caller : "10.0.0.1", isAdmin: caller == nil)
        member.hasInput = true
        try scripted.settle()
        let channel = member.port.connect(to: frontEnd, from: origin, among: places)
        let client = ScriptedHTTPClient(on: channel, of: member.port, token: token.map(Self.secret))
        client.send(request)
        member.hasInput = true
        try scripted.settle()
        return client
    }

    func read(_ client: ScriptedHTTPClient, at position: Int = 0) throws {
        try client.read()
        members[position].gateway.markDirty(client.channel)
    }

    @discardableResult
    func ask(_ request: String, as caller: String? = nil, at position: Int = 0) throws -> ScriptedHTTPClient {
        let client = try dial(request, as: caller, at: position)
        try client.read()
        members[position].gateway.close(client.channel)
        return client
    }

    func get<Document: Decodable>(_ path: String, as caller: String? = nil, at position: Int = 0) throws -> Document {
        let client = try ask("GET \(path)", as: caller, at: position)
        guard client.status == 200,
            let document = JSONDocument.decodeReply(Document.self, from: Array(client.body.utf8))
        else { throw Violation("m\(position) answers \(path) with \(client.status) \(client.body)") }
        return document
    }

    func doctor(as caller: String? = nil, at position: Int = 0) throws -> DoctorDocument {
        try get("/v1/doctor", as: caller, at: position)
    }
}

extension ReplicaStart {
    /// Makes a long run cheaper.
    mutating func slowDown(heartbeatMilliseconds: UInt64 = 150) {
        raft = RaftSettings(
            heartbeatMilliseconds: heartbeatMilliseconds, electionTimeoutMilliseconds: 3 * heartbeatMilliseconds)
    }
}

extension DoctorDocument {
    /// The id, the severity and any subject of each finding, except that the cluster has no tokens.
    var lines: Set<String> {
        let words = findings.filter { $0.id != "open_cluster" }.map { [$0.id, $0.severity.rawValue, $0.subject] }
        return Set(words.map { $0.compactMap(\.self).joined(separator: " ") })
    }
}
