internal import ConcordAPI
internal import ConcordBytes
package import ConcordModel

extension Probe {
    package enum Redirect: Equatable, Sendable {
        case follow(Probe)
        /// The check ends with this status and reason.
        case end(CheckStatus, String)
    }

    package struct Location: Sendable {
        /// A URI reference (RFC 3986 §4.1).
        var reference: String
        /// Whether the method and the body are sent again. Otherwise a GET follows, or a HEAD after a HEAD.
        var repeatsRequest: Bool
    }

    /// Decides what follows a redirect.
    package func redirected(to location: Location) -> Redirect {
        guard case .http(var method, let target, var headers, var body) = kind,
            var next = try? Probe(
                http: resolve(location.reference, against: target), tls: tls ?? TLS(),
                timeoutMilliseconds: timeoutMilliseconds),
            case .http(_, let nextTarget, _, _) = next.kind
        else { return .end(.failing, "a redirect names no valid HTTP URL") }
        // A server that is given a `Host` redirects to that name, and means itself.
        let hostHeader = headers.firstIndex { $0.name.lowercased() == "host" }
        let named = hostHeader.flatMap {
            try? Probe(http: "\(scheme)://\(headers[$0].value)", timeoutMilliseconds: timeoutMilliseconds)
        }
        if next.host.lowercased() != host.lowercased() {
            let isNamed = next.host.lowercased() == named?.host.lowercased()
            guard isNamed || isLoopback && next.isLoopback else {
                return .end(.warning, "a redirect to another host was not followed")
            }
            if next.tls?.serverName == nil { next.tls?.serverName = next.host }
            if isNamed, next.scheme == scheme, next.port == named?.port { next.port = port }
            // The server would redirect again until it is asked by that name.
            if !isNamed, hostHeader == nil { headers.append(Header(name: "Host", value: next.authority)) }
            if let hostHeader, !isNamed || next.port != port { headers[hostHeader].value = next.authority }
        }
        if !location.repeatsRequest {
            if method != "HEAD" { method = "GET" }
            body = ""
        }
        // The headers and the body may hold a secret.
        guard tls == nil || next.tls != nil || body.isEmpty && headers.allSatisfy({ $0.name.lowercased() == "host" })
        else {
            return .end(.warning, "a redirect out of TLS was not followed")
        }
        next.host = host
        next.kind = .http(method: method, target: nextTarget, headers: headers, body: body)
        return .follow(next)
    }

    private var scheme: String { tls == nil ? "http" : "https" }
    private var authority: String { AuthorityText.text(address: host, port: port) }
    private var isLoopback: Bool { ["localhost", "127.0.0.1", "::1"].contains(host.lowercased()) }

    /// Returns the URL that a reference stands for (RFC 3986 §5.2.2), without a fragment and a user.
    private func resolve(_ reference: String, against target: String) -> String {
        let whole = reference.prefix { $0 != "#" }
        var path = whole.prefix { $0 != "?" }
        var query = whole[path.endIndex...]
        var scheme = scheme
        var authority = authority[...]
        if let colon = path.prefix(while: { $0 != "/" }).firstIndex(of: ":") {
            scheme = path[..<colon].lowercased()
            path = path[colon...].dropFirst()
            authority = ""
        }
        let basePath = target.prefix { $0 != "?" }
        if path.hasPrefix("//") {
            let given = path.dropFirst(2).prefix { $0 != "/" }
            path = path[given.endIndex...]
            authority = given.split(separator: "@", omittingEmptySubsequences: false).last ?? ""
            if authority.last == ":" { authority.removeLast() }
        } else if path.isEmpty {
            path = basePath
            if query.isEmpty { query = target[basePath.endIndex...] }
        } else if path.first != "/" {
            path = basePath[...(basePath.lastIndex(of: "/") ?? basePath.startIndex)] + path
        }
        return "\(scheme)://\(authority)\(Probe.withoutDotSegments(path))\(query)"
    }

    /// RFC 3986 §5.2.4, for a path that is empty or absolute.
    private static func withoutDotSegments(_ path: Substring) -> String {
        let segments = path.split(separator: "/", omittingEmptySubsequences: false).dropFirst()
        var kept: [Substring] = []
        for segment in segments where segment != "." {
            if segment == ".." { _ = kept.popLast() } else { kept.append(segment) }
        }
        if segments.last == "." || segments.last == ".." { kept.append("") }
        return "/" + kept.joined(separator: "/")
    }
}
