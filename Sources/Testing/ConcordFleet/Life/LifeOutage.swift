import ConcordAgentCore
import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReference
import ConcordReplica
import ConcordScripted

/// Several tokens look a service up while it changes. Then the agent is cut off, or only one member survives, and each
/// answer is judged by who has been told what, and when. See "Stale answers" in docs/reference/agent.md.
final class LifeOutage {
    private struct Question: Hashable {
        let line: String
        let caller: FleetCaller
        let isLookup: Bool
        /// Whether a member accepts the token by the time of the outage.
        let isAccepted: Bool
    }

    private static let verdict = "GET /v1/agent/health/service/name/job"
    private static let lookups = [
        "GET /v1/services/job", "GET /v1/services/job?all", "GET /v1/health/service/job", "GET /v1/catalog/service/job",
        "GET /v1/agent/services", verdict,
    ]
    private static let others = ["GET /v1/health/service/job?consistent", "GET /v1/kv/job", "GET /v1/session/list"]
    private static let hour: UInt64 = 3_600_000

    private let life: MachineLife
    private let cluster: FleetCluster
    private let stale: UInt64
    private var questions: [Question] = []
    /// The ports that the service has had.
    private var versions: [Int] = []
    private var told: [Question: (version: Int, at: UInt64)] = [:]
    private var survivor: (member: ScriptedMember, version: Int)?
    private var began: UInt64 = 0
    private var isServiceDead = false
    private var isOver = false

    init(_ life: MachineLife) {
        self.life = life
        cluster = life.cluster
        stale = life.draw([0, 9000, 9000, Self.hour, Self.hour, Self.hour])
    }

    func run() throws {
        try life.restartAgent(stale: stale)
        try life.passMachineChecks()
        var service = life.author.service("job", isConsul: true, ofProgram: true)
        service.checks = [life.author.check([.tcp], isConsul: true, id: nil)]
        try change(&service)
        try life.drain(service, isOn: false)
        try askFirst()
        let member = life.draw(cluster.scripted.members.filter { !$0.replica.isLeader })
        let (hasSurvivor, lags) = life.draw([(false, false), (true, false), (true, true)])
        if lags {
            cluster.scripted.cutOff = [member]
            cluster.scripted.paused = [member]
            try cluster.pass(life.ttl / 2 + 500)
        }
        try change(&service)
        for question in questions where question.isAccepted && life.chance(50) { try askInPeace(question) }
        if life.chance(stale == Self.hour ? 80 : 30) { try cluster.pass(5500) }
        try change(&service)
        if hasSurvivor { survivor = (member, lags ? versions[0] : service.port) }
        try life.expect(in: MachineLife.patient, .anything) { try endure(killing: service.checks[0]) }
    }

    private func change(_ service: inout DrawnService) throws {
        service.port = life.author.newPort()
        versions.append(service.port)
        try life.expect { [service] in try life.register(service) }
    }

    private func version(in response: ServiceResponse?) -> Int? {
        versions.last { response?.body.contains("\"v\($0)\"".utf8) == true }
    }

    // MARK: Before the outage

    /// One token is revoked after it has got its answers, and is then refused once.
    private func askFirst() throws {
        let id = "former\(cluster.now)"
        let former = try cluster.issueToken(id, role: "program")
        try life.ask("PUT /v1/kv/job", .number(1), as: .anonymous)
        var ofFormer: [Question] = []
        for line in Self.lookups + Self.others {
            func question(_ token: String?, isAccepted: Bool) -> Question {
                let caller = token.map { life.caller($0, for: line) } ?? .anonymous
                return Question(
                    line: line, caller: caller, isLookup: Self.lookups.contains(line), isAccepted: isAccepted)
            }
            questions += [question(life.tokens.program, isAccepted: true), question(nil, isAccepted: true)]
            guard Self.lookups.contains(line) else { continue }
            questions.append(question(life.tokens.stranger, isAccepted: false))
            if life.chance(30) { ofFormer.append(question(former, isAccepted: false)) }
        }
        for question in questions.filter({ $0.isAccepted && life.chance(50) }) + ofFormer { try askInPeace(question) }
        try cluster.administer(.revokeToken(Array(id.utf8)))
        for question in ofFormer { try life.ask(question.line, as: question.caller, expecting: [401, 403]) }
        questions += ofFormer
        for line in ["GET /v1/kv/job?index=7", "GET /v1/session/list?wait=1m&index=7"] {
            guard !life.host.request(line, nil, isConsul: true, as: .anonymous).guardsLock else { continue }
            throw Violation("\(line) would go on waiting when the machine's lease is in danger")
        }
    }

