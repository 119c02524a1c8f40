package import ConcordModel
import ConcordText

/// A health check in a registration. Durations are texts such as `500ms`, and absent members have their defaults.
package struct CheckRequest: Codable, Equatable, Sendable {
    package var name: String
    /// The status until the first result.
    package var status: String?
    package var tcp: String?
    package var http: String?
    package var grpc: String?
    package var report: Bool?
    package var interval: String?
    package var timeout: String?
    package var fall: Int?
    package var rise: Int?
    package var warn: Int?
    package var method: String?
    package var body: String?
    package var headers: [String: String]?
    package var tls: Bool?
    package var tlsServerName: String?
    package var tlsVerify: Bool?
    package var ttl: String?

    package init(name: String) { self.name = name }

    enum CodingKeys: String, CodingKey, CaseIterable {
        case name, status, tcp, http, grpc, report, interval, timeout, fall, rise, warn, method, body, headers, tls, ttl
        case tlsServerName = "tls_server_name"
        case tlsVerify = "tls_verify"
    }

    /// Validates the check. The error's text starts with the name of the member at fault.
    package func definition() throws(Problem) -> CheckDefinition {
        guard CheckDefinition.isName(name) else {
            throw Problem(
                .invalidRequest,
                "name must have 1 to \(HealthLimits.checkNameBytesMax) letters, digits and - _ . : and no leading dot")
        }
        let initial = try CheckStatus(reported: status ?? CheckStatus.failing.name)
        guard [tcp != nil, http != nil, grpc != nil, report == true].count(where: { $0 }) == 1 else {
            throw Problem(.invalidRequest, "tcp, http, grpc and \"report\":true exclude each other, and one is needed")
        }
        try refuseMisplacedMembers()
        guard report != true else {
            let milliseconds = try DurationText.milliseconds(ttl, of: "ttl", in: HealthLimits.ttlMilliseconds)
            return CheckDefinition(name: name, source: .reported(ttlMilliseconds: milliseconds), initialStatus: initial)
        }
        let schedule = ProbeSchedule(
            intervalMilliseconds: try DurationText.milliseconds(
                interval, of: "interval", in: HealthLimits.intervalMilliseconds)
                ?? HealthLimits.defaultIntervalMilliseconds,
            fall: fall ?? HealthLimits.defaultFall, rise: rise ?? HealthLimits.defaultRise, warn: warn)
        let rounds = HealthLimits.rounds
        for (member, count) in [("fall", schedule.fall), ("rise", schedule.rise)] where !rounds.contains(count) {
            throw Problem(.invalidRequest, "\(member) must be from \(rounds.lowerBound) to \(rounds.upperBound)")
        }
        guard warn.map((1..<schedule.fall).contains) ?? true else {
            throw Problem(.invalidRequest, "warn must be at least 1, and less than fall")
        }
        let check = CheckDefinition(name: name, source: .probed(try probe(), schedule), initialStatus: initial)
        guard check.isWellFormed else {
            let limit = HealthLimits.extendedCheckBytesMax >> 10
            throw Problem(.invalidRequest, "body, http and headers may have \(limit) KiB together")
        }
        return check
    }

    private func refuseMisplacedMembers() throws(Problem) {
        func refuse(_ member: String, if isPresent: Bool, unless applies: Bool, _ kind: String) throws(Problem) {
            if isPresent, !applies { throw Problem(.invalidRequest, "\(member) applies only to \(kind)") }
        }
        let (isProbed, probed) = (report != true, "tcp, http and grpc checks")
        let (usesTLS, secure) = (tls == true || Probe.hasScheme("https", http ?? ""), "https, and to grpc with tls")
        try refuse("interval", if: interval != nil, unless: isProbed, probed)
        try refuse("timeout", if: timeout != nil, unless: isProbed, probed)
        try refuse("fall", if: fall != nil, unless: isProbed, probed)
        try refuse("rise", if: rise != nil, unless: isProbed, probed)
        try refuse("warn", if: warn != nil, unless: isProbed, probed)
        try refuse("body", if: body != nil, unless: http != nil, "http checks")
        try refuse("method", if: method != nil, unless: http != nil, "http checks")
        try refuse("headers", if: headers != nil, unless: http != nil, "http checks")
        try refuse("tls", if: tls != nil, unless: grpc != nil, "grpc checks; an http check takes an https URL")
        try refuse("tls_server_name", if: tlsServerName != nil, unless: usesTLS, secure)
        try refuse("tls_verify", if: tlsVerify != nil, unless: usesTLS, secure)
        try refuse("ttl", if: ttl != nil, unless: !isProbed, "reported checks")
    }

    private func probe() throws(Problem) -> Probe {
        let timeout =
            try DurationText.milliseconds(timeout, of: "timeout", in: HealthLimits.timeoutMilliseconds)
            ?? HealthLimits.defaultTimeoutMilliseconds
        guard tlsServerName.map({ AddressLiteral.isHost(Array($0.utf8)[...]) }) ?? true else {
            throw Problem(.invalidRequest, "tls_server_name must be a host's name or an IP address")
        }
        let security = Probe.TLS(serverName: tlsServerName, verifies: tlsVerify ?? true)
        if let grpc { return try Probe(grpc: grpc, tls: tls == true ? security : nil, timeoutMilliseconds: timeout) }
        guard let http else { return try Probe(tcp: tcp ?? "", timeoutMilliseconds: timeout) }
        return try Probe(
            http: http, method: method ?? "GET", headers: headers ?? [:], body: body ?? "", tls: security,
            timeoutMilliseconds: timeout)
    }
}

