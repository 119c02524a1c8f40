import ConcordModel

// Finds the ACLs that protect a node and its earlier values.

extension Body {
    var acl: ACL { attributes?.acl ?? .open }
}

extension ACL {
    fileprivate var restrictsReading: Bool { !grants(anyOf: .read, to: []) }
}

extension Tree {
    @inline(never) mutating func noteACL(of body: Body) {
        if !hasACLs, body.acl != .open { hasACLs = true }
    }

    /// Returns `nil` if there is no such node.
    func acl(of key: Key) -> ACL? {
        key.isRoot ? rootRecord?.body.acl ?? .open : nodes.record(key.bytes)?.body.acl
    }

    /// Returns the ACLs that keep some readers from a value. A node is often created open and closed afterwards, so the
    /// ACL that it had last counts beside the value's own. A later node at the same path does not count.
    /// - Parameter earlier: the number of an event of the key, after which this is the first node to be deleted.
    func readingACLs(of key: Key, own: ACL, createRevision: UInt64, after earlier: UInt64) -> [ACL] {
        let prefix = key.bytes + [0]
        var last = nodes.record(key.bytes).flatMap { $0.createRevision == createRevision ? $0.body.acl : nil }
        if let next = closedDeletions.record(at: closedDeletions.seek(prefix + UInt64.recordKey(earlier + 1))),
            next.key.dropLast(8) == prefix[...]
        {
            let number = IdempotencyTables.number(next.key, at: prefix.count)
            last = history.events.read(number) { $0.createRevision == createRevision ? $0.body.acl : last }
        }
        return (last == own ? [own] : [own, last ?? .open]).filter(\.restrictsReading)
    }

    /// The same for the value that a revision has written. Returns `nil` if the history has lost that value.
    func readingACLs(of key: Key, writtenAt revision: UInt64) -> [ACL]? {
        let node = nodes.record(key.bytes)
        if let node, node.modifyRevision == revision { return [node.body.acl].filter(\.restrictsReading) }
        var number = node?.lastEvent ?? tombstones.record(key.bytes)?.lastEvent ?? 0
        while history.events.contains(number) {
            let event = history.events[number]
            if event.previousRevision == revision, let own = event.before?.acl {
                return readingACLs(of: key, own: own, createRevision: event.createRevision, after: event.previousOfKey)
            }
            number = event.previousOfKey
        }
        return nil
    }

    /// Follows a deletion into the history, or out of it.
    @inline(never) mutating func noteDeletion(of body: Body, number: UInt64, isRetained: Bool) {
        guard body.acl.restrictsReading else { return }
        let key = body.key.bytes + [0] + UInt64.recordKey(number)
        if isRetained { closedDeletions.insert(OwnedRecord(key: key)) } else { closedDeletions.remove(key) }
    }
}
