import Synchronization

#if SocketTransport && os(Linux)
    import ConcordLinux
#endif

/// The client's endpoints in failover order. Calls keep using the same endpoint until it fails.
///
/// A host name takes one position for each of its addresses, as soon as the socket transport has resolved it.
final class EndpointRing: Sendable {
    let configured: [ConcordEndpoint]
    private let preferred = Mutex(0)
    private let hasClosed = Atomic<Bool>(false)
    private let answers = Atomic<UInt64>(0)
    private let hasNames: Bool
    private let learned = Mutex<[ConcordEndpoint]>([])

    init(_ endpoints: [ConcordEndpoint]) {
        precondition(!endpoints.isEmpty, "a client has no endpoint")
        configured = endpoints
        hasNames = endpoints.contains(where: \.isName)
    }

    /// Whether the client has been shut down.
    var isClosed: Bool { hasClosed.load(ordering: .acquiring) }

    func close() { hasClosed.store(true, ordering: .releasing) }

    /// Members that were found later. They follow the configured ones, whose positions therefore stay.
    var others: [ConcordEndpoint] {
        get { learned.withLock { $0 } }
        set {
            let others = newValue.filter { !configured.contains($0) }.prefix(ClientLimits.endpointsMax)
            learned.withLock { $0 = Array(others) }
        }
    }

    var count: Int { endpoints.count }

    /// The count can change between calls, so any index is valid.
    subscript(index: Int) -> ConcordEndpoint {
        let endpoints = endpoints
        return endpoints[index % endpoints.count]
    }

    /// The index of the endpoint that a new call tries first.
    var first: Int { preferred.withLock { $0 } }

    /// Returns the index after the failed endpoint `index`, and stops new calls from starting at the failed one.
    func next(after index: Int) -> Int {
        let next = (index + 1) % count
        preferred.withLock { preferred in
            if preferred == index { preferred = next }
        }
        return next
    }

    /// Rises with every answer to a call.
    var answersCount: UInt64 { answers.load(ordering: .relaxed) }

    func noteAnswer() { answers.wrappingAdd(1, ordering: .relaxed) }

    private var endpoints: [ConcordEndpoint] {
        let others = others
        #if SocketTransport && os(Linux)
            guard hasNames || !others.isEmpty else { return configured }
            return (configured + others).flatMap { endpoint in
                (0..<SocketRoute.addresses.count(of: SocketRoute(endpoint).target)).map(endpoint.preferring)
            }
        #else
            return configured + others
        #endif
    }
}
