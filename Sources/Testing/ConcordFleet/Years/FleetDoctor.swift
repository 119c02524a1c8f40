import ConcordAPI
import ConcordGateway
import ConcordRaft
import ConcordReplica
import ConcordScripted

/// Examines each member once a second, as its server would, and judges the findings.
final class FleetDoctor {
    private let cluster: FleetCluster
    /// While this is set, any warning is a violation.
    private var expectsHealth = false
    private var roundsCount = 0
    private var examiners: [MemberID: Examiner] = [:]

    /// What is wrong must be a finding after this time, and what has been cured must be none.
    private static let promise: UInt64 = 60_000

    init(_ cluster: FleetCluster) { self.cluster = cluster }

    func makeRounds() throws {
        if expectsHealth, let warning = findings.first(where: { $0.severity > .notice }) {
            throw Violation("a healthy fleet has the finding \(warning.id): \(warning.text)")
        }
        roundsCount += 1
        cluster.scripted.sent = []
        examine()
        cluster.after(1000, makeRounds)
    }

    func examine() {
        for member in cluster.scripted.members {
            let examiner = examiners[member.id] ?? Examiner()
            examiners[member.id] = examiner
            member.chore = { core in
                examiner.examine(core)
                let wall = core.gateway.wallMilliseconds
                core.step(
                    .examined(HealthReport(wallMilliseconds: wall, checkedMilliseconds: 0, faults: examiner.faults)))
            }
        }
    }

    /// The members take turns to answer.
    private var findings: [DoctorFinding] {
        let member = cluster.scripted.members[roundsCount % cluster.scripted.members.count]
        return Diagnosis(member.replica, member.gateway, wallMilliseconds: cluster.wallMilliseconds, namesTokens: true)
            .findings
    }

    func allowWarnings() { expectsHealth = false }

    /// Waits for one of these findings.
    func expect(_ ids: [String], because reason: String) throws {
        guard try !wait(until: { $0.contains { ids.contains($0.id) } }) else { return }
        throw Violation("\(reason), but the doctor has \(findings.map(\.id)), and none of \(ids)")
    }

    /// Waits until no member has a warning, and allows none from then on.
    func expectHealth() throws {
        var healthyCount = 0
        _ = try wait { findings in
            healthyCount = findings.allSatisfy { $0.severity == .notice } ? healthyCount + 1 : 0
            return expectsHealth || healthyCount == cluster.scripted.members.count
        }
        expectsHealth = true
    }

    private func wait(until isReached: ([DoctorFinding]) -> Bool) throws -> Bool {
        for _ in 0..<Self.promise / 1000 {
            try cluster.pass(1000)
            if isReached(findings) { return true }
        }
        return false
    }
}
