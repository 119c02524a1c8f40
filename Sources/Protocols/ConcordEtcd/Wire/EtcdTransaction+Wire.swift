internal import ConcordBytes
internal import ConcordHTTP2
internal import ConcordModel

/// Reads the requests of the KV service, and refuses what etcd refuses before it looks at its keys.
struct KVRequestReader {
    /// Whether every read so far accepts this member's state as it is.
    private(set) var isSerializable = true
    private(set) var hasNested = false
    private var partsLeft = EtcdLimits.transactionPartsMax

    mutating func read(_ reader: ProtoReader) throws(GRPCStatus) -> EtcdRead {
        let fields = try ProtoFields(reader, as: .rangeRequest)
        var read = EtcdRead(try range(fields.bytes(1), end: fields.bytes(2)))
        guard let order: EtcdRead.Order = fields.choice(5), let target: EtcdRead.Target = fields.choice(6) else {
            throw .invalidSort
        }
        (read.limit, read.revision) = (fields.signed(3), fields.signed(4))
        (read.order, read.target) = (order, target)
        (read.isKeysOnly, read.isCountOnly) = (fields.bool(8), fields.bool(9))
        (read.modifiedMin, read.modifiedMax) = (fields.signed(10), fields.signed(11))
        (read.createdMin, read.createdMax) = (fields.signed(12), fields.signed(13))
        isSerializable = isSerializable && fields.bool(7)
        return read
    }

    func put(_ reader: ProtoReader) throws(GRPCStatus) -> EtcdTransaction.Step {
        let fields = try ProtoFields(reader, as: .putRequest)
        var put = try EtcdPut(checking: fields.bytes(1), fields.shared(2), lease: fields.signed(3))
        (put.returnsPrevious, put.keepsValue, put.keepsLease) = (fields.bool(4), fields.bool(5), fields.bool(6))
        guard !put.keepsValue || put.content.range.isEmpty else { throw .valueProvided }
        guard !put.keepsLease || put.lease == 0 else { throw .leaseProvided }
        return .put(put)
    }

    func delete(_ reader: ProtoReader) throws(GRPCStatus) -> EtcdTransaction.Step {
        let fields = try ProtoFields(reader, as: .deleteRequest)
        return .delete(try range(fields.bytes(1), end: fields.bytes(2)), returnsPrevious: fields.bool(3))
    }

    /// - Parameter stepsMax: bounds each list. A nested transaction has what its parent's longest list leaves.
    mutating func transaction(_ reader: ProtoReader, stepsMax: Int, depth: Int = 0) throws(GRPCStatus)
        -> EtcdTransaction
    {
        var reader = reader
        var lists: [[ProtoReader]] = [[], [], []]
        let wireTypes = MessageType.transactionRequest.wireTypes
        while let field = try reader.next(of: wireTypes) {
            lists[field.number - 1].appendToFew(reader.inner(field))
            partsLeft -= 1
            guard lists[field.number - 1].count <= stepsMax, partsLeft >= 0 else { throw .tooManyOperations }
        }
        let stepsLeft = stepsMax - lists.reduce(0) { max($0, $1.count) }
        var transaction = EtcdTransaction()
        for part in lists[0] { transaction.comparisons.appendToFew(try comparison(part)) }
        for part in lists[1] { transaction.success.appendToFew(try step(part, stepsMax: stepsLeft, depth: depth)) }
        for part in lists[2] { transaction.failure.appendToFew(try step(part, stepsMax: stepsLeft, depth: depth)) }
        return transaction
    }

    private mutating func step(_ reader: ProtoReader, stepsMax: Int, depth: Int) throws(GRPCStatus)
        -> EtcdTransaction.Step
    {
        guard let (number, request) = try reader.lastField(of: .requestStep) else { throw GRPCStatus(.keyNotFound) }
        switch number {
        case 1: return .read(try read(request))
        case 2: return try put(request)
        case 3: return try delete(request)
        default:
            guard depth < EtcdLimits.transactionDepthMax else { throw .tooManyOperations }
            hasNested = true
            return .nested(try transaction(request, stepsMax: stepsMax, depth: depth + 1))
        }
    }

    private func comparison(_ reader: ProtoReader) throws(GRPCStatus) -> EtcdComparison {
        let fields = try ProtoFields(reader, as: .comparison)
        let range = try range(fields.bytes(3), end: fields.bytes(64))
        guard let relation: EtcdComparison.Relation = fields.choice(1),
            let target: EtcdComparison.Target = fields.choice(2)
        else { throw GRPCStatus(.invalidArgument, "concord: a comparison has an unknown result or target") }
        // The operands follow each other like the targets, and one for another target counts as zero.
        guard target != .value else { return EtcdComparison(range, target, relation, value: fields.bytes(7)) }
        return EtcdComparison(range, target, relation, number: fields.signed(4 + Int(target.rawValue)))
    }

    private func range(_ key: [UInt8], end: [UInt8]) throws(GRPCStatus) -> EtcdRange {
        guard !key.isEmpty else { throw .emptyKey }
        return EtcdRange(key, end: end)
    }
}

