import ConcordAPI
import ConcordAgentCore
import ConcordBytes
import ConcordConsul
import ConcordEndpoints
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState

/// Three members with their front ends, the network that leads to them, and the clock of a run.
final class FleetCluster {
    /// What a run with several sites adds to the network of the clients.
    struct Sites {
        /// The members' addresses that each client is given.
        var positions: [Int]
        /// Whether a client with this address gets a connection to the member.
        var reaches: (String, ScriptedMember) -> Bool
        /// Sees all that a member sends to its clients.
        var observe: (ScriptedMember, [UInt8]) -> Void
    }

    var random: SeededRandom
    /// The share of requests that are lost, and likewise of responses.
    var lossPercent: UInt64 = 0
    var scripted = ScriptedCluster(now: 100_000)
    var highestPosition = 2
    var sites: Sites?
    /// Whether a connection to an address without a member is refused. Otherwise its packets vanish.
    var refusesAtFormerMembers = false
    /// The quiet time that the members' clocks have counted, and those of the machines and the run have not.
    private var skipped: UInt64 = 0
    /// The latest first.
    private var events: [(at: UInt64, action: () throws -> Void)] = []
    private var connections: [ObjectIdentifier: ([UInt8]) -> Void] = [:]

    /// - Parameter heartbeat: in milliseconds. The checks of the state keep their pace in heartbeats.
    /// - Parameter zones: those of each member, by its name.
    init(
        seed: UInt64, heartbeat: UInt64 = 200, electionTimeout timeout: UInt64 = 1000,
        zones: [String: ZoneDatabase] = [:]
    ) throws {
        random = SeededRandom(seed: seed)
        var secrets = SeededRandom(seed: random.next())
        var environment = Gateway.Environment(
            nanoseconds: { 0 }, randomBytes: { count in (0..<count).map { _ in UInt8(secrets.below(256)) } })
        let names = ["a", "b", "c"]
        for name in names {
            var start = ReplicaStart(
                inMemory: name, id: MemberID(UInt128(random.next())), listed: names, seed: random.next(), now: now)
            start.raft = RaftSettings(heartbeatMilliseconds: heartbeat, electionTimeoutMilliseconds: timeout)
            start.stateChecks.reportMilliseconds = 5 * heartbeat
            start.stateChecks.disagreementTimeoutMilliseconds = 25 * heartbeat
            start.stateChecks.pauseMilliseconds = 50 * heartbeat
            environment.zones = zones[name] ?? ZoneDatabase()
            let member = ScriptedMember(start, environment: environment)
            scripted.add(member)
            serve(member)
        }
        scripted.connectAll()
        guard try scripted.pass(100 * heartbeat, until: { state.hasOwners }) != nil else {
            throw Violation("no cluster forms")
        }
    }

    var now: UInt64 { scripted.now - skipped }

    var wallMilliseconds: UInt64 { scripted.now + scripted.members[0].interference.wallOffset }

    /// That of the member which has applied most.
    var state: StateMachine { newest.replica.state }

    var newest: ScriptedMember {
        scripted.members.max { $0.status.revision < $1.status.revision } ?? scripted.members[0]
    }

    func serve(_ member: ScriptedMember) {
        let http = HTTPFrontEnd(Endpoints(settings: EndpointSettings(version: "", build: "")), member.gateway)
        let consul = ConsulFrontEnd(settings: ConsulSettings(), member.gateway)
        http.serviceOfAgents = consul
        member.port.add(http)
        member.port.add(consul)
        member.port.send = { [unowned self, unowned member] in read($0, of: member) }
    }

    func restart(_ member: ScriptedMember) throws {
        try member.restart(now: scripted.now)
        serve(member)
        scripted.connect(member)
    }

    // MARK: Time

    func after(_ milliseconds: UInt64, _ action: @escaping () throws -> Void) {
        let at = now + milliseconds
        events.insert((at, action), at: events.firstIndex { $0.at <= at } ?? events.count)
    }

    func pass(_ milliseconds: UInt64) throws {
        let end = now + milliseconds
        while true {
            let next = min(events.last?.at ?? end, end)
            _ = try scripted.pass(next - min(next, now)) { events.last?.at ?? .max < next }
            while events.last?.at ?? .max <= now { try events.removeLast().action() }
            if now >= end { return }
        }
    }

    /// Leaves out time in which agents would only have renewed their leases. The members take it for a stall, which
    /// counts on the cluster clock but not against short leases.
    func skip(_ milliseconds: UInt64) throws {
        // A request that is under way would run into its timeout.
        for _ in 0..<500 where !connections.isEmpty { try pass(10) }
        scripted.stall(milliseconds)
        skipped += milliseconds
    }

    /// Checks the state now, however much that costs.
    func checkInvariants() throws {
        if let broken = InvariantWatch.look(at: state) { throw Violation("\(newest.name): \(broken)") }
    }

