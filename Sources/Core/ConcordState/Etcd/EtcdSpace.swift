import ConcordBytes
import ConcordModel

/// What the state keeps for etcd's clients besides their keys and leases. While it has its initial values, it is
/// neither hashed nor stored.
struct EtcdSpace: Equatable, Sendable {
    /// The revision of the last Compact. It starts below 0, as in etcd.
    var compacted: Int64 = -1
    /// One more than the revision of the last etcd event that has left the history.
    var evicted: UInt64 = 0
    /// The `LeaseID`s that have been used, counted from `LeaseID.firstOfEtcd`.
    var leasesGranted: UInt64 = 0
    var isImporting = false
    /// The members in whose name a client has raised NOSPACE, in ascending order.
    var alarms: [UInt64] = []

    /// The oldest revision that a read may name, and at which a watch may start.
    var floor: Int64 { evicted == 0 ? compacted : max(compacted, Int64(evicted)) }

    /// This is asked for after every entry.
    @inline(__always) var digest: UInt128 {
        compacted == -1 && evicted == 0 && leasesGranted == 0 && !isImporting && alarms.isEmpty ? 0 : hashed
    }

    private var hashed: UInt128 {
        var stream = SipHashStream()
        stream.add(StateHash.etcdTag | (isImporting ? 1 << 8 : 0))
        stream.add(UInt64(bitPattern: compacted))
        stream.add(evicted)
        stream.add(leasesGranted)
        for member in alarms { stream.add(member) }
        return stream.finish()
    }
}

extension EtcdSpace: StateRecord {
    var rehashed: RehashedRecord { (digest, 0) }

    func encode(into writer: inout ByteWriter) {
        writer.write(StateImage.Kind.etcd.rawValue)
        writer.write(UInt64(compacted + 1))
        writer.write(evicted)
        writer.write(leasesGranted)
        writer.write(isImporting)
        writer.write(UInt32(alarms.count))
        for member in alarms { writer.write(member) }
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(
            compacted: Int64(try reader.readNumber()) - 1, evicted: try reader.readNumber(),
            leasesGranted: try reader.readNumber(), isImporting: try reader.readBool())
        for _ in 0..<(try reader.readCount(limit: EtcdLimits.alarmsMax, bytesEach: 8)) {
            alarms.append(try reader.readUInt64())
        }
        guard zip(alarms, alarms.dropFirst()).allSatisfy(<) else { throw .invalid }
        guard self != EtcdSpace(), leasesGranted < LeaseID.firstOfEtcd.rawValue else { throw .invalid }
    }
}

/// Finds a lease by the id that its client knows. Derived, so neither hashed nor serialized.
struct EtcdLeaseName: IndexedRecord {
    let key: [UInt8]
    let lease: LeaseID

    var keyBytes: [UInt8] { key }
    var keyCount: Int { key.count }

    static func key(_ id: Int64) -> [UInt8] { UInt64.recordKey(UInt64(bitPattern: id)) }
}

extension Body {
    @inline(__always) var isEtcd: Bool { bytes.first == Key.etcdMark }

    /// The stored value of a leased key starts with the id that the client knows, because the history outlives a lease.
    init(etcdKey stored: [UInt8], value: SharedBytes, lease: (id: Int64, own: LeaseID)?) {
        let bytes = [UInt8](atMost: stored.count + value.range.count + (lease == nil ? 0 : 16)) {
            $0.writeRaw(stored)
            if let lease { $0.writeRaw(EtcdLeaseName.key(lease.id)) }
            $0.writeRaw(value.storage, in: value.range)
        }
        self.init(consume bytes, keyCount: stored.count, hasValue: true, lease: lease?.own, attributes: nil)
    }

    /// Whether this is a body that `init(etcdKey:value:lease:)` makes.
    var isValidForEtcd: Bool {
        keyCount > 1 && hasValue && !hasAttributes && lease.map { $0.isEtcd && valueCount >= 8 } ?? true
    }

    func keyValue(created: UInt64, modified: UInt64, version: UInt64) -> EtcdKeyValue {
        let id = hasLease ? Int64(bitPattern: LeaseID(recordKey: bytes[keyCount...]).rawValue) : 0
        return EtcdKeyValue(
            storage: bytes, keyEnd: keyCount, value: valueRange.dropFirst(hasLease ? 8 : 0), created: created,
            modified: modified, version: version, lease: id)
    }
}

extension NodeRecord {
    var keyValue: EtcdKeyValue { body.keyValue(created: createRevision, modified: modifyRevision, version: version) }
}

extension RetainedEvent {
    var replacedKeyValue: EtcdKeyValue? {
        before?.keyValue(
            created: createRevision, modified: previousRevision, version: isDeletion ? version : version - 1)
    }
}

extension StateMachine {
    /// The revision as etcd's clients see it. An empty etcd is at 1, and Kubernetes rejects 0.
    package var etcdRevision: UInt64 { max(revision.rawValue, 1) }
    package var etcdFloor: Int64 { tree.etcd.floor }
    /// Every etcd event from this revision on is in the history, even if a client has compacted it.
    package var etcdEventsStart: UInt64 { tree.etcd.evicted }
    package var etcdAlarms: [UInt64] { tree.etcd.alarms }
    package var isImportingEtcd: Bool { tree.etcd.isImporting }
    package var etcdKeysCount: UInt64 { tree.etcdKeysCount }
    package var nodesDigest: UInt128 { tree.digest }
}
