package import ConcordBytes

// The log encoding of operations; see docs/formats.md for the byte layout.
// An operation is a kind byte, a 32-bit length and a body that starts with 16 flag bits. Unknown flags are rejected, so
// an operation from a newer build is never misinterpreted. The encoding is canonical: the decoder rejects bytes that
// would re-encode differently.
//
// The encoder checks the format's limits too, because an undecodable log entry would halt every member. Front ends
// reject oversized requests before they get here.

extension Operation {
    package func encode(into writer: inout ByteWriter) {
        if case .put(let put) = self { put.encode(into: &writer) } else { encodeOther(into: &writer) }
    }

    @inline(never) private func encodeOther(into writer: inout ByteWriter) {
        let lengthAt = writer.count + 1
        writer.write(atMost: 5) {
            $0.write(kindByte)
            $0.write(UInt32(0))
        }
        encodeBody(into: &writer)
        writer.patch(UInt32(writer.count - lengthAt - 4), at: lengthAt)
    }

    /// About the size of the encoding, so that a buffer seldom has to grow after a value is in it.
    package func expectedBytes() -> Int {
        switch self {
        case .put(let put): return 48 + put.joined.storage.count
        case .etcd(.transaction(let transaction)):
            guard case .put(let put) = transaction.success.first else { return 256 }
            return 128 + 3 * put.key.count + put.content.range.count
        default: return 128
        }
    }

    package init(decoding reader: inout ByteReader) throws(ByteError) { try self.init(decodingInlined: &reader) }

    @inline(__always) init(decodingInlined reader: inout ByteReader) throws(ByteError) {
        let kind: UInt8 = try reader.readInteger()
        let length = Int(try reader.readInteger() as UInt32)
        guard length <= reader.remaining else { throw .truncated }
        let bodyEnd = reader.position + length
        self = kind == 1 ? .put(try PutOperation(decoding: &reader)) : try Operation(kind: kind, decoding: &reader)
        guard reader.position == bodyEnd else { throw .invalid }
    }

    @inline(never) private init(kind: UInt8, decoding reader: inout ByteReader) throws(ByteError) {
        switch kind {
        case 2: self = .createSequential(try CreateSequentialOperation(decoding: &reader))
        case 3: self = .increment(try IncrementOperation(decoding: &reader))
        case 4: self = .delete(try DeleteOperation(decoding: &reader))
        case 16: self = .changeSettings(try Operation.decodeSettings(&reader))
        case 17:
            _ = try Operation.readFlags(&reader, known: 0)
            self = .raiseFeatureLevel(try reader.readUInt16())
        case 18:
            let hasAssignments = try Operation.readFlags(&reader, known: 1) != 0
            self = .changeMembers(try ChangeMembersOperation(decoding: &reader, hasAssignments: hasAssignments))
        case 19:
            _ = try Operation.readFlags(&reader, known: 0)
            self = .cancelMemberChange
        case 20:
            let hasAncestors = try Operation.readFlags(&reader, known: 1) != 0
            var update = try MemberInfoOperation(decoding: &reader)
            if hasAncestors { update.ancestors = try AncestralAddresses(decoding: &reader) }
            self = .memberInfo(update)
        case 21...22: self = .capacity(try CapacityOperation(kind: kind, decoding: &reader))
        case 23: self = .undo(try UndoOperation(decoding: &reader))
        case 32...34, 54, 58: self = .lease(try LeaseOperation(kind: kind, decoding: &reader))
        case 35...37: self = .lock(try LockOperation(kind: kind, decoding: &reader))
        case 38...39: self = .pathGuard(try GuardOperation(kind: kind, decoding: &reader))
        case 40...42, 55...57: self = .service(try ServiceOperation(kind: kind, decoding: &reader))
        case 43: self = .transaction(try Transaction(decoding: &reader))
        case 44...47: self = .topic(try TopicOperation(kind: kind, decoding: &reader))
        case 48:
            _ = try Operation.readFlags(&reader, known: 0)
            self = .expireNodes
        case 24, 49...53: self = .zooKeeper(try ZooKeeperOperation(kind: kind, decoding: &reader))
        case 59...62: self = .lock(.schedule(try ScheduleOperation(kind: kind, decoding: &reader)))
        case 64...72, 76...79: self = .access(try AccessOperation(kind: kind, decoding: &reader))
        case 73...74: self = .sighting(try SightingOperation(kind: kind, decoding: &reader))
        case 75: self = .move(try MoveOperation(decoding: &reader))
        case 80...86: self = .etcd(try EtcdOperation(kind: kind, decoding: &reader))
        case 90...95: self = .consul(try ConsulOperation(kind: kind, decoding: &reader))
        case 96...100: self = .service(.machine(try MachineOperation(kind: kind, decoding: &reader)))
        default: throw .invalid
        }
    }

