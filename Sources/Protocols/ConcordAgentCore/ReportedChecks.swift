import ConcordAPI
import ConcordConsul
import ConcordHTTP
import ConcordModel
import ConcordServiceFiles

/// A program's report about one of its checks.
package struct CallerReport: Sendable {
    let stated: StatedReport
    /// It has the caller's token.
    let request: MemberRequest
    let isAnonymous: Bool
}

/// Follows the checks that programs report, so that the agent can time them in an outage and tell the members afterwards.
/// It follows only those with a TTL. A kept report can be lost with the machine or the token, and any other check would pass for ever.
struct ReportedChecks {
    struct Name: Hashable, Sendable {
        let instance: ServiceInstanceKey
        let check: String

        func isMeant(by report: StatedReport) -> Bool {
            check == report.check && report.instance ?? instance == instance
        }
    }

    /// Whose report the agent repeats.
    struct Reporter: Equatable, Sendable {
        /// `nil` for the token that anonymous callers have then.
        let token: String?
    }

    /// A failure that the agent has taken in an outage. It must outlast the agent, or the check would pass again.
    struct KeptFailure: Equatable, Sendable {
        let name: Name
        let reporter: Reporter
        let reason: String
    }

    private struct Check {
        var ttlMilliseconds: UInt64
        var status: CheckStatus
        /// When the status was last known to hold.
        var confirmedAt: UInt64
        /// That of the latest report through the agent, unless the cluster has shown another since.
        var reporter: Reporter?
        var reason = ""
        /// Whether the members have yet to learn of the status.
        var isOwed = false
        /// It is not sent before this time, because its token has met a limit.
        var notBefore: UInt64 = 0

        func hasExpired(now: UInt64) -> Bool { now >= confirmedAt + ttlMilliseconds }
    }

    private var checks: [Name: Check] = [:]
    private(set) var names: [Name] = []
    /// The check whose report is on its way, and could overtake a newer one.
    private var sending: Name?

    mutating func adopt(_ instances: [MachineView.Instance], now: UInt64) {
        let earlier = checks
        (checks, names) = ([:], [])
        for instance in instances {
            for stated in instance.checks {
                guard case .reported(let ttl?) = stated.definition.source else { continue }
                let name = Name(instance: instance.key, check: stated.definition.name)
                let status = stated.status ?? stated.definition.initialStatus
                var check = Check(ttlMilliseconds: ttl, status: status, confirmedAt: now)
                if let known = earlier[name], known.reporter != nil {
                    let isRecent = now < known.confirmedAt + AgentLimits.callMilliseconds
                    if known.isOwed || isRecent || known.status == status && !known.hasExpired(now: now) {
                        check = known
                    }
                }
                check.ttlMilliseconds = ttl
                checks[name] = check
                names.append(name)
            }
        }
    }

    /// - Returns: the report's instance, if its check is known.
    mutating func note(_ report: CallerReport, isDelivered: Bool, now: UInt64) -> ServiceInstanceKey? {
        guard let name = names.first(where: { $0.isMeant(by: report.stated) }), let known = checks[name] else {
            return nil
        }
        checks[name] = Check(
            ttlMilliseconds: known.ttlMilliseconds, status: report.stated.status, confirmedAt: now,
            reporter: Reporter(token: report.isAnonymous ? nil : report.request.token), reason: report.stated.reason,
            isOwed: !isDelivered || sending == name)
        return name.instance
    }

    var keptFailures: [KeptFailure] {
        names.compactMap { name in
            guard let check = checks[name], check.isOwed || sending == name, !check.status.isGood else { return nil }
            return check.reporter.map { KeptFailure(name: name, reporter: $0, reason: check.reason) }
        }
    }

    mutating func recall(_ failures: [KeptFailure]) {
        names = failures.map(\.name)
        for kept in failures {
            checks[kept.name] = Check(
                ttlMilliseconds: AgentLimits.refreshMilliseconds, status: .failing, confirmedAt: 0,
                reporter: kept.reporter, reason: kept.reason,
                isOwed: true)
        }
    }

    /// Call this while the members are out of reach. They would give each check a full TTL afterwards.
    mutating func expire(now: UInt64) {
        for (name, check) in checks where check.reporter != nil && check.status.isGood && check.hasExpired(now: now) {
            checks[name]?.status = .failing
            checks[name]?.reason = HealthCheck.expiredReason
            checks[name]?.isOwed = true
        }
    }

    func troubles(now: UInt64) -> [(ServiceInstanceKey, CheckStatus)] {
        checks.compactMap { name, check in
            let status = check.hasExpired(now: now) ? .failing : check.status
            return status == .passing ? nil : (name.instance, status)
        }
    }

    /// The instances of which the members have yet to learn something, and when each report is due.
    var owed: [(instance: ServiceInstanceKey, at: UInt64)] {
        checks.compactMap { name, check in check.isOwed ? (name.instance, check.notBefore) : nil }
    }

    /// Lets other calls go before the report that has just been refused.
    mutating func postpone(until time: UInt64) {
        if let sending { checks[sending]?.notBefore = time }
        sent(isSettled: false)
    }

    /// Returns a request with the token of the check's last report.
    mutating func takeOwed(now: UInt64) -> (request: MemberRequest, isAnonymous: Bool)? {
        guard let name = names.first(where: { checks[$0].map { $0.isOwed && $0.notBefore <= now } == true }),
            let check = checks[name],
            let reporter = check.reporter
        else { return nil }
        checks[name]?.isOwed = false
        sending = name
        let body =
            check.status.isGood && check.hasExpired(now: now)
            ? ReportRequest(status: CheckStatus.failing.name, reason: HealthCheck.expiredReason)
            : ReportRequest(status: check.status.name, reason: check.reason)
        var request = MemberRequest(
            method: .put, target: name.instance.path + "/checks/\(name.check)".utf8, body: JSONDocument.encode(body))
        request.add(token: reporter.token)
        return (request, reporter.token == nil)
    }

    /// - Parameter isSettled: false if the report must be sent again.
    mutating func sent(isSettled: Bool) {
        if let name = sending.take(), !isSettled { checks[name]?.isOwed = true }
    }
}
