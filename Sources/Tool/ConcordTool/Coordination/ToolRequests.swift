import ConcordAPI
import ConcordClient
import ConcordCommandLine
import Foundation

extension Tool {
    /// Sends a request that the client library has no method for. Tries the members in turn until one responds or
    /// `--timeout` elapses.
    func request<Document: Decodable>(
        _ type: Document.Type, _ method: String = "GET", _ target: String
    ) async throws(ConcordError) -> Document {
        try Tool.decode(type, await send(TransportRequest(method: method, target: target)))
    }

    /// Like `request`, but returns the successful reply without decoding it.
    func send(_ request: TransportRequest) async throws(ConcordError) -> TransportReply {
        let clock = ContinuousClock()
        let deadline = clock.now + options.timeout
        var failure = ConcordError(.timeout, detail: "no member answered in time")
        var turn = 0
        var mayHaveBeenApplied = false
        while clock.now < deadline, !Task.isCancelled {
            let endpoint = client.endpoints[turn % client.endpoints.count]
            turn += 1
            var reply: TransportReply?
            do throws(TransportFailure) {
                reply = try await transport.send(
                    request, to: endpoint, timeout: min(options.attemptTimeout, deadline - clock.now))
            } catch {
                failure = ConcordError(.unreachable, detail: "\(endpoint): \(error.reason)")
                if error != .notSent(error.reason) { mayHaveBeenApplied = true }
            }
            if let reply {
                if reply.status == 200 { return reply }
                failure = ReplyProblem(reply).error
                if failure.outcomeUnknown { mayHaveBeenApplied = true }
            }
            let isTransient = failure.status.map { [408, 429, 502, 503, 504].contains($0) } ?? true
            guard isTransient || reply.map(Tool.isUpgradeAwaited) ?? false else { throw failure }
            if turn % client.endpoints.count == 0 { try? await Task.sleep(for: .milliseconds(100)) }
        }
        throw failure.withUnknownOutcome(mayHaveBeenApplied && request.method != "GET")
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

    /// Whether the reply is a retryable 409, meaning that the cluster or this member does not support the feature yet.
    /// All other conflicts are final.
    private static func isUpgradeAwaited(_ reply: TransportReply) -> Bool {
        guard reply.status == 409 else { return false }
        return (try? JSONDecoder().decode(Problem.self, from: Data(reply.body)))?.retryable ?? false
    }

    /// Percent-encodes one path component, including slashes.
    static func encoded(_ name: String) -> String {
        String(decoding: NodePath.percentEncode([UInt8](name.utf8)), as: UTF8.self)
            .replacingOccurrences(of: "/", with: "%2F")
    }
}