    var kindByte: UInt8 {
        switch self {
        case .put: 1
        case .createSequential: 2
        case .increment: 3
        case .delete: 4
        case .changeSettings: 16
        case .raiseFeatureLevel: 17
        case .changeMembers: 18
        case .cancelMemberChange: 19
        case .memberInfo: 20
        case .undo: 23
        case .move: 75
        case .sighting(let operation): operation.kindByte
        case .lease(let lease): lease.kindByte
        case .lock(let lock): lock.kindByte
        case .pathGuard(let pathGuard): pathGuard.kindByte
        case .service(let service): service.kindByte
        case .access(let access): access.kindByte
        case .transaction: 43
        case .topic(let topic): topic.kindByte
        case .expireNodes: 48
        case .zooKeeper(let operation): operation.kindByte
        case .etcd(let operation): operation.kindByte
        case .consul(let operation): operation.kindByte
        case .capacity(let operation): operation.kindByte
        }
    }

    private func encodeBody(into writer: inout ByteWriter) {
        switch self {
        case .put: preconditionFailure("a put writes its own kind and length")
        case .createSequential(let create): create.encode(into: &writer)
        case .increment(let increment): increment.encode(into: &writer)
        case .delete(let delete): delete.encode(into: &writer)
        case .changeSettings(let values):
            precondition(
                values.count <= ModelLimits.settingsPerCommandMax, "too many settings to encode")
            writer.write(UInt16(0))
            writer.write(UInt32(values.count))
            for value in values {
                writer.write(value.setting.rawValue)
                writer.write(value.value)
            }
        case .raiseFeatureLevel(let level):
            writer.write(UInt16(0))
            writer.write(level)
        case .changeMembers(let change):
            writer.write(UInt16(change.assignments.isEmpty ? 0 : 1))
            change.encode(into: &writer)
        case .cancelMemberChange, .expireNodes: writer.write(UInt16(0))
        case .memberInfo(let info):
            writer.write(UInt16(info.ancestors.isEmpty ? 0 : 1))
            info.encode(into: &writer)
            info.ancestors.encode(into: &writer)
        case .lease(let lease): lease.encodeBody(into: &writer)
        case .lock(let lock): lock.encodeBody(into: &writer)
        case .pathGuard(let pathGuard): pathGuard.encodeBody(into: &writer)
        case .service(let service): service.encodeBody(into: &writer)
        case .access(let access): access.encodeBody(into: &writer)
        case .transaction(let transaction): transaction.encodeBody(into: &writer)
        case .topic(let topic): topic.encodeBody(into: &writer)
        case .zooKeeper(let operation): operation.encodeBody(into: &writer)
        case .etcd(let operation): operation.encodeBody(into: &writer)
        case .consul(let operation): operation.encodeBody(into: &writer)
        case .capacity(let operation): operation.encodeBody(into: &writer)
        case .undo(let operation): operation.encodeBody(into: &writer)
        case .move(let operation): operation.encodeBody(into: &writer)
        case .sighting(let operation): operation.encodeBody(into: &writer)
        }
    }

    private static func decodeSettings(_ reader: inout ByteReader) throws(ByteError) -> [SettingValue] {
        _ = try readFlags(&reader, known: 0)
        let count = try reader.readCount(limit: ModelLimits.settingsPerCommandMax, bytesEach: 10)
        var values: [SettingValue] = []
        for _ in 0..<count {
            guard let setting = Setting(rawValue: try reader.readUInt16()) else { throw .invalid }
            values.append(SettingValue(setting, try reader.readUInt64()))
        }
        return values
    }

    static func readFlags(_ reader: inout ByteReader, known: UInt16) throws(ByteError) -> UInt16 {
        let flags = try reader.readUInt16()
        guard flags & ~known == 0 else { throw .invalid }
        return flags
    }
}

extension PutOperation {
    /// Writes the whole operation. Its length needs a correction only if a condition or an owner follows the value.
    @inline(__always) fileprivate func encode(into writer: inout ByteWriter) {
        var flags: UInt16 = 0
        if hasValue { flags |= 1 }
        if createsParents { flags |= 2 }
        if !needsParent { flags |= 4 }
        if !condition.isNone { flags |= 8 }
        precondition(joined.count <= ModelLimits.keyBytesMax, "the key is too long to encode")
        precondition(valueCount <= ModelLimits.valueBytesMax, "the value is too long to encode")
        flags |= owner.flags << 4
        let lengthAt = writer.count + 1
        writer.write(atMost: 15 + joined.storage.count) {
            $0.write(UInt8(1))
            $0.write(UInt32((hasValue ? 10 : 6) + joined.storage.count))
            $0.write(flags)
            $0.write(UInt32(joined.count))
            $0.writeRaw(joined.storage, in: 0..<joined.count)
            guard hasValue else { return }
            $0.write(UInt32(valueCount))
            $0.writeRaw(joined.storage, in: joined.count..<joined.storage.count)
        }
        guard flags >= 8 else { return }
        if !condition.isNone { condition.encode(into: &writer) }
        owner.encode(into: &writer)
        writer.patch(UInt32(writer.count - lengthAt - 4), at: lengthAt)
    }

