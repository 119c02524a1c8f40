package import ConcordBytes

/// The commands of an entry, and what a member must know about all of them before it applies the first.
package struct DecodedBatch: Sendable {
    /// At most one of these two lists has elements.
    package private(set) var puts: [PlainPut] = []
    package var commands: [Command] = []
    /// The highest `Command.requiredFeatureLevel`.
    package private(set) var requiredFeatureLevel: UInt16 = 0
    /// The sum of `Operation.extraWork`.
    package private(set) var extraWork = 0
    /// Whether any operation `isBulk`.
    package private(set) var hasBulk = false
    /// The size of the keys and values if every command writes one node, without a lease or missing parents.
    package private(set) var writtenBytes: Int?

    package init() {}

    package var count: Int { puts.count + commands.count }

    /// Reads the payload of a `CommandBatch` into `puts` if all its commands are such, and otherwise into `commands`.
    package mutating func decode(_ payload: [UInt8]) throws(ByteError) {
        var reader = ByteReader(payload)
        var bytes = 0
        for _ in 0..<(try begin(&reader)) {
            let range = try reader.skipBytes(limit: ModelLimits.commandBytesMax)
            guard let put = PlainPut(reader, in: range) else { return try decodeCommands(payload) }
            requiredFeatureLevel = max(requiredFeatureLevel, max(put.featureLevel, 1))
            bytes += put.bytesCount
            puts.append(put)
        }
        writtenBytes = bytes
        try reader.finish()
    }

    /// Reads the payload of a `CommandBatch` into `commands`.
    package mutating func decodeCommands(_ payload: [UInt8]) throws(ByteError) {
        var reader = ByteReader(payload)
        let count = try begin(&reader)
        commands.reserveCapacity(count)
        for _ in 0..<count {
            let length = Int(try reader.readUInt32())
            guard length <= ModelLimits.commandBytesMax else { throw .tooLong }
            guard length <= reader.remaining else { throw .truncated }
            let end = reader.position + length
            let command = try Command(decoding: &reader)
            guard reader.position == end else { throw .invalid }
            note(command)
            commands.append(command)
        }
        try reader.finish()
    }

    /// Forgets the previous entry, but keeps the storage.
    /// - Returns: the number of commands.
    private mutating func begin(_ reader: inout ByteReader) throws(ByteError) -> Int {
        puts.removeAll(keepingCapacity: true)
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
            writtenBytes = nil
            extraWork += command.operation.extraWork
            hasBulk = hasBulk || command.operation.isBulk
        }
    }
}
