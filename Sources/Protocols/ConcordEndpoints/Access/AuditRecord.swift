import ConcordAPI
import ConcordBytes
package import ConcordHTTP
package import ConcordModel
package import ConcordReplica

/// What the audit log says about a request. It shows names, but no values, headers, query strings or digests.
package final class AuditRecord: Sendable {
    package let method: HTTPMethod
    package let tokenID: [UInt8]?
    /// Whether the request is recorded even if it is allowed: a write, a leadership transfer or a backup.
    package let isChange: Bool
    private let rawPath: ArraySlice<UInt8>
    private let operation: Operation?

    init(read request: HTTPRequest, tokenID: [UInt8]?) {
        method = request.method
        rawPath = request.path
        self.tokenID = tokenID
        (isChange, operation) = (false, nil)
    }

    package init(_ request: HTTPRequest, _ decision: EndpointDecision, tokenID: [UInt8]?) {
        method = request.method
        rawPath = request.path
        self.tokenID = tokenID
        switch decision {
        case .submit(.write(let operation, _, _), _, _): (isChange, self.operation) = (true, operation)
        case .submit(.backup, _, _), .submit(.transferLeadership, _, _): (isChange, operation) = (true, nil)
        default: (isChange, operation) = (false, nil)
        }
    }

    /// The request's path, without any token that was put there by mistake.
    package var path: String {
        rawPath.split(separator: Key.separator, omittingEmptySubsequences: false).map {
            TokenText.principal(of: $0) == .invalid && !WebToken.hasForm($0)
                ? String(decoding: $0, as: UTF8.self) : "(token)"
        }.joined(separator: "/")
    }

    /// Returns what the path does not tell, one entry per line of the log. A denied request gets a single line, so
    /// that strangers cannot multiply their output.
    package func details(of result: AuditResult) -> [String] {
        guard !result.isDenial, let operation else { return result.missing.map { ["needs \($0.text)"] } ?? [] }
        switch operation {
        case .delete(let delete): return delete.recursive ? ["recursive"] : []
        case .lease(.grant(_, _, let lock?)): return ["asks for the lock \(lock.path.text)"]
        case .changeSettings(let values): return values.map { "\($0.setting.name) \($0.value)" }
        case .capacity(.setQuota(let quota)):
            return [
                "quota \(TokenText.redacted(quota.prefix.text)) " + quota.limits.map { "\($0)" }.joined(separator: " ")
            ]
        case .changeMembers(let change):
            var details = change.add.map { "add \(HexadecimalText.text($0.id)) \($0.peerAddress)" }
            details += change.remove.map { "remove \(HexadecimalText.text($0))" }
            details += change.assignments.voters.map { "voter \(HexadecimalText.text($0))" }
            details += change.assignments.observers.map { "observer \(HexadecimalText.text($0))" }
            return details
                + change.assignments.priorities.map { "priority \(HexadecimalText.text($0.member)) \($0.value)" }
        case .transaction(let transaction):
            return (transaction.success + transaction.failure).enumerated().compactMap { position, step in
                guard result.steps?.contains(position) ?? true, case .write(let write, _) = step else { return nil }
                return AuditRecord.detail(ofStep: write)
            }
        case .zooKeeper(.importNodes(let nodes, let overwrites)):
            guard result.revision != nil || result.steps == nil else { return [] }
            return nodes.map { "\(overwrites ? "overwrite" : "import") \($0.key.text)" }
        case .zooKeeper(.raiseRevision(let revision)): return ["raise the revision to \(revision.rawValue)"]
        case .move(let operation):
            let move = operation.move
            return ["\(move.command) \(move.name) \(move.stage)"] + move.prefixes.map { TokenText.redacted($0.text) }
        case .undo(let undo):
            guard !undo.isCheck else { return ["check"] }
            guard result.revision != nil || result.steps == nil else { return [] }
            return undo.steps.map {
                "\($0.verb) \($0.setsACL ? "with acl " : "")\(KeyPrefix.text(ofStored: $0.key.bytes))"
            }
        case .service(.registerWithHealth(_, let registration)):
            return registration.checks.map { "check \($0.name) \($0.probe?.shownTarget ?? "report")" }
        case .service(.machine(.attach(let machine, _))):
            return ["machine at \(String(decoding: machine.address, as: UTF8.self))"]
        case .service(.machine(.report(_, let reports, let checked))):
            return reports.map { "\($0.instance.key.text) \($0.report.check) \($0.report.status.name)" }
                + (checked?.instances ?? []).map { "\($0.key.text) checked" }
        case .service(.machine(.depart(_, let departure, _))): return [departure.name]
        case .service(.machine(.witness(_, let unreached))):
            return unreached.map {
                "\(String(decoding: $0.name, as: UTF8.self)) \($0.isReached ? "reached" : "unreached")"
            }
        case .access(.initialize(let id, _, let start)): return ["\(start) \(String(decoding: id, as: UTF8.self))"]
        case .access(.setRole(let role)): return role.rights.map(\.text)
        case .access(.login(.setRule(let rule))): return AuditRecord.details(of: rule)
        case .access(.createToken(_, .certificate(let name), let settings)):
            return ["certificate \(String(decoding: name, as: UTF8.self)), " + AuditRecord.detail(of: settings)]
        case .access(.createToken(_, _, let settings)), .access(.updateToken(_, let settings)):
            return [AuditRecord.detail(of: settings)]
        default: return []
        }
    }

    private static func detail(ofStep write: Operation) -> String? {
        switch write {
        case .put(let put): "put \(put.key.text)"
        case .createSequential(let create): "create in \(create.parent.text)"
        case .increment(let increment): "increment \(increment.key.text)"
        case .delete(let delete): "delete \(delete.recursive ? "recursive " : "")\(delete.key.text)"
        default: nil
        }
    }

    private static func details(of rule: LoginRule) -> [String] {
        var lines: [(String, [UInt8])] = [("issuer", rule.issuer), ("audience", rule.audience)]
        lines += rule.claims.map { ("claim", $0.name + "=".utf8 + $0.pattern) } + rule.roles.map { ("role", $0) }
        lines += rule.keys.map { ("key", $0.id) } + [("keys from", rule.source?.url ?? [])]
        return lines.filter { !$1.isEmpty }.map { "\($0) \(String(decoding: $1, as: UTF8.self))" }
    }

    private static func detail(of settings: TokenSettings) -> String {
        var parts = (settings.roles ?? []).map { "role \(String(decoding: $0, as: UTF8.self))" }
        if let ttl = settings.ttlMilliseconds {
            parts.append("ttl \(ttl == 0 ? "never" : DurationText.text(milliseconds: ttl))")
        }
        if let rate = settings.requestsPerSecond { parts.append("rate \(rate)") }
        if settings.trustsEarlierCertificates { parts.append("trust earlier certificates") }
        return parts.joined(separator: ", ")
    }
}

