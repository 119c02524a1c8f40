import ConcordAgentCore
import ConcordBytes
import ConcordGateway
import ConcordReference
import ConcordScripted

/// A program reports its own check while the cluster has no leader. Its agent must take the reports, answer by them,
/// and tell the members afterwards. See "Stale answers" in docs/reference/agent.md.
struct ReportsInOutage {
    private let fleet: Fleet
    private let reports: YearsEvent.Reports
    private let machine: FleetMachine
    private let isConsul: Bool

    /// The lists must be right well before a new leader's full TTL has run out.
    private static let ttl: UInt64 = 16_000
    private static let promise: UInt64 = 10_000
    private static let verdict = "GET /v1/agent/health/service/name/job"

    init(_ fleet: Fleet, _ reports: YearsEvent.Reports) {
        self.fleet = fleet
        self.reports = reports
        machine = fleet.draw(fleet.machines)
        isConsul = fleet.cluster.random.chance(percent: 50)
    }

    private var cluster: FleetCluster { fleet.cluster }
    private var path: String { "/v1/services/job/\(machine.name)" }

    func run() throws {
        try register()
        try report(isPassing: reports != .recover)
        try cluster.pass(1000)
        if isConsul { try ask(Self.verdict, expecting: reports == .recover ? 503 : 200) }
        let survivor = fleet.draw(cluster.scripted.members)
        cluster.scripted.paused = cluster.scripted.members.filter { $0 !== survivor }
        fleet.judge.roughUntil = .max
        // By then the agent has tried every member.
        try cluster.pass(fleet.ttl)
        try endure()
        cluster.scripted.paused = []
        fleet.judge.roughUntil = cluster.now + Self.promise
        try cluster.pass(Self.promise + 200)
        try fleet.promise(1000) { machine.healthyJob = nil }
        try ask(isConsul ? "PUT /v1/agent/service/deregister/j" : "DELETE \(path)?lease=none")
    }

    private func endure() throws {
        switch reports {
        case .pass:
            for _ in 0..<3 {
                try report(isPassing: true)
                try cluster.pass(Self.ttl / 4)
            }
            try report(isPassing: true)
        case .fail: try report(isPassing: false)
        case .recover: try report(isPassing: true)
        case .end:
            machine.healthyJob = nil
            try cluster.pass(Self.ttl - fleet.ttl)
        }
        // The agent's last answer can only get worse.
        if isConsul { try ask(Self.verdict, expecting: reports == .pass ? 200 : 503) }
    }

    private func register() throws {
        let ttl = "\(Self.ttl / 1000)s"
        if isConsul {
            let check: JSON = ["TTL": ttl]
            try ask("PUT /v1/agent/service/register", ["Name": "job", "ID": "j", "Port": 84, "Check": check])
        } else {
            let check: JSON = ["name": "beat", "report": true, "ttl": ttl]
            try ask("PUT \(path)", ["lease": "none", "address": machine.address, "port": 84, "checks": [check]])
        }
        // The agent reads the new check back.
        try cluster.pass(300)
    }

    private func report(isPassing: Bool) throws {
        try fleet.promise(1000) { machine.healthyJob = isPassing ? (isConsul ? "j@" : "") + machine.name : nil }
        if isConsul {
            try ask("PUT /v1/agent/check/\(isPassing ? "pass" : "fail")/service:j")
        } else {
            try ask("PUT \(path)/checks/beat", ["status": isPassing ? "passing" : "failing"])
        }
    }

    private func ask(_ line: String, _ body: JSON? = nil, expecting status: Int? = nil) throws {
        var answer: ServiceResponse??
        machine.call(line, body, isConsul: isConsul) { answer = .some($0) }
        for _ in 0..<AgentLimits.callMilliseconds / 10 where answer == nil { try cluster.pass(10) }
        guard let response = answer ?? nil, status.map({ $0 == response.status }) ?? (response.status < 300) else {
            throw Violation("\(line) on \(machine.name) got \((answer ?? nil)?.complaint ?? "no answer")")
        }
    }
}
