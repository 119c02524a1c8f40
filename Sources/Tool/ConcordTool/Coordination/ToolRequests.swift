import ConcordClient
import Foundation

extension Tool {
    /// Sends a request that the client library has no method for.
    func request<Document: Decodable>(
        _ type: Document.Type, _ method: String = "GET", _ target: String, body: [UInt8]? = nil
    ) async throws(ConcordError) -> Document {
        try Tool.decode(type, await client.send(TransportRequest(method: method, target: target, body: body)))
    }

    static func decode<Document: Decodable>(
        _ type: Document.Type, _ reply: TransportReply
    ) throws(ConcordError) -> Document {
        do {
            return try JSONDecoder().decode(type, from: Data(reply.body))
        } catch {
            throw ConcordError(.invalidReply, status: reply.status, detail: "a member's response could not be decoded")
        }
    }
}