    @inline(__always) fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        let flags: UInt16 = try reader.readInteger()
        guard flags < 64 else { throw .invalid }
        let key = try reader.skipBytes(limit: ModelLimits.keyBytesMax)
        let value = flags & 1 == 0 ? 0..<0 : try reader.skipBytes(limit: ModelLimits.valueBytesMax)
        let condition = flags & 8 == 0 ? WriteCondition.none : try WriteCondition(decoding: &reader)
        let owner = flags >> 4 == 0 ? .unspecified : try NodeOwner(flags: flags >> 4, decoding: &reader)
        let storage = [UInt8](atMost: key.count + value.count) {
            $0.writeRaw(reader.bytes, in: key)
            $0.writeRaw(reader.bytes, in: value)
        }
        self.init(
            joined: Key(storage, count: key.count), hasValue: flags & 1 != 0, condition: condition,
            createsParents: flags & 2 != 0, needsParent: flags & 4 == 0, owner: owner)
    }
}

extension CreateSequentialOperation {
    fileprivate func encode(into writer: inout ByteWriter) {
        precondition(
            CreateSequentialOperation.widths.contains(width) && prefix.count <= ModelLimits.keyBytesMax,
            "a sequential name's width or prefix is out of range")
        writer.write(UInt16((value == nil ? 0 : 1) | (createsParents ? 2 : 0)) | owner.flags << 2)
        writer.write(key: parent)
        writer.writeBytes(prefix)
        if let value { writer.write(value: value) }
        writer.write(width)
        owner.encode(into: &writer)
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        let flags = try Operation.readFlags(&reader, known: 15)
        let parent = try reader.readKey()
        let prefix = try reader.readBytes(limit: ModelLimits.keyBytesMax)
        let value = flags & 1 == 0 ? nil : try reader.readBytes(limit: ModelLimits.valueBytesMax)
        let width = try reader.readUInt8()
        guard CreateSequentialOperation.widths.contains(width) else { throw .invalid }
        let owner = try NodeOwner(flags: flags >> 2, decoding: &reader)
        self.init(
            parent: parent, prefix: prefix, value: value, width: width, createsParents: flags & 2 != 0, owner: owner)
    }

    /// Any 64-bit number has at most 20 digits.
    private static let widths: ClosedRange<UInt8> = 1...20
}

extension IncrementOperation {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.write(UInt16(condition == .none ? 0 : 8))
        writer.write(key: key)
        writer.write(amount)
        if condition != .none { condition.encode(into: &writer) }
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        let flags = try Operation.readFlags(&reader, known: 8)
        let key = try reader.readKey()
        let amount = try reader.readInt64()
        let condition = flags & 8 == 0 ? WriteCondition.none : try WriteCondition(decoding: &reader)
        self.init(key: key, amount: amount, condition: condition)
    }
}

extension DeleteOperation {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.write(UInt16((recursive ? 1 : 0) | (batch == 0 ? 0 : 2) | (condition == .none ? 0 : 8)))
        writer.write(key: key)
        if batch != 0 { writer.write(batch) }
        if condition != .none { condition.encode(into: &writer) }
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        let flags = try Operation.readFlags(&reader, known: 11)
        let key = try reader.readKey()
        let batch = flags & 2 == 0 ? 0 : try reader.readUInt32()
        guard batch != 0 || flags & 2 == 0 else { throw .invalid }
        let condition = flags & 8 == 0 ? WriteCondition.none : try WriteCondition(decoding: &reader)
        self.init(key: key, condition: condition, recursive: flags & 1 != 0, batch: batch)
    }
}

extension WriteCondition {
    fileprivate var isNone: Bool { if case .none = self { true } else { false } }

    fileprivate func encode(into writer: inout ByteWriter) {
        switch self {
        case .none: writer.write(UInt8(0))
        case .exists: writer.write(UInt8(1))
        case .absent: writer.write(UInt8(2))
        case .modifiedAt(let revisions):
            precondition(
                revisions.count <= ModelLimits.conditionRevisionsMax,
                "a condition has too many revisions to encode")
            writer.write(atMost: 5 + 8 * revisions.count) {
                $0.write(UInt8(3))
                $0.write(UInt32(revisions.count))
                for revision in revisions { $0.write(revision.rawValue) }
            }
        }
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        switch try reader.readUInt8() {
        case 1: self = .exists
        case 2: self = .absent
        case 3:
            let count = try reader.readCount(limit: ModelLimits.conditionRevisionsMax, bytesEach: 8)
            var revisions: [Revision] = []
            for _ in 0..<count { revisions.appendToFew(Revision(try reader.readInteger())) }
            self = .modifiedAt(revisions)
        default: throw .invalid
        }
    }
}
