/// The result of a health check, from best to worst.
package enum CheckStatus: UInt8, Comparable, CaseIterable, Sendable {
    case passing
    case warning
    /// The name did not resolve, or a connection was neither made nor refused. The fault may lie with the prober.
    case unreachable
    case failing

    /// Whether the status keeps an instance listed.
    package var isGood: Bool { self <= .warning }

    package static func < (left: CheckStatus, right: CheckStatus) -> Bool { left.rawValue < right.rawValue }
}

/// One attempt to reach a check's target.
package struct Probe: Hashable, Sendable {
    package enum Kind: Hashable, Sendable {
        case tcp
        /// `target` is the path and query, as sent.
        case http(isHead: Bool, target: String, headers: [Header])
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

    package init(kind: Kind, host: String, port: UInt16, tls: TLS? = nil, timeoutMilliseconds: UInt64) {
        self.kind = kind
        self.host = host
        self.port = port
        self.tls = tls
        self.timeoutMilliseconds = timeoutMilliseconds
    }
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
