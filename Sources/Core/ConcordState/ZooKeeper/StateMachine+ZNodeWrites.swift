import ConcordModel

// Writes with ZooKeeper's rules. Each step makes its checks in ZooKeeper's order, which decides the error code.

extension StateMachine {
    /// Runs the steps of one request in one revision, or not at all. Unlike a transaction, it keeps an event for every
    /// step, because ZooKeeper's versions and watches count each of them.
    mutating func run(_ steps: [ZNodeStep], in session: LeaseID, as caller: ZNodeCaller, at wallMilliseconds: UInt64)
        -> ZNodeResult
    {
        let result = runInOrder(steps, in: session, as: caller, at: wallMilliseconds)
        guard steps.count > 1, case .failed(_, let error) = result, error == .overQuota || error == .quotaExceeded
        else {
            return result
        }
        let second = keepingIfNetEffectFits { state -> ZNodeResult? in
            let result = state.runInOrder(steps, in: session, as: caller, at: wallMilliseconds)
            return if case .applied = result { result } else { nil }
        }
        return second ?? result
    }

    private mutating func runInOrder(
        _ steps: [ZNodeStep], in session: LeaseID, as caller: ZNodeCaller, at wallMilliseconds: UInt64
    ) -> ZNodeResult {
        // A single step changes nothing before its last check, and a copy would make it duplicate pages.
        let original = steps.count > 1 ? tree : nil
        let firstEvent = tree.history.next
        var results: [ZNodeResult.Step] = []
        for (position, step) in steps.enumerated() {
            do throws(ZooKeeperError) {
                let key = try run(step, in: session, as: caller, change(.client, wallMilliseconds: wallMilliseconds))
                // Each step names its node, so the size of a packet already bounds the changes.
                guard hasZNodeExtensions || tree.history.next - firstEvent <= settings[.nodesChangedMax] else {
                    throw .badArguments
                }
                results.append(ZNodeResult.Step(key: key, stat: tree.znode(key)?.stat ?? ZNodeStat()))
            } catch {
                if let original { tree = original }
                return .failed(step: position, error)
            }
        }
        if tree.history.next > firstEvent { revision = revision.next }
        return .applied(results)
    }

    /// - Returns: the key of the node that the step concerns.
    private mutating func run(_ step: ZNodeStep, in session: LeaseID, as caller: ZNodeCaller, _ change: ChangeContext)
        throws(ZooKeeperError) -> Key
    {
        if confinementForbids(step, to: caller) { throw .noAuth }
        switch step {
        case .fail(let error): throw error
        case .failToCreate(let parent):
            _ = try znode(parent, needing: .create, as: caller)
            throw .badArguments
        case .create(let node): return try create(node, in: session, as: caller, change)
        case .check(let key, let version):
            try check(version, is: znode(key, needing: .read, as: caller).stat.version)
            return key
        case .delete(let key, let version):
            guard let parent = key.parent, !tree.isBuiltIn(key) else { throw .badArguments }
            _ = try writableZNode(parent, needing: .delete, toWrite: key, as: caller)
            guard let node = tree.znode(key) else { throw .noNode }
            try check(version, is: node.stat.version)
            guard node.stat.childrenCount == 0 else { throw .notEmpty }
            try checkUnguarded(key)
            tree.remove(key, change)
            return key
        case .setValue(let key, let value, let version):
            let node = try writableZNode(key, needing: .write, toWrite: key, as: caller)
            try check(version, is: node.stat.version)
            var attributes = try attributes(of: key)
            attributes.countWrite(change)
            try store(key, value: value, lease: node.stat.lease, attributes, change)
            return key
        case .setACL(let key, let acl, let version):
            let node = try writableZNode(key, needing: .admin, toWrite: key, as: caller)
            try check(version, is: node.stat.aclVersion)
            var attributes = try attributes(of: key)
            (attributes.acl, attributes.aclVersion) = (acl, attributes.aclVersion &+ 1)
            try store(key, value: node.value.map { Array($0) }, lease: node.stat.lease, attributes, change)
            return key
        }
    }

    private mutating func create(
        _ node: ZNodeCreation, in session: LeaseID, as caller: ZNodeCaller, _ change: ChangeContext
    ) throws(ZooKeeperError) -> Key {
        guard node.key.bytes.first == Key.separator || node.key.isRoot && !node.isSequential else {
            throw .badArguments
        }
        let parentKey = node.key.parent ?? .root
        let parent = try writableZNode(
            parentKey, needing: .create, toWrite: node.isSequential ? parentKey : node.key, as: caller)
        var key = node.key
        if node.isSequential {
            let digits = String(tree.nextZNodeSequence(of: parentKey)).utf8
            key = Key(key.bytes + repeatElement(UInt8(ascii: "0"), count: max(0, 10 - digits.count)) + digits)
        }
        guard tree.znode(key) == nil else { throw .nodeExists }
        guard parent.stat.lease == nil else { throw .noChildrenForEphemerals }
        guard !tree.isBuiltIn(parentKey) else { throw .badArguments }
        if node.isEphemeral, (try? tree.leases.checkMayOwnMore(session, change)) == nil { throw .quotaExceeded }
        var attributes = NodeAttributes(lifetime: node.isEphemeral ? nil : node.lifetime, change)
        attributes.acl = node.acl
        try store(key, value: node.value, lease: node.isEphemeral ? session : nil, attributes, change)
        return key
    }

    private mutating func store(
        _ key: Key, value: [UInt8]?, lease: LeaseID?, _ attributes: NodeAttributes, _ change: ChangeContext
    ) throws(ZooKeeperError) {
        try checkUnguarded(key)
        do {
            try tree.store(key, value: value, lease: lease, attributes, settings, change)
        } catch {
            throw error.code == .overQuota ? .overQuota : error.code == .noSpace ? .quotaExceeded : .badArguments
        }
    }

    /// The built-in nodes have no attributes to change.
    private func attributes(of key: Key) throws(ZooKeeperError) -> NodeAttributes {
        guard let record = (key.isRoot ? tree.rootRecord : nil) ?? tree.nodes.record(key.bytes) else {
            throw .badArguments
        }
        return NodeAttributes(of: record)
    }

    private func check(_ expected: Int32, is actual: Int32) throws(ZooKeeperError) {
        guard expected == -1 || expected == actual else { throw .badVersion }
    }

    /// ZooKeeper's protocol has no place for a fencing token.
    private func checkUnguarded(_ key: Key) throws(ZooKeeperError) {
        guard guards.locks(guarding: key, andBelow: false).isEmpty else { throw .noAuth }
        if hasHeldKeys, moveTable.holding.contains(where: { $0.contains(key) }) { throw .noAuth }
    }

    /// Returns the node whose ACL governs a write to `target`.
    private func writableZNode(
        _ key: Key, needing permission: ACL.Permissions, toWrite target: Key, as caller: ZNodeCaller
    )
        throws(ZooKeeperError) -> ZNode
    {
        guard allows(caller, .write, on: target) else { throw .noAuth }
        guard let node = tree.znode(key) else { throw .noNode }
        guard grants(node.acl, permission, on: target, to: caller) else { throw .noAuth }
        return node
    }
}
