package import ConcordBytes

// The log encoding of a membership change; see docs/formats.md for the byte layout.

extension MemberAddition {
    /// The encoded size when all strings are empty.
    package static let encodedBytesMin = 16 + 4 + 4

    package func encode(into writer: inout ByteWriter) {
        precondition(
            max(name.utf8.count, peerAddress.utf8.count) <= ModelLimits.memberTextBytesMax,
            "a member's name or address is too long to encode")
        writer.write(id)
        writer.writeString(name)
        writer.writeString(peerAddress)
    }

    package init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(
            id: try reader.readUInt128(), name: try reader.readString(limit: ModelLimits.memberTextBytesMax),
            peerAddress: try reader.readString(limit: ModelLimits.memberTextBytesMax))
    }
}

extension ChangeMembersOperation {
    /// This encoding is used both in the log and in state images, after flags that tell whether it has assignments.
    package func encode(into writer: inout ByteWriter) {
        precondition(
            max(add.count, remove.count) <= ModelLimits.membersMax,
            "a membership change has too many members to encode")
        writer.write(UInt32(add.count))
        for addition in add { addition.encode(into: &writer) }
        writer.write(UInt32(remove.count))
        for id in remove { writer.write(id) }
        if !assignments.isEmpty { assignments.encode(into: &writer) }
    }

    package init(decoding reader: inout ByteReader, hasAssignments: Bool) throws(ByteError) {
        self.init()
        for _ in 0..<(try reader.readCount(limit: ModelLimits.membersMax, bytesEach: MemberAddition.encodedBytesMin)) {
            add.append(try MemberAddition(decoding: &reader))
        }
        for _ in 0..<(try reader.readCount(limit: ModelLimits.membersMax, bytesEach: 16)) {
            remove.append(try reader.readUInt128())
        }
        if hasAssignments { assignments = try MemberAssignments(decoding: &reader) }
    }
}
