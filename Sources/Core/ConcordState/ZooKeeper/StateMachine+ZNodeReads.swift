package import ConcordBytes
package import ConcordModel

// Reads and changes for ZooKeeper clients. They need both Concord's right on the path and the permission in the ACL.

/// A ZooKeeper client, verified against one state.
package struct ZNodeCaller: Sendable {
    /// `nil` if the client's token is not valid.
    fileprivate let identity: Identity?
    fileprivate let identities: [ACLIdentity]
    /// Whether a right on the root leaves out the native nodes. So it is for whoever has nothing but the port's token.
    fileprivate var isConfined: Bool

    private static let portProof = AccessToken.Proof.certificate(Array("port:zookeeper".utf8))

    package init(identity: Identity?, identities: [ACLIdentity]) {
        self.identity = identity
        self.identities = identities
        isConfined = identity?.hasToken == true && identity?.token?.proof == Self.portProof
    }

    package var isVerified: Bool { identity != nil }
}

/// A change that fires ZooKeeper's watches.
package struct ZNodeChange: Equatable, Sendable {
    package enum Kind: Sendable {
        case created, deleted, valueChanged
    }

    package var kind: Kind
    package var key: Key
    package var revision: Revision
    /// The node's ACL at the time.
    package var acl: ACL
    /// For a creation or a deletion, the parent's ACL at the time.
    package var parentACL = ACL.open
    /// Whether the node came from another protocol than ZooKeeper's.
    package var isNative = false
}

extension StateMachine {
    /// - Parameter clock: a time on the cluster clock, at which the principal's token must be valid.
    /// - Parameter level: the feature level whose rules hold.
    package func caller(
        _ principal: Principal, _ identities: [ACLIdentity], clock: UInt64, level: UInt16 = ModelLimits.featureLevel
    ) -> ZNodeCaller {
        let asEtcd = level < ModelLimits.strictRightsFeatureLevel
        var caller = ZNodeCaller(
            identity: isAccessEnabled ? accessTable.identify(principal, clock: clock, asEtcd: asEtcd) : .unrestricted,
            identities: identities)
        if level < StateLimits.narrowRightsFeatureLevel { caller.isConfined = false }
        return caller
    }

    package func allows(_ caller: ZNodeCaller, _ level: Right.Level, on key: Key) -> Bool {
        hasRight(caller, level, on: key) && !(isConfined(caller, level, at: key) && tree.isNative(key))
    }

    /// Whether the caller's roles cover a path, whatever is stored there.
    package func hasRight(_ caller: ZNodeCaller, _ level: Right.Level, on key: Key) -> Bool {
        guard let identity = caller.identity else { return false }
        return identity.isUnrestricted || identity.allows(Right(.kv, level, key))
    }

    /// Whether the caller is kept from a native node at this path, because none of its rights names a prefix of it.
    @inline(__always) package func isConfined(_ caller: ZNodeCaller, _ level: Right.Level, at key: Key) -> Bool {
        caller.isConfined
            && caller.identity?.hasRight { !$0.path.isRoot && $0.includes(Right(.kv, level, key)) } != true
    }

    /// Returns the position of the first step whose right the caller lacks. The ACL is checked when a step runs.
    package func firstDenied(of steps: [ZNodeStep], to caller: ZNodeCaller) -> Int? {
        let identity = caller.identity?.prepared(forChecks: steps.count)
        return steps.firstIndex { step in
            guard let right = step.right else { return false }
            return identity?.allows(right) != true || confinementForbids(step, to: caller)
        }
    }

    @inline(__always) func confinementForbids(_ step: ZNodeStep, to caller: ZNodeCaller) -> Bool {
        guard caller.isConfined, let right = step.right, isConfined(caller, right.level, at: right.path) else {
            return false
        }
        return tree.isNative(right.path) || wouldPassForNative(step)
    }

    /// A confined client must not write a node that it could never touch again.
    private func wouldPassForNative(_ step: ZNodeStep) -> Bool {
        switch step {
        case .create(let node):
            !node.isEphemeral && Tree.passesForNative(node.key, node.lifetime, valueCount: node.value?.count ?? 0)
        case .setValue(let key, let value, _):
            Tree.passesForNative(
                key, tree.nodes.record(key.bytes)?.body.attributes?.lifetime, valueCount: value?.count ?? 0)
        case .delete, .setACL, .check, .failToCreate, .fail: false
        }
    }

