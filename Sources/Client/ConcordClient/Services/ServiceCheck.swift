import ConcordAPI
package import ConcordModel

/// A health check of a service instance. An instance is listed only while none of its checks is `failing` or
/// `unreachable`.
///
/// The members run `tcp`, `http` and `grpc` checks, against addresses that their `--probe-allow` permits.
public struct ServiceCheck: Sendable {
    /// Unique within the instance: up to 64 letters, digits and `- _ . :`.
    public var name: String
    /// The time from one round to the next, from 1 s to 1 h.
    public var interval = Duration.seconds(10)
    /// How long a round may take, from 50 ms to 60 s.
    public var timeout = Duration.seconds(2)
    /// How many bad rounds in a row unlist the instance, from 1 to 16.
    public var fall = 3
    /// How many good rounds in a row list it again, from 1 to 16. This doubles, up to 16, each time the check fails
    /// within five minutes of recovering.
    public var rise = 2
    /// The status until the first result, which counts at once. It cannot be `unreachable`.
    public var initialStatus = HealthStatus.failing
    /// For a check with TLS, the name that the certificate must bear. Defaults to the target's host.
    public var tlsServerName: String?
    /// For a check with TLS, whether the certificate is verified.
    public var verifiesCertificate = true

    /// Runs one round. `nil` means that the round says nothing about the instance.
    package typealias Test = @Sendable () async -> CheckResult?

    enum Kind {
        case probed(CheckRequest)
        case reported(ttl: Duration?)
        case local(Test)
    }

    var kind: Kind
    /// Added to the timeout of a local check that applies `timeout` itself.
    var timeoutSlack = Duration.zero
    var onChange: (@Sendable (CheckResult) -> Void)?

    /// A check that passes if `target` accepts a connection.
    /// - Parameter target: `HOST:PORT`.
    public static func tcp(_ target: String, name: String = "tcp", interval: Duration = .seconds(10)) -> ServiceCheck {
        probed(name, interval) { $0.tcp = target }
    }

    /// A check that passes if an `http` or `https` URL answers with 2xx, also after redirects on the same host. It warns
    /// on 429, and on a redirect to another host.
    /// - Parameters:
    ///   - method: `GET` or `HEAD`.
    ///   - headers: these are never shown to readers of the service.
    public static func http(
        _ url: String, name: String = "http", interval: Duration = .seconds(10), method: String = "GET",
        headers: [String: String] = [:]
    ) -> ServiceCheck {
        probed(name, interval) { request in
            request.http = url
            request.method = method
            request.headers = headers
        }
    }

    /// A check that passes if gRPC's standard health call answers `SERVING`.
    /// - Parameter target: `HOST:PORT` for the whole server, or `HOST:PORT/SERVICE`.
    public static func grpc(
        _ target: String, name: String = "grpc", interval: Duration = .seconds(10), tls: Bool = false
    ) -> ServiceCheck {
        probed(name, interval) { request in
            request.grpc = target
            request.tls = tls ? true : nil
        }
    }

    /// A check whose status is set with `ConcordClient.report`.
    /// - Parameter ttl: the check fails if no report arrives for this long.
    public static func reported(_ name: String, ttl: Duration? = nil) -> ServiceCheck {
        ServiceCheck(name: name, kind: .reported(ttl: ttl))
    }

    /// A check that `withRegistration` runs in this process. A round passes if `test` returns, and warns if it throws
    /// `CheckWarning`. Any other error fails it, and its description becomes the reason, which all readers can see.
    ///
    /// After `timeout`, the round fails and `test` is cancelled. It is not called again until it has ended.
    public static func local(
        _ name: String, interval: Duration = .seconds(10), timeout: Duration = .seconds(2),
        _ test: @escaping @Sendable () async throws -> Void
    ) -> ServiceCheck {
        let kind = Kind.local {
            do {
                try await test()
                return CheckResult(.passing, reason: "")
            } catch let warning as CheckWarning {
                return CheckResult(.warning, reason: warning.reason)
            } catch {
                return CheckResult(.failing, reason: "\(error)")
            }
        }
        return ServiceCheck(name: name, interval: interval, timeout: timeout, kind: kind)
    }