extension ProtoReader {
    /// Returns the chosen member of a message that is a union of messages.
    func lastField(of type: MessageType) throws(GRPCStatus) -> (number: Int, ProtoReader)? {
        var (reader, last) = (self, Field?.none)
        while let field = try reader.next(of: type.wireTypes) { last = field }
        return last.map { ($0.number, inner($0)) }
    }
}

extension EtcdPut {
    init(checking key: [UInt8], _ value: SharedBytes, lease: Int64) throws(GRPCStatus) {
        guard !key.isEmpty else { throw .emptyKey }
        guard key.count <= EtcdLimits.keyBytesMax else {
            throw GRPCStatus(.invalidArgument, "concord: a key has at most \(EtcdLimits.keyBytesMax) bytes")
        }
        guard value.range.count <= EtcdLimits.valueBytesMax else { throw .requestTooLarge }
        self.init(key, content: value, lease: lease)
    }
}

extension EtcdTransaction {
    /// Whether a branch could put a key twice, or put a key that it deletes, by etcd's rules.
    var hasDuplicateKey: Bool {
        [success, failure].contains { steps in
            let isSimple = steps.count < 2 && !steps.contains { if case .nested = $0 { true } else { false } }
            return !isSimple && (BranchWrites(steps) == nil || EtcdTransaction(then: steps).keepsDeletedKey)
        }
    }

    /// A delete without an end escapes etcd's check. A put that keeps a part of its key needs that key to exist.
    private var keepsDeletedKey: Bool {
        var deleted = EtcdRangeSet()
        forEachStep { if case .delete(let range, _) = $0, range.isEndless { deleted.insert(range) } }
        return !deleted.isEmpty
            && containsStep {
                guard case .put(let put) = $0 else { return false }
                return (put.keepsValue || put.keepsLease) && deleted.covers(EtcdRange(put.key))
            }
    }
}

/// The keys that a list of steps may write.
private struct BranchWrites {
    var puts: Set<Key> = []
    var deleted = EtcdRangeSet()

    /// Returns `nil` if two of the writes collide. The two branches of a nested transaction never do.
    init?(_ steps: [EtcdTransaction.Step]) {
        for case .delete(let range, _) in steps where !range.isEndless { deleted.insert(range) }
        for case .nested(let nested) in steps {
            guard var success = BranchWrites(nested.success), var failure = BranchWrites(nested.failure) else {
                return nil
            }
            _ = success.takePuts(of: &failure)
            guard deleted.isEmpty || !success.puts.contains(where: isDeleted), takePuts(of: &success) else {
                return nil
            }
            deleted.formUnion(success.deleted)
            deleted.formUnion(failure.deleted)
        }
        for case .put(let put) in steps {
            guard puts.insert(Key(put.key)).inserted, deleted.isEmpty || !isDeleted(Key(put.key)) else { return nil }
        }
    }

    private func isDeleted(_ key: Key) -> Bool { deleted.covers(EtcdRange(key.bytes)) }

    /// Adds the smaller set to the larger, so that a key is not hashed again at each level of nesting.
    /// - Returns: false if both had a key.
    private mutating func takePuts(of other: inout BranchWrites) -> Bool {
        if other.puts.count > puts.count { swap(&puts, &other.puts) }
        let total = puts.count + other.puts.count
        puts.formUnion(other.puts)
        return puts.count == total
    }
}

extension EtcdImport {
    init(_ reader: ProtoReader) throws(GRPCStatus) {
        self.init()
        let invalid = GRPCStatus(.invalidArgument, "concord: an import has too many parts, or one is out of range")
        var reader = reader
        while let field = try reader.next(of: MessageType.importRequest.wireTypes) {
            switch field.number {
            case 1: begins = field.varint != 0
            case 2:
                let lease = try ProtoFields(reader.inner(field), as: .grantRequest)
                guard lease.signed(2) != 0, lease.signed(1) <= EtcdLimits.leaseSeconds.upperBound else { throw invalid }
                leases.append(
                    Lease(id: lease.signed(2), seconds: max(lease.signed(1), EtcdLimits.leaseSeconds.lowerBound)))
            case 3:
                let fields = try ProtoFields(reader.inner(field), as: .keyValue)
                let numbers = (2...4).map { UInt64(bitPattern: fields.signed($0)) }
                let entry = EtcdKeyValue(
                    key: fields.bytes(1), value: fields.bytes(5), created: numbers[0], modified: numbers[1],
                    version: numbers[2], lease: fields.signed(6))
                guard entry.isImportable, max(entry.modified, entry.version) <= EtcdLimits.admittedRevisionMax else {
                    throw invalid
                }
                keys.append(entry)
            case 4: deletedKeys.append(Array(reader.bytes[field.content ?? 0..<0]))
            default: finalRevision = field.varint
            }
            guard max(leases.count, keys.count, deletedKeys.count) <= EtcdLimits.importedPerStepMax,
                finalRevision <= EtcdLimits.admittedRevisionMax
            else { throw invalid }
        }
    }
}
