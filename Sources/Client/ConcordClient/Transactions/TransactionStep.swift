import ConcordAPI

/// One operation of a transaction. If a write fails, the transaction throws that write's error and changes nothing.
public struct TransactionStep: Hashable, Sendable {
    private var members: TransactionElement
    private var tokens: [TransactionElement] = []
    private var lifetime: ConcordLifetime?
    private(set) var lease: ConcordLease?
    /// A lease that the step depends on although it does not keep the lease from being reused.
    private var claimant: ConcordLease?

    /// The lease in whose cluster the step must run.
    var sender: ConcordLease? { lease ?? claimant }

    private init(
        _ name: StepName, _ path: String, _ condition: Condition = .none, lease: ConcordLease? = nil,
        _ options: (TransactionElement) -> TransactionElement = { $0 }
    ) {
        self.lease = lease
        members = options(TransactionElement().with("op", text: name.rawValue).with("path", text: path))
        switch condition {
        case .none: break
        case .absent, .present: members = members.with("if_exists", flag: condition == .present)
        case .revision(let revision): members = members.with("if_revision", number: revision)
        case .anyRevision(let revisions): members = members.with("if_revision", numbers: revisions)
        }
    }

    var element: TransactionElement {
        let element = members.with("lease", text: lifetime == .persistent ? "none" : lease?.id)
            .with("tokens", list: tokens).with("ttl", text: lifetime?.ttlText)
        return lifetime?.isContainer == true ? element.with("container", flag: true) : element
    }

    /// Creates a node or replaces its value.
    /// - Parameters:
    ///   - value: `nil` for a node without a value.
    ///   - parents: creates missing parents as nodes without a value.
    ///   - lease: makes the node ephemeral.
    public static func put(
        _ path: String, _ value: ConcordValue?, if condition: Condition = .none, parents: Bool = false,
        lease: ConcordLease? = nil
    ) -> Self {
        Self(.put, path, condition, lease: lease) { $0.with("parents", flag: parents).with(value: value?.bytes) }
    }

    /// Creates a node, and fails with `alreadyExists` if there is one.
    public static func create(_ path: String, _ value: ConcordValue?, parents: Bool = false, lease: ConcordLease? = nil)
        -> Self
    {
        Self(.create, path, lease: lease) { $0.with("parents", flag: parents).with(value: value?.bytes) }
    }

    /// Creates an ephemeral node but leaves the lease reusable. The caller must delete the node or revoke the lease.
    static func claim(_ path: String, under lease: ConcordLease) -> Self {
        Self(.create, path) { $0.with("parents", flag: true).with(value: []).with("lease", text: lease.id) }.sent(
            under: lease)
    }

    func sent(under lease: ConcordLease) -> Self {
        var step = self
        step.claimant = lease
        return step
    }

    /// Creates a child of `parent` whose name is `prefix` followed by the parent's next 20-digit sequence number.
    public static func createSequential(
        in parent: String, prefix: String, _ value: ConcordValue?, parents: Bool = false, lease: ConcordLease? = nil
    ) -> Self {
        Self(.create, parent, lease: lease) {
            $0.with("sequential", text: prefix).with("parents", flag: parents).with(value: value?.bytes)
        }
    }

    /// Deletes a node, and fails with `notFound` if there is none.
    public static func delete(_ path: String, if condition: Condition = .none, recursive: Bool = false) -> Self {
        Self(.delete, path, condition) { $0.with("recursive", flag: recursive) }
    }

    /// Adds to a node whose value is a decimal 64-bit integer. A missing node counts as 0.
    public static func increment(_ path: String, by amount: Int64 = 1, if condition: Condition = .none) -> Self {
        Self(.increment, path, condition) { $0.with("by", number: amount) }
    }

    /// Reads a node as it is after the whole transaction.
    public static func get(_ path: String) -> Self { Self(.get, path) }

    /// Lists a node's children or descendants as they are after the whole transaction.
    /// - Parameter limit: at most 1,000, which is the default.
    public static func list(_ path: String, values: Bool = false, recursive: Bool = false, limit: Int? = nil) -> Self {
        Self(.list, path) {
            $0.with("values", flag: values).with("recursive", flag: recursive).with("limit", number: limit)
        }
    }

    /// Adds a lock's fencing token to a write. The tokens of the locks that the current task holds are always sent.
    public func fenced(by lock: ConcordLock) -> Self {
        var step = self
        step.tokens.append(
            TransactionElement().with("lock", text: lock.path).with("token", number: lock.token.rawValue))
        return step
    }

    /// Makes a put detach an ephemeral node from its lease.
    public func permanent() -> Self { lifetime(.persistent) }

    /// Gives the node of a put or a creation this lifetime, in place of any lease.
    public func lifetime(_ lifetime: ConcordLifetime) -> Self {
        var step = self
        step.lifetime = lifetime
        step.lease = nil
        return step
    }

    /// Whether two steps make the same request.
    public static func == (first: Self, second: Self) -> Bool { first.element == second.element }

    /// Hashes the request that the step makes.
    public func hash(into hasher: inout Hasher) { hasher.combine(element) }
}
