package import ConcordBytes

// The envelope of a command in a log entry; see docs/formats.md for the byte layout. The encoding is canonical.

extension Command {
    private enum Field {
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
        writer.write(ModelLimits.envelopeVersion)
        writer.write(featureLevel)
        writer.write(fields)
        writer.write(wallMilliseconds)
        if let requiredEpoch { writer.write(requiredEpoch.rawValue) }
        if !principal.isEmpty { writer.writeBytes(principal) }
        if let origin {
            writer.write(origin.member)
            writer.write(origin.boot)
            writer.write(origin.sequence)
            writer.write(origin.done)
        }
        switch retry {
        case .none: break
        case .client(let call):
            writer.write(call.client)
            writer.write(call.sequence)
            writer.write(call.done)
        case .key(let key):
            precondition(
                Command.keyLengths.contains(key.count), "the idempotency key is empty or too long")
            writer.writeBytes(key)
        }
        if !tokens.isEmpty { LockToken.encodeList(tokens, into: &writer) }
        operation.encode(into: &writer)
    }

    package init(decoding reader: inout ByteReader) throws(ByteError) {
        guard try reader.readUInt8() == ModelLimits.envelopeVersion else { throw .invalid }
        let featureLevel = try reader.readUInt16()
        let fields = try reader.readUInt16()
        guard fields & ~Field.known == 0, fields & (Field.client | Field.key) != Field.client | Field.key else {
            throw .invalid
        }
        let wallMilliseconds = try reader.readUInt64()
        let requiredEpoch = fields & Field.requiredEpoch == 0 ? nil : Epoch(try reader.readUInt64())
        let principal = fields & Field.principal == 0 ? [] : try reader.readBytes(limit: ModelLimits.principalBytesMax)
        guard !principal.isEmpty || fields & Field.principal == 0 else { throw .invalid }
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
            operation: try Operation(decoding: &reader), origin: origin, retry: retry, principal: principal,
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
        let length = (0..<4).reduce(0) { $0 | Int(bytes[offset + $1]) << (8 * $1) }
        return offset + 4 + length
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
    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(
            member: try reader.readUInt128(), boot: try reader.readUInt64(), sequence: try reader.readUInt64(),
            done: try reader.readUInt64())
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
    private var writer = ByteWriter()

    package init() {
        writer.write(CommandBatch.version)
        writer.write(UInt32(0))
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
        writer.patch(count, at: 1)
        return writer.bytes
    }

    /// Decodes all commands in a payload, or throws. It never returns a partial batch.
    package static func decode(_ payload: [UInt8]) throws(ByteError) -> [Command] {
        var reader = ByteReader(payload)
        guard try reader.readUInt8() == version else { throw .invalid }
        let count = try reader.readCount(limit: ModelLimits.commandsPerEntryMax, bytesEach: 4)
        var commands: [Command] = []
        commands.reserveCapacity(count)
        for _ in 0..<count {
            let length = Int(try reader.readUInt32())
            guard length <= ModelLimits.commandBytesMax else { throw .tooLong }
            guard length <= reader.remaining else { throw .truncated }
            let end = reader.position + length
            commands.append(try Command(decoding: &reader))
            guard reader.position == end else { throw .invalid }
        }
        try reader.finish()
        return commands
    }

    private static let version: UInt8 = 1
}
