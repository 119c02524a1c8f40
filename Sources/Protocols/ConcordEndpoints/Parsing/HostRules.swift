import ConcordAPI
import ConcordBytes
import ConcordHTTP

/// Protects the API from malicious web pages. Checking `Host` blocks DNS rebinding, and checking `Origin` blocks
/// cross-site requests.
struct HostRules: Sendable {
    /// The allowed host names, lowercased.
    private let names: [[UInt8]]
    private let schemes: [String]

    init(names: [String], schemes: [String]) {
        self.schemes = schemes
        self.names = names.map { $0.utf8.map(\.asciiLowercased) }
    }

    /// - Parameter known: a `Host` that was allowed before. A client sends the same one in all its requests.
    @inline(__always) func check(_ request: HTTPRequest, known: inout [UInt8]) throws(Problem) {
        let range = request.headers.range(ofFirst: "host") ?? 0..<0
        guard
            range.isEmpty || !request.headers.head.matches(bytes: known, in: range)
                || request.headers.mayContain("origin")
        else { return }
        try check(request)
        known.refill(from: request.headers.head, in: range)
    }

    private func check(_ request: HTTPRequest) throws(Problem) {
        let host = request.headers.first("host") ?? []
        // Load balancers such as HAProxy check health over HTTP/1.0 without Host, which a browser never omits.
        guard allows(host) || host.isEmpty && Endpoints.isHealthCheck(request) else {
            throw Problem(
                .hostNotAllowed,
                "Host must be an IP address, localhost or a name given with --allowed-host, not "
                    + UTF8Text.quoted(host))
        }
        guard let origin = request.headers.first("origin") else { return }
        let isOwn =
            request.headers.count("origin") == 1
            && schemes.contains { origin.elementsEqual(Array("\($0)://".utf8) + host) }
        guard isOwn else {
            throw Problem(
                .originNotAllowed, "a page of another origin may not use this API: \(UTF8Text.quoted(origin))")
        }
    }

    /// Returns whether this `Host` value, which may include a port, is allowed.
    func allows(_ host: ArraySlice<UInt8>) -> Bool {
        guard let name = HostRules.withoutPort(host) else { return false }
        if name.first == UInt8(ascii: "[") { return AddressLiteral.isVersion6(name.dropFirst().dropLast()) }
        if AddressLiteral.isVersion4(name) { return true }
        if name.elementsEqual("localhost".utf8, by: { $0.asciiLowercased == $1 }) { return true }
        return names.contains { name.elementsEqual($0, by: { $0.asciiLowercased == $1 }) }
    }

    /// Strips `:port`, or returns `nil` if the value is malformed. An IPv6 literal keeps its brackets.
    private static func withoutPort(_ host: ArraySlice<UInt8>) -> ArraySlice<UInt8>? {
        let nameEnd: Int
        if host.first == UInt8(ascii: "[") {
            guard let bracket = host.firstIndex(of: UInt8(ascii: "]")) else { return nil }
            nameEnd = bracket + 1
        } else {
            nameEnd = host.firstIndex(of: UInt8(ascii: ":")) ?? host.endIndex
        }
        guard nameEnd > host.startIndex else { return nil }
        if nameEnd < host.endIndex {
            let port = host[(nameEnd + 1)...]
            guard host[nameEnd] == UInt8(ascii: ":"), port.count <= 5, port.allSatisfy(\.isASCIIDigit) else {
                return nil
            }
        }
        return host[..<nameEnd]
    }
}