    /// Returns whether the caller has a right somewhere below `key`, and so may learn whether that node exists.
    package func isOnPath(of caller: ZNodeCaller, _ key: Key) -> Bool {
        guard let identity = caller.identity else { return false }
        return identity.hasRight { $0.scope == .kv && (key.isRoot || $0.path.isBelow(key)) }
    }

    /// A token with the admin right on the path takes the place of ZooKeeper's superuser.
    package func grants(_ acl: ACL, _ permissions: ACL.Permissions, on key: Key, to caller: ZNodeCaller) -> Bool {
        acl.grants(anyOf: permissions, to: caller.identities)
            || caller.identity?.token != nil && allows(caller, .admin, on: key)
    }

    /// Returns a node if the caller has one of `permissions` on it. An empty set skips the ACL.
    package func znode(_ key: Key, needing permissions: ACL.Permissions, as caller: ZNodeCaller) throws(ZooKeeperError)
        -> ZNode
    {
        guard allows(caller, .read, on: key) else { throw .noAuth }
        guard let node = tree.znode(key) else { throw .noNode }
        guard permissions.isEmpty || grants(node.acl, permissions, on: key, to: caller) else { throw .noAuth }
        return node
    }

    /// Returns a node without any check, for decisions that reveal nothing to a client.
    package func znode(_ key: Key) -> ZNode? { tree.znode(key) }

    package func forEachChildName(of key: Key, _ body: (SharedBytes) -> Void) {
        tree.forEachChildName(of: key, body)
    }

    package func descendantsCount(of key: Key) -> UInt64 { tree.descendantsCount(of: key) }

    package func ephemeralNodes(of session: LeaseID) -> [Key] {
        tree.leases.paths(of: session, .node).map(\.path).filter { $0.bytes.first == Key.separator }
    }

    /// Returns the changes after `revision`, or `nil` if some are compacted or there are more than `limit` events.
    package func znodeChanges(after revision: Revision, limit: Int) -> [ZNodeChange]? {
        guard revision < self.revision else { return [] }
        let numbers = tree.history.firstNumber(after: revision.rawValue)..<tree.history.next
        guard revision.next >= historyFloor, numbers.count <= limit else { return nil }
        // The walk goes back in time, and undoes the changes of ACLs here. A missing node counts as open.
        var acls: [Key: ACL] = [:]
        var changes = numbers.reversed().compactMap { number -> ZNodeChange? in
            let event = tree.history.events[number]
            let stored = event.body.key
            let key = stored == Tree.rootKey ? .root : stored
            guard key.isRoot || key.bytes[0] == Key.separator else { return nil }
            let attributes = event.body.attributes
            let before = event.isDeletion ? attributes : event.before?.attributes
            let (acl, aclBefore) = (attributes?.acl ?? .open, before?.acl ?? .open)
            if aclBefore != (event.isDeletion ? .open : acl) { acls[key] = aclBefore }
            let kind: ZNodeChange.Kind =
                event.isDeletion ? .deleted : event.isCreation && !key.isRoot ? .created : .valueChanged
            // A change of the ACL alone fires no watch.
            if kind == .valueChanged, let attributes,
                attributes.valueRevision != event.revision || before?.changesOnlyACL(becoming: attributes) == true
            {
                return nil
            }
            var change = ZNodeChange(kind: kind, key: key, revision: Revision(event.revision), acl: acl)
            change.isNative =
                !key.isRoot
                && (attributes?.createdAt ?? 0 == 0
                    || Tree.passesForNative(key, attributes?.lifetime, valueCount: event.body.valueSlice?.count ?? 0))
            if kind != .valueChanged, let parent = key.parent {
                change.parentACL = acls[parent] ?? tree.znode(parent)?.acl ?? .open
                // Siblings share one copy.
                if change.parentACL != .open { acls[parent] = change.parentACL }
            }
            return change
        }
        changes.reverse()
        return changes
    }
}

extension ZNodeStep {
    fileprivate var right: Right? {
        switch self {
        case .create(let node): Right(.kv, .write, node.isSequential ? node.key.parent ?? .root : node.key)
        case .delete(let key, _), .setValue(let key, _, _), .setACL(let key, _, _): Right(.kv, .write, key)
        case .check(let key, _), .failToCreate(let key): Right(.kv, .read, key)
        case .fail: nil
        }
    }
}
