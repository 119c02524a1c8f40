import ConcordAPI
import ConcordBytes
import ConcordHTTP
import ConcordText

/// Protects the API from malicious web pages. Checking `Host` blocks DNS rebinding, and checking `Origin` blocks
/// cross-site requests.
struct HostRules: Sendable {
    private let names: [HostName]
    private let certificateNames: @Sendable () -> [String]
    private let origins: [PageOrigin]
    private let schemes: [String]

    init(_ settings: EndpointSettings) {
        names = (["localhost"] + settings.allowedHosts).compactMap(HostName.init) + settings.allowedOrigins.map(\.host)
        certificateNames = settings.certificateNames
        origins = settings.allowedOrigins
        schemes = settings.schemes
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
            schemes.contains { origin.elementsEqual(Array("\($0)://".utf8) + host) }
            || origins.contains { origin.elementsEqual($0.bytes) }
        guard isOwn, request.headers.count("origin") == 1 else {
            throw Problem(
                .originNotAllowed,
                "a page of another origin may not use this API: \(UTF8Text.quoted(origin)); if that is the console "
                    + "behind a proxy, give its address with --allowed-origin")
        }
    }

    /// Returns whether this `Host` value, which may include a port, is allowed.
    func allows(_ host: ArraySlice<UInt8>) -> Bool {
        guard let name = URLText(authority: host)?.host else { return false }
        if name.first == UInt8(ascii: "[") { return AddressLiteral.isVersion6(name.dropFirst().dropLast()) }
        return AddressLiteral.isVersion4(name) || names.contains { $0.matches(name) }
            || certificateNames().contains { HostName($0)?.matches(name) == true }
    }
}
