import ConcordModel
import ConcordState

/// A reference model of sessions, znodes and lifetimes: a dictionary that is scanned for every decision.
struct NaiveZNodes {
    struct Entry {
        var node: ZNode
        var lifetime: NodeLifetime?
        /// Times are recorded once a ZooKeeper client has written the node or it has been given a lifetime.
        var hasTimes = false
        var childrenCreated: UInt64 = 0
        /// The cluster clock at the last write of the value, and at the last removal of a child.
        var writtenAt: UInt64 = 0
        var childRemovedAt: UInt64?

        var deadline: UInt64? {
            guard let lifetime, node.stat.childrenCount == 0 else { return nil }
            let start = lifetime.kind == .ttl ? max(writtenAt, childRemovedAt ?? 0) : childRemovedAt
            return start.map { lifetime.milliseconds == 0 ? 0 : $0 + lifetime.milliseconds }
        }
    }

    struct Change: Equatable {
        var revision: UInt64
        var key: Key
        /// `nil` if only the ACL changed.
        var kind: ZNodeChange.Kind?
        var cause: EventCause
    }

    var revision: UInt64 = 0
    var clock: UInt64 = 0
    var wallMilliseconds: UInt64 = 0
    var nodes: [Key: Entry] = [.root: Entry(node: ZNode(value: [], stat: ZNodeStat(), acl: .open))]
    /// The current attachment number of each live session.
    var sessions: [LeaseID: UInt64] = [:]
    /// The changes that the last command made.
    var changes: [Change] = []

    init() {
        // ZooKeeper counts the built-in `/zookeeper` as a child that was never created.
        (nodes[.root]!.node.stat.childVersion, nodes[.root]!.node.stat.childrenCount) = (-1, 1)
    }

    /// Returns the results of a session's requests, an empty array for other operations, or `nil` for a refusal.
    mutating func apply(_ operation: Operation) -> [ZNodeResult]? {
        changes = []
        var next = self
        guard let results = next.perform(operation) else { return nil }
        self = next
        commit()
        removeNodes(dueAt: 0)
        commit()
        return results
    }

    private mutating func commit() { revision = max(revision, changes.last?.revision ?? 0) }

    private mutating func perform(_ operation: Operation) -> [ZNodeResult]? {
        switch operation {
        case .zooKeeper(.openSession):
            revision += 1
            sessions[LeaseID(revision)] = 1
        case .zooKeeper(.resumeSession(let session, _)):
            guard let number = sessions[session] else { return nil }
            sessions[session] = number + 1
        case .zooKeeper(.closeSession(let attachment)):
            guard sessions[attachment.session] == attachment.number else { return nil }
            end(attachment.session, .leaseRevoked)
        case .zooKeeper(.write(let write)):
            guard sessions[write.attachment.session] == write.attachment.number else { return nil }
            return write.requests.map { perform($0, of: write) }
        case .lease(.expire(let leases)): end(leases[0], .leaseExpired)
        case .expireNodes: removeNodes(dueAt: clock)
        case .put(let put): return self.put(put) ? [] : nil
        case .delete(let delete):
            let below = nodes.keys.filter { $0.isBelow(delete.key) }
            guard nodes[delete.key] != nil, delete.recursive || below.isEmpty else { return nil }
            for key in below.sorted(by: >) + [delete.key] { remove(key, .client) }
        case .transaction(let transaction):
            for case .write(let step, _) in transaction.success {
                guard perform(step) != nil else { return nil }
            }
        default: preconditionFailure("the model does not know this operation")
        }
        return []
    }

    private mutating func end(_ session: LeaseID, _ cause: EventCause) {
        for (key, entry) in nodes where entry.node.stat.lease == session { remove(key, cause) }
        sessions[session] = nil
        revision += 1
    }

    private mutating func removeNodes(dueAt time: UInt64) {
        while let (key, entry) = nodes.first(where: { $1.deadline ?? .max <= time }) {
            remove(key, entry.lifetime?.kind == .ttl ? .ttl : .container)
        }
    }

    private mutating func put(_ put: PutOperation) -> Bool {
        var lease: LeaseID?
        if case .lease(let id) = put.owner { lease = id }
        if let lease, sessions[lease] == nil { return false }
        if let stat = nodes[put.key]?.node.stat {
            if let old = stat.lease, put.owner == .unspecified || old.rawValue > lease?.rawValue ?? .max {
                return false
            }
            if lease != nil, stat.childrenCount > 0 { return false }
            if put.owner.lifetime != nil { nodes[put.key]!.hasTimes = true }
            write(put.key, put.value)
        } else {
            let parent = put.key.parent!
            if nodes[parent] == nil {
                guard put.createsParents, self.put(PutOperation(key: parent, value: nil, createsParents: true))
                else { return false }
            }
            guard nodes[parent]?.node.stat.lease == nil else { return false }
            insert(put.key, put.value, hasTimes: put.owner.lifetime != nil)
        }
        if put.owner != .unspecified {
            (nodes[put.key]!.node.stat.lease, nodes[put.key]!.lifetime) = (lease, put.owner.lifetime)
        }
        return true
    }

