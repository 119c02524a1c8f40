import ConcordBytes

// The log encoding of etcd's operations; see docs/formats.md for the byte layout. The front end refuses what the
// decoder would.

extension EtcdOperation {
    var kindByte: UInt8 {
        switch self {
        case .transaction: 80
        case .compact: 81
        case .grant: 82
        case .revoke: 83
        case .access: 84
        case .importing: 85
        case .alarm: 86
        }
    }

    func encodeBody(into writer: inout ByteWriter) {
        writer.write(UInt16(0))
        switch self {
        case .transaction(let transaction): transaction.encode(into: &writer)
        case .compact(let number), .revoke(let number): writer.write(number)
        case .grant(let id, let seconds): EtcdImport.Lease(id: id, seconds: seconds).encode(into: &writer)
        case .access(let change): change.encode(into: &writer)
        case .importing(let step): step.encode(into: &writer)
        case .alarm(let member, let isRaised):
            writer.write(member)
            writer.write(isRaised)
        }
    }

    init(kind: UInt8, decoding reader: inout ByteReader) throws(ByteError) {
        _ = try Operation.readFlags(&reader, known: 0)
        switch kind {
        case 80:
            var partsLeft = EtcdLimits.transactionPartsMax
            self = .transaction(try EtcdTransaction(decoding: &reader, depth: 0, partsLeft: &partsLeft))
        case 81: self = .compact(try reader.readInt64())
        case 82:
            let lease = try EtcdImport.Lease(decoding: &reader)
            self = .grant(id: lease.id, seconds: lease.seconds)
        case 83: self = .revoke(id: try reader.readInt64())
        case 84: self = .access(try EtcdAccessChange(decoding: &reader))
        case 85: self = .importing(try EtcdImport(decoding: &reader))
        case 86: self = .alarm(member: try reader.readUInt64(), isRaised: try reader.readBool())
        default: throw .invalid
        }
    }
}

extension EtcdTransaction {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.write(atMost: 6) {
            $0.write(UInt16(comparisons.count))
            $0.write(UInt16(success.count))
            $0.write(UInt16(failure.count))
        }
        for comparison in comparisons {
            writer.write(comparison.range)
            writer.write(comparison.target.rawValue)
            writer.write(comparison.relation.rawValue)
            if comparison.target == .value {
                writer.writeBytes(comparison.value)
            } else {
                writer.write(comparison.number)
            }
        }
        for step in success { step.encode(into: &writer) }
        for step in failure { step.encode(into: &writer) }
    }

    fileprivate init(decoding reader: inout ByteReader, depth: Int, partsLeft: inout Int) throws(ByteError) {
        let counts = (Int(try reader.readUInt16()), Int(try reader.readUInt16()), Int(try reader.readUInt16()))
        partsLeft -= counts.0 + counts.1 + counts.2
        guard partsLeft >= 0, depth <= EtcdLimits.transactionDepthMax else { throw .tooLong }
        self.init()
        for _ in 0..<counts.0 {
            var comparison = EtcdComparison(try reader.readRange(), try reader.readCase(), try reader.readCase())
            if comparison.target == .value {
                comparison.value = try reader.readBytes(limit: ModelLimits.valueBytesMax)
            } else {
                comparison.number = try reader.readInt64()
            }
            comparisons.appendToFew(comparison)
        }
        for _ in 0..<counts.1 { success.appendToFew(try Step(decoding: &reader, depth: depth, partsLeft: &partsLeft)) }
        for _ in 0..<counts.2 { failure.appendToFew(try Step(decoding: &reader, depth: depth, partsLeft: &partsLeft)) }
    }
}

extension EtcdTransaction.Step {
    fileprivate func encode(into writer: inout ByteWriter) {
        switch self {
        case .read(let read):
            writer.write(tag: 1, read.isKeysOnly, read.isCountOnly)
            writer.write(read.range)
            writer.write(read.order.rawValue)
            writer.write(read.target.rawValue)
            for number in [
                read.limit, read.revision, read.modifiedMin, read.modifiedMax, read.createdMin, read.createdMax,
            ] {
                writer.write(number)
            }
        case .put(let put):
            precondition(
                (1...EtcdLimits.keyBytesMax).contains(put.key.count)
                    && put.content.range.count <= EtcdLimits.valueBytesMax,
                "a key or value cannot be encoded")
            writer.write(tag: 2, put.returnsPrevious, put.keepsValue, put.keepsLease)
            writer.writeBytes(put.key)
            writer.writeBytes(put.content.storage, in: put.content.range)
            writer.write(put.lease)
        case .delete(let range, let returnsPrevious):
            writer.write(tag: 3, returnsPrevious)
            writer.write(range)
        case .nested(let nested):
            writer.write(tag: 4, false)
            nested.encode(into: &writer)
        }
    }

    fileprivate init(decoding reader: inout ByteReader, depth: Int, partsLeft: inout Int) throws(ByteError) {
        let byte = try reader.readUInt8()
        switch (byte & 15, byte >> 4) {
        case (1, let flags) where flags < 4:
            var read = EtcdRead(try reader.readRange())
            (read.isKeysOnly, read.isCountOnly) = (flags & 1 != 0, flags & 2 != 0)
            (read.order, read.target) = (try reader.readCase(), try reader.readCase())
            (read.limit, read.revision) = (try reader.readInt64(), try reader.readInt64())
            (read.modifiedMin, read.modifiedMax) = (try reader.readInt64(), try reader.readInt64())
            (read.createdMin, read.createdMax) = (try reader.readInt64(), try reader.readInt64())
            self = .read(read)
        case (2, let flags) where flags < 8:
            var put = EtcdPut(
                try reader.readBytes(limit: EtcdLimits.keyBytesMax),
                content: SharedBytes(reader.bytes, in: try reader.skipBytes(limit: EtcdLimits.valueBytesMax)),
                lease: try reader.readInt64())
            guard !put.key.isEmpty else { throw .invalid }
            (put.returnsPrevious, put.keepsValue, put.keepsLease) = (flags & 1 != 0, flags & 2 != 0, flags & 4 != 0)
            self = .put(put)
        case (3, let flags) where flags < 2: self = .delete(try reader.readRange(), returnsPrevious: flags == 1)
        case (4, 0): self = .nested(try EtcdTransaction(decoding: &reader, depth: depth + 1, partsLeft: &partsLeft))
        default: throw .invalid
        }
    }
}

