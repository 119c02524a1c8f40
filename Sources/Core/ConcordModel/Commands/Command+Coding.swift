package import ConcordBytes

// The envelope of a command in a log entry; see docs/formats.md for the byte layout. The encoding is canonical.

extension Command {
    enum Field {
        static let requiredEpoch: UInt16 = 1
        static let principal: UInt16 = 2
        static let origin: UInt16 = 4
        static let client: UInt16 = 8
        static let key: UInt16 = 16
        static let tokens: UInt16 = 32
        static let known: UInt16 = 63
    }

    package func encode(into writer: inout ByteWriter) {
        precondition(
            principal.count <= ModelLimits.principalBytesMax, "the principal is too long to encode")
        writer.write(atMost: 65 + principal.count) {
            $0.write(ModelLimits.envelopeVersion)
            $0.write(featureLevel)
            $0.write(fields)
            $0.write(wallMilliseconds)
            if let requiredEpoch { $0.write(requiredEpoch.rawValue) }
            if !principal.isEmpty {
                $0.write(UInt32(principal.count))
                $0.writeRaw(principal)
            }
            origin?.encode(into: &$0)
        }
        switch retry {
        case .none: break
        case .client(let call):
            writer.write(atMost: 32) {
                $0.write(call.client)
                $0.write(call.sequence)
                $0.write(call.done)
            }
        case .key(let key):
            precondition(
                Command.keyLengths.contains(key.count), "the idempotency key is empty or too long")
            writer.writeBytes(key)
        }
        if !tokens.isEmpty { LockToken.encodeList(tokens, into: &writer) }
        operation.encode(into: &writer)
    }

    package init(decoding reader: inout ByteReader) throws(ByteError) {
        var principal: [UInt8] = []
        try self.init(decoding: &reader, lastPrincipal: &principal)
    }

    /// - Parameter lastPrincipal: lets consecutive commands of one caller share its bytes.
    @inline(__always) init(decoding reader: inout ByteReader, lastPrincipal: inout [UInt8]) throws(ByteError) {
        guard try reader.readInteger() as UInt8 == ModelLimits.envelopeVersion else { throw .invalid }
        let start = try reader.advance(12)
        let featureLevel: UInt16 = reader.integer(at: start)
        let fields: UInt16 = reader.integer(at: start + 2)
        guard fields & ~Field.known == 0, fields & (Field.client | Field.key) != Field.client | Field.key else {
            throw .invalid
        }
        let wallMilliseconds: UInt64 = reader.integer(at: start + 4)
        let requiredEpoch = fields & Field.requiredEpoch == 0 ? nil : Epoch(try reader.readUInt64())
        var principal: [UInt8] = []
        if fields & Field.principal != 0 {
            let range = try reader.skipBytes(limit: ModelLimits.principalBytesMax)
            guard !range.isEmpty else { throw .invalid }
            if !reader.bytes.matches(bytes: lastPrincipal, in: range) {
                lastPrincipal = [UInt8](copying: reader.bytes, in: range)
            }
            principal = lastPrincipal
        }
        let origin = fields & Field.origin == 0 ? nil : try Origin(decoding: &reader)
        let retry: IdempotencyToken
        if fields & Field.client != 0 {
            retry = .client(try ClientRequestID(decoding: &reader))
        } else if fields & Field.key != 0 {
            let key = try reader.readBytes(limit: ModelLimits.idempotencyKeyBytesMax)
            guard Command.keyLengths.contains(key.count) else { throw .invalid }
            retry = .key(key)
        } else {
            retry = .none
        }
        let tokens = fields & Field.tokens == 0 ? [] : try LockToken.decodeList(&reader)
        self.init(
            operation: try Operation(decodingInlined: &reader), origin: origin, retry: retry, principal: principal,
            requiredEpoch: requiredEpoch, featureLevel: featureLevel, wallMilliseconds: wallMilliseconds, tokens: tokens
        )
    }

