import ConcordAPI
import ConcordGateway
import ConcordRaft
import ConcordReplica
import ConcordScripted
import Testing

/// What every member finds, given what each reports of itself.
@Suite struct HealthReportTests {
    private var harness = LeaseHarness()
    private var faults = [[MemberFault]](repeating: [], count: 3)
    private var clocks = [UInt64](repeating: 1 << 40, count: 3)

    private mutating func pass(seconds: Int) {
        for _ in 0..<seconds {
            for member in 0..<3 {
                clocks[member] += 1000
                let report = HealthReport(
                    wallMilliseconds: clocks[member], checkedMilliseconds: 0, faults: faults[member])
                harness.members[member].inputs += [.measured(Vitals()), .examined(report)]
            }
            harness.pass(1000)
        }
    }

    private func findings(at member: Int) -> [String] {
        Diagnosis(harness.replicas[member], wallMilliseconds: 0, namesTokens: true).findings
            .filter { !["open_cluster", "level_held"].contains($0.id) }.map { "\($0.id) \($0.subject ?? "")" }
    }

    private var allFindings: Set<[String]> { Set((0..<3).map(findings)) }

    @Test mutating func `every member shows a fault of any kind for as long as one reports it`() {
        pass(seconds: 10)
        #expect(allFindings == [[]])
        faults[1] = [MemberFault("of_a_later_release", .warning, subject: "m2", "It is so.", advice: "Mend it.")]
        pass(seconds: 1)
        #expect(allFindings == [["of_a_later_release m2"]])
        faults[1] = []
        pass(seconds: 1)
        #expect(allFindings == [[]])
    }

    @Test mutating func `a member that returns is not blamed for the silence of its absence`() {
        let (away, leader) = (harness.followers.min() ?? 0, harness.leader)
        pass(seconds: 5)
        harness.unreachable = [away]
        pass(seconds: 10)
        #expect(findings(at: leader) == ["member_down m\(away + 1)"])
        harness.unreachable = []
        for _ in 0..<6 {
            pass(seconds: 1)
            #expect(findings(at: leader).isEmpty)
        }
    }

    @Test mutating func `only a member without a quorum is sent to the runbook for that`() {
        let away = harness.followers.min() ?? 0
        harness.unreachable = [away]
        pass(seconds: 6)
        for (member, page) in [(harness.leader, "replace-a-member.md."), (away, "restore.md.")] {
            let found = Diagnosis(harness.replicas[member], wallMilliseconds: 0, namesTokens: true).findings
            #expect(found.first { $0.id == "member_down" }?.advice.hasSuffix(page) == true)
        }
    }

    @Test func `a logged warning is a fault until its lines stop, and a lasting one until it is resolved`() {
        var logged = LoggedFaults()
        let fields = [
            (name: "port", value: "peer"), (name: "reason", value: "why"), (name: "advice", value: "mend it"),
        ]
        for event in ["never_seen_before", "tls_reload_failed", "slow_request", "no_leader"] {
            logged.note(event, isError: false, fields: fields, now: 1000)
        }
        let first = logged.faults(of: "a", now: 11_000)
        #expect(first.map(\.id) == ["never_seen_before", "tls_reload_failed"])
        #expect(first.first?.text == "a has logged never_seen_before (port peer): why.")
        #expect(first.first?.advice.hasPrefix("Mend it. ") == true)
        #expect(logged.faults(of: "a", now: 100_000).map(\.id) == ["tls_reload_failed"])
        logged.resolve("tls_reload_failed")
        #expect(logged.faults(of: "a", now: 100_000).isEmpty)
    }

    @Test func `a report with too many faults keeps the worst`() {
        let notices = Array(repeating: MemberFault("n", .notice, subject: "", "", advice: ""), count: 100)
        let report = HealthReport(
            wallMilliseconds: 0, checkedMilliseconds: 0,
            faults: notices + [MemberFault("e", .error, subject: "", "", advice: "")])
        #expect(report.faults.count == ReplicaLimits.faultsMax && report.faults.first?.id == "e")
    }
}
