/// The rule by which the cluster removes a node on its own. It never removes a node that has children.
///
/// ```swift
/// try await concord.put("/jobs", nil, lifetime: .container)
/// try await concord.put("/jobs/17", "done", lifetime: .ttl(.seconds(30)))
/// ```
///
/// A write without a lifetime leaves the node's rule as it is. Times are rounded up to whole milliseconds, and can be
/// up to 2⁴⁰ − 1 ms, about 35 years.
public struct ConcordLifetime: Hashable, Sendable {
    private(set) var isContainer = false
    private var time: Duration?

    /// The node stays until it is deleted. This also detaches an ephemeral node from its lease.
    public static let persistent = ConcordLifetime()

    /// The node is removed together with its last child. It stays if it never had one.
    public static let container = container(delay: .zero)

    /// The node is removed `delay` after its last child, unless it gets a new one. It stays if it never had one.
    public static func container(delay: Duration) -> Self { Self(isContainer: true, time: delay) }

    /// The node is removed once it has had no children and no write for `time`, which must be positive.
    public static func ttl(_ time: Duration) -> Self { Self(time: time) }

    /// The time as the API takes it, or `nil` for a persistent node. The cluster refuses one that is out of range.
    var ttlText: String? {
        time.map {
            let milliseconds = $0.clampedMilliseconds
            return "\(milliseconds + ($0 > .milliseconds(milliseconds) ? 1 : 0))ms"
        }
    }
}

extension ConcordClient {
    /// Creates the node or replaces its value, and makes it a container, a TTL node or a persistent node.
    /// - Throws: `invalidRequest` if the lifetime is out of range, or the same errors as a `put` without one.
    @discardableResult
    public func put(
        _ path: String, _ value: ConcordValue?, lifetime: ConcordLifetime, if condition: Condition = .none,
        createsParents: Bool = false
    ) async throws(ConcordError) -> WriteResult {
        var target = try RequestTarget(node: path)
        target.add(lifetime)
        if createsParents { target.add("parents") }
        if value == nil { target.add("directory") }
        return try await write("PUT", target, condition, body: value?.bytes ?? [])
    }

    /// Writes a string to a node, and sets its lifetime.
    /// - Throws: the same errors as the `ConcordValue` overload.
    @discardableResult
    public func put(
        _ path: String, _ text: String, lifetime: ConcordLifetime, if condition: Condition = .none,
        createsParents: Bool = false
    ) async throws(ConcordError) -> WriteResult {
        try await put(path, ConcordValue(text), lifetime: lifetime, if: condition, createsParents: createsParents)
    }

    /// Creates a sequential child of `parent` that has a lifetime. Parents that it creates are persistent.
    /// - Throws: `invalidRequest` if the lifetime is out of range, or the same errors as a `createSequential` without
    ///   one.
    @discardableResult
    public func createSequential(
        in parent: String, prefix: String, _ value: ConcordValue?, lifetime: ConcordLifetime,
        createsParents: Bool = false
    ) async throws(ConcordError) -> WriteResult {
        var target = try RequestTarget(node: parent)
        target.add("sequential", prefix)
        target.add(lifetime)
        if createsParents { target.add("parents") }
        if value == nil { target.add("directory") }
        return try await write("POST", target, .none, body: value?.bytes ?? [])
    }
}

extension RequestTarget {
    fileprivate mutating func add(_ lifetime: ConcordLifetime) {
        guard let ttl = lifetime.ttlText else { return add("lease", "none") }
        if lifetime.isContainer { add("container") }
        add("ttl", ttl)
    }
}
