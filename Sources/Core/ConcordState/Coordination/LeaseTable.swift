import ConcordBytes
package import ConcordModel

/// The replicated state of a lease.
struct LeaseRecord: IndexedRecord {
    /// The big-endian lease id, so that leases sort in grant order.
    let key: [UInt8]
    var ttlMilliseconds: UInt64
    /// False after an eviction, and after a restore from backup, when its owner's view may no longer be valid.
    var isRenewable = true
    /// The revision of the last change to anything the lease owns; initially the revision of its grant.
    var changeRevision: UInt64
    /// When the lease may end, on the cluster clock. No renewal is answered that this does not cover. With 0 there is no
    /// such time, and each leader allows the full TTL.
    var deadline: UInt64 = 0
    /// The id of the token that was granted the lease; empty if there was none.
    var owner: [UInt8] = []
    /// Describes the owner to people; may be empty.
    var process: [UInt8] = []
    /// For a ZooKeeper session, the digest of its password and the number of its latest attachment.
    var passwordDigest: [UInt8] = []
    var attachment: UInt64 = 0
    /// For a ZooKeeper session, the `Principal` of the latest token that has written in it; empty if none has.
    var writer: [UInt8] = []
    /// The id that etcd's clients know; 0 for other leases.
    var etcdID: Int64 = 0
    /// The number of owned nodes, service instances and lock claims. Derived, so neither hashed nor serialized.
    var ownedCount: UInt64 = 0
    var digest: UInt128 = 0

    var keyBytes: [UInt8] { key }
    var keyCount: Int { key.count }
    var id: LeaseID { LeaseID(recordKey: key[...]) }
}

/// The numbers that the leader needs to renew or expire a lease.
package struct LeaseTerms: Sendable {
    package var ttlMilliseconds: UInt64
    package var isRenewable: Bool
    package var changeRevision: Revision
    package var ownedCount: Int
    /// See `LeaseRecord.deadline`.
    package var deadline: UInt64 = 0

    /// Whether the state already keeps the promise that a renewal at this time of the cluster clock makes.
    package func coversRenewal(at clock: UInt64) -> Bool {
        guard ttlMilliseconds > ModelLimits.shortLeaseMillisecondsMax else { return deadline == 0 }
        return deadline >= clock + LeaseOperation.lifetime(ofTTL: ttlMilliseconds)
    }
}

/// An index entry from a lease to a node or lock claim it owns. Derived, so neither hashed nor serialized.
struct OwnedRecord: IndexedRecord {
    /// The lease id, the kind and the path, concatenated.
    let key: [UInt8]
    /// For a lock claim, 0 if the lock is held, and otherwise the revision at which the claim was queued.
    var position: UInt64 = 0

    var keyBytes: [UInt8] { key }
    var keyCount: Int { key.count }
    var path: Key { Key(Array(key[LeaseTable.pathOffset...])) }
}

/// The live leases and an index of the nodes and lock claims they own.
struct LeaseTable: Sendable {
    enum Kind: UInt8 {
        case node = 1
        case claim = 2
    }

    static let pathOffset = 9

    private(set) var records = OrderedIndex<LeaseRecord>()
    /// The owned nodes of the tree, without hidden ones. Derived, so neither hashed nor serialized.
    private(set) var ephemeralsCount = 0
    private(set) var owned = OrderedIndex<OwnedRecord>()
    @Indirect private(set) var etcdNames = OrderedIndex<EtcdLeaseName>()
    private(set) var digest: UInt128 = 0
    private var processBytes: UInt64 = 0
    /// ZooKeeper's sessions among the records.
    private(set) var sessionsCount: UInt64 = 0

    /// The bytes this table counts towards `stateBytesMax`.
    var bytes: UInt64 { records.count * StateLimits.leaseBytes + processBytes }

    var level: PoolLevel {
        PoolLevel(pool: .leases, used: records.count - etcdNames.count, limit: StateLimits.leasesMax)
    }

    func record(_ lease: LeaseID) -> LeaseRecord? { records.record(lease.recordKey) }

    /// Unlike `record`, this copies none of the record's arrays.
    borrowing func terms(_ lease: LeaseID) -> LeaseTerms? {
        guard let location = records.find(lease.recordKey) else { return nil }
        return records.read(location) {
            LeaseTerms(
                ttlMilliseconds: $0.ttlMilliseconds, isRenewable: $0.isRenewable,
                changeRevision: Revision($0.changeRevision), ownedCount: Int($0.ownedCount), deadline: $0.deadline)
        }
    }

    /// The id of the token that was granted a lease; empty if there was none, or if the lease is unknown.
    @inline(never) borrowing func owner(of lease: LeaseID) -> [UInt8] {
        guard let location = records.find(lease.recordKey) else { return [] }
        return records.read(location) { $0.owner }
    }

    func etcdLease(_ id: Int64) -> LeaseID? { id == 0 ? nil : etcdNames.record(EtcdLeaseName.key(id))?.lease }

