import ConcordAPI
import ConcordAgentCore
import ConcordBytes
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReference
import ConcordScripted
import ConcordServiceFiles

/// How a local program shows its token.
enum FleetCaller: Hashable {
    case anonymous
    case bearer(String)
    case consulHeader(String)
    case consulQuery(String)
}

/// One boot of a machine, as the owner of its agent's core. It does what the threads of `concordd agent` do.
class FleetHost {
    /// What the agent finds on its machine.
    struct Surroundings {
        var tokens: () -> (own: String?, lent: String?)
        var metadata: [String: String] = [:]
        var files: () -> [SavedFile] = { [] }
        var run: (ProbeID, AgentChecks.Work) throws -> ProbeResult = { _, _ in .void }
        var observe: (AgentEffects) throws -> Void = { _ in }
        /// Whether the agent has a build, keeps a memory, and knows whether a member runs on its machine.
        var isComplete = false
        var isBesideMember = false
        var isIDGiven = false
        /// The positions in `--members`; by default those of the present members.
        var members: [Int]?
        /// When its client certificate ends, since 1970.
        var certificateEnd: () -> UInt64? = { nil }
    }

    let name: String
    let identity: MachineIdentity
    let cluster: FleetCluster
    var address: String
    /// Whether its packets vanish.
    var isCutOff = false
    /// Whether only its agent's reports vanish.
    var losesReports = false
    private(set) var isPaused = false
    private(set) var core: AgentCore?
    private(set) var link: FleetLink?

    private var surroundings: Surroundings?
    /// Counts the agent's starts and ends, so that an answer for an earlier process finds nobody.
    private var process = 0
    private var member: Int?
    private var memory: [UInt8]?
    private var wakeAt = UInt64.max
    private var deferred: [() throws -> Void] = []
    private var turns = (at: UInt64(0), count: 0)

    init(_ name: String, _ identity: MachineIdentity, address: String, on cluster: FleetCluster) {
        self.name = name
        self.identity = identity
        self.address = address
        self.cluster = cluster
    }

    // MARK: The process

    func launch(ttl: UInt64, stale: UInt64 = 3_600_000, in surroundings: Surroundings) throws {
        self.surroundings = surroundings
        process += 1
        wakeAt = .max
        let members = surroundings.members ?? cluster.sites?.positions ?? cluster.positions
        link = FleetLink(of: self, cluster, members: members, staleMilliseconds: stale)
        member = link?.current
        var settings = AgentCore.Settings(name: name, address: nil, identity: identity, ttlMilliseconds: ttl)
        settings.metadata = surroundings.metadata
        settings.build = surroundings.isComplete ? "simulated" : nil
        settings.isIDGiven = surroundings.isIDGiven
        settings.members = surroundings.members?.map { "http://\(FleetCluster.name(at: $0)):1" } ?? []
        core = AgentCore(settings, seed: cluster.random.next())
        if surroundings.isComplete {
            if let memory { core?.step(.recalled(try AgentMemory(decoding: memory)), now: cluster.now) }
            core?.step(.besideMember(surroundings.isBesideMember), now: cluster.now)
        }
        try step(tokens, certificate, .files(surroundings.files()))
        watch()
    }

    func killAgent() {
        core = nil
        link = nil
        surroundings = nil
        process += 1
    }

    func loseMemory() { memory = nil }

    var hasExpiredCertificate: Bool { surroundings?.certificateEnd().map { $0 <= cluster.wallMilliseconds } ?? false }

    func reload() throws { try step(.files(surroundings?.files() ?? [])) }

    func pause() { isPaused = true }

    func resume() throws {
        isPaused = false
        for action in exchange(&deferred, with: []) { try action() }
    }

    /// Runs something in the current process of the agent, as soon as the machine is not paused.
    func inProcess(_ action: @escaping () throws -> Void) -> () throws -> Void {
        { [self, process = self.process] in
            guard process == self.process else { return }
            if isPaused { deferred.append(inProcess(action)) } else { try action() }
        }
    }

    // MARK: The core

    private var tokens: AgentInput { .tokens(own: surroundings?.tokens().own, lent: surroundings?.tokens().lent) }

    private var certificate: AgentInput { .certificate(expiresAt: surroundings?.certificateEnd()) }