extension RegistrationRequest {
    /// Validates the checks.
    package func checkDefinitions() throws(Problem) -> [CheckDefinition] {
        let checks = checks ?? []
        guard checks.count <= HealthLimits.checksPerInstanceMax else {
            throw Problem(
                .invalidRequest,
                "checks may have at most \(HealthLimits.checksPerInstanceMax) elements, not \(checks.count)")
        }
        var definitions: [CheckDefinition] = []
        for check in checks {
            let shown = UTF8Text.quoted(Array(check.name.utf8)[...])
            guard !definitions.contains(where: { $0.name == check.name }) else {
                throw Problem(.invalidRequest, "checks has the name \(shown) twice; each check needs its own")
            }
            do {
                definitions.append(try check.definition())
            } catch {
                throw Problem(.invalidRequest, "in the check \(shown), \(error.detail)")
            }
        }
        return definitions
    }

    /// Validates `remove_after`.
    package func removeAfterMilliseconds() throws(Problem) -> UInt64? {
        guard removeAfter == nil || checks?.isEmpty == false else {
            throw Problem(.invalidRequest, "remove_after counts how long a check is failing, so it needs a check")
        }
        return try DurationText.milliseconds(removeAfter, of: "remove_after", in: HealthLimits.removeAfterMilliseconds)
    }
}

/// The body of `PUT /v1/services/{name}/{instance}/checks/{check}`.
package struct ReportRequest: RequestDocument, Equatable, Sendable {
    package var status: String
    package var reason: String?

    package static var members: [String] { ["status", "reason"] }

    package init(status: String, reason: String? = nil) {
        self.status = status
        self.reason = reason
    }
}

/// A check of an instance in a reply.
package struct CheckDocument: Codable, Equatable, Sendable {
    package var name: String
    /// `tcp`, `http`, `grpc` or `report`.
    package var kind: String
    /// Absent for a reported check.
    package var target: String?
    package var status: String
    package var reason: String
    /// When the status last changed, in milliseconds since 1970.
    package var sinceMilliseconds: UInt64

    package init(_ check: HealthCheck) {
        name = check.definition.name
        kind = check.definition.probe?.kindName ?? "report"
        target = check.definition.probe?.shownTarget
        status = check.status.name
        let awaited = check.definition.probe != nil ? "not probed yet" : "no report yet"
        reason = check.hasResult || check.status.isGood ? check.reason : awaited
        sinceMilliseconds = check.changedWallMilliseconds
    }

    /// Stands for the machine of an instance while its agent is silent. `GET /v1/machines` says since when.
    package static var silentMachine: CheckDocument {
        standIn(InstanceHealth.machineCheck, .unreachable, reason: InstanceHealth.silentReason)
    }

    /// Stands for the failing checks of the instance's node.
    package static var failingNode: CheckDocument {
        standIn(NodeChecks.name, .failing, reason: NodeChecks.failingReason)
    }

    private static func standIn(_ name: String, _ status: CheckStatus, reason: String) -> CheckDocument {
        let definition = CheckDefinition(name: name, source: .reported(ttlMilliseconds: nil), initialStatus: status)
        var document = CheckDocument(HealthCheck(definition: definition, definedAt: .zero, changedAt: 0))
        document.reason = reason
        return document
    }

    private enum CodingKeys: String, CodingKey {
        case name, kind, target, status, reason
        case sinceMilliseconds = "since_ms"
    }
}

/// The response to `GET /v1/services/{name}?changes`.
package struct ServiceChangesDocument: Decodable, Equatable, Sendable {
    package struct Change: Decodable, Equatable, Sendable {
        package var revision: UInt64
        package var instance: String
        /// `registered`, `removed`, `draining`, `undrained` or `status`.
        package var change: String
        package var check: String?
        package var status: String?
        /// Why a status changed or an instance was removed.
        package var reason: String?
        /// In milliseconds since 1970.
        package var timeMilliseconds: UInt64

        private enum CodingKeys: String, CodingKey {
            case revision, instance, change, check, status, reason
            case timeMilliseconds = "time_ms"
        }
    }

    package var service: String
    package var revision: UInt64
    /// Newest first.
    package var changes: [Change]
}

extension CheckStatus {
    /// Parses a status that a client may state. Only the members' probes find a target `unreachable`.
    package init(reported name: String) throws(Problem) {
        guard let status = CheckStatus(name: name), status != .unreachable else {
            throw Problem(.invalidRequest, "status must be passing, warning or failing")
        }
        self = status
    }
}

extension DurationText {
    fileprivate static func milliseconds(_ given: String?, of member: String, in range: ClosedRange<UInt64>)
        throws(Problem) -> UInt64?
    {
        guard let given else { return nil }
        guard let value = milliseconds(Array(given.utf8)[...]), range.contains(value) else {
            let (low, high) = (text(milliseconds: range.lowerBound), text(milliseconds: range.upperBound))
            throw Problem(.invalidRequest, "\(member) must be a duration from \(low) to \(high)")
        }
        return value
    }
}
