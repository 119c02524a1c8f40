import ConcordModel

/// Why a command was refused. The key, node and lock holder are derived from the operation when the outcome is built.
struct RefusalError: Error, Equatable {
    let code: RefusalCode
    var number: UInt64?
    var setting: Setting?
    /// The pool that has no more room for the sender.
    var pool: SharedPool?
    /// For a guarded path, the lock whose token is missing. For a quota, its stored prefix.
    var lock: Key?

    init(_ code: RefusalCode, number: UInt64? = nil, setting: Setting? = nil, lock: Key? = nil) {
        self.code = code
        self.number = number
        self.setting = setting
        self.lock = lock
    }
}

/// The effect of a command on its target node.
struct NodeWriteResult {
    let status: OperationResult.Status
    /// The node after the write, or before a deletion.
    let node: NodeVersion?
    var number: Int64?
}

// MARK: - Put

extension Tree {
    /// Creates a node or replaces an existing node's value.
    ///
    /// The checks run in this order: key and value limits, the condition, the parent, and capacity.
    @inline(__always) mutating func put(_ put: PutOperation, _ settings: ReplicatedSettings, _ change: ChangeContext)
        throws(RefusalError)
        -> NodeWriteResult
    {
        let key = put.joined
        try checkKeyAndValue(key, valueCount: key.storage.count - key.count, settings)
        let location = nodes.find(key.storage, key.count)
        try checkCondition(put.condition, location)
        guard let location else { return NodeWriteResult(status: .created, node: try create(put, settings, change)) }
        guard case .unspecified = put.owner,
            let oldCount = nodes.read(location, { $0.body.isPlain ? $0.body.bytes.count : nil })
        else { return NodeWriteResult(status: .replaced, node: try replace(location, put, settings, change)) }
        try checkQuotas([NodeGrowth(key, from: oldCount, to: key.storage.count)], change)
        try checkCapacity(nodes: 0, bytesAdded: key.storage.count, bytesRemoved: oldCount, settings, change)
        return NodeWriteResult(
            status: .replaced, node: overwrite(location, with: Body(put, lease: nil, attributes: nil), change))
    }

    @inline(never) private mutating func replace(
        _ location: OrderedIndex<NodeRecord>.Location, _ put: PutOperation, _ settings: ReplicatedSettings,
        _ change: ChangeContext
    ) throws(RefusalError) -> NodeVersion {
        let old = nodes[location]
        let lease = try newOwner(of: old, put, change)
        let attributes = NodeAttributes.forReplacing(old, owner: put.owner, change)
        let body = Body(put, lease: lease, attributes: attributes)
        try checkWrite(
            of: put.joined, from: old.body.bytes.count, to: body.bytes.count, reserve: Reserve(body), settings, change)
        return replace(location, put.joined, with: body, attributes: attributes, change)
    }

    @inline(never) private mutating func create(
        _ put: PutOperation, _ settings: ReplicatedSettings, _ change: ChangeContext
    ) throws(RefusalError) -> NodeVersion {
        let missing = put.needsParent ? try missingParents(of: put.joined, create: put.createsParents) : []
        let lease = try leases.owner(put.owner, change)
        let attributes = NodeAttributes.forCreating(owner: put.owner, change)
        let body = Body(put, lease: lease, attributes: attributes)
        try checkCreation(of: put.joined, size: body.bytes.count, parents: missing, Reserve(body), settings, change)
        for parent in missing { create(parent, value: nil, isCounted: true, change) }
        return create(put.joined, with: body, attributes: attributes, isCounted: put.needsParent, change)
    }

    /// Returns the lease that owns a node after an overwrite.
    ///
    /// Overwriting an ephemeral node requires an explicit owner. Otherwise a restarted process would lose its new value
    /// when its old lease expires. Moving a node to an older lease requires a revision condition, so that a delayed
    /// request from a dead process cannot take it back.
    private func newOwner(
        of node: NodeRecord, _ put: PutOperation, _ change: ChangeContext
    ) throws(RefusalError) -> LeaseID? {
        let present = node.body.lease
        if let present {
            if put.owner == .unspecified { throw RefusalError(.ownerNotSpecified, number: present.rawValue) }
            if put.owner == .lease(present) {
                // Released levels let a restored lease overwrite its own nodes.
                if change.featureLevel >= ModelLimits.holdersFeatureLevel { try leases.checkAlive(present, change) }
                return present
            }
        }
        guard let lease = try leases.owner(put.owner, change) else { return nil }
        if let present, lease.rawValue < present.rawValue {
            guard case .modifiedAt = put.condition else {
                throw RefusalError(.ownedByNewerLease, number: present.rawValue)
            }
        }
        if childCounters(of: node).childrenCount > 0 { throw RefusalError(.notEmpty) }
        return lease
    }