    // MARK: Checks

    /// Validates and returns the lease that will own a node; `nil` for a persistent node.
    func owner(_ owner: NodeOwner, _ change: ChangeContext) throws(RefusalError) -> LeaseID? {
        guard case .lease(let lease) = owner else { return nil }
        try checkMayOwnMore(lease, change)
        return lease
    }

    /// Refuses unless the lease is renewable. An unknown id counts as expired unless it is beyond the current revision.
    @discardableResult
    func checkAlive(_ lease: LeaseID, _ change: ChangeContext) throws(RefusalError) -> LeaseTerms {
        guard let record = terms(lease), !lease.isEtcd else {
            throw RefusalError(lease.rawValue < change.revision ? .leaseExpired : .leaseNotFound)
        }
        guard record.isRenewable else { throw RefusalError(.leaseExpired) }
        return record
    }

    func checkMayOwnMore(_ lease: LeaseID, _ change: ChangeContext) throws(RefusalError) {
        if try checkAlive(lease, change).ownedCount >= StateLimits.ownedPerLeaseMax {
            throw RefusalError(.limitExceeded, number: StateLimits.ownedPerLeaseMax)
        }
    }

    // MARK: Leases

    /// Leaves a lease alone that has been evicted since, because the renewal has waited for that and is refused.
    mutating func prolong(_ lease: LeaseID, clock: UInt64) {
        update(lease) { record in
            guard record.isRenewable else { return }
            let needed = clock + LeaseOperation.lifetime(ofTTL: record.ttlMilliseconds)
            let isShort = record.ttlMilliseconds <= ModelLimits.shortLeaseMillisecondsMax
            record.deadline = isShort ? 0 : needed + ModelLimits.leaseDeadlineSlackMilliseconds
        }
    }

    mutating func restore(_ record: LeaseRecord) {
        var record = record
        record.digest = StateHash.digest(of: record)
        digest &+= record.digest
        processBytes += UInt64(record.process.count)
        if !record.passwordDigest.isEmpty { sessionsCount += 1 }
        records.insert(record)
        if record.etcdID != 0 {
            etcdNames.insert(EtcdLeaseName(key: EtcdLeaseName.key(record.etcdID), lease: record.id))
        }
    }

    /// Removes a lease, which must no longer own anything.
    mutating func remove(_ lease: LeaseID) {
        guard let record = records.remove(lease.recordKey) else { return }
        precondition(record.ownedCount == 0, "removed a lease that still owns nodes or claims")
        digest &-= record.digest
        processBytes -= UInt64(record.process.count)
        if !record.passwordDigest.isEmpty { sessionsCount -= 1 }
        if record.etcdID != 0 { etcdNames.remove(EtcdLeaseName.key(record.etcdID)) }
    }

    /// Marks all existing leases as non-renewable. Another cluster may have renewed them beyond their deadlines.
    mutating func endRenewals() {
        var cursor = records.start
        while let record = records.record(at: cursor) {
            records.advance(&cursor)
            update(record.id) { record in
                record.isRenewable = false
                record.deadline = 0
                guard record.ttlMilliseconds == ConsulLimits.endlessMilliseconds else { return }
                record.ttlMilliseconds = ConsulLimits.restoredMilliseconds
            }
        }
    }

    /// Records that something the lease owns changed at `revision`.
    mutating func touch(_ lease: LeaseID, revision: UInt64) {
        update(lease) { $0.changeRevision = revision }
    }

    mutating func update(_ lease: LeaseID, _ change: (inout LeaseRecord) -> Void) {
        guard let location = records.find(lease.recordKey) else { return }
        let (old, new) = records.update(location) { record in
            let old = record.digest
            change(&record)
            record.digest = StateHash.digest(of: record)
            return (old, record.digest)
        }
        digest = digest &- old &+ new
    }

    // MARK: Ownership

    private static func key(_ lease: LeaseID, _ kind: Kind, _ path: Key) -> [UInt8] {
        [UInt8](atMost: pathOffset + path.count) {
            $0.write(lease.rawValue.byteSwapped)
            $0.write(kind.rawValue)
            $0.writeRaw(path.storage, in: 0..<path.count)
        }
    }

    mutating func attach(_ kind: Kind, _ path: Key, to lease: LeaseID, position: UInt64 = 0, revision: UInt64) {
        link(kind, path, to: lease, position: position)
        update(lease) { record in
            record.ownedCount += 1
            record.changeRevision = revision
        }
    }

    mutating func detach(_ kind: Kind, _ path: Key, from lease: LeaseID, revision: UInt64) {
        guard owned.remove(LeaseTable.key(lease, kind, path)) != nil else {
            preconditionFailure("detached a path from a lease that does not own it")
        }
        if LeaseTable.isEphemeral(kind, path) { ephemeralsCount -= 1 }
        update(lease) { record in
            record.ownedCount -= 1
            record.changeRevision = revision
        }
    }

