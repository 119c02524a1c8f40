import ConcordAPI

/// The address of a member: `http://HOST:PORT`.
public struct ConcordEndpoint: Hashable, Sendable {
    /// `http` or `https`.
    public let scheme: String
    /// A host name or IP address. IPv6 addresses have no brackets.
    public let host: String
    /// The port, from 1 to 65535.
    public let port: UInt16
    /// Which address of the host name to try first. It does not take part in comparisons.
    private(set) var preferredAddress = 0

    /// Parses `http://HOST[:PORT]`, `https://HOST[:PORT]` or `HOST:PORT` (which implies `http`). The port defaults to
    /// 7400. Returns `nil` if the text has a path, query, user or fragment.
    public init?(_ text: String) {
        var rest = text[...]
        var scheme = "http"
        for known in ["http", "https"] where text.lowercased().hasPrefix("\(known)://") {
            scheme = known
            rest = rest.dropFirst(known.count + 3)
        }
        if rest.hasSuffix("/") { rest = rest.dropLast() }
        guard let (host, port) = ConcordEndpoint.hostAndPort(rest) else { return nil }
        self.scheme = scheme
        self.host = host
        self.port = port
    }

    /// `HOST:PORT`, as sent in the `Host` header.
    public var authority: String {
        (host.utf8.contains(UInt8(ascii: ":")) ? "[\(host)]:" : host + ":") + String(port)
    }

    /// Whether both have the same scheme, host and port.
    public static func == (first: Self, second: Self) -> Bool {
        first.port == second.port && first.host == second.host && first.scheme == second.scheme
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

    private static func hostAndPort(_ text: Substring) -> (String, UInt16)? {
        var host = text
        var port: UInt16 = 7400
        let closing = text.lastIndex(of: "]")
        if let colon = text.lastIndex(of: ":"), closing.map({ $0 < colon }) ?? true {
            let digits = text[text.index(after: colon)...]
            guard !digits.isEmpty, digits.utf8.allSatisfy(isDigit), let number = UInt16(digits), number > 0 else {
                return nil
            }
            port = number
            host = text[..<colon]
        }
        if host.hasPrefix("["), host.hasSuffix("]") {
            let inner = host.dropFirst().dropLast()
            guard inner.contains(":"), inner.utf8.allSatisfy({ isHostByte($0) || $0 == UInt8(ascii: ":") }) else {
                return nil
            }
            return (String(inner), port)
        }
        guard !host.isEmpty, host.utf8.allSatisfy(isHostByte) else { return nil }
        return (String(host), port)
    }

    private static func isDigit(_ byte: UInt8) -> Bool {
        byte >= UInt8(ascii: "0") && byte <= UInt8(ascii: "9")
    }

    private static func isHostByte(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"), UInt8(ascii: "."),
            UInt8(ascii: "-"), UInt8(ascii: "_"):
            true
        default:
            isDigit(byte)
        }
    }
}

extension ConcordEndpoint: CustomStringConvertible {
    /// `http://HOST:PORT`.
    public var description: String { "\(scheme)://\(authority)" }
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
    }
}
