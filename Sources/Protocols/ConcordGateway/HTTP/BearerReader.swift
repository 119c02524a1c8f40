import ConcordAPI
import ConcordBytes
package import ConcordHTTP
package import ConcordModel

/// Reads the bearer tokens of one connection. It remembers the last one, to avoid hashing it for every request.
package struct BearerReader: Sendable {
    private var header: [UInt8] = []
    private var principal = Principal.invalid
    private let isOfConsul: Bool

    /// - Parameter isOfConsul: whether a token may be any text, as a secret of Consul may.
    package init(isOfConsul: Bool = false) { self.isOfConsul = isOfConsul }

    /// Returns `nil` if the request has no bearer token. Other schemes are meant for a proxy, and are ignored.
    package mutating func principal(of request: HTTPRequest) -> Principal? {
        guard request.headers.mayContain("authorization"), let range = request.headers.range(ofFirst: "authorization")
        else { return nil }
        guard request.headers.count("authorization") == 1 else { return .invalid }
        // A proxy may send the requests of different users on one connection.
        if !header.isEmpty, request.headers.head.matches(secret: header, in: range) { return principal }
        guard let token = BearerReader.token(of: request) else { return nil }
        principal = isOfConsul && !token.isEmpty ? TokenText.principal(ofConsul: token) : TokenText.principal(of: token)
        header = principal.kind == .token ? Array(request.headers.head[range]) : []
        return principal
    }

    /// Returns the text of the request's only bearer token.
    package static func token(of request: HTTPRequest) -> ArraySlice<UInt8>? {
        guard request.headers.count("authorization") == 1, let value = request.headers.first("authorization") else {
            return nil
        }
        let scheme = value.prefix { $0 != 0x20 }
        guard request.headers.head.matchesIgnoringCase("bearer", in: scheme.indices) else { return nil }
        return value[scheme.endIndex...].drop { $0 == 0x20 }
    }
}
