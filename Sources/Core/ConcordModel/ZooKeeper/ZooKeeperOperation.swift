/// An operation of the ZooKeeper front end. A session is a lease with a password. See docs/internals/decisions/0043.
package enum ZooKeeperOperation: Equatable, Sendable {
    /// The session's id is the revision of this operation, and its first attachment is number 1.
    case openSession(ttlMilliseconds: UInt64, passwordDigest: [UInt8])
    /// Moves the session to a new connection. Writes from earlier attachments are refused from here on.
    case resumeSession(LeaseID, passwordDigest: [UInt8])
    case closeSession(SessionAttachment)
    case write(SessionWrite)
    /// Writes all the nodes in one revision, or none. Without `overwrites`, an existing node refuses the command.
    case importNodes([ImportedNode], overwrites: Bool)
    /// Raises the revision to at least this one, so that the zxids of imported nodes do not fall.
    case raiseRevision(Revision)

    /// The number of nodes that the operation names.
    package var stepsCount: Int {
        switch self {
        case .openSession, .resumeSession, .closeSession, .raiseRevision: 0
        case .write(let write): write.requests.reduce(0) { $0 + $1.count }
        case .importNodes(let nodes, _): nodes.count
        }
    }

    /// See `Operation.extraWork`.
    var extraWork: Int {
        guard case .write(let write) = self else { return stepsCount }
        return max(write.requests.joined().reduce(-1) { $0 + $1.work }, 0)
    }

    var needsDiskSpace: Bool {
        switch self {
        case .importNodes: true
        // Without a session, a client could not delete anything.
        case .openSession, .resumeSession, .closeSession, .raiseRevision: false
        case .write(let write): write.requests.joined().contains(where: \.needsDiskSpace)
        }
    }
}

/// One connection's hold on a session.
package struct SessionAttachment: Hashable, Sendable {
    package var session: LeaseID
    package var number: UInt64

    package init(session: LeaseID, number: UInt64) {
        self.session = session
        self.number = number
    }
}

/// Consecutive requests of a session. Each succeeds or fails on its own, and makes a revision of its own.
package struct SessionWrite: Equatable, Sendable {
    package var attachment: SessionAttachment
    package var identities: [ACLIdentity]
    /// The steps of each request: one, unless it is a multi. At most `ModelLimits.stepsPerCommandMax` requests, and
    /// `ZNodeLimits.stepsPerMultiMax` steps in total.
    package var requests: [[ZNodeStep]]

    package init(attachment: SessionAttachment, identities: [ACLIdentity], requests: [[ZNodeStep]]) {
        self.attachment = attachment
        self.identities = identities
        self.requests = requests
    }
}

/// A write or check with ZooKeeper's rules. A `version` of -1 matches any.
package enum ZNodeStep: Equatable, Sendable {
    case create(ZNodeCreation)
    case delete(Key, version: Int32)
    case setValue(Key, [UInt8]?, version: Int32)
    case setACL(Key, ACL, version: Int32)
    case check(Key, version: Int32)
    /// An invalid step. It travels with the others because an earlier step of its multi may fail first.
    case fail(ZooKeeperError)
    /// A creation with an invalid name, which ZooKeeper reports only after checking this parent.
    case failToCreate(parent: Key)

    package var needsDiskSpace: Bool {
        switch self {
        case .create, .setValue, .setACL: true
        case .delete, .check, .fail, .failToCreate: false
        }
    }

    /// The work in `apply`, in units of a plain write. A new ACL copies the node's value, whose size only `apply` knows.
    package var work: Int { if case .setACL = self { ZNodeLimits.workPerACLChange } else { 1 } }

    /// An upper bound on the step's encoded size.
    package var bytesCount: Int {
        let contents =
            switch self {
            case .create(let node): node.key.bytes.count + (node.value?.count ?? 0) + node.acl.bytes.count
            case .setValue(let key, let value, _): key.bytes.count + (value?.count ?? 0)
            case .setACL(let key, let acl, _): key.bytes.count + acl.bytes.count
            case .delete(let key, _), .check(let key, _), .failToCreate(let key): key.bytes.count
            case .fail: 0
            }
        return contents + 32
    }
}

package struct ZNodeCreation: Equatable, Sendable {
    /// For a sequential node, the part of the key before the number.
    package var key: Key
    package var value: [UInt8]?
    package var acl: ACL
    package var isSequential: Bool
    package var isEphemeral: Bool
    /// Ignored for an ephemeral node.
    package var lifetime: NodeLifetime?

    package init(
        key: Key, value: [UInt8]?, acl: ACL = .open, isSequential: Bool = false, isEphemeral: Bool = false,
        lifetime: NodeLifetime? = nil
    ) {
        self.key = key
        self.value = value
        self.acl = acl
        self.isSequential = isSequential
        self.isEphemeral = isEphemeral
        self.lifetime = lifetime
    }
}

/// A node from a ZooKeeper ensemble, with the metadata that its clients rely on. The root may be imported too.
package struct ImportedNode: Equatable, Sendable {
    package var key: Key
    package var value: [UInt8]?
    package var acl = ACL.open
    package var lifetime: NodeLifetime?
    /// Milliseconds since 1970.
    package var createdAt: UInt64 = 0
    package var modifiedAt: UInt64 = 0
    package var version: Int32 = 0
    package var aclVersion: Int32 = 0
    /// The number of the next sequential child, unless more children than that have been created here. At most
    /// `ZNodeLimits.importedSequenceMax`.
    package var nextSequence: UInt64 = 0

    package init(key: Key, value: [UInt8]?) {
        self.key = key
        self.value = value
    }
}
