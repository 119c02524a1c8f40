import ConcordAPI
import Synchronization

/// A lease that the library keeps alive for the duration of its scope.
public final class ConcordLease: Sendable {
    /// The lease id, 16 hex digits.
    public let id: String
    let kept: KeptLease
    let client: ConcordClient
    private let isClosed = Atomic<Bool>(false)
    private let wasHeldToEnd = Atomic<Bool>(false)

    init(_ kept: KeptLease, client: ConcordClient) {
        self.id = kept.id
        self.kept = kept
        self.client = client
    }

    /// The guaranteed remaining lifetime; zero once the lease is treated as lost or its scope has ended.
    public var remaining: Duration {
        isClosed.load(ordering: .acquiring) ? .zero : kept.remaining
    }

    /// The id of the cluster that granted the lease. Fencing tokens of different
    /// clusters cannot be compared.
    public var cluster: String? { kept.cluster }

    /// Why the scope was cancelled, if it was.
    package var lossCause: String? { kept.lossCause }

    /// Keeps the lease and its lock for `duration` from now, even if the scope ends earlier; `nil` undoes that.
    ///
    /// The lease is renewed only if it has to be. One that never was ends on time, however often the leader changes.
    /// - Parameters:
    ///   - duration: at most the TTL, so that not even a crash ends the lease earlier.
    ///   - pace: the scope ends after an eviction or in an outage as if this were the TTL.
    package func keep(for duration: Duration?, pace: Duration? = nil) async throws(ConcordError) {
        let now = client.executor.environment.now()
        if let duration, await !lasts(for: duration) {
            let reply = try await send("POST", "/v1/leases/\(id)/keepalive")
            kept.renew(sent: now, revision: 0, cluster: reply.cluster, confirmed: nil)
        }
        kept.keptUntil = duration.map { now + $0 }
        if let pace { client.leases.keeper.setPace(of: kept, to: pace) }
    }

    /// Asks the leader, because the lease has aged while it waited for its lock.
    private func lasts(for duration: Duration) async -> Bool {
        guard let status = try? await send("GET", "/v1/leases/\(id)").decode(LeaseStatusDocument.self) else {
            return false
        }
        return status.ending != true && .milliseconds(status.remainingMilliseconds) >= duration
    }

    private func send(_ method: String, _ target: String) async throws(ConcordError) -> TransportReply {
        let request = TransportRequest(method: method, target: target)
        return try await client.executor.run(RequestExecutor.Call(request: request, isWrite: false, lease: kept))
    }

    /// Checks that the lease will last at least `work` longer. Uses only the local clock.
    /// - Throws: `leaseExpired` if that cannot be guaranteed.
    public func requireValid(for work: Duration = .zero) throws(ConcordError) {
        let remaining = remaining
        guard remaining > .zero, remaining >= work else { throw expired() }
    }

    /// Writes an ephemeral node, which is deleted when the lease ends and cannot have children.
    /// - Throws: `leaseExpired`, `notEmpty` if the node has children, or the same errors as `ConcordClient.put`.
    @discardableResult
    public func put(
        _ path: String, _ value: ConcordValue, if condition: Condition = .none, createsParents: Bool = false
    ) async throws(ConcordError) -> WriteResult {
        try requireValid()
        var target = try RequestTarget(node: path)
        if createsParents { target.add("parents") }
        target.add("lease", id)
        // The node would outlive this scope if the lease were reused.
        kept.preventReuse()
        let result = try await client.write("PUT", target, condition, body: value.bytes, lease: kept)
        guard !hasEnded else { throw expired().withUnknownOutcome(true) }
        return result
    }

    /// Creates an ephemeral child of `parent` whose name is `prefix` followed by the parent's next 20-digit sequence
    /// number.
    /// - Returns: a result whose `node.path` is the path of the new node.
    /// - Throws: `leaseExpired`, or the same errors as `ConcordClient.createSequential`.
    @discardableResult
    public func createSequential(
        in parent: String, prefix: String, _ value: ConcordValue, createsParents: Bool = false
    ) async throws(ConcordError) -> WriteResult {
        try requireValid()
        var target = try RequestTarget(node: parent)
        target.add("sequential", prefix)
        if createsParents { target.add("parents") }
        target.add("lease", id)
        kept.preventReuse()
        let result = try await client.write("POST", target, .none, body: value.bytes, lease: kept)
        guard !hasEnded else { throw expired().withUnknownOutcome(true) }
        return result
    }

    /// Whether the lease is lost or its scope has ended.
    var hasEnded: Bool {
        isClosed.load(ordering: .acquiring) || kept.isLost
    }

    /// Whether the scope has ended without a loss.
    var isReleased: Bool {
        get { wasHeldToEnd.load(ordering: .acquiring) }
        set { wasHeldToEnd.store(newValue, ordering: .releasing) }
    }

    /// Detaches the lease from this scope. Another scope may reuse the underlying lease.
    /// - Returns: whether the lease was lost.
    func close() -> Bool {
        kept.removeHandlers()
        let isLost = kept.isLost
        isReleased = !isLost
        isClosed.store(true, ordering: .releasing)
        return isLost
    }

    func expired(_ bodyOutcome: ConcordError.BodyOutcome? = nil) -> ConcordError {
        kept.expired(bodyOutcome)
    }
}

/// A number that increases with every grant of a lock.
public struct FencingToken: RawRepresentable, Hashable, Comparable, Sendable, Codable {
    /// The token's value. It is below 2⁵³ and fits in an SQL `bigint`.
    public let rawValue: Int64

    /// Creates a token from a raw value, such as one read from a header or a database column.
    public init(rawValue: Int64) {
        self.rawValue = rawValue
    }

    /// Whether `first` was granted before `second`.
    public static func < (first: Self, second: Self) -> Bool {
        first.rawValue < second.rawValue
    }
}

extension FencingToken: LosslessStringConvertible {
    /// Parses the decimal digits of a token, such as those in a header.
    public init?(_ description: String) {
        guard let number = Int64(description), number >= 0 else { return nil }
        self.init(rawValue: number)
    }

    /// The decimal digits.
    public var description: String { String(rawValue) }
}

extension ConcordLease: CustomStringConvertible {
    /// The id.
    public var description: String { id }
}
