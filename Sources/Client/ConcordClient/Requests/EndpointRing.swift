import Synchronization

/// The client's endpoints in failover order. Calls keep using the same endpoint until it fails.
final class EndpointRing: Sendable {
    let endpoints: [ConcordEndpoint]
    private let preferred = Mutex(0)
    private let hasClosed = Atomic<Bool>(false)

    init(_ endpoints: [ConcordEndpoint]) {
        precondition(!endpoints.isEmpty, "a client has no endpoint")
        self.endpoints = endpoints
    }

    /// Whether the client has been shut down.
    var isClosed: Bool { hasClosed.load(ordering: .acquiring) }

    func close() { hasClosed.store(true, ordering: .releasing) }

    /// The index of the endpoint that a new call tries first.
    var first: Int { preferred.withLock { $0 } }

    /// Returns the index after the failed endpoint `index`, and stops new calls from starting at the failed one.
    func next(after index: Int) -> Int {
        let next = (index + 1) % endpoints.count
        preferred.withLock { preferred in
            if preferred == index { preferred = next }
        }
        return next
    }
}
