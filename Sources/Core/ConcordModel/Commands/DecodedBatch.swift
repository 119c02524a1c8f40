package import ConcordBytes

/// The commands of an entry, and what a member must know about all of them before it applies the first.
package struct DecodedBatch: Sendable {
    package var commands: [Command] = []
    /// The highest `Command.requiredFeatureLevel`.
    package private(set) var requiredFeatureLevel: UInt16 = 0
    /// The sum of `Operation.extraWork`.
    package private(set) var extraWork = 0
    /// Whether any operation `isBulk`.
    package private(set) var hasBulk = false
    /// The size of the keys and values if every command writes at most one node, and searches nothing.
    package private(set) var writtenBytes: Int?

    package init() {}

    package var count: Int { commands.count }

    /// Reads the payload of a `CommandBatch` into `commands`.
    package mutating func decode(_ payload: [UInt8]) throws(ByteError) {
        var reader = ByteReader(payload)
        let count = try begin(&reader)
        if commands.capacity < count { commands.reserveCapacity(count) }
        var principal: [UInt8] = []
        for _ in 0..<count {
            let length = Int(try reader.readInteger() as UInt32)
            guard length <= ModelLimits.commandBytesMax else { throw .tooLong }
            guard length <= reader.remaining else { throw .truncated }
            let end = reader.position + length
            let command = try Command(decoding: &reader, lastPrincipal: &principal)
            guard reader.position == end else { throw .invalid }
            note(command)
            commands.append(consume command)
        }
        try reader.finish()
    }

    /// Forgets the previous entry, but keeps the storage.
    /// - Returns: the number of commands.
    private mutating func begin(_ reader: inout ByteReader) throws(ByteError) -> Int {
        if !commands.isEmpty { commands = [] }
        requiredFeatureLevel = 0
        extraWork = 0
        hasBulk = false
        writtenBytes = 0
        guard try reader.readUInt8() == CommandBatch.version else { throw .invalid }
        return try reader.readCount(limit: ModelLimits.commandsPerEntryMax, bytesEach: 4)
    }

    @inline(__always) private mutating func note(_ command: Command) {
        requiredFeatureLevel = max(requiredFeatureLevel, command.requiredFeatureLevel)
        if case .put(let put) = command.operation, !put.createsParents, case .unspecified = put.owner {
            writtenBytes? += put.joined.storage.count
        } else {
            note(other: command.operation)
        }
    }

    @inline(never) private mutating func note(other operation: Operation) {
        extraWork += operation.extraWork
        if case .etcd(.transaction(let transaction)) = operation, let bytes = transaction.updatedBytes {
            writtenBytes? += bytes
        } else {
            writtenBytes = nil
            hasBulk = hasBulk || operation.isBulk
        }
    }
}