    func step(_ inputs: AgentInput...) throws {
        let now = cluster.now
        for input in inputs { core?.step(input, now: now) }
        guard let effects = core?.endTurn(now: now), let surroundings else { return }
        turns = (now, turns.at / 1000 == now / 1000 ? turns.count + 1 : 1)
        guard turns.count < 150 else { throw Violation("the agent of \(name) does not come to rest") }
        try surroundings.observe(effects)
        memory = effects.memory?.encoded ?? memory
        if let members = effects.members {
            let fault = link?.follow(members)
            if now < core?.standing.safeUntil ?? 0 { core?.step(.fault(.givenMembers, fault), now: now) }
        }
        for call in effects.calls {
            link?.call(call.request, call.terms) { [self] in try step(.answered(call.id, $0)) }
        }
        for (id, work) in effects.checks {
            let result = try surroundings.run(id, work)
            cluster.after(cluster.random.below(450), inProcess { [self] in try step(.checked(id, result)) })
        }
        guard effects.nextDeadline < wakeAt else { return }
        let at = max(effects.nextDeadline, now)
        wakeAt = at
        let wake = inProcess { [self] in
            guard wakeAt == at else { return }
            wakeAt = .max
            try step()
        }
        cluster.after(at - now, wake)
    }

    private func watch() {
        let look = inProcess { [self] in
            if let known = core?.standing.header.address, core?.standing.datacenter != nil {
                try step(.address(known, isLocal: known == address), tokens, certificate)
            }
            if cluster.now < core?.standing.safeUntil ?? 0 { link?.returnHome() }
            link?.findSurvivor()
            watch()
        }
        cluster.after(AgentLimits.watchMilliseconds, look)
    }

    func noteMember() throws { if exchange(&member, with: link?.current) != member { try step(.memberChanged) } }

    // MARK: Local programs

    /// - Parameter line: the method and the target.
    func request(_ line: String, _ body: JSON?, isConsul: Bool, as caller: FleetCaller, hasRetryID: Bool = true)
        -> PassedRequest
    {
        let text = body?.description ?? ""
        // Only the agent's own word about its machine may reach a member.
        var head = ["\(line) HTTP/1.1", "Host: localhost", "Concord-Machine: none"]
        switch caller {
        case .anonymous: break
        case .bearer(let token): head.append("Authorization: Bearer \(token)")
        case .consulHeader(let token): head.append("X-Consul-Token: \(token)")
        case .consulQuery(let token): head[0] = "\(line)\(line.contains("?") ? "&" : "?")token=\(token) HTTP/1.1"
        }
        head.append("\(hasRetryID ? "Idempotency-Key" : "X-Request"): \(cluster.random.next())")
        head.append("Content-Length: \(text.utf8.count)")
        var (parser, input) = (HTTPRequestParser(), ByteQueue())
        input.append(Array((head.joined(separator: "\r\n") + "\r\n\r\n" + text).utf8))
        guard case .request(let request) = parser.parse(&input) else { preconditionFailure("\(line) is malformed") }
        return PassedRequest(request, isConsul: isConsul)
    }

    /// Passes a request through the agent.
    func serve(_ passed: PassedRequest, then finish: @escaping (ServiceResponse?) throws -> Void) {
        guard let header = core?.standing.header else { return }
        var onward = passed.onward(anonymousToken: surroundings?.tokens().lent)
        onward.add("Concord-Machine", header.text)
        if passed.isLookup {
            link?.lookUp(onward, key: passed.cacheKey, wait: passed.wait) { [self] result in
                guard let answer = try? result.get(), let standing = core?.standing else { return try finish(nil) }
                try finish(answer.isStale ? passed.corrected(answer.response, by: standing) : answer.response)
            }
            return
        }
        if let delivery = ReportDelivery(passed) {
            link?.deliver(delivery, onward, passed.terms) { try finish(try? $0.get()) }
            return
        }
        link?.call(onward, passed.terms) { [self] answer in
            let response = try? answer.get()
            if passed.concernsAgent, response?.status ?? 500 < 300 {
                if passed.isReload { try reload() } else { try step(passed.input(on: header)) }
            }
            try finish(response)
        }
    }
}