    // MARK: ZooKeeper's steps

    private mutating func perform(_ steps: [ZNodeStep], of write: SessionWrite) -> ZNodeResult {
        var (next, done) = (self, [ZNodeResult.Step]())
        for step in steps {
            do {
                let key = try next.perform(step, of: write)
                done.append(ZNodeResult.Step(key: key, stat: next.nodes[key]?.node.stat ?? ZNodeStat()))
            } catch {
                return .failed(step: done.count, error)
            }
        }
        self = next
        commit()
        return .applied(done)
    }

    private mutating func perform(_ step: ZNodeStep, of session: SessionWrite) throws(ZooKeeperError) -> Key {
        func find(_ key: Key, _ permission: ACL.Permissions) throws(ZooKeeperError) -> Entry {
            guard let entry = nodes[key] else { throw .noNode }
            guard entry.node.acl.grants(anyOf: permission, to: session.identities) else { throw .noAuth }
            return entry
        }
        func compare(_ wanted: Int32, _ actual: Int32) throws(ZooKeeperError) {
            guard wanted == -1 || wanted == actual else { throw .badVersion }
        }
        switch step {
        case .create(let new):
            let parent = try find(new.key.parent!, .create)
            let digits = String(10_000_000_000 + parent.childrenCreated).utf8.dropFirst()
            let key = new.isSequential ? Key(new.key.bytes + digits) : new.key
            guard nodes[key] == nil else { throw .nodeExists }
            guard parent.node.stat.lease == nil else { throw .noChildrenForEphemerals }
            insert(key, new.value, hasTimes: true)
            var entry = nodes[key]!
            (entry.node.acl, entry.lifetime) = (new.acl, new.isEphemeral ? nil : new.lifetime)
            entry.node.stat.lease = new.isEphemeral ? session.attachment.session : nil
            nodes[key] = entry
            return key
        case .delete(let key, let version):
            _ = try find(key.parent!, .delete)
            guard let stat = nodes[key]?.node.stat else { throw .noNode }
            try compare(version, stat.version)
            guard stat.childrenCount == 0 else { throw .notEmpty }
            remove(key, .client)
            return key
        case .setValue(let key, let value, let version):
            try compare(version, try find(key, .write).node.stat.version)
            nodes[key]!.hasTimes = true
            write(key, value)
            return key
        case .setACL(let key, let acl, let version):
            try compare(version, try find(key, .admin).node.stat.aclVersion)
            (nodes[key]!.node.acl, nodes[key]!.hasTimes) = (acl, true)
            nodes[key]!.node.stat.aclVersion += 1
            record(key, nil, .client)
            return key
        case .check(let key, let version):
            try compare(version, try find(key, .read).node.stat.version)
            return key
        case .fail(let error): throw error
        case .failToCreate(let parent):
            _ = try find(parent, .create)
            throw .badArguments
        }
    }

    // MARK: Changes to the dictionary

    private mutating func insert(_ key: Key, _ value: [UInt8]?, hasTimes: Bool) {
        var stat = ZNodeStat()
        (stat.createRevision, stat.valueRevision, stat.childRevision) = (revision + 1, revision + 1, revision + 1)
        stat.valueCount = value?.count ?? 0
        if hasTimes { (stat.createdAt, stat.modifiedAt) = (wallMilliseconds, wallMilliseconds) }
        nodes[key] = Entry(
            node: ZNode(value: value?[...], stat: stat, acl: .open), hasTimes: hasTimes, writtenAt: clock)
        nodes[key.parent!]!.childrenCreated += 1
        countChild(of: key.parent!, by: 1)
        record(key, .created, .client)
    }

    private mutating func write(_ key: Key, _ value: [UInt8]?) {
        var entry = nodes[key]!
        (entry.node.value, entry.node.stat.valueCount, entry.writtenAt) = (value?[...], value?.count ?? 0, clock)
        (entry.node.stat.valueRevision, entry.node.stat.version) = (revision + 1, entry.node.stat.version + 1)
        if entry.hasTimes { entry.node.stat.modifiedAt = wallMilliseconds }
        nodes[key] = entry
        record(key, .valueChanged, .client)
    }

    private mutating func remove(_ key: Key, _ cause: EventCause) {
        nodes[key] = nil
        nodes[key.parent!]!.childRemovedAt = clock
        countChild(of: key.parent!, by: -1)
        record(key, .deleted, cause)
    }

    private mutating func countChild(of parent: Key, by step: Int) {
        var stat = nodes[parent]!.node.stat
        (stat.childrenCount, stat.childRevision) = (UInt64(Int(stat.childrenCount) + step), revision + 1)
        stat.childVersion += 1
        nodes[parent]!.node.stat = stat
    }

    private mutating func record(_ key: Key, _ kind: ZNodeChange.Kind?, _ cause: EventCause) {
        changes.append(Change(revision: revision + 1, key: key, kind: kind, cause: cause))
    }
}
