import ConcordBytes

// The log encoding of transactions; see docs/formats.md for the byte layout.

extension Transaction {
    func encodeBody(into writer: inout ByteWriter) {
        precondition(
            comparisons.count <= ModelLimits.comparisonsMax && stepsCount <= ModelLimits.stepsPerCommandMax,
            "the transaction is too long to encode")
        writer.write(UInt16(0))
        writer.write(UInt32(comparisons.count))
        for comparison in comparisons { comparison.encode(into: &writer) }
        for branch in [success, failure] {
            writer.write(UInt32(branch.count))
            for step in branch { step.encode(into: &writer) }
        }
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        _ = try Operation.readFlags(&reader, known: 0)
        self.init()
        for _ in 0..<(try reader.readCount(limit: ModelLimits.comparisonsMax, bytesEach: 7)) {
            comparisons.append(try Comparison(decoding: &reader))
        }
        for _ in 0..<(try reader.readCount(limit: ModelLimits.stepsPerCommandMax, bytesEach: 5)) {
            success.append(try Step(decoding: &reader))
        }
        for _ in 0..<(try reader.readCount(limit: ModelLimits.stepsPerCommandMax - success.count, bytesEach: 5)) {
            failure.append(try Step(decoding: &reader))
        }
    }
}

extension Transaction.Comparison {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.write(key: key)
        writer.write(relation.rawValue)
        writer.write(fieldByte)
        switch operand {
        case .exists(let flag), .held(let flag): writer.write(flag)
        case .value(let value):
            writer.write(value != nil)
            if let value { writer.write(value: value) }
        case .lease(let lease): writer.write(lease?.rawValue ?? 0)
        case .version(let number), .revision(let number), .createRevision(let number), .childrenCount(let number),
            .token(let number):
            writer.write(number)
        }
    }

    private var fieldByte: UInt8 {
        switch operand {
        case .exists: 1
        case .value: 2
        case .version: 3
        case .revision: 4
        case .createRevision: 5
        case .lease: 6
        case .childrenCount: 7
        case .held: 8
        case .token: 9
        }
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        key = try reader.readKey()
        guard let relation = Transaction.Relation(rawValue: try reader.readUInt8()) else { throw .invalid }
        self.relation = relation
        switch try reader.readUInt8() {
        case 1: operand = .exists(try reader.readBool())
        case 2: operand = .value(try reader.readBool() ? try reader.readBytes(limit: ModelLimits.valueBytesMax) : nil)
        case 3: operand = .version(try reader.readUInt64())
        case 4: operand = .revision(try reader.readUInt64())
        case 5: operand = .createRevision(try reader.readUInt64())
        case 6:
            let number = try reader.readUInt64()
            operand = .lease(number == 0 ? nil : LeaseID(number))
        case 7: operand = .childrenCount(try reader.readUInt64())
        case 8: operand = .held(try reader.readBool())
        case 9: operand = .token(try reader.readUInt64())
        default: throw .invalid
        }
    }
}

extension Transaction.Step {
    private static let limits = 1...ModelLimits.listedPerStepMax

    fileprivate func encode(into writer: inout ByteWriter) {
        switch self {
        case .write(let operation, let tokens):
            precondition(operation.mayBeStep, "this operation cannot be part of a transaction")
            operation.encode(into: &writer)
            writer.write(!tokens.isEmpty)
            if !tokens.isEmpty { LockToken.encodeList(tokens, into: &writer) }
        case .get(let key):
            writer.write(UInt8(5))
            writer.write(key: key)
        case .list(let listing):
            precondition(Self.limits.contains(listing.limit), "a listing's limit is out of range")
            writer.write(UInt8(6))
            writer.write(key: listing.key)
            writer.write(listing.scope.rawValue)
            writer.write(listing.withValues)
            writer.write(UInt32(listing.limit))
        }
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        // The kind is checked first, so that nested transactions cannot exhaust the stack.
        switch try reader.readUInt8() {
        case 1...4:
            reader.position -= 1
            let operation = try Operation(decoding: &reader)
            guard operation.mayBeStep else { throw .invalid }
            self = .write(operation, tokens: try reader.readBool() ? try LockToken.decodeList(&reader) : [])
        case 5: self = .get(try reader.readKey())
        case 6:
            let key = try reader.readKey()
            guard let scope = ListQuery.Scope(rawValue: try reader.readUInt8()) else { throw .invalid }
            let withValues = try reader.readBool()
            let limit = Int(try reader.readUInt32())
            guard Self.limits.contains(limit) else { throw .invalid }
            self = .list(Transaction.Listing(key: key, scope: scope, withValues: withValues, limit: limit))
        default: throw .invalid
        }
    }
}

extension Operation {
    fileprivate var mayBeStep: Bool {
        switch self {
        case .put(let put): put.needsParent
        case .delete(let delete): delete.batch == 0
        case .createSequential, .increment: true
        default: false
        }
    }
}
