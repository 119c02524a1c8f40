import ConcordBytes

/// An unresolved `HOST:PORT`. An IPv6 address is written in brackets, as in a URL (RFC 3986 §3.2.2).
package struct HostAndPort: Hashable, Sendable, CustomStringConvertible {
    /// The host name or IP address, without brackets.
    package var host: String
    package var port: UInt16

    package init(host: String, port: UInt16) {
        self.host = host
        self.port = port
    }

    /// Returns `nil` if the text is malformed. The port may be 0.
    package init?(_ text: some StringProtocol) { self.init(text, defaultPort: nil) }

    /// - Parameter allowsZone: whether an IPv6 address may name an interface of this machine, as in `[fe80::1%eth0]`.
    package init?(_ text: some StringProtocol, defaultPort: UInt16?, allowsZone: Bool = false) {
        let (written, digits) = HostAndPort.split(ArraySlice(text.utf8))
        let inner = HostAndPort.insideBrackets(written)
        let host = inner ?? written
        let isValid =
            inner == nil ? host.allSatisfy(HostAndPort.isNameByte) : HostAndPort.looksLikeVersion6(host, allowsZone)
        guard isValid, (1...255).contains(host.count), let port = digits.map(HostAndPort.port) ?? defaultPort else {
            return nil
        }
        self.init(host: String(decoding: host, as: UTF8.self), port: port)
    }

    package var description: String {
        (host.utf8.contains(HostAndPort.colon) ? "[\(host)]:" : host + ":") + String(port)
    }

    /// Splits `HOST[:PORT]`, and checks neither part. An IPv6 address keeps its brackets.
    package static func split(_ text: ArraySlice<UInt8>) -> (host: ArraySlice<UInt8>, port: ArraySlice<UInt8>?) {
        let closing = text.first == UInt8(ascii: "[") ? text.firstIndex(of: UInt8(ascii: "]")) : nil
        guard let end = text[(closing ?? text.startIndex)...].firstIndex(of: colon) else { return (text, nil) }
        return (text[..<end], text[(end + 1)...])
    }

    /// Returns `nil` unless the host is in brackets.
    package static func insideBrackets(_ host: ArraySlice<UInt8>) -> ArraySlice<UInt8>? {
        host.first == UInt8(ascii: "[") && host.last == UInt8(ascii: "]") ? host.dropFirst().dropLast() : nil
    }

    /// Parses up to five digits.
    package static func port(_ digits: ArraySlice<UInt8>) -> UInt16? {
        digits.count <= 5 ? DecimalDigits.number(digits).flatMap { UInt16(exactly: $0) } : nil
    }

    /// Whether the byte is an ASCII letter, a digit or one of `-._`.
    package static func isNameByte(_ byte: UInt8) -> Bool {
        byte.isASCIIDigit || byte.asciiLowercased &- UInt8(ascii: "a") < 26 || byte == UInt8(ascii: "-")
            || byte == UInt8(ascii: ".") || byte == UInt8(ascii: "_")
    }

    private static func looksLikeVersion6(_ host: ArraySlice<UInt8>, _ allowsZone: Bool) -> Bool {
        let address = allowsZone ? host.prefix { $0 != UInt8(ascii: "%") } : host
        return address.count { $0 == colon } >= 2
            && address.allSatisfy { $0.hexadecimalValue != nil || ":.".utf8.contains($0) }
            && host[address.endIndex...].dropFirst().allSatisfy(isNameByte)
    }

    private static var colon: UInt8 { UInt8(ascii: ":") }
}