    private func askInPeace(_ question: Question) throws {
        let response = try life.ask(question.line, as: question.caller)
        guard response.number(ofHeader: "Concord-Stale") == nil else { throw Violation("\(question.line) is stale") }
        told[question] = version(in: response).map { ($0, cluster.now) }
    }

    // MARK: The outage

    private func endure(killing check: DrawnCheck) throws {
        life.note("an outage begins, with --stale \(stale) and the survivor \(survivor?.member.name ?? "none")")
        began = cluster.now
        life.host.isCutOff = survivor == nil
        cluster.scripted.paused = cluster.scripted.members.filter { survivor != nil && $0 !== survivor?.member }
        let kills = life.chance(60)
        if kills { life.model.health[check.target] = .failing }
        for pause: UInt64 in [4000, 3500, 5000, 3500] {
            isServiceDead = kills && cluster.now > began
            // A survivor cannot refuse a token, and the agent takes its silence for its death. So those come last.
            let asksAll = survivor == nil || cluster.now > began + 12_000
            for question in questions where life.chance(40) && (asksAll || question.isAccepted) {
                ask(question, waits: pause == 5000 && life.chance(50))
            }
            try cluster.pass(pause)
        }
        isOver = true
        life.host.isCutOff = false
        cluster.scripted.paused = []
        cluster.scripted.cutOff = []
        try cluster.pass(3000)
    }

    /// - Parameter waits: whether the question waits a second for a change, if it is one for Consul's API.
    private func ask(_ question: Question, waits: Bool) {
        let isConsul = MachineLife.isConsul(question.line)
        let waits = waits && isConsul && question.isLookup
        let (sentAt, known, isDead) = (cluster.now, told[question], isServiceDead)
        // The agent has found the survivor by the last round.
        let survivor = stale == Self.hour && sentAt > began + 12_000 ? survivor : nil
        let patience: UInt64 = (self.survivor == nil ? 1400 : 3400) + (waits ? 1250 : 0)
        let isKept = known.map { sentAt + patience < $0.at + stale } ?? false
        var isAnswered = false
        let request = life.host.request(
            question.line + (waits ? "?index=999999&wait=1s" : ""), nil, isConsul: isConsul, as: question.caller)
        life.host.serve(request) { [self] response in
            guard !isOver, let response, response.status == 200 || version(in: response) != nil else { return }
            isAnswered = true
            var oldest = isKept ? known?.version ?? 0 : 0
            if let survivor, known?.at ?? 0 < began - 5000 { oldest = max(oldest, survivor.version) }
            guard let fault = fault(of: response, to: question, oldest: oldest, isDead: isDead) else { return }
            throw Violation("\(cluster.now - began) ms into an outage, \(question) got an answer \(fault)")
        }
        guard question.isLookup, question.isAccepted, isKept || survivor != nil else { return }
        cluster.after(patience) { if !isAnswered { throw Violation("in an outage, \(question) got no answer") } }
    }

    private func fault(of response: ServiceResponse, to question: Question, oldest: Int, isDead: Bool) -> String? {
        guard question.isLookup, question.isAccepted else { return "that it must never get" }
        let headers = String(decoding: response.headers, as: UTF8.self).lowercased()
        guard let age = response.number(ofHeader: "Concord-Stale"), !headers.contains("knownleader: true") else {
            return "that is not marked as stale"
        }
        guard age < stale else { return "with an age of \(age) ms" }
        let shown = version(in: response) ?? 0
        guard shown >= oldest else { return "with the port \(shown), although \(oldest) is known" }
        if isDead, question.line == Self.verdict, response.status != 503 { return "that ignores the agent's own check" }
        // An agent dates an outage from when it has tried all members.
        guard survivor == nil else {
            return age + 2 * life.ttl < cluster.now - began ? "that is older than it says" : nil
        }
        guard let known = told[question] else { return "that this token has never got" }
        let actual = cluster.now - known.at
        return (actual...actual + 20).contains(age) ? nil : "with an age of \(age) ms, not \(actual)"
    }
}
