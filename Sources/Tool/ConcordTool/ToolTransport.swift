import ConcordAPI
import ConcordClient
import Foundation
import Synchronization

/// Wraps a transport to attach fencing tokens to writes, and to track the endpoints tried and the leases to revoke.
final class ToolTransport: ConcordTransport {
    private let base: any ConcordTransport
    private let tokens: [FencingTokenText]
    private let leases = Mutex<Set<String>>([])
    private let lastResults = Mutex<[String: String]>([:])

    init(_ base: any ConcordTransport, tokens: [FencingTokenText]) {
        self.base = base
        self.tokens = tokens
    }

    var streamsReplies: Bool { base.streamsReplies }

    func send(
        _ request: TransportRequest, to endpoint: ConcordEndpoint, timeout: Duration
    ) async throws(TransportFailure) -> TransportReply {
        var request = request
        if !tokens.isEmpty, request.method != "GET", isGuarded(request.target) {
            request.headers.append((FencingTokenText.headerName, FencingTokenText.header(tokens)))
        }
        let reply = try await recordAttempt(at: endpoint) { () throws(TransportFailure) in
            try await base.send(request, to: endpoint, timeout: timeout)
        }
        if request.method == "POST", request.target.prefix(while: { $0 != "?" }) == "/v1/leases", reply.status < 300,
            let lease = try? JSONDecoder().decode(LeaseDocument.self, from: Data(reply.body))
        {
            leases.withLock { _ = $0.insert(lease.lease) }
        }
        return reply
    }

    private func isGuarded(_ target: String) -> Bool {
        ["/v1/kv", "/v1/guards", "/v1/txn", "/v1/topics", "/v1/import"].contains { target.hasPrefix($0) }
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

    private func recordAttempt(
        at endpoint: ConcordEndpoint, _ attempt: () async throws(TransportFailure) -> TransportReply
    ) async throws(TransportFailure) -> TransportReply {
        do throws(TransportFailure) {
            let reply = try await attempt()
            lastResults.withLock { $0[endpoint.description] = "answered" }
            return reply
        } catch {
            lastResults.withLock { $0[endpoint.description] = error.reason }
            throw error
        }
    }

    func close() { base.close() }

    /// Whether any lease has been granted, which proves that the endpoints are correct.
    var hasLeases: Bool { leases.withLock { !$0.isEmpty } }

    /// Revokes all granted leases, so that this process leaves no entry in a lock's queue.
    func endLeases(at endpoints: [ConcordEndpoint], within timeout: Duration) async {
        let clock = ContinuousClock()
        let deadline = clock.now + timeout
        // The newest lease comes first, because the earlier ones of a long campaign have already ended.
        for lease in leases.withLock({ $0.sorted(by: >) }) {
            for endpoint in endpoints where clock.now < deadline {
                let request = TransportRequest(method: "DELETE", target: "/v1/leases/\(lease)")
                let patience = min(deadline - clock.now, timeout / 2)
                let reply = try? await base.send(request, to: endpoint, timeout: patience)
                // Any response other than a transient error means that the lease is gone.
                if let reply, reply.status < 500, reply.status != 408, reply.status != 429 { break }
            }
        }
    }
}

extension TransportFailure {
    var reason: String {
        switch self {
        case .notSent(let reason), .interrupted(let reason): reason
        case .timedOut: "no answer in time"
        case .cancelled, .closed: "cancelled"
        }
    }
}
