import ConcordBytes

/// A record's digest, computed without any cached digest, and the size that counts towards a step of a scrub.
typealias RehashedRecord = (digest: UInt128, bytes: Int)

/// A record of a replicated table, as `StateRecordCursor` sees it.
protocol StateRecord {
    var rehashed: RehashedRecord { get }
    /// The digest, computed afresh from everything that `encode` writes.
    var imageDigest: UInt128 { get }
    /// False for a record that loading an image rebuilds.
    var isInImage: Bool { get }
    func encode(into writer: inout ByteWriter)
}

extension StateRecord {
    var imageDigest: UInt128 { rehashed.digest }
    var isInImage: Bool { true }
}

extension NodeRecord: StateRecord {
    var rehashed: RehashedRecord { (StateHash.digest(of: self), body.bytes.count) }
    /// The root always exists and never changes.
    var isInImage: Bool { keyCount > 0 }
}

extension DirectoryRecord: StateRecord {
    var rehashed: RehashedRecord { (nodeExists ? StateHash.digest(of: self) : 0, key.count) }
    var isInImage: Bool { nodeExists }
}

extension RetainedEvent: StateRecord {
    var rehashed: RehashedRecord {
        (StateHash.recomputed(self), (after?.bytes.count ?? 0) + (before?.bytes.count ?? 0))
    }

    /// The buffer that a put wrote is hashed where the image has it: in the key's next event, or in its node.
    var imageDigest: UInt128 {
        guard let writtenDigest else { return StateHash.recomputed(self) }
        return StateHash.digest(of: self, after: writtenDigest, before: StateHash.replacedDigest(self))
    }
}

extension OriginRecord: StateRecord {
    var rehashed: RehashedRecord { (StateHash.digest(of: self), key.count) }
}

extension ClientRecord: StateRecord {
    var rehashed: RehashedRecord { (StateHash.digest(of: self), key.count) }
}

extension OutcomeRecord: StateRecord {
    var rehashed: RehashedRecord { (StateHash.digest(of: self), key.count + Int(outcome.stepResultsBytes)) }
}

extension LeaseRecord: StateRecord {
    var rehashed: RehashedRecord { (StateHash.digest(of: self), key.count) }
}

extension LockRecord: StateRecord {
    var rehashed: RehashedRecord { (StateHash.digest(of: self), Int(countedBytes)) }
}

extension LockWaiterRecord: StateRecord {
    var rehashed: RehashedRecord { (StateHash.digest(of: self), Int(countedBytes)) }
}

extension GuardRecord: StateRecord {
    var rehashed: RehashedRecord { (StateHash.digest(of: self), key.count) }
}

extension TopicRecord: StateRecord {
    var rehashed: RehashedRecord { (StateHash.digest(of: self), Int(countedBytes)) }
}

extension MessageRecord: StateRecord {
    var rehashed: RehashedRecord { (StateHash.digest(of: self), Int(countedBytes)) }
}

extension DeadlineRecord: StateRecord {
    var rehashed: RehashedRecord { (StateHash.digest(of: self), key.count) }
}
