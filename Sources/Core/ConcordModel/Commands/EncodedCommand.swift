package import ConcordBytes

/// A client command in its log encoding. The member that receives the request encodes it once, and the same bytes are
/// appended, forwarded and retried. Only the origin changes between attempts.
package struct EncodedCommand: Equatable, Sendable {
    package private(set) var bytes: [UInt8]
    package private(set) var origin: Origin?
    /// Whether only the leader may propose this command. It is never forwarded, and clients cannot request it.
    package let isLeaderOnly: Bool
    /// Whether the leader has more to do than to append it.
    package let concernsProposer: Bool
    package let needsDiskSpace: Bool
    package let searches: Bool
    /// The first byte of the operation's encoding.
    package let kind: UInt8
    /// The feature level that must be active at this command's log position.
    package let formatFeatureLevel: UInt16
    /// The feature level that a build must support to apply this command.
    package let requiredFeatureLevel: UInt16
    package let extraWork: Int

    package init(_ command: __shared Command) {
        var writer = ByteWriter(capacity: 112 + command.principal.count + command.operation.expectedBytes())
        command.encode(into: &writer)
        self.init(command, writer.bytes)
    }

    /// Reads a command forwarded by another member, validating it so that undecodable bytes never enter the log.
    package init(decoding reader: inout ByteReader) throws(ByteError) {
        let start = reader.position
        let command = try Command(decoding: &reader)
        let length = reader.position - start
        reader.position = start
        self.init(command, try reader.readBytes(count: length))
    }

    @inline(__always) private init(_ command: __shared Command, _ bytes: [UInt8]) {
        self.bytes = bytes
        origin = command.origin
        isLeaderOnly = command.operation.isLeaderOnly || command.requiredEpoch != nil
        concernsProposer = command.operation.concernsProposer
        needsDiskSpace = command.operation.needsDiskSpace
        searches = command.operation.searches
        kind = command.operation.kindByte
        formatFeatureLevel = command.formatFeatureLevel
        requiredFeatureLevel = command.requiredFeatureLevel
        extraWork = command.operation.extraWork + command.operation.readReserve
    }

    /// Overwrites the fixed-size origin in place. The command must already have an origin.
    package mutating func setOrigin(_ origin: Origin) {
        precondition(self.origin != nil, "a command without an origin was sent by a member")
        bytes.overwrite(at: Command.originOffset(in: bytes)) { origin.encode(into: &$0) }
        self.origin = origin
    }

    /// The wall time in the envelope, which follows the version, the feature level and the fields.
    @inline(__always) package var wallMilliseconds: UInt64 { ByteReader(bytes).integer(at: 5) }

    /// Bytes that are equal for the commands of one caller.
    package var caller: [UInt8] { Array(bytes[..<Command.originOffset(in: bytes)].dropFirst(13)) }

    package var decoded: Command {
        var reader = ByteReader(bytes)
        guard let command = try? Command(decoding: &reader) else {
            preconditionFailure("a previously validated command cannot be decoded")
        }
        return command
    }
}
