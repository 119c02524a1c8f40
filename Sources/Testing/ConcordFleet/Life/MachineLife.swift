import ConcordAPI
import ConcordAgentCore
import ConcordBytes
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReference
import ConcordReplica
import ConcordScripted
import ConcordServiceFiles
import ConcordState

/// What happens to a machine. Each step ends with its agent attached.
package enum LifeStep: String, CaseIterable, Sendable {
    case edit, badFile, badStart, registration, addedCheck, report, flip, flap, drain, maintenance, removal, absence
    case forceLeave, move, rest, trespass, takeover, silentMember, blockedQuery, outage, restore
    case droppedCheck, badStartWithSharedID, replacementInMaintenance, restoreBesideBadFile

    /// Chance would seldom bring these together, so each seed ends with one.
    static let last: [LifeStep] = [
        .droppedCheck, .badStartWithSharedID, .replacementInMaintenance, .restoreBesideBadFile,
    ]
    /// Those with many forms come more often.
    static let drawn =
        allCases.filter { !last.contains($0) } + [
            .edit, .edit, .registration, .absence, .absence, .absence, .badStart, .maintenance,
        ]
}

/// A run of one machine with drawn files, programs and checks. After each step, all that the cluster has of the machine
/// must become what a model says.
package final class MachineLife {
    /// Each has only the rights that it needs, so that the wrong one is refused.
    struct Tokens {
        var agent = ""
        var lent = ""
        var program = ""
        var operating = ""
        var stranger = ""
    }

    private static let stepsPerSeed = 17
    /// A few calls, one of which the agent puts off, and the first result of each check.
    static let prompt: UInt64 = 4000
    /// The longest streak of a check, or the agent's next comparison.
    static let patient: UInt64 = 35_000

    let cluster: FleetCluster
    let ttl: UInt64
    private(set) var tokens = Tokens()
    var host: FleetHost
    var author: LifeAuthor
    var judge = LifeJudge()
    var model = LifeModel() { didSet { known = nil } }
    /// When each check that the agent has scheduled last ran, and how often since this was cleared.
    var runs: [ProbeID: (target: Int, at: UInt64, count: Int)] = [:]
    private var known: [LifeInstance]?
    private var awaitsReading = false
    private let trace: ((String) -> Void)?

    /// - Parameter only: the steps to take, in place of random ones.
    /// - Returns: the problem, if there is one.
    package static func run(seed: UInt64, only: [LifeStep]? = nil, trace: ((String) -> Void)? = nil) -> String? {
        var steps: [LifeStep] = []
        do {
            let life = try MachineLife(seed: seed, trace: trace)
            defer {
                life.host.killAgent()
                life.cluster.end()
            }
            try life.begin()
            for position in 0..<(only?.count ?? stepsPerSeed) {
                steps.append(
                    only?[position] ?? life.draw(position == stepsPerSeed - 1 ? LifeStep.last : LifeStep.drawn))
                life.note("\(steps[position])")
                try life.auditIndex { try life.take(steps[position]) }
                try life.audit()
            }
            try life.cluster.checkInvariants()
            return nil
        } catch {
            return "seed \(seed), one machine after \(steps.map(\.rawValue).joined(separator: ", ")): \(error)"
        }
    }

    private init(seed: UInt64, trace: ((String) -> Void)?) throws {
        let cluster = try FleetCluster(seed: ~seed)
        func token(_ name: String, writing services: [String], _ others: [Right]) throws -> String {
            let rights = services.map { Right(.services, .write, Key(Array("/\($0)".utf8))) } + others
            try cluster.administer(.setRole(AccessRole(name: Array(name.utf8), rights: rights)))
            return try cluster.issueToken(name, role: name)
        }
        try cluster.administer(.initialize(id: Array("first".utf8), digest: cluster.newToken("first").digest, .closed))
        let (reading, leases) = (
            [Right(.services, .read), Right(.consul, .write), Right(.leases, .read)], Right(.leases, .write)
        )
        let running = Right(.services, .admin, Key(Array("/@machines".utf8)))
        tokens = Tokens(
            agent: try token("agent", writing: LifeAuthor.filedNames, [running, leases]),
            lent: try token("lent", writing: ["cron", "mail"], reading),
            program: try token("program", writing: ["api", "job"], reading),
            operating: try token("operator", writing: [], [Right(.services, .admin), Right(.consul, .write), leases]),
            stranger: try token("stranger", writing: ["other"], []))
        author = LifeAuthor(seed: seed, token: try token("file", writing: [LifeAuthor.guardedName], []))
        ttl = 4000 + 1000 * cluster.random.below(2)
        host = FleetHost("m1", MachineIdentity(id: 1, boot: 1), address: LifeModel().address, on: cluster)
        self.cluster = cluster
        self.trace = trace
    }

    private func begin() throws {
        cluster.scripted.afterTurn = { [unowned self] member, _ in
            if member.status.revision > judge.revision { try judge.follow(member.replica.state, towards: wanted) }
        }
        try expect { try startAgent() }
        // The leader must also look after a cluster that has no checks at all, or no services.
        if chance(40) {
            let service = DrawnService(name: "api", isConsul: false, port: author.newPort())
            if chance(50) { try expect { try register(service) } }
            try beAbsent(by: .pause)
        }
        try expect {
            for path in LifeAuthor.serviceFiles.prefix(2) + [draw(LifeAuthor.checkFiles)] { write(path) }
            try reload()
        }
        for _ in 0..<3 { try registerAny() }
    }

    private func take(_ step: LifeStep) throws {
        switch step {
        case .edit: try editAndReload()
        case .badFile: try spoilAndReload()
        case .badStart: try startWithBadFile()
        case .registration: if chance(25) { try deregisterAny() } else { try registerAny() }
        case .addedCheck: try addOrRemoveCheck()
        case .report: try reportAny()
        case .flip: try flipAny()
        case .flap: try flap()
        case .drain: try drainAny()
        case .maintenance: try maintain()
        case .removal: try removeAny()
        case .absence: try beAbsent()
        case .forceLeave: try expect(in: ttl + Self.prompt, .gaps) { try forceLeave(isAgentKept: true) }
        case .move: try expect(in: Self.patient, .gaps) { move() }
        case .rest: try rest()
        case .trespass: try trespass()
        case .takeover: try takeOver()
        case .silentMember: try loseMember()
        case .blockedQuery: try blockOnHash()
        case .outage: try LifeOutage(self).run()
        case .restore: try restore(after: changeAtRandom)
        case .droppedCheck: try dropAddedCheck()
        case .badStartWithSharedID: try shareIDWithBadFile()
        case .replacementInMaintenance: try replaceInMaintenance()
        case .restoreBesideBadFile: try restore(after: replaceFileByBadOne)
        }
    }

    func draw<Element>(_ elements: [Element]) -> Element { elements[Int(cluster.random.below(UInt64(elements.count)))] }

    func drawAny<Element>(_ elements: [Element]) -> Element? { elements.isEmpty ? nil : draw(elements) }

    func chance(_ percent: UInt64) -> Bool { cluster.random.chance(percent: percent) }

    func note(_ text: @autoclosure () -> String) { trace?("\(cluster.now): \(text())") }

    // MARK: Judging

    var wanted: [LifeInstance] {
        let instances = known ?? model.instances
        known = instances
        return instances
    }

    var stored: StoredMachine? { cluster.state.machine(named: Array(host.name.utf8)) }

    /// Makes a change, first in the model and then on the machine. The cluster must follow in time, and stay so.
    /// - Parameter reached: is called whenever the cluster has come to agree.
    func expect(
        in milliseconds: UInt64 = MachineLife.prompt, _ leeway: LifeJudge.Leeway = .nothing,
        _ change: () throws -> Void,
        reached: () -> Void = {}
    ) throws {
        judge.before = wanted
        judge.leeway = leeway
        try change()
        let deadline = cluster.now + milliseconds
        var agreedAt: UInt64?
        // Any check that was running has reported by then.
        while cluster.now < (agreedAt ?? cluster.now) + 600 {
            if let difference = difference {
                guard cluster.now < deadline else { throw Violation("after \(milliseconds) ms, \(difference)") }
                agreedAt = nil
            } else if agreedAt == nil {
                agreedAt = cluster.now
                reached()
            }
            try cluster.pass(100)
        }
        let instances = wanted
        model.keepOnly(instances)
        judge.before = instances
        judge.leeway = .nothing
        for instance in instances { note("  \(instance.key): \(instance.row)") }
    }

    private var difference: String? {
        guard let stored, stored.isPresent != model.isAway, stored.departure?.name == model.departure,
            stored.machine.identity == host.identity, stored.machine.address == Array(model.address.utf8)
        else { return "the machine is \(stored.map { "\($0)" } ?? "unknown")" }
        guard !awaitsReading else { return "the agent has not read its files" }
        guard model.isAway || cluster.now < host.core?.standing.safeUntil ?? 0 else { return "the agent has no lease" }
        guard model.isAway || judge.machineStatuses == model.machineStatuses else {
            return "the machine's checks are \(judge.machineStatuses.map { "\($0)=\($1)" }.sorted())"
        }
        return judge.difference(from: wanted)
    }

    // MARK: The agent

    func startAgent(stale: UInt64 = 3_600_000) throws {
        model.restartAgent()
        runs = [:]
        awaitsReading = true
        let surroundings = FleetHost.Surroundings(
            tokens: { [tokens] in (tokens.agent, tokens.lent) }, metadata: ["rack": "\(model.rack)"],
            files: { [unowned self] in model.disk.sorted { $0.key > $1.key }.map(\.value.saved) },
            run: { [unowned self] in try run($0, $1) }, observe: { [unowned self] in try observe($0) })
        try host.launch(ttl: ttl, stale: stale, in: surroundings)
    }

    func reload() throws {
        model.reload()
        awaitsReading = true
        if chance(50) { try host.reload() } else { try ask("PUT /v1/agent/reload", as: .bearer(tokens.operating)) }
    }

    private func run(_ id: ProbeID, _ work: AgentChecks.Work) throws -> ProbeResult {
        var (target, isThere) = (0, true)
        switch work {
        case .command(let command):
            guard let last = command.arguments.last else { return .answered(.failing, reason: "no file has it") }
            target = Int(last) ?? 0
        case .probe(let probe):
            target = Int(probe.port)
            isThere = probe.host == (author.checks[target]?.isOnOwnAddress == true ? host.address : "127.0.0.1")
        }
        guard let check = author.checks[target], check.isDone(by: work) else {
            throw Violation("the agent runs \(work) for \(author.checks[target].map { "\($0)" } ?? "nobody")")
        }
        if let last = runs[id], cluster.now < last.at + UInt64(check.interval) {
            throw Violation("\(check) runs again after \(cluster.now - last.at) ms")
        }
        runs[id] = (target, cluster.now, (runs[id]?.count ?? 0) + 1)
        let status = isThere ? model.health[target] ?? .passing : .failing
        let isSilent = status == .failing && check.kind != .command && target % 2 == 0
        return isSilent ? .unanswered(.unreachable, reason: "timed out") : .answered(status, reason: "")
    }

    private func observe(_ effects: AgentEffects) throws {
        var complaints: [String: Int] = [:]
        for notice in effects.notices {
            note("\(notice)")
            if case .fileRefused(let file, let line, _) = notice { complaints[file] = line }
            guard case .filesRead = notice else { continue }
            awaitsReading = false
            // A check's service may still be recognizable in a bad file.
            let bad = model.refused.filter { model.disk[$0]?.isBad == true }
            guard (bad.isEmpty ? model.refused : bad).isSubset(of: complaints.keys),
                model.refused.isSuperset(of: complaints.keys),
                complaints.allSatisfy({ model.disk[$0]?.badLine ?? $1 == $1 })
            else { throw Violation("\(model.refused.sorted()) are bad, but the agent says \(effects.notices)") }
        }
        // The agent's token would do too, so that it can remove the service once the file is gone.
        for request in effects.calls.map(\.request) where request.method == .put {
            guard request.body.contains("\"\(LifeAuthor.guardedName)\"".utf8),
                !request.headers.contains(author.token.utf8)
            else { continue }
            throw Violation("a service is registered without the token of its file")
        }
    }

    // MARK: Requests

    static func isConsul(_ line: String) -> Bool {
        !["/v1/services", "/v1/machines"].contains { line.utf8.contains($0.utf8) }
    }

    /// Draws one of the ways in which the request's API takes a token.
    func caller(_ token: String, for line: String) -> FleetCaller {
        Self.isConsul(line) ? draw([.bearer(token), .consulHeader(token), .consulQuery(token)]) : .bearer(token)
    }

    /// Asks through an agent, by default the machine's.
    @discardableResult
    func ask(
        _ line: String, _ body: JSON? = nil, as caller: FleetCaller, through other: FleetHost? = nil,
        expecting statuses: [Int] = [200, 201]
    ) throws -> ServiceResponse {
        note("\(line) \(body?.description ?? "")")
        let (host, deadline) = (other ?? host, cluster.now + 2 * ttl)
        var answer: ServiceResponse??
        host.serve(host.request(line, body, isConsul: Self.isConsul(line), as: caller)) { answer = .some($0) }
        while answer == nil, cluster.now < deadline { try cluster.pass(10) }
        guard let response = answer ?? nil, statuses.contains(response.status) else {
            throw Violation("\(line) through \(host.name) got \((answer ?? nil)?.complaint ?? "no answer")")
        }
        return response
    }

    /// Asks a member as the operator. For Consul's API, the node is the machine.
    @discardableResult
    func askMember(_ method: HTTPMethod, _ target: String, _ body: JSON? = nil, or refusals: [Int] = []) throws
        -> ServiceResponse
    {
        let isConsul = Self.isConsul(target)
        var request = MemberRequest(
            method: method, target: Array(((isConsul ? MachineHeader.consulPrefix : "") + target).utf8))
        request.body = Array((body?.description ?? "").utf8)
        request.add(token: tokens.operating)
        let header = MachineHeader(MachineClaim(name: Array(host.name.utf8), secret: 0), address: host.address)
        if isConsul { request.add("Concord-Machine", header.text) }
        return try cluster.ask(request, or: refusals)
    }
}
