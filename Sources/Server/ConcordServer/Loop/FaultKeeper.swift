internal import ConcordAPI
internal import ConcordDrivers
internal import ConcordGateway
internal import ConcordLinux
internal import ConcordReplica
internal import ConcordState

/// Gathers the member's present faults once a second for the doctor, and logs the findings that no other event reports.
/// The event loop's clock drives it, so a hung disk cannot silence it.
final class FaultKeeper {
    /// These have events of their own, or are a normal stage of a resize or an upgrade.
    private static let unloggedFindings = Set(LoggedFaults.restated.values.joined())
        .union(["two_voters", "mixed_versions", "level_held", "plaintext", "not_examined"])

    private let check: SelfCheck
    private let log: Logger
    private(set) var nextDeadline: UInt64 = 0
    private var nextDiagnosis: UInt64 = 0
    /// The rounds in a row in which each held. Unlike times, they do not pass while the process is frozen.
    private var hungRounds = 0
    private var unreadyRounds = 0
    private var present: [MemberFault] = []
    private let examiner = Examiner()
    /// When each finding that still holds is logged again.
    private var repeats: [[String?]: UInt64] = [:]

    init(_ check: SelfCheck, log: Logger) {
        self.check = check
        self.log = log
    }

    /// Call this at `nextDeadline`.
    func examine(_ member: Member, stalls: StallLog, peerTroubles: [PeerTrouble]) {
        let (gateway, replica) = (member.gateway, member.replica)
        let (now, name) = (gateway.now, gateway.status.name)
        nextDeadline = now + ServerLimits.healthReportMilliseconds
        if replica.state.probedChecksCount == 0 { log.resolve("probes_not_allowed") }
        if gateway.status.clusterNumber != nil { log.resolve("cluster_list_differs") }
        let logged = log.faults(of: name, now: now)
        let age = check.age(now: now)
        hungRounds = age >= ServerLimits.hungDiskMilliseconds ? hungRounds + 1 : 0
        unreadyRounds =
            gateway.member.isHealthy || gateway.member.isDiverged || !replica.hasJoined ? 0 : unreadyRounds + 1

        var faults = hungRounds > 1 ? [MemberFault.diskHangs(at: name, milliseconds: age)] : []
        faults += check.faults
        if let percent = stalls.limpingPercent(now: now) { faults.append(.limps(name, percent: percent)) }
        if unreadyRounds >= ServerLimits.unreadyRoundsMin, let reason = gateway.member.unreadyReason {
            faults.append(.unready(name, because: reason))
        }
        faults += logged + peerTroubles.map { MemberFault($0, at: name) }
        faults += MemberFault.shortages(of: gateway, namesTokens: false)
        examiner.examine(member)
        present = faults + examiner.faults
        report(to: member)

        guard now >= nextDiagnosis else { return }
        nextDiagnosis = now + ServerLimits.diagnosisMilliseconds
        logFindings(of: member, except: logged.map(\.id))
    }

    /// A member that has restarted remembers no failed leaders, and those that do may crash before their next report.
    func greetPeer(of member: Member) {
        if member.withReplica({ $0.lostLeadersCount }) > 0 { report(to: member) }
    }

    private func report(to member: Member) {
        let (wall, age) = (member.gateway.wallMilliseconds, check.age(now: member.gateway.now))
        member.step(.examined(HealthReport(wallMilliseconds: wall, checkedMilliseconds: age, faults: present)))
    }

    /// Another member's fault is in that member's log. A member that is not ready may have an old state.
    private func logFindings(of member: Member, except loggedIDs: [String]) {
        let gateway = member.gateway
        let (now, name, isReady) = (gateway.now, gateway.status.name, gateway.member.isReady)
        let diagnosis = Diagnosis(
            member.replica, gateway, wallMilliseconds: gateway.wallMilliseconds, namesTokens: true)
        let earlier = exchange(&repeats, with: [:])
        for finding in diagnosis.findings {
            let key = [finding.id, finding.subject]
            repeats[key] = earlier[key]
            guard finding.reporter.map({ $0 == name }) ?? isReady, now >= earlier[key] ?? 0,
                !FaultKeeper.unloggedFindings.contains(finding.id), !loggedIDs.contains(finding.id)
            else { continue }
            repeats[key] = finding.severity == .notice ? .max : now + ServerLimits.findingRepeatMilliseconds
            log.warning(
                "finding",
                [
                    ("id", .text(finding.id)), ("reason", .text(TokenText.redacted(finding.text))),
                    ("advice", .text(TokenText.redacted(finding.advice))),
                ])
        }
    }
}