    /// Returns the missing ancestors of a key, topmost first.
    private func missingParents(of key: Key, create: Bool) throws(RefusalError) -> [Key] {
        guard let parentCount = Tree.parentCount(of: key.storage, key.count) else {
            throw RefusalError(.invalidRequest)
        }
        if let parent = nodes.find(key.storage, parentCount) {
            try checkMayHaveChildren(parent)
            return []
        }
        guard create else { throw RefusalError(.parentNotFound) }
        return try missing(Key(Array(key.bytes[..<parentCount])))
    }

    /// Returns those of `key` and its ancestors that do not exist, topmost first.
    private func missing(_ key: Key) throws(RefusalError) -> [Key] {
        var missing: [Key] = []
        var count = key.bytes.count
        while true {
            if let ancestor = nodes.find(key.bytes, count) {
                try checkMayHaveChildren(ancestor)
                return missing.reversed()
            }
            missing.append(Key(Array(key.bytes[..<count])))
            guard let parentCount = Tree.parentCount(of: key.bytes, count) else { throw RefusalError(.invalidRequest) }
            count = parentCount
        }
    }

    /// Refuses children under an ephemeral node, since its expiry would have to delete nodes it does not own.
    private func checkMayHaveChildren(_ location: OrderedIndex<NodeRecord>.Location) throws(RefusalError) {
        if nodes[location].body.hasLease { throw RefusalError(.parentIsEphemeral) }
    }
}

// MARK: - Sequential names

extension Tree {
    /// Creates a child whose name ends in the parent's next sequence number, starting at 1 and skipping names that
    /// already exist. Numbers never wrap while the parent exists: once the counter or the width is exhausted, the
    /// operation is refused.
    mutating func createSequential(
        _ create: CreateSequentialOperation, _ settings: ReplicatedSettings, _ change: ChangeContext
    ) throws(RefusalError) -> NodeWriteResult {
        guard (1...20).contains(create.width), !create.prefix.contains(Key.separator) else {
            throw RefusalError(.invalidRequest)
        }
        try checkKeyAndValue(
            Tree.sequentialKey(create, number: 0), valueCount: create.value?.count ?? 0, settings)
        var missing: [Key] = []
        if let parent = nodes.find(create.parent.bytes) {
            try checkMayHaveChildren(parent)
        } else {
            guard create.createsParents else { throw RefusalError(.parentNotFound) }
            missing = try self.missing(create.parent)
        }
        let lease = try leases.owner(create.owner, change)
        let (number, key) = try nextSequential(create)
        let attributes = NodeAttributes.forCreating(owner: create.owner, change)
        let size = Body.size(key: key, value: create.value, lease: lease, attributes: attributes)
        let reserve = Reserve(bodyBytes: size, lease: lease, attributes)
        try checkCreation(of: key, size: size, parents: missing, reserve, settings, change)
        for parent in missing { self.create(parent, value: nil, isCounted: true, change) }
        let node = self.create(key, value: create.value, lease: lease, attributes: attributes, isCounted: true, change)
        setSequence(number, of: create.parent)
        return NodeWriteResult(status: .created, node: node, number: Int64(number))
    }

    func nextSequential(_ create: CreateSequentialOperation) throws(RefusalError) -> (number: UInt64, key: Key) {
        let last = directories.record(create.parent.bytes).map { $0.nodeExists ? $0.sequence : 0 } ?? 0
        var number = last
        for _ in 0..<StateLimits.sequentialTriesMax {
            guard number < UInt64(Int64.max) else { throw RefusalError(.limitExceeded, number: last) }
            number += 1
            guard String(number).utf8.count <= Int(create.width) else {
                throw RefusalError(.limitExceeded, number: last)
            }
            let key = Tree.sequentialKey(create, number: Int64(number))
            if !exists(key.bytes, key.bytes.count) { return (number, key) }
        }
        throw RefusalError(.conflict, number: number)
    }

    /// Returns the key of the sequential child with the given number.
    static func sequentialKey(_ create: CreateSequentialOperation, number: Int64) -> Key {
        let digits = Array(String(number).utf8)
        let zeros = Swift.max(0, Int(create.width) - digits.count)
        var bytes: [UInt8] = []
        bytes.reserveCapacity(create.parent.bytes.count + 1 + create.prefix.count + zeros + digits.count)
        bytes.append(contentsOf: create.parent.bytes)
        bytes.append(Key.separator)
        bytes.append(contentsOf: create.prefix)
        bytes.append(contentsOf: repeatElement(UInt8(ascii: "0"), count: zeros))
        bytes.append(contentsOf: digits)
        return Key(bytes)
    }
}

