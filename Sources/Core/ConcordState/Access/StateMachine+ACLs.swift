package import ConcordModel

// With access control, ZooKeeper's ACLs also bind the HTTP API. Its callers are anyone and their token, and the admin right
// on a path passes every ACL there.

extension Identity {
    func passes(_ acl: ACL, _ permission: ACL.Permissions, on key: Key) -> Bool {
        acl == .open || allows(.kv, .admin, key)
            || acl.grants(anyOf: permission, to: tokenID.map { [ACLIdentity(token: $0)] } ?? [])
    }
}

extension Identity? {
    /// A caller whose claim is false passes no ACL.
    package func mayRead(_ key: Key, under acls: [ACL]) -> Bool {
        acls.allSatisfy { self?.passes($0, .read, on: key) == true }
    }
}

// MARK: - Reads

extension StateMachine {
    /// Whether anything here needs to be checked.
    @inline(__always) package var enforcesACLs: Bool { tree.hasACLs && isAccessEnabled }

    /// Returns whether a caller may see the value that a revision has written.
    /// - Parameter caller: `nil` if its claim is false.
    package func showsValue(of key: Key, writtenAt revision: Revision, to caller: Identity?) -> Bool {
        guard tree.hasACLs, key.storage.first == Key.separator, caller?.allows(.kv, .admin, key) != true else {
            return true
        }
        guard let acls = tree.readingACLs(of: key, writtenAt: revision.rawValue) else { return false }
        return caller.mayRead(key, under: acls)
    }

    /// Takes from nodes of this state the values that the caller may not read.
    package func hideValues(of nodes: inout [Node], from caller: Identity?) {
        guard tree.hasACLs else { return }
        for index in nodes.indices { hideValue(of: &nodes[index], from: caller) }
    }

    private func hideValue(of node: inout Node, from caller: Identity?) {
        if !showsValue(of: node.key, writtenAt: node.modifyRevision, to: caller) { node.hideValue() }
    }

    /// Takes from an answer of this state the values that the caller may not read.
    /// - Returns: the denial, if the answer is one node whose value is hidden.
    package func hideValues(in answer: inout QueryResult, to query: Query, from caller: Identity?) -> AccessDenial? {
        switch (answer, query) {
        case (.node(let node), _):
            guard !showsValue(of: node.key, writtenAt: node.modifyRevision, to: caller) else { break }
            return caller?.denial(lacking: Right(.kv, .admin, node.key)) ?? .unauthenticated
        case (.page(var page), .list(let listing)) where listing.detail == .values:
            hideValues(of: &page.nodes, from: caller)
            answer = .page(page)
        case (.history(var page), _):
            for (index, event) in page.events.enumerated() where !caller.mayRead(event.key, under: event.acls) {
                page.events[index].hideValue()
            }
            answer = .history(page)
        case (.undo(.keys(var page)), .undo(.keys(let listing))) where listing.withValues:
            for (index, found) in page.keys.enumerated()
            where !showsValue(of: found.key, writtenAt: Revision(found.revision), to: caller) {
                page.keys[index].contents.value = nil
                page.keys[index].isValueHidden = true
            }
            answer = .undo(.keys(page))
        default: break
        }
        return nil
    }

    /// The same for the reads of a transaction, and for the node that a failed condition shows.
    @inline(never) func hideValues(in outcome: inout Outcome, of command: Command) {
        if outcome.replayed, case .applied(let results) = outcome.verdict,
            results.contains(where: { hidesCounter(in: $0, of: command, writtenAt: outcome.revision) })
        {
            outcome.verdict = .refused(Refusal(.forbidden, number: UInt64(ACL.Permissions.read.rawValue)))
        }
        switch (outcome.verdict, command.operation) {
        case (.refused(var refusal), _):
            guard var node = refusal.node else { return }
            hideValue(of: &node, from: caller(of: command))
            refusal.node = node
            outcome.verdict = .refused(refusal)
        case (.applied(var results), .transaction):
            let caller = caller(of: command)
            for (index, result) in results.enumerated() {
                if var node = result.node {
                    hideValue(of: &node, from: caller)
                    results[index].node = node
                } else if var nodes = result.nodes {
                    hideValues(of: &nodes, from: caller)
                    results[index].nodes = nodes
                }
            }
            outcome.verdict = .applied(results)
        case (.applied, _): return
        }
    }

    /// Another token can replay an increment, whose result is the node's value.
    private func hidesCounter(in result: OperationResult, of command: Command, writtenAt revision: Revision) -> Bool {
        var operation = command.operation
        if case .transaction(let transaction) = operation,
            case .write(let write, _) = result.step.flatMap(transaction.step)
        {
            operation = write
        }
        guard case .increment(let increment) = operation else { return false }
        let acls =
            tree.readingACLs(of: increment.key, writtenAt: revision.rawValue) ?? [tree.acl(of: increment.key) ?? .open]
        return !caller(of: command).mayRead(increment.key, under: acls)
    }

    private func caller(of command: Command) -> Identity? {
        accessTable.identify(Principal(bytes: command.principal), clock: clock)
    }
}

// MARK: - Writes

