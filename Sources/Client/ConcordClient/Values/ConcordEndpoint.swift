import ConcordText

/// The address of a member, or of a proxy in front of members: `http://HOST:PORT[/PREFIX]`.
public struct ConcordEndpoint: Hashable, Sendable {
    /// `http` or `https`.
    public let scheme: String
    /// A host name or IP address. IPv6 addresses have no brackets.
    public let host: String
    /// The port, from 1 to 65535.
    public let port: UInt16
    /// The path under which a proxy serves the API, such as `/concord`; empty if there is none. A transport sends it
    /// before each request's target.
    public let pathPrefix: String
    /// Which address of the host name to try first. It does not take part in comparisons.
    private(set) var preferredAddress = 0

    /// Parses `http://HOST[:PORT][/PREFIX]`, the same with `https`, or `HOST:PORT` (which implies `http`). The port
    /// defaults to 7400, or with a prefix to that of the scheme. Returns `nil` if the text has a query, user or fragment.
    public init?(_ text: String) {
        self.init(text, isURL: false)
    }

    /// - Parameter isURL: whether the text must have a scheme, whose port is the default.
    package init?(_ text: String, isURL: Bool) {
        let named = ["http", "https"].first { text.lowercased().hasPrefix("\($0)://") }
        var rest = text.dropFirst(named.map { $0.count + 3 } ?? 0)
        if rest.hasSuffix("/") { rest = rest.dropLast() }
        let slash = rest.firstIndex(of: "/") ?? rest.endIndex
        let prefix = rest[slash...]
        let needsScheme = isURL || !prefix.isEmpty
        let defaultPort: UInt16 = !needsScheme ? 7400 : named == "https" ? 443 : 80
        guard named != nil || !needsScheme, ConcordEndpoint.isPrefix(prefix),
            let address = HostAndPort(rest[..<slash], defaultPort: defaultPort), address.port > 0
        else { return nil }
        scheme = named ?? "http"
        host = address.host
        port = address.port
        pathPrefix = String(prefix)
    }

    /// `HOST:PORT`, as sent in the `Host` header.
    public var authority: String { HostAndPort(host: host, port: port).description }

    /// Whether both have the same scheme, host, port and prefix.
    public static func == (first: Self, second: Self) -> Bool {
        first.port == second.port && first.host == second.host && first.scheme == second.scheme
            && first.pathPrefix == second.pathPrefix
    }

    /// Hashes the scheme, host and port.
    public func hash(into hasher: inout Hasher) {
        hasher.combine(scheme)
        hasher.combine(host)
        hasher.combine(port)
    }

    /// Whether the host is a name, which may stand for several members.
    package var isName: Bool {
        let text = [UInt8](host.utf8)[...]
        return !AddressLiteral.isVersion4(text) && !AddressLiteral.isVersion6(text)
    }

    func preferring(_ address: Int) -> ConcordEndpoint {
        var endpoint = self
        endpoint.preferredAddress = address
        return endpoint
    }

    /// A path of the API itself is no prefix: below `/v1/kv`, every request would name a node.
    private static func isPrefix(_ text: Substring) -> Bool {
        let segments = text.split(separator: "/", omittingEmptySubsequences: false).dropFirst()
        return segments.first != "v1"
            && segments.allSatisfy { segment in
                !["", ".", ".."].contains(segment)
                    && segment.utf8.allSatisfy { HostAndPort.isNameByte($0) || "~:@".utf8.contains($0) }
            }
    }
}

extension ConcordEndpoint: CustomStringConvertible {
    /// `http://HOST:PORT`, and the prefix.
    public var description: String { "\(scheme)://\(authority)\(pathPrefix)" }
}

extension ConcordEndpoint {
    /// Returns this advertised endpoint with `https` if all configured ones use that, so that credentials stay
    /// encrypted. A member that serves both schemes on its port advertises `http`.
    package func secured(like configured: [ConcordEndpoint]) -> ConcordEndpoint {
        configured.allSatisfy { $0.scheme == "https" } ? ConcordEndpoint(securing: self) : self
    }

    private init(securing other: ConcordEndpoint) {
        scheme = "https"
        host = other.host
        port = other.port
        pathPrefix = other.pathPrefix
    }
}