// MARK: - Counters

extension Tree {
    /// Adds to a node's decimal value. A missing node is created with the amount as its value.
    mutating func increment(
        _ increment: IncrementOperation, _ settings: ReplicatedSettings, _ change: ChangeContext
    ) throws(RefusalError) -> NodeWriteResult {
        try checkKeyAndValue(increment.key, valueCount: 0, settings)
        let location = nodes.find(increment.key.bytes)
        try checkCondition(increment.condition, location)
        guard let location else {
            _ = try missingParents(of: increment.key, create: false)
            let value = Array(String(increment.amount).utf8)
            try checkKeyAndValue(increment.key, valueCount: value.count, settings)
            try checkWrite(of: increment.key, from: nil, to: increment.key.count + value.count, settings, change)
            return NodeWriteResult(
                status: .created, node: create(increment.key, value: value, isCounted: true, change),
                number: increment.amount)
        }
        let body = nodes[location].body
        guard let value = body.value, let number = Tree.canonicalDecimal(value) else { throw RefusalError(.conflict) }
        let (sum, overflow) = number.addingReportingOverflow(increment.amount)
        if overflow { throw RefusalError(.conflict) }
        let digits = Array(String(sum).utf8)
        try checkKeyAndValue(increment.key, valueCount: digits.count, settings)
        let attributes = NodeAttributes.forReplacing(nodes[location], owner: .unspecified, change)
        let size = Body.size(key: increment.key, value: digits, lease: body.lease, attributes: attributes)
        try checkWrite(of: increment.key, from: body.bytes.count, to: size, settings, change)
        let node = replace(location, increment.key, value: digits, lease: body.lease, attributes: attributes, change)
        return NodeWriteResult(status: .replaced, node: node, number: sum)
    }

    /// Parses an `Int64` in canonical decimal form, with no plus sign and no leading zeros.
    static func canonicalDecimal(_ bytes: [UInt8]) -> Int64? {
        guard bytes.count <= 20, let text = String(validating: bytes, as: UTF8.self), let number = Int64(text),
            Array(String(number).utf8) == bytes
        else { return nil }
        return number
    }
}

// MARK: - Validation

extension Tree {
    /// Checks the size and depth limits of a key and value, and refuses writes to the root.
    @inline(__always)
    func checkKeyAndValue(_ key: Key, valueCount: Int, _ settings: ReplicatedSettings) throws(RefusalError) {
        if key.isRoot { throw RefusalError(.invalidRequest) }
        // The log format allows longer keys than `Body`, which stores the length in 16 bits.
        if UInt64(key.count) > settings[.keyBytesMax] {
            throw RefusalError(.tooLarge, number: settings[.keyBytesMax], setting: .keyBytesMax)
        }
        let levelsMax = settings[.keyLevelsMax]
        if key.count > levelsMax, key.bytes.count(where: { $0 == Key.separator }) > levelsMax {
            throw RefusalError(.limitExceeded, number: settings[.keyLevelsMax], setting: .keyLevelsMax)
        }
        if UInt64(valueCount) > settings[.valueBytesMax] {
            throw RefusalError(.tooLarge, number: settings[.valueBytesMax], setting: .valueBytesMax)
        }
    }

    @inline(__always)
    func checkCondition(_ condition: WriteCondition, _ location: OrderedIndex<NodeRecord>.Location?)
        throws(RefusalError)
    {
        switch condition {
        case .none: return
        case .exists: if location == nil { throw RefusalError(.revisionMismatch) }
        case .absent: if location != nil { throw RefusalError(.alreadyExists) }
        case .modifiedAt(let revisions):
            guard let location, revisions.contains(Revision(nodes.read(location) { $0.modifyRevision })) else {
                throw RefusalError(.revisionMismatch)
            }
        }
    }

    private func checkCreation(
        of key: Key, size: Int, parents: [Key], _ reserve: Reserve, _ settings: ReplicatedSettings,
        _ change: ChangeContext
    ) throws(RefusalError) {
        if UInt64(parents.count) + 1 > settings[.nodesChangedMax] {
            throw RefusalError(.limitExceeded, number: settings[.nodesChangedMax], setting: .nodesChangedMax)
        }
        try checkWrite(of: key, from: nil, to: size, parents: parents, reserve: reserve, settings, change)
    }
}
