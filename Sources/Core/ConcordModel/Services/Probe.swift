/// The result of a health check, from best to worst.
package enum CheckStatus: UInt8, Comparable, CaseIterable, Sendable {
    case passing
    case warning
    /// The name did not resolve, or a connection was neither made nor refused. The fault may lie with the prober.
    case unreachable
    case failing

    /// Whether the status keeps an instance listed.
    package var isGood: Bool { self <= .warning }

    /// The status's name in the API.
    package var name: String {
        switch self {
        case .passing: "passing"
        case .warning: "warning"
        case .unreachable: "unreachable"
        case .failing: "failing"
        }
    }

    package init?(name: String) {
        guard let status = CheckStatus.allCases.first(where: { $0.name == name }) else { return nil }
        self = status
    }

    package static func < (left: CheckStatus, right: CheckStatus) -> Bool { left.rawValue < right.rawValue }
}

/// One attempt to reach a check's target.
package struct Probe: Hashable, Sendable {
    package enum Kind: Hashable, Sendable {
        case tcp
        /// `target` is the path and query, as sent.
        case http(method: String, target: String, headers: [Header], body: String = "")
        /// `grpc.health.v1.Health/Check`. An empty `service` stands for the whole server.
        case grpc(service: String)
    }

    package struct Header: Hashable, Sendable {
        package var name: String
        package var value: String

        package init(name: String, value: String) {
            self.name = name
            self.value = value
        }

        package var hasValidName: Bool { Probe.isToken(name) }

        package var hasValidValue: Bool {
            value.utf8.count <= HealthLimits.probeTextBytesMax && value.utf8.allSatisfy { (0x20...0x7E).contains($0) }
        }
    }

    package struct TLS: Hashable, Sendable {
        /// The name that the certificate must bear; `nil` stands for the host.
        package var serverName: String?
        package var verifies: Bool

        package init(serverName: String? = nil, verifies: Bool = true) {
            self.serverName = serverName
            self.verifies = verifies
        }
    }

    package var kind: Kind
    /// An IP address without brackets, or a host name.
    package var host: String
    package var port: UInt16
    package var tls: TLS?
    /// Covers the whole attempt, from the name lookup to the answer.
    package var timeoutMilliseconds: UInt64
    /// Whether a `tcp` probe also passes if the connection is refused, since that shows that the machine is up.
    package var acceptsRefusal = false

    package init(kind: Kind, host: String, port: UInt16, tls: TLS? = nil, timeoutMilliseconds: UInt64) {
        self.kind = kind
        self.host = host
        self.port = port
        self.tls = tls
        self.timeoutMilliseconds = timeoutMilliseconds
    }

    /// Whether the probe is within its limits, and none of its texts could split a request.
    package var isWellFormed: Bool {
        guard !host.isEmpty, Probe.isWord(host), Probe.isWord(tls?.serverName ?? ""), port > 0,
            HealthLimits.timeoutMilliseconds.contains(timeoutMilliseconds)
        else { return false }
        switch kind {
        case .tcp: return tls == nil
        case .http(let method, let target, let headers, let body):
            return Probe.isToken(method) && body.utf8.count <= HealthLimits.extendedCheckBytesMax
                && target.utf8.first == Key.separator && Probe.isWord(target)
                && headers.count <= HealthLimits.headersMax
                && headers.allSatisfy { $0.hasValidName && $0.hasValidValue }
        case .grpc(let service): return Probe.isWord(service)
        }
    }

    /// Whether it needs `HealthLimits.extendedFeatureLevel`.
    var isExtended: Bool {
        guard case .http(let method, _, _, let body) = kind else { return false }
        return method != "GET" && method != "HEAD" || !body.isEmpty
    }

    /// Whether the text is short enough and a token (RFC 9110 §5.6.2), as a method and a header's name must be.
    package static func isToken(_ text: String) -> Bool {
        (1...HealthLimits.probeTextBytesMax).contains(text.utf8.count)
            && text.utf8.allSatisfy { $0.isLetterOrDigit || "!#$%&'*+-.^_`|~".utf8.contains($0) }
    }

    /// Whether the text is short enough and consists of visible ASCII characters.
    package static func isWord(_ text: String) -> Bool {
        text.utf8.count <= HealthLimits.probeTextBytesMax && text.utf8.allSatisfy { (0x21...0x7E).contains($0) }
    }
}

extension UInt8 {
    var isLetterOrDigit: Bool { (0x30...0x39).contains(self) || (0x61...0x7A).contains(self | 0x20) }
}

/// Identifies a probe in flight. Unique within one boot of a member.
package struct ProbeID: Hashable, Sendable {
    package let rawValue: UInt64

    package init(_ rawValue: UInt64) { self.rawValue = rawValue }
}

/// How a probe ended. A reason never contains bytes that the target sent.
package enum ProbeResult: Equatable, Sendable {
    /// The target accepted a TCP check's connection, or gave an HTTP or gRPC answer. This decides a round.
    case answered(CheckStatus, reason: String)
    /// There was no answer, and the status is `failing` or `unreachable`. Another member should confirm it.
    case unanswered(CheckStatus, reason: String)
    /// The prober itself failed or stalled, so nothing is known about the target.
    case void
}