    /// Returns the byte offset of the origin in an encoded client command, which never has a `requiredEpoch`.
    static func originOffset(in bytes: [UInt8]) -> Int {
        let fields = UInt16(bytes[3]) | UInt16(bytes[4]) << 8
        precondition(
            fields & Field.origin != 0 && fields & Field.requiredEpoch == 0, "the bytes are not a client command")
        let offset = 13
        guard fields & Field.principal != 0 else { return offset }
        return offset + 4 + Int(ByteReader(bytes).integer(at: offset) as UInt32)
    }

    private static let keyLengths = 1...ModelLimits.idempotencyKeyBytesMax

    private var fields: UInt16 {
        var fields: UInt16 = 0
        if requiredEpoch != nil { fields |= Field.requiredEpoch }
        if !principal.isEmpty { fields |= Field.principal }
        if origin != nil { fields |= Field.origin }
        if !tokens.isEmpty { fields |= Field.tokens }
        switch retry {
        case .none: break
        case .client: fields |= Field.client
        case .key: fields |= Field.key
        }
        return fields
    }
}

extension LockToken {
    static func encodeList(_ tokens: [LockToken], into writer: inout ByteWriter) {
        precondition(tokens.count <= ModelLimits.tokensPerCommandMax, "too many fencing tokens to encode")
        writer.write(UInt32(tokens.count))
        for token in tokens {
            writer.write(key: token.lock)
            writer.write(token.token.rawValue)
        }
    }

    static func decodeList(_ reader: inout ByteReader) throws(ByteError) -> [LockToken] {
        let count = try reader.readCount(limit: ModelLimits.tokensPerCommandMax, bytesEach: 12)
        guard count > 0 else { throw .invalid }
        var tokens: [LockToken] = []
        for _ in 0..<count {
            let lock = try reader.readKey()
            tokens.append(LockToken(lock: lock, token: Revision(try reader.readUInt64())))
        }
        return tokens
    }
}

extension Origin {
    @inline(__always) func encode(into bytes: inout ReservedBytes) {
        bytes.write(member)
        bytes.write(boot)
        bytes.write(sequence)
        bytes.write(done)
    }

    @inline(__always) fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        let start = try reader.advance(40)
        self.init(
            member: reader.integer(at: start), boot: reader.integer(at: start + 16),
            sequence: reader.integer(at: start + 24), done: reader.integer(at: start + 32))
    }
}

extension ClientRequestID {
    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(
            client: try reader.readUInt128(), sequence: try reader.readUInt64(), done: try reader.readUInt64())
    }
}

/// The payload of a `commands` log entry: the commands batched in one turn of the leader's event loop.
package struct CommandBatch: Sendable {
    package private(set) var count: UInt32 = 0
    /// The sum of `Operation.extraWork` and `Operation.readReserve` over the client commands.
    package private(set) var extraWork = 0
    private var writer: ByteWriter

    /// - Parameter bytes: the expected size of the commands.
    package init(expecting bytes: Int = 0) {
        writer = ByteWriter(capacity: 5 + bytes)
        writer.write(atMost: 5) {
            $0.write(CommandBatch.version)
            $0.write(UInt32(0))
        }
    }

    /// The current size of the payload.
    package var byteCount: Int { writer.count }

    package mutating func append(_ command: EncodedCommand) {
        precondition(Int(count) < ModelLimits.commandsPerEntryMax, "more commands were batched than an entry holds")
        writer.writeBytes(command.bytes)
        extraWork += command.extraWork
        count += 1
    }

    package mutating func append(_ command: Command) {
        precondition(Int(count) < ModelLimits.commandsPerEntryMax, "more commands were batched than an entry holds")
        let lengthAt = writer.count
        writer.write(UInt32(0))
        command.encode(into: &writer)
        writer.patch(UInt32(writer.count - lengthAt - 4), at: lengthAt)
        count += 1
    }

    /// The finished payload.
    package consuming func payload() -> [UInt8] {
        var bytes = exchange(&writer.bytes, with: [])
        let count = count
        bytes.overwrite(at: 1) { $0.write(count) }
        return bytes
    }

    /// Decodes all commands in a payload, or throws. It never returns a partial batch.
    package static func decode(_ payload: [UInt8]) throws(ByteError) -> [Command] {
        var decoded = DecodedBatch()
        try decoded.decode(payload)
        return decoded.commands
    }

    static let version: UInt8 = 1
}