    /// Updates ownership when a node is overwritten, moving it from its old lease (if any) to `lease` (if any).
    mutating func moveNode(_ body: Body, to lease: LeaseID?, revision: UInt64) {
        if let old = body.lease {
            guard old != lease else { return touch(old, revision: revision) }
            detach(.node, body.key, from: old, revision: revision)
        }
        if let lease { attach(.node, body.key, to: lease, revision: revision) }
    }

    /// Adds an ownership entry. While an image is loaded, the lease itself need not exist yet.
    mutating func link(_ kind: Kind, _ path: Key, to lease: LeaseID, position: UInt64 = 0) {
        owned.insert(OwnedRecord(key: LeaseTable.key(lease, kind, path), position: position))
        if LeaseTable.isEphemeral(kind, path) { ephemeralsCount += 1 }
    }

    private static func isEphemeral(_ kind: Kind, _ path: Key) -> Bool {
        kind == .node && !path.isRoot && path.storage[0] == Key.separator
    }

    /// Computes each lease's `ownedCount` after loading an image. Returns false if an entry refers to a missing lease.
    mutating func countLinks() -> Bool {
        var cursor = owned.start
        while let record = owned.record(at: cursor) {
            owned.advance(&cursor)
            guard let location = records.find(Array(record.key[..<8])) else { return false }
            records.update(location) { $0.ownedCount += 1 }
        }
        return true
    }

    /// Returns 0 if the lease holds the lock, its queue position if it is waiting, and `nil` if it has no claim.
    func claim(_ lease: LeaseID, on lock: Key) -> UInt64? {
        owned.record(LeaseTable.key(lease, .claim, lock))?.position
    }

    mutating func setPosition(_ lease: LeaseID, on lock: Key, to position: UInt64) {
        guard let location = owned.find(LeaseTable.key(lease, .claim, lock)) else {
            preconditionFailure("moved a lock claim that does not exist")
        }
        owned.update(location) { $0.position = position }
    }

    /// Returns the first `limit` paths of the given kind that a lease owns, in key order.
    func paths(of lease: LeaseID, _ kind: Kind, limit: Int = .max) -> [OwnedRecord] {
        let prefix = lease.recordKey + [kind.rawValue]
        var found: [OwnedRecord] = []
        var cursor = owned.seek(prefix)
        while found.count < limit, let record = owned.record(at: cursor), record.key.starts(with: prefix) {
            found.append(record)
            owned.advance(&cursor)
        }
        return found
    }
}

extension Tree {
    /// Creates a lease and returns its id, which is the revision of the grant.
    mutating func grantLease(
        ttlMilliseconds: UInt64, atMost longest: UInt64 = ModelLimits.leaseTTLMillisecondsMax, owner: [UInt8],
        process: [UInt8] = [], passwordDigest: [UInt8] = [], ignoresQuota: Bool = false,
        _ settings: ReplicatedSettings, _ change: ChangeContext
    ) throws(RefusalError) -> LeaseID {
        let range = settings[.leaseTTLMillisecondsMin]...longest
        guard range.contains(ttlMilliseconds) else {
            throw RefusalError(.invalidRequest, number: ttlMilliseconds, setting: .leaseTTLMillisecondsMin)
        }
        try charges.check(in: leases.level, change.sender)
        if !ignoresQuota {
            try change.checkStateSize(added: StateLimits.leaseBytes + UInt64(process.count), reserve: .whole, settings)
        }
        let lease = LeaseID(change.revision)
        let key = lease.recordKey
        charges.charge(.leases, key, to: change.sender.account)
        leases.restore(
            LeaseRecord(
                key: key, ttlMilliseconds: ttlMilliseconds, changeRevision: change.revision,
                deadline: change.deadline(ofNewLease: ttlMilliseconds), owner: owner, process: process,
                passwordDigest: passwordDigest, attachment: passwordDigest.isEmpty ? 0 : 1))
        return lease
    }
}

extension LeaseID {
    /// The id as big-endian bytes.
    var recordKey: [UInt8] { UInt64.recordKey(rawValue) }

    init(recordKey: ArraySlice<UInt8>) {
        self.init(recordKey.prefix(8).reduce(0) { $0 << 8 | UInt64($1) })
    }
}

extension UInt64 {
    /// Encodes a number as big-endian bytes, so that keys sort numerically.
    static func recordKey(_ number: UInt64) -> [UInt8] {
        func byte(_ shift: UInt64) -> UInt8 { UInt8(truncatingIfNeeded: number >> shift) }
        return [byte(56), byte(48), byte(40), byte(32), byte(24), byte(16), byte(8), byte(0)]
    }
}

extension ChangeContext {
    func deadline(ofNewLease ttlMilliseconds: UInt64) -> UInt64 {
        guard featureLevel >= ModelLimits.leaseDeadlinesFeatureLevel else { return 0 }
        return clock + LeaseOperation.lifetime(ofTTL: ttlMilliseconds)
    }
}
