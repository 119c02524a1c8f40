import ConcordAPI
import ConcordBytes
package import ConcordGateway
package import ConcordHTTP

/// A request for whichever member takes it.
package struct MemberRequest: Equatable, Sendable {
    package var method: HTTPMethod
    package var target: [UInt8]
    /// Whole header lines, without those that belong to one connection.
    package var headers: [UInt8]
    package var body: [UInt8]

    package init(method: HTTPMethod, target: [UInt8], headers: [UInt8] = [], body: [UInt8] = []) {
        self.method = method
        self.target = target
        self.headers = headers
        self.body = body
    }

    package static var signOfLife: MemberRequest { MemberRequest(method: .get, target: Array("/livez".utf8)) }

    package var isRead: Bool { method == .get || method == .head }

    package mutating func add(_ name: String, _ value: some Sequence<UInt8>) {
        headers += "\(name): ".utf8 + Array(value) + "\r\n".utf8
    }

    package mutating func add(token: String?) { if let token { add("Authorization", "Bearer \(token)".utf8) } }

    /// Takes over the token of a request to either API.
    mutating func add(credentialsOf other: MemberRequest) { add(token: other.token) }

    var token: String? {
        let lines = headers.split { $0 == 0x0D || $0 == 0x0A }
        func value(after prefix: String, in parts: [ArraySlice<UInt8>]) -> String? {
            parts.first { $0.starts(with: prefix.utf8) }.map {
                String(decoding: $0.dropFirst(prefix.utf8.count), as: UTF8.self)
            }
        }
        let parameters = target.split { $0 == UInt8(ascii: "?") || $0 == UInt8(ascii: "&") }
        return value(after: "token=", in: parameters) ?? value(after: "X-Consul-Token: ", in: lines)
            ?? value(after: "Authorization: Bearer ", in: lines)
    }

    /// The same lookup for a member that has no leader, which answers at once from its own state.
    package var allowingStale: MemberRequest {
        replacing(
            ["index", "hash", "wait", "after", "consistency", "stale", "cached"],
            with: target.starts(with: MachineHeader.consulPrefix.utf8) ? "stale" : "consistency=local")
    }

    /// The same lookup, but one that gets the whole answer.
    var unconditional: MemberRequest {
        var request = self
        request.headers = headers.split(separator: 0x0A).filter { !$0.starts(with: "If-None-Match:") }
            .flatMap { Array($0) + [0x0A] }
        return request
    }

    /// The same request with another time to wait.
    package func waiting(for milliseconds: UInt64) -> MemberRequest {
        replacing(["wait"], with: "wait=\(milliseconds)ms")
    }

    func replacing(_ names: [StaticString], with last: String) -> MemberRequest {
        let parts = target.split(separator: UInt8(ascii: "?"), maxSplits: 1)
        let kept = parts.dropFirst().flatMap { $0.split(separator: UInt8(ascii: "&")) }.filter { parameter in
            !names.contains(where: parameter.prefix { $0 != UInt8(ascii: "=") }.equals)
        }
        var request = self
        request.target = Array(parts[0]) + "?".utf8 + kept.flatMap { Array($0) + "&".utf8 }
        request.target += last.utf8
        return request
    }
}

/// Why a request got no response.
package enum LinkFailure: Error {
    /// The request has not reached a member.
    case unsent(String)
    /// It may have taken effect.
    case unanswered(String)
    /// The one who asked has stopped waiting.
    case abandoned

    package var reason: String {
        switch self {
        case .unsent(let reason), .unanswered(let reason): reason
        case .abandoned: "no member answered in time"
        }
    }
}

extension ServiceResponse {
    /// Whether the member could not serve the request, although another one might. Consul's API has no codes, and its
    /// clients know this error by its whole text.
    package var lacksLeader: Bool {
        status == 503 && JSONDocument.decodeReply(Problem.self, from: body)?.retryable == true
            || status == 500 && body[...].equals("No cluster leader")
    }

    /// Whether the same request may soon succeed.
    var isTransient: Bool { status >= 500 || status == 408 || status == 429 }

    /// How far the state had come that gave this answer. Only answers to the same lookup can be compared.
    var position: UInt64 { number(ofHeader: "X-Consul-Index") ?? number(ofHeader: "Concord-Revision") ?? 0 }

    /// The status and the text of an error, for the log.
    package var complaint: String { "\(status) \(String(decoding: body.prefix(512), as: UTF8.self))" }

    /// The same for a person, without what changes from one answer to the next.
    package var explanation: String {
        TokenText.redacted(JSONDocument.decodeReply(Problem.self, from: body)?.detail ?? complaint)
    }

    /// - Parameter name: as `endToEndLines` spells it.
    package func number(ofHeader name: String) -> UInt64? { text(ofHeader: name).flatMap { UInt64($0) } }

    func text(ofHeader name: String) -> String? {
        let prefix = "\(name): ".utf8
        let line = headers.split(separator: 0x0A).first { $0.starts(with: prefix) }
        return line.map { String(decoding: $0.dropFirst(prefix.count).dropLast(), as: UTF8.self) }
    }

    /// The response, marked as stale in the ways of HTTP, Concord and Consul.
    package func stale(ageMilliseconds age: UInt64) -> ServiceResponse {
        var response = self
        let lines = headers.split(separator: 0x0A)
        let kept = lines.filter {
            !$0.starts(with: "X-Consul-Knownleader:") && !$0.starts(with: "X-Consul-Lastcontact:")
        }
        response.headers = kept.flatMap { Array($0) + [0x0A] } + "Age: \(age / 1000)\r\nConcord-Stale: \(age)\r\n".utf8
        if kept.count < lines.count {
            response.headers += "X-Consul-KnownLeader: false\r\nX-Consul-LastContact: \(age)\r\n".utf8
        }
        return response
    }
}

extension HTTPHeaders {
    /// These describe one connection (RFC 9110 §7.6.1), or only the agent may send them. An agent reads, keeps and
    /// shares bodies, so it asks for none that is compressed.
    private static let ownNames: [StaticString] = [
        "connection", "content-length", "expect", "host", "keep-alive", "origin", "te", "transfer-encoding", "upgrade",
        "concord-machine", "accept-encoding",
    ]

    /// The header lines that a proxy passes on. The parser has put the names into lower case, and some scripts mind that.
    package var endToEndLines: [UInt8] {
        (0..<count).map { self[$0] }.filter { !HTTPHeaders.ownNames.contains(where: $0.name.equals) }.flatMap { field in
            let capitalized = zip([UInt8(ascii: "-")] + field.name, field.name).map { previous, byte in
                previous == UInt8(ascii: "-") && (0x61...0x7A).contains(byte) ? byte - 0x20 : byte
            }
            var line: [UInt8] = capitalized + ": ".utf8
            line += field.value
            return line + "\r\n".utf8
        }
    }
}
