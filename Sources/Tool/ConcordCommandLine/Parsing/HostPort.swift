/// A `HOST:PORT` pair. An IPv6 address is written in brackets, as in a URL (RFC 3986 §3.2.2).
package struct HostPort: Hashable, Sendable, CustomStringConvertible {
    /// The host name or IP address, without brackets.
    package let host: String
    package let port: UInt16

    package init(host: String, port: UInt16) {
        self.host = host
        self.port = port
    }

    package init?(_ text: some StringProtocol) {
        let text = String(text)
        guard let colon = text.lastIndex(of: ":") else { return nil }
        guard let port = DecimalText.port(text[text.index(after: colon)...]) else { return nil }
        guard let host = HostPort.unbracketed(text[..<colon]) else { return nil }
        self.host = host
        self.port = port
    }

    package var description: String {
        host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
    }

    /// Returns the host without brackets, or `nil` if it is empty, is an unbracketed IPv6 address or contains an
    /// invalid character.
    private static func unbracketed(_ text: Substring) -> String? {
        if text.hasPrefix("["), text.hasSuffix("]"), text.count > 2 {
            let inner = text.dropFirst().dropLast()
            let isAddress = inner.contains(":") && inner.utf8.allSatisfy { isHostByte($0) || $0 == UInt8(ascii: ":") }
            return isAddress ? String(inner) : nil
        }
        return !text.isEmpty && text.utf8.allSatisfy(isHostByte) ? String(text) : nil
    }

    private static func isHostByte(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
            UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "."), UInt8(ascii: "-"), UInt8(ascii: "_"):
            true
        default:
            false
        }
    }
}

/// A member's client URL: `http://HOST:PORT` or `https://HOST:PORT`. A trailing slash is dropped. A path, query,
/// fragment or user name is rejected.
package struct EndpointURL: Hashable, Sendable, CustomStringConvertible {
    package let scheme: String
    package let address: HostPort

    package init(scheme: String = "http", address: HostPort) {
        self.scheme = scheme
        self.address = address
    }

    package init?(_ text: String) {
        for scheme in ["http", "https"] where text.hasPrefix("\(scheme)://") {
            var rest = text.dropFirst(scheme.count + 3)
            if rest.hasSuffix("/") { rest = rest.dropLast() }
            guard let address = HostPort(rest), address.port > 0 else { return nil }
            self.scheme = scheme
            self.address = address
            return
        }
        return nil
    }

    package var description: String { "\(scheme)://\(address)" }
}
