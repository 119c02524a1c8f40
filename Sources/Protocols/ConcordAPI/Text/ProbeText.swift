import ConcordBytes
package import ConcordModel
import ConcordText

// Parses and shows the targets of checks. An error never quotes a target or a header's value, which may hold a secret.

extension Probe {
    /// Parses `[tcp://]HOST:PORT`.
    package init(tcp text: String, timeoutMilliseconds: UInt64) throws(Problem) {
        let form = "tcp must be HOST:PORT"
        let (host, port) = try Probe.authority(try Probe.target(text, of: "tcp", form), defaultPort: nil, form)
        self.init(kind: .tcp, host: host, port: port, timeoutMilliseconds: timeoutMilliseconds)
    }

    /// Parses `http[s]://HOST[:PORT][/PATH][?QUERY]`.
    /// - Parameter tls: applies if the scheme is `https`.
    package init(
        http url: String, method: String = "GET", headers: [String: String] = [:], body: String = "", tls: TLS = TLS(),
        timeoutMilliseconds: UInt64
    ) throws(Problem) {
        let form = "http must be a URL like http://HOST:PORT/PATH or https://HOST/PATH"
        let isSecure = Probe.hasScheme("https", url)
        guard isSecure || Probe.hasScheme("http", url) else { throw Problem(.invalidRequest, form) }
        guard Probe.isWord(url), !url.utf8.contains(UInt8(ascii: "#")) else {
            throw Problem(
                .invalidRequest,
                "http must have at most \(HealthLimits.probeTextBytesMax) visible ASCII characters and no #; "
                    + "percent-encode the others")
        }
        guard Probe.isToken(method) else { throw Problem(.invalidRequest, "method must be one word, such as POST") }
        let rest = Array(url.utf8).dropFirst(isSecure ? 8 : 7)
        let authority = rest.prefix { $0 != UInt8(ascii: "/") && $0 != UInt8(ascii: "?") }
        guard !authority.contains(UInt8(ascii: "@")) else {
            throw Problem(.invalidRequest, "http must not have a user or password; send an Authorization header")
        }
        let (host, port) = try Probe.authority(authority, defaultPort: isSecure ? 443 : 80, form)
        let path = rest[authority.endIndex...]
        let target = (path.first == UInt8(ascii: "/") ? "" : "/") + String(decoding: path, as: UTF8.self)
        self.init(
            kind: .http(method: method, target: target, headers: try Probe.headers(headers), body: body), host: host,
            port: port,
            tls: isSecure ? tls : nil, timeoutMilliseconds: timeoutMilliseconds)
    }

    /// Parses `[grpc://]HOST:PORT[/SERVICE]`.
    package init(grpc text: String, tls: TLS? = nil, timeoutMilliseconds: UInt64) throws(Problem) {
        let form = "grpc must be HOST:PORT or HOST:PORT/SERVICE"
        guard Probe.isWord(text) else {
            throw Problem(.invalidRequest, "\(form), in at most \(HealthLimits.probeTextBytesMax) visible characters")
        }
        let bytes = try Probe.target(text, of: "grpc", form)
        let authority = bytes.prefix { $0 != UInt8(ascii: "/") }
        let (host, port) = try Probe.authority(authority, defaultPort: nil, form)
        let service = String(decoding: bytes[authority.endIndex...].dropFirst(), as: UTF8.self)
        self.init(
            kind: .grpc(service: service), host: host, port: port, tls: tls, timeoutMilliseconds: timeoutMilliseconds)
    }

    /// `tcp`, `http` or `grpc`.
    package var kindName: String {
        switch kind {
        case .tcp: "tcp"
        case .http: "http"
        case .grpc: "grpc"
        }
    }

    /// The target without its headers, body and query, which is all that may be shown of it.
    package var shownTarget: String {
        let authority = AuthorityText.text(address: host, port: port)
        switch kind {
        case .tcp: return authority
        case .http(_, let target, _, _):
            let path = String(decoding: target.utf8.prefix { $0 != UInt8(ascii: "?") }, as: UTF8.self)
            return "\(tls == nil ? "http" : "https")://\(authority)\(path)"
        case .grpc(let service): return service.isEmpty ? authority : "\(authority)/\(service)"
        }
    }

    /// Schemes ignore case (RFC 3986 §3.1).
    static func hasScheme(_ scheme: String, _ text: String) -> Bool {
        text.utf8.starts(with: (scheme + "://").utf8) { $0.asciiLowercased == $1 }
    }

    /// Removes the scheme that names the check's kind, and refuses any other.
    private static func target(_ text: String, of kind: String, _ form: String) throws(Problem) -> ArraySlice<UInt8> {
        let bytes = Array(text.utf8)
        if hasScheme(kind, text) { return bytes.dropFirst(kind.utf8.count + 3) }
        guard !bytes.drop(while: { $0 != UInt8(ascii: ":") }).starts(with: "://") else {
            throw Problem(.invalidRequest, "\(form), with no scheme other than \(kind)://")
        }
        return bytes[...]
    }

    private static func authority(_ text: ArraySlice<UInt8>, defaultPort: UInt16?, _ form: String) throws(Problem) -> (
        host: String, port: UInt16
    ) {
        let (written, digits) = HostAndPort.split(text)
        let inner = HostAndPort.insideBrackets(written)
        let host = inner ?? written
        guard inner == nil ? AddressLiteral.isHost(host) : AddressLiteral.isVersion6(host) else {
            throw Problem(
                .invalidRequest, "\(form), where HOST is a name, an IPv4 address or an IPv6 address in brackets")
        }
        guard let port = digits.map(HostAndPort.port) ?? defaultPort, port > 0 else {
            throw Problem(.invalidRequest, "\(form), where PORT is from 1 to 65535")
        }
        return (String(decoding: host, as: UTF8.self), port)
    }

    /// These decide where a request ends or what follows it, so only the prober sets them.
    private static let reservedHeaders = [
        "connection", "content-length", "expect", "te", "transfer-encoding", "upgrade",
    ]

    /// Sorts the headers, so that the same check always has the same definition.
    private static func headers(_ given: [String: String]) throws(Problem) -> [Header] {
        guard given.count <= HealthLimits.headersMax else {
            throw Problem(.invalidRequest, "headers may have at most \(HealthLimits.headersMax) members")
        }
        let headers = given.keys.sorted().map { Header(name: $0, value: given[$0] ?? "") }
        let limit = HealthLimits.probeTextBytesMax
        var seen: Set<String> = []
        for header in headers {
            guard header.hasValidName else {
                throw Problem(.invalidRequest, "headers must have names of 1 to \(limit) letters, digits and hyphens")
            }
            let shown = UTF8Text.quoted(Array(header.name.utf8)[...])
            guard !reservedHeaders.contains(header.name.lowercased()) else {
                throw Problem(.invalidRequest, "headers must not set \(shown), which the prober controls")
            }
            guard seen.insert(header.name.lowercased()).inserted else {
                throw Problem(.invalidRequest, "headers has \(shown) twice")
            }
            guard header.hasValidValue else {
                throw Problem(.invalidRequest, "headers must give \(shown) at most \(limit) printable ASCII characters")
            }
        }
        return headers
    }
}
