import ConcordClient
import ConcordLinux
import Synchronization

/// A transport that records when answers arrive, so that a trial need not trust the library's own account of a lease.
final class ObservedTransport: ConcordTransport {
    struct Times {
        /// When the last acknowledged grant or keep-alive was sent. The lease could end one TTL later.
        var renewalSent = Duration.zero
        /// When the last answer to any other request arrived.
        var answerReceived = Duration.zero
    }

    private let transport: any ConcordTransport
    private let observed = Mutex(Times())

    init() throws {
        #if SocketTransport
            transport = try SocketTransport()
        #else
            transport = URLSessionTransport()
        #endif
    }

    /// The monotonic clock, which all processes of this machine share.
    static var now: Duration { .nanoseconds(SystemClock.monotonicNanoseconds()) }

    var times: Times { observed.withLock { $0 } }

    func send(
        _ request: TransportRequest, to endpoint: ConcordEndpoint, timeout: Duration
    ) async throws(TransportFailure) -> TransportReply {
        let sent = Self.now
        let reply = try await transport.send(request, to: endpoint, timeout: timeout)
        observed.withLock { times in
            if !request.target.hasPrefix("/v1/leases") {
                times.answerReceived = Self.now
            } else if request.method == "POST", reply.status < 300 {
                times.renewalSent = max(times.renewalSent, sent)
            }
        }
        return reply
    }

    func close() { transport.close() }
}

extension [UInt16] {
    /// The client URLs of these loopback ports.
    var loopbackURLs: [String] { map { "http://127.0.0.1:\($0)" } }
}
