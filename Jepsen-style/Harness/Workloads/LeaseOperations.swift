import ConcordChecker

/// A client's view of a lease that it holds.
struct HeldLease {
    let id: String
    let ttl: Duration
    /// The time just before the last acknowledged grant or keep-alive was sent. The TTL counts from here.
    var renewed: ContinuousClock.Instant

    var age: Duration { .now - renewed }
}

/// The state of a lease, as inferred from an operation's result.
enum LeaseState {
    case alive
    case ended
    /// The request failed or was not answered.
    case unknown
}

// Lease operations. Each sends one request and records it as described in docs/reference/histories.md.
extension WorkloadClient {
    func grantLease(ttl: Duration) -> HeldLease? {
        let milliseconds = Int64(ttl / .milliseconds(1))
        let sent = ContinuousClock.now
        var lease: HeldLease?
        perform("lease-grant") {
            let effect = send("POST", "/v1/leases", body: .object(["ttl": .text("\(milliseconds)ms")]))
            guard case .done(let answer) = effect else { return effect.completion() }
            let document = answer.document
            // A response without a lease ID is still recorded, and the checker reports it as malformed.
            if let id = document["lease"]?.text { lease = HeldLease(id: id, ttl: ttl, renewed: sent) }
            return .ok(.object(["lease": document["lease"], "ttl_ms": document["ttl_ms"]]), revision: answer.revision)
        }
        return lease
    }

    func keepAlive(_ lease: inout HeldLease) -> LeaseState {
        let sent = ContinuousClock.now
        // Keep-alives bypass rate limiting so that they are not late.
        let completion = perform("lease-keepalive", key: lease.id, isPaced: false) {
            send("POST", "/v1/leases/\(lease.id)/keepalive", within: .seconds(1)).completion()
        }
        let state = completion.leaseState
        if case .alive = state { lease.renewed = sent }
        return state
    }

    func revoke(_ lease: HeldLease) {
        perform("lease-revoke", key: lease.id) { send("DELETE", "/v1/leases/\(lease.id)").completion() }
    }
}

extension WorkloadClient.Completion {
    var leaseState: LeaseState {
        switch self {
        case .ok(let value, _): value["refused"] == nil ? .alive : .ended
        case .fail, .info: .unknown
        }
    }
}