extension StateMachine {
    /// Returns what checks the writes of a command as they run, or `nil` if they need no check.
    @inline(__always) mutating func aclCheck(for command: Command) -> ACLCheck? {
        guard enforcesACLs, featureLevel >= StateLimits.narrowRightsFeatureLevel else { return nil }
        return identify(writer: Principal(bytes: command.principal), clock: clock, asEtcd: false).map(ACLCheck.init)
    }

    /// Whether the ACLs let a caller delete a node by ending its lease.
    func aclsAllow(_ caller: Identity, toDelete key: Key) -> Bool {
        guard enforcesACLs, featureLevel >= StateLimits.narrowRightsFeatureLevel, key.storage.first == Key.separator,
            let parent = key.parent, let acl = tree.acl(of: parent)
        else { return true }
        return caller.passes(acl, .delete, on: parent)
    }

    @inline(never) mutating func checkACLs(of command: Command) throws(RefusalError) {
        try aclCheck(for: command)?.check(command.operation, in: tree, settings)
    }
}

/// Asks of a write the permissions that ZooKeeper asks of its counterpart.
struct ACLCheck {
    let caller: Identity

    /// Transactions and undos check each step when it runs.
    func check(_ operation: Operation, in tree: Tree, _ settings: ReplicatedSettings) throws(RefusalError) {
        switch operation {
        case .put(let put): try check(writing: put.key, mayEnd: put.owner != .unspecified, in: tree)
        case .createSequential(let create): try check(creatingBelow: create.parent, in: tree)
        case .increment(let increment):
            try require(.read, on: increment.key, in: tree)
            try check(writing: increment.key, mayEnd: false, in: tree)
        case .delete(let delete):
            try check(deleting: delete.key, in: tree)
            guard delete.recursive else { return }
            let count = min(delete.batch == 0 ? .max : UInt64(delete.batch), settings[.nodesChangedMax])
            try check(deleting: count, below: delete.key, in: tree)
        default: return
        }
    }

    /// A node that a transaction deletes and creates again keeps its ACL, so that counts as if it had stayed.
    /// - Parameter original: the tree before the transaction.
    func check(step operation: Operation, in tree: Tree, original: Tree, _ settings: ReplicatedSettings)
        throws(RefusalError)
    {
        try check(operation, in: tree, settings)
        let key: Key
        switch operation {
        case .put(let put): key = put.key
        case .increment(let increment): key = increment.key
        case .createSequential(let create):
            key = create.parent
            try require(.create, on: key, in: original)
        default: return
        }
        for created in sequence(first: key, next: \.parent).prefix(while: { tree.acl(of: $0) == nil }) {
            if original.acl(of: created) != nil {
                try require(.write, on: created, in: original)
            } else if let parent = created.parent {
                try require(.create, on: parent, in: original)
            }
        }
    }

    func check(_ step: UndoStep, in tree: Tree) throws(RefusalError) {
        guard step.key.storage.first == Key.separator else { return }
        if let contents = step.contents {
            try check(writing: step.key, mayEnd: contents.lifetime != nil, in: tree)
            if step.nextSequence > 0 { try require(.create, on: step.key, in: tree) }
        } else if step.action == .delete {
            try check(deleting: step.key, in: tree)
        } else {
            try require(.create, on: step.key, in: tree)
        }
    }

    /// A comparison would give the value away bit by bit.
    func check(_ comparison: Transaction.Comparison, in tree: Tree) throws(RefusalError) {
        guard case .value = comparison.operand, !comparison.key.isRoot else { return }
        try require(.read, on: comparison.key, in: tree)
    }

    /// - Parameter mayEnd: whether the write sets a lease or a lifetime, which can delete the node.
    private func check(writing key: Key, mayEnd: Bool, in tree: Tree) throws(RefusalError) {
        guard let parent = key.parent else { return }
        guard tree.acl(of: key) != nil else { return try check(creatingBelow: parent, in: tree) }
        try require(.write, on: key, in: tree)
        if mayEnd { try require(.delete, on: parent, in: tree) }
    }

    private func check(creatingBelow parent: Key, in tree: Tree) throws(RefusalError) {
        let existing = sequence(first: parent, next: \.parent).first { tree.acl(of: $0) != nil }
        try require(.create, on: existing ?? .root, in: tree)
    }

    private func check(deleting key: Key, in tree: Tree) throws(RefusalError) {
        if let parent = key.parent { try require(.delete, on: parent, in: tree) }
    }

    /// Checks the nodes that a recursive delete takes first, so that a batch costs what it deletes.
    private func check(deleting count: UInt64, below key: Key, in tree: Tree) throws(RefusalError) {
        guard !caller.allows(.kv, .admin, key) else { return }
        let range = Tree.range(below: key)
        var upper = range.upper
        for _ in 0..<count {
            guard let last = tree.nodes.last(before: upper)?.body.key, last.bytes.starts(with: range.lower) else {
                return
            }
            try check(deleting: last, in: tree)
            upper = last.bytes
        }
    }

    private func require(_ permission: ACL.Permissions, on key: Key, in tree: Tree) throws(RefusalError) {
        guard let acl = tree.acl(of: key), !caller.passes(acl, permission, on: key) else { return }
        throw RefusalError(.forbidden, number: UInt64(permission.rawValue))
    }
}
