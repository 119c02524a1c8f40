/// The global change counter, incremented by each command that changes a node, lock, lease or guard. Revisions also
/// serve as node versions, watch positions and fencing tokens.
@usableFromInline package struct Revision: Comparable, Hashable, Sendable {
    @usableFromInline package let rawValue: UInt64

    @inlinable package init(_ rawValue: UInt64) {
        self.rawValue = rawValue
    }

    /// The revision before the first change.
    @inlinable package static var zero: Revision { Revision(0) }

    @inlinable package static func < (left: Revision, right: Revision) -> Bool {
        left.rawValue < right.rawValue
    }

    @inlinable package var next: Revision { Revision(rawValue + 1) }
}

/// The user-visible leadership number: the Raft term of the last applied entry.
@usableFromInline package struct Epoch: Comparable, Hashable, Sendable {
    @usableFromInline package let rawValue: UInt64

    @inlinable package init(_ rawValue: UInt64) {
        self.rawValue = rawValue
    }

    @inlinable package static var zero: Epoch { Epoch(0) }

    @inlinable package static func < (left: Epoch, right: Epoch) -> Bool {
        left.rawValue < right.rawValue
    }
}

/// A lease's id, which is the revision at which it was granted.
@usableFromInline package struct LeaseID: Hashable, Sendable {
    @usableFromInline package let rawValue: UInt64

    @inlinable package init(_ rawValue: UInt64) {
        self.rawValue = rawValue
    }
}
