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
    /// ACL that it had last counts beside the value's own.
    func readingACLs(of key: Key, own: ACL) -> [ACL] {
        let last = (nodes.record(key.bytes)?.body ?? tombstones.record(key.bytes)?.body)?.acl ?? own
        return (last == own ? [own] : [own, last]).filter(\.restrictsReading)
    }

    /// The same for the value that a revision has written. Returns `nil` if the history has lost that value.
    func readingACLs(of key: Key, writtenAt revision: UInt64) -> [ACL]? {
        let node = nodes.record(key.bytes)
        if let node, node.modifyRevision == revision { return [node.body.acl].filter(\.restrictsReading) }
        var number = node?.lastEvent ?? tombstones.record(key.bytes)?.lastEvent ?? 0
        while history.events.contains(number) {
            let own = history.events.read(number) { $0.previousRevision == revision ? $0.before?.acl : nil }
            if let own { return readingACLs(of: key, own: own) }
            number = history.events.read(number) { $0.previousOfKey }
        }
        return nil
    }
}