/// How an audited request ended.
package struct AuditResult: Sendable {
    /// `ok`, `replayed`, `unknown`, or an error code.
    package private(set) var word = "ok"
    /// Whether the request was refused because of who sent it.
    package private(set) var isDenial = false
    package private(set) var revision: Revision?
    fileprivate var missing: Right?
    /// The positions of the steps that ran, or `nil` if that is unknown.
    fileprivate var steps: Set<Int>? = []

    /// The result of a request whose connection ended before the reply.
    package init() {
        (word, steps) = ("unknown", nil)
    }

    private init(_ problem: Problem) {
        (word, steps) = problem.outcomeUnknown ? ("unknown", nil) : (problem.word, [])
        isDenial = problem.code == .unauthenticated || problem.code == .forbidden
    }

    package init(appliedBy revision: Revision) {
        self.revision = revision
    }

    package init(_ denial: AccessDenial) {
        self.init(Problem(denial))
        if case .forbidden(let right) = denial { missing = right }
    }

    package init(_ reply: ImmediateReply) {
        self.init()
        guard case .problem(let problem) = reply.content else { return }
        self = reply.denial.map { AuditResult($0) } ?? AuditResult(problem)
        if problem.code == .overloaded { isDenial = true }
    }

    package init(_ reply: ReplicaReply, for pending: PendingReply) {
        self.init()
        switch reply.result {
        case .failed(let failure):
            self = AuditResult(Problem(failure, for: pending))
            if case .denied(.forbidden(let right)) = failure { missing = right }
        case .outcome(let outcome):
            switch outcome.verdict {
            case .refused(let refusal): self = AuditResult(Problem(refusal, for: pending))
            case .applied(let results):
                (word, revision) = (outcome.replayed ? "replayed" : "ok", outcome.revision)
                steps = Set(results.compactMap(\.step).map { Int($0) })
            }
        case .answer, .cluster, .backup, .watch, .leases, .leader: (word, revision) = ("ok", reply.revision)
        }
    }
}