extension EtcdAccessChange {
    fileprivate func encode(into writer: inout ByteWriter) {
        func begin(_ tag: UInt8, _ names: [UInt8]...) {
            writer.write(tag)
            for name in names { writer.write(name: name) }
        }
        switch self {
        case .enable: begin(1)
        case .disable: begin(2)
        case .addUser(let user, let password):
            begin(password == nil ? 3 : 4, user)
            password?.encode(into: &writer)
        case .deleteUser(let user): begin(5, user)
        case .setPassword(let user, let password):
            begin(6, user)
            password.encode(into: &writer)
        case .grantRole(let user, let role): begin(7, user, role)
        case .revokeRole(let user, let role): begin(8, user, role)
        case .addRole(let role): begin(9, role)
        case .deleteRole(let role): begin(10, role)
        case .grantPermission(let role, let right):
            begin(11, role)
            right.encode(into: &writer)
        case .revokePermission(let role, let right):
            begin(12, role)
            right.encode(into: &writer)
        }
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        switch try reader.readUInt8() {
        case 1: self = .enable
        case 2: self = .disable
        case 3: self = .addUser(try reader.readName(), nil)
        case 4: self = .addUser(try reader.readName(), try AccessToken.Password(decoding: &reader))
        case 5: self = .deleteUser(try reader.readName())
        case 6: self = .setPassword(user: try reader.readName(), try AccessToken.Password(decoding: &reader))
        case 7: self = .grantRole(user: try reader.readName(), role: try reader.readName())
        case 8: self = .revokeRole(user: try reader.readName(), role: try reader.readName())
        case 9: self = .addRole(try reader.readName())
        case 10: self = .deleteRole(try reader.readName())
        case 11: self = .grantPermission(role: try reader.readName(), try Right(decoding: &reader))
        case 12: self = .revokePermission(role: try reader.readName(), try Right(decoding: &reader))
        default: throw .invalid
        }
    }
}

extension EtcdImport {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.write(begins)
        writer.write(finalRevision)
        writer.write(UInt32(leases.count))
        for lease in leases { lease.encode(into: &writer) }
        writer.write(UInt32(keys.count))
        for key in keys {
            precondition(key.isImportable, "an imported key cannot be encoded")
            writer.writeBytes(key.storage, in: key.keyRange)
            writer.writeBytes(key.storage, in: key.valueRange)
            for number in [key.created, key.modified, key.version] { writer.write(number) }
            writer.write(key.lease)
        }
        writer.write(UInt32(deletedKeys.count))
        for key in deletedKeys { writer.writeBytes(key) }
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        let limit = EtcdLimits.importedPerStepMax
        begins = try reader.readBool()
        finalRevision = try reader.readUInt64()
        for _ in 0..<(try reader.readCount(limit: limit, bytesEach: 16)) { leases.append(try Lease(decoding: &reader)) }
        for _ in 0..<(try reader.readCount(limit: limit, bytesEach: 40)) {
            keys.append(
                EtcdKeyValue(
                    key: try reader.readBytes(limit: EtcdLimits.keyBytesMax),
                    value: try reader.readBytes(limit: EtcdLimits.valueBytesMax), created: try reader.readUInt64(),
                    modified: try reader.readUInt64(), version: try reader.readUInt64(), lease: try reader.readInt64()))
        }
        for _ in 0..<(try reader.readCount(limit: limit, bytesEach: 4)) {
            deletedKeys.append(try reader.readBytes(limit: ModelLimits.valueBytesMax))
        }
        guard finalRevision <= EtcdLimits.importedRevisionMax, keys.allSatisfy(\.isImportable),
            leases.allSatisfy({ $0.id != 0 })
        else { throw .invalid }
    }
}

extension EtcdImport.Lease {
    fileprivate func encode(into writer: inout ByteWriter) {
        precondition(EtcdLimits.leaseSeconds.contains(seconds), "a TTL cannot be encoded")
        writer.write(id)
        writer.write(seconds)
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(id: try reader.readInt64(), seconds: try reader.readInt64())
        guard EtcdLimits.leaseSeconds.contains(seconds) else { throw .invalid }
    }
}

extension ByteWriter {
    fileprivate mutating func write(tag: UInt8, _ first: Bool, _ second: Bool = false, _ third: Bool = false) {
        write(tag | (first ? 16 : 0) | (second ? 32 : 0) | (third ? 64 : 0))
    }

    fileprivate mutating func write(_ range: EtcdRange) {
        writeBytes(range.key)
        writeBytes(range.end)
    }
}

extension ByteReader {
    fileprivate mutating func readRange() throws(ByteError) -> EtcdRange {
        EtcdRange(try readBytes(limit: ModelLimits.valueBytesMax), end: try readBytes(limit: ModelLimits.valueBytesMax))
    }

    fileprivate mutating func readCase<Case: RawRepresentable<UInt8>>() throws(ByteError) -> Case {
        guard let known = Case(rawValue: try readUInt8()) else { throw .invalid }
        return known
    }
}
