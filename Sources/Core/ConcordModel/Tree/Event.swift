/// Why a node changed.
package enum EventCause: UInt8, Sendable {
    case client = 1
    case leaseExpired = 2
    case leaseRevoked = 3
    case ttl = 4
    case container = 5
}

/// A change to a single node, as recorded in the event history.
package struct Event: Equatable, Sendable {
    package enum Kind: UInt8, Sendable {
        case put = 1
        case delete = 2
    }

    package var revision: Revision
    package var kind: Kind
    package var key: Key
    package var value: [UInt8]?
    /// The node's version after a put or before a deletion.
    package var version: UInt64
    package var createRevision: Revision
    /// The node's modify revision before this change; `nil` for a creation.
    package var previousRevision: Revision?
    package var lease: LeaseID?
    package var cause: EventCause
    package var wallMilliseconds: UInt64
    /// The ACLs that a reader of the value must pass. Those that let anyone read are left out.
    package var acls: [ACL] = []
    /// Whether one of them keeps the value from this reader.
    package private(set) var isValueHidden = false

    package init(
        revision: Revision, kind: Kind, key: Key, value: [UInt8]?, version: UInt64, createRevision: Revision,
        previousRevision: Revision?, lease: LeaseID?, cause: EventCause, wallMilliseconds: UInt64
    ) {
        self.revision = revision
        self.kind = kind
        self.key = key
        self.value = value
        self.version = version
        self.createRevision = createRevision
        self.previousRevision = previousRevision
        self.lease = lease
        self.cause = cause
        self.wallMilliseconds = wallMilliseconds
    }

    package mutating func hideValue() {
        value = nil
        isValueHidden = true
    }
}
