import ConcordAPI

/// How a stored field must relate to the value it is compared with.
public enum Relation: Hashable, Sendable {
    /// The field equals the value.
    case equal
    /// The field differs from the value.
    case notEqual
    /// The field is less than the value.
    case less
    /// The field is greater than the value.
    case greater
}

/// A comparison that selects the branch of a transaction.
public struct TransactionTest: Hashable, Sendable {
    /// `nil` for a test that always holds.
    let element: TransactionElement?
    /// False if the API cannot express this test.
    let isValid: Bool

    private init(_ element: TransactionElement?, isValid: Bool = true) {
        self.element = element
        self.isValid = isValid
    }

    /// Holds if the node meets a condition. `anyRevision` must list exactly one revision; put a longer list on a step.
    public static func node(_ path: String, _ condition: Condition) -> Self {
        switch condition {
        case .none: Self(nil)
        case .absent: absent(path)
        case .present: exists(path)
        case .revision(let number): revision(of: path, .equal, number)
        case .anyRevision(let numbers):
            numbers.count == 1 ? revision(of: path, .equal, numbers[0]) : Self(nil, isValid: false)
        }
    }

    /// Holds if the node exists.
    public static func exists(_ path: String) -> Self { Self(subject("path", path).with("exists", flag: true)) }

    /// Holds if the node does not exist.
    public static func absent(_ path: String) -> Self { Self(subject("path", path).with("exists", flag: false)) }

    /// Compares a node's value bytewise. `nil` equals a directory or a missing node, and is neither less nor greater
    /// than any value.
    public static func value(of path: String, _ relation: Relation, _ value: ConcordValue?) -> Self {
        Self(subject("path", path, relation).with(value: value?.bytes))
    }

    /// Compares a node's version, which is 0 if the node does not exist.
    public static func version(of path: String, _ relation: Relation, _ version: UInt64) -> Self {
        Self(subject("path", path, relation).with("version", number: version))
    }

    /// Compares the revision of a node's last modification, which is 0 if the node does not exist.
    public static func revision(of path: String, _ relation: Relation, _ revision: UInt64) -> Self {
        Self(subject("path", path, relation).with("revision", number: revision))
    }

    /// Compares the revision that created a node, which is 0 if the node does not exist.
    public static func createRevision(of path: String, _ relation: Relation, _ revision: UInt64) -> Self {
        Self(subject("path", path, relation).with("create_revision", number: revision))
    }

    /// Compares the number of a node's children, which is 0 if the node does not exist.
    public static func childrenCount(of path: String, _ relation: Relation, _ count: UInt64) -> Self {
        Self(subject("path", path, relation).with("children_count", number: count))
    }

    /// Compares the id of the lease that owns a node. `nil` equals a permanent or a missing node.
    public static func lease(of path: String, _ relation: Relation, _ id: String?) -> Self {
        Self(subject("path", path, relation).with("lease", text: id ?? "none"))
    }

    /// Holds if this grant of the lock is still the current one.
    public static func holds(_ lock: ConcordLock) -> Self { token(of: lock.path, .equal, lock.token) }

    /// Holds if the lock is held by anybody or, with `isHeld: false`, by nobody.
    public static func lock(_ path: String, isHeld: Bool) -> Self {
        Self(subject("lock", path).with("held", flag: isHeld))
    }

    /// Compares a lock's current fencing token, which is 0 if the lock is free.
    public static func token(of lock: String, _ relation: Relation, _ token: FencingToken) -> Self {
        Self(subject("lock", lock, relation).with("token", number: token.rawValue))
    }

    private static func subject(_ kind: StaticString, _ path: String, _ relation: Relation = .equal)
        -> TransactionElement
    {
        let sign: RelationSign =
            switch relation {
            case .equal: .equal
            case .notEqual: .notEqual
            case .less: .less
            case .greater: .greater
            }
        return TransactionElement().with(kind, text: path).with("op", text: sign.rawValue)
    }
}