    /// Ends the cycles between the run and its closures.
    func end() {
        events = []
        connections = [:]
        sites = nil
    }

    // MARK: Requests

    /// - Parameter finish: gets `nil` if no response has come within `patience`.
    func send(
        _ request: MemberRequest, from address: String, to position: Int, patience: UInt64,
        then finish: @escaping (ServiceResponse?) throws -> Void
    ) {
        call(request, from: address, to: position, patience: patience) { try finish($0.map(ServiceResponse.init)) }
    }

    func call(
        _ request: MemberRequest, from address: String, to position: Int, patience: UInt64,
        then finish: @escaping (HTTPResponse?) throws -> Void
    ) {
        let member = member(at: position, for: address)
        var (isOver, close) = (false, {})
        let end: (HTTPResponse?) throws -> Void = { response in
            guard !exchange(&isOver, with: true) else { return }
            exchange(&close, with: {})()
            try finish(response)
        }
        after(patience) { try end(nil) }
        guard !random.chance(percent: lossPercent) else { return }
        after(random.below(5)) { [self] in
            guard !isOver, let member, !scripted.paused.contains(where: { $0 === member }) else { return }
            var writer = ByteWriter()
            writer.writeRequestLine(request.method, target: request.target, host: Array("10.0.0.1".utf8))
            writer.writeRaw(request.headers)
            if request.isRead { writer.writeNoBody() } else { writer.writeBody(request.body) }
            var (input, parser) = (ByteQueue(), HTTPResponseParser())
            close = connect(to: member, from: address, sending: writer.bytes) { [self] bytes in
                input.append(bytes)
                guard case .response(let response) = parser.parse(&input) else { return }
                if !random.chance(percent: lossPercent) { after(random.below(5)) { try end(response) } }
            }
        }
    }

    func member(at position: Int, for address: String) -> ScriptedMember? {
        let member = positions.firstIndex(of: position).map { scripted.members[$0] }
        return member.flatMap { sites?.reaches(address, $0) == false ? nil : $0 }
    }

    /// - Returns: what closes the connection.
    func connect(
        to member: ScriptedMember, from address: String, sending bytes: [UInt8],
        receive: @escaping ([UInt8]) -> Void
    ) -> () -> Void {
        let port = member.port
        let channel = port.connect(from: Channel.Origin(address: address))
        connections[ObjectIdentifier(channel)] = receive
        port.receive(bytes, on: channel)
        member.hasInput = true
        return { [self] in
            connections[ObjectIdentifier(channel)] = nil
            if channel.stage != .closed, port === member.port { port.gateway.close(channel) }
        }
    }

    private func read(_ channel: Channel, of member: ScriptedMember) {
        let bytes = channel.output.take(channel.output.count)
        guard !bytes.isEmpty else { return }
        sites?.observe(member, bytes)
        connections[ObjectIdentifier(channel)]?(bytes)
    }

    // MARK: The administrator

    /// Needs a cluster without faults.
    /// - Parameter refusals: the statuses of failure that the caller expects.
    func ask(_ request: MemberRequest, or refusals: [Int] = []) throws -> ServiceResponse {
        var answer: ServiceResponse??
        send(request, from: "10.9.0.1", to: positions[Int(random.below(UInt64(positions.count)))], patience: 3000) {
            answer = .some($0)
        }
        while answer == nil { try pass(10) }
        guard let response = answer ?? nil, response.status < 300 || refusals.contains(response.status) else {
            let target = String(decoding: request.target, as: UTF8.self)
            throw Violation("\(target) got \((answer ?? nil)?.complaint ?? "no answer")")
        }
        return response
    }

    func administer(_ operation: AccessOperation) throws { try perform(.access(operation)) }

    func perform(_ operation: Operation) throws {
        let call = scripted.send(.write(operation, .none), to: newest, as: .local)
        while call.reply == nil { try pass(10) }
        guard case .outcome(let outcome) = call.reply?.result, case .applied = outcome.verdict else {
            throw Violation("\(operation) has failed")
        }
    }

    func newToken(_ id: String) -> (text: String, digest: [UInt8]) {
        let secret = (0..<4).map { _ in HexadecimalText.text(random.next()) }.joined()
        let text = TokenText.token(id: id, secret: secret)
        return (text, Self.digest(of: text))
    }

    static func digest(of token: String) -> [UInt8] { SHA256.digest(ArraySlice(token.utf8)) }

    func issueToken(_ id: String, role: String) throws -> String {
        let (text, digest) = newToken(id)
        try administer(.createToken(id: Array(id.utf8), .digest(digest), TokenSettings(roles: [Array(role.utf8)])))
        return text
    }
}

extension ServiceResponse {
    init(_ response: HTTPResponse) {
        self.init(status: response.status, headers: response.headers.endToEndLines, body: response.body)
    }
}
