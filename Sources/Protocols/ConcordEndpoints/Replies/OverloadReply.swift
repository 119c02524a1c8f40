import ConcordAPI
package import ConcordBytes
package import ConcordGateway
import ConcordHTTP

extension OverloadReason {
    package var detail: String {
        switch self {
        case .queue: "nothing happened: this member gets more requests than it can serve; send it again later"
        case .requestBytes: "nothing happened: this member is receiving too many large requests; send it again later"
        case .responseBytes: "this member holds too many unread responses; send the request again later"
        case .connections: "this member has too many connections; use fewer, or another member"
        case .address: "this member has too many connections from your address; use fewer, or another member"
        case .waits: "this member has too many watches and waiting requests; try another member"
        }
    }

    func detail(for user: String?) -> String { user.map { "\(detail) (\($0) has used up its share)" } ?? detail }

    fileprivate func document(for user: String?) -> [UInt8] {
        JSONDocument.encode(Problem(.overloaded, detail(for: user), retryAfterMilliseconds: 1000))
    }

    /// The documents are encoded once, because a refusal must cost much less than serving the request.
    fileprivate static let documents = allCases.map { $0.document(for: nil) }
}

extension Endpoints {
    /// Appends the 429 response.
    package func write(
        _ reason: OverloadReason, for user: String? = nil, isHead: Bool, keepAlive: Bool, localMember: LocalMember,
        into output: inout ByteQueue
    ) {
        output.write { writer in
            let response = ReplyWriter(localMember: localMember, isHead: isHead, keepAlive: keepAlive)
            response.begin(429, into: &writer)
            writer.writeRaw("Retry-After: 1\r\nContent-Type: application/problem+json\r\n")
            response.finishLine(user.map(reason.document) ?? OverloadReason.documents[reason.rawValue], into: &writer)
        }
    }
}
