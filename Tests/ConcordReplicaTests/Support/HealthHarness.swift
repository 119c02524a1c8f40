import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState

/// A cluster whose probes are answered by a function. Time passes in steps of 20 ms.
struct HealthHarness {
    static let passing = ProbeResult.answered(.passing, reason: "")
    static let warning = ProbeResult.answered(.warning, reason: "429")
    static let sick = ProbeResult.answered(.failing, reason: "503")
    static let refused = ProbeResult.unanswered(.failing, reason: "refused")
    /// This result takes the whole timeout. All others come at once.
    static let silent = ProbeResult.unanswered(.unreachable, reason: "timeout")

    let cluster: LeaseHarness
    /// Returns what a member finds; `nil` if its prober never reports.
    var answer: (_ member: Int, Probe) -> ProbeResult? = { _, _ in passing }
    /// Every probe so far.
    var started: [(member: Int, probe: Probe, at: UInt64)] = []
    private var flights: [(member: Int, id: ProbeID, result: ProbeResult, dueAt: UInt64)] = []

    init(members: Int = 3) {
        cluster = LeaseHarness(members: members)
    }

    var now: UInt64 { cluster.now }
    var leader: Replica { cluster.replicas[cluster.leader] }
    var health: InstanceHealth? { cluster.state.health(of: HealthHarness.instance(0)) }
    var status: CheckStatus? { health?.status }

    static func instance(_ number: Int) -> ServiceInstanceKey {
        ServiceInstanceKey(service: Array("web".utf8), id: Array("\(number)".utf8))
    }

    /// Sends a registration. The probes' port is one more than `number`.
    mutating func register(
        _ number: Int = 0, checks: Int = 1, host: String = "h", interval: UInt64 = 1000, timeout: UInt64 = 100,
        fall: Int = 3, warn: Int? = nil, removeAfter: UInt64? = nil, label: [UInt8] = []
    ) {
        let probe = Probe(kind: .tcp, host: host, port: UInt16(number + 1), timeoutMilliseconds: timeout)
        let source = CheckDefinition.Source.probed(
            probe, ProbeSchedule(intervalMilliseconds: interval, fall: fall, warn: warn))
        var registration = InstanceRegistration(
            lease: nil, document: [], checks: (0..<checks).map { CheckDefinition(name: "c\($0)", source: source) },
            removeAfterMilliseconds: removeAfter)
        for position in registration.checks.indices { registration.checks[position].label = label }
        let operation = Operation.service(.registerWithHealth(HealthHarness.instance(number), registration))
        _ = cluster.request(.write(operation, .none), at: cluster.leader)
    }

    /// A cluster with one passing check.
    static func passingCheck(members: Int = 3, fall: Int = 3, warn: Int? = nil, removeAfter: UInt64? = nil)
        -> HealthHarness
    {
        var harness = HealthHarness(members: members)
        harness.register(fall: fall, warn: warn, removeAfter: removeAfter)
        harness.pass(100)
        return harness
    }

    mutating func pass(_ milliseconds: UInt64) {
        let end = now + milliseconds
        while now < end { step() }
    }

    /// Lets a turn begin after `milliseconds`, and delivers the results that are due.
    mutating func step(_ milliseconds: UInt64 = 20) {
        cluster.now += milliseconds
        let members = cluster.members
        for member in members { member.hasInput = true }
        repeat {
            for (number, member) in members.enumerated() {
                for (id, probe, _) in exchange(&member.probes, with: []) {
                    started.append((number, probe, now))
                    guard let result = answer(number, probe) else { continue }
                    flights.append((number, id, result, now + (result == Self.silent ? probe.timeoutMilliseconds : 0)))
                }
            }
            for flight in flights where flight.dueAt <= now {
                members[flight.member].inputs.append(.probed(flight.id, flight.result))
            }
            flights.removeAll { [now] in $0.dueAt <= now }
            cluster.settle()
        } while members.contains { !$0.probes.isEmpty }
    }

    /// Runs until the leader has begun another round and that has had time to end.
    /// - Parameter others: what the other members find; by default the same.
    /// - Returns: the first letter of the status afterwards.
    @discardableResult
    mutating func round(_ result: ProbeResult?, others: ProbeResult?? = .none) -> String {
        let (leader, count) = (cluster.leader, started.count)
        answer = { member, _ in member == leader ? result : others ?? result }
        for _ in 0..<400 where started.count == count { step() }
        if result != Self.silent && others == nil { pass(20) } else { pass(240) }
        return String(status?.name.prefix(1) ?? "-")
    }

    /// Runs one round for each of the letters `p`, `w`, `f` (503), `u` and `v` (void), and returns the statuses.
    mutating func rounds(_ script: String) -> String {
        let results = ["p": Self.passing, "w": Self.warning, "f": Self.sick, "u": Self.silent]
        return script.map { round(results[String($0)] ?? .void) }.joined()
    }
}