    private static func probed(_ name: String, _ interval: Duration, _ fill: (inout CheckRequest) -> Void) -> Self {
        var request = CheckRequest(name: name)
        fill(&request)
        return ServiceCheck(name: name, interval: interval, kind: .probed(request))
    }
}

extension ServiceCheck {
    /// Makes this a local check, whose `test` applies the timeout itself in order to give a better reason.
    package mutating func runLocally(_ test: @escaping Test, onChange: @escaping @Sendable (CheckResult) -> Void) {
        kind = .local(test)
        timeoutSlack = .milliseconds(ClientLimits.checkSlackMilliseconds)
        self.onChange = onChange
    }

    /// Returns what a member would probe, or `nil` for another kind of check.
    package func probe() throws(ConcordError) -> Probe? {
        try ServiceCheck.definitions(of: [request]).first?.probe
    }

    var isLocal: Bool {
        if case .local = kind { true } else { false }
    }

    /// The check as the cluster knows it, to which a local check is a reported one.
    var request: CheckRequest {
        var request = CheckRequest(name: name)
        switch kind {
        case .probed(let probed):
            request = scheduled(probed)
            request.tlsServerName = tlsServerName
            request.tlsVerify = verifiesCertificate ? nil : false
        case .reported(let ttl):
            request.report = true
            request.ttl = ttl?.requestText
        case .local:
            request.report = true
        }
        request.status = initialStatus.rawValue
        return request
    }

    /// Applies the members' own rules, so that an invalid check is refused before anything runs.
    static func validate(_ checks: [ServiceCheck]) throws(ConcordError) {
        _ = try definitions(of: checks.map(\.request))
        // The schedule of a local check has the limits of a probe's.
        var anyProbe = CheckRequest(name: "")
        anyProbe.tcp = "localhost:1"
        _ = try definitions(of: checks.filter(\.isLocal).map { $0.scheduled(anyProbe) })
    }

    private func scheduled(_ probed: CheckRequest) -> CheckRequest {
        var request = probed
        request.name = name
        request.interval = interval.requestText
        request.timeout = timeout.requestText
        request.fall = fall
        request.rise = rise
        return request
    }

    private static func definitions(of checks: [CheckRequest]) throws(ConcordError) -> [CheckDefinition] {
        do {
            return try RegistrationRequest(lease: "", address: "", port: 0, checks: checks).checkDefinitions()
        } catch {
            throw ConcordError(.invalidArgument, detail: error.detail)
        }
    }
}

/// The status of a health check.
public enum HealthStatus: String, Hashable, Sendable {
    /// The check passes.
    case passing
    /// The instance is in trouble, but stays listed.
    case warning
    /// The members could not resolve the target's name, or a connection was neither made nor refused.
    case unreachable
    /// The check has failed, or has had no result yet.
    case failing

    /// Whether the status is `passing` or `warning`, which keep an instance listed.
    public var isGood: Bool { self == .passing || self == .warning }
}

/// Thrown by a local check to give it the status `warning`.
public struct CheckWarning: Error, Sendable {
    /// Shown next to the status.
    public var reason: String

    /// Creates a warning.
    public init(_ reason: String) {
        self.reason = reason
    }
}

/// A status to report.
package struct CheckResult: Sendable {
    package let status: HealthStatus
    package let reason: String

    /// Shortens the reason to what the cluster stores, so that its length never prevents a report.
    package init(_ status: HealthStatus, reason: String) {
        var bytes = 0
        let kept = reason.unicodeScalars.prefix { scalar in
            bytes += UTF8.width(scalar)
            return bytes <= HealthLimits.reasonBytesMax
        }
        self.status = status
        self.reason = String(kept)
    }

    var body: [UInt8] { JSONDocument.encode(ReportRequest(status: status.rawValue, reason: reason)) }
}

extension Duration {
    var requestText: String { "\(clampedMilliseconds)ms" }
}
