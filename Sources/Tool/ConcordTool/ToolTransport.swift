import ConcordAPI
import ConcordClient
import Synchronization

/// Wraps a transport to attach fencing tokens to writes, and to track the endpoints tried.
final class ToolTransport: ConcordTransport {
    private let base: any ConcordTransport
    private let tokens: [FencingTokenText]
    /// The cluster that issued the tokens, if known.
    private let cluster: String?
    private let lastResults = Mutex<[String: String]>([:])

    init(_ base: any ConcordTransport, tokens: [FencingTokenText], cluster: String?) {
        self.cluster = cluster
        self.base = base
        self.tokens = tokens
    }

    var streamsReplies: Bool { base.streamsReplies }

    func send(
        _ request: TransportRequest, to endpoint: ConcordEndpoint, timeout: Duration
    ) async throws(TransportFailure) -> TransportReply {
        var request = request
        if request.isFenceable {
            if !tokens.isEmpty {
                request.headers.append((FencingTokenText.headerName, FencingTokenText.header(tokens)))
            }
            request = request.meant(for: cluster)
        }
        return try await recordAttempt(at: endpoint) { () throws(TransportFailure) in
            try await base.send(request, to: endpoint, timeout: timeout)
        }
    }

    func download(
        _ request: TransportRequest, to endpoint: ConcordEndpoint, patience: Duration,
        _ take: @escaping @Sendable (DownloadPart) -> Bool
    ) async throws(TransportFailure) -> TransportReply {
        try await recordAttempt(at: endpoint) { () throws(TransportFailure) in
            try await base.download(request, to: endpoint, patience: patience, take)
        }
    }

    /// The result of the last request to each endpoint, for error messages.
    var attempts: [String: String] { lastResults.withLock { $0 } }

    /// Whether an attempt has failed because no known authority has signed the member's certificate.
    static func isDistrust(_ result: String) -> Bool {
        ["unable to get local issuer", "self-signed certificate", "self signed certificate"].contains {
            result.contains($0)
        }
    }

    private func recordAttempt(
        at endpoint: ConcordEndpoint, _ attempt: () async throws(TransportFailure) -> TransportReply
    ) async throws(TransportFailure) -> TransportReply {
        do throws(TransportFailure) {
            let reply = try await attempt()
            let isFromProxy = reply.status >= 500 && reply.header("Concord-Revision") == nil
            lastResults.withLock { $0[endpoint.description] = isFromProxy ? "HTTP \(reply.status)" : "answered" }
            return reply
        } catch {
            lastResults.withLock { results in
                // The command's deadline often cuts the last attempt short, which must not hide why the others failed.
                if error == .timedOut, results[endpoint.description].map(ToolTransport.isDistrust) == true { return }
                results[endpoint.description] = error.reason
            }
            throw error
        }
    }

    func close() { base.close() }
}
