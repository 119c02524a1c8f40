import ConcordBytes

/// Begins a move, reports on it, takes it over or ends it.
package struct MoveOperation: Equatable, Sendable {
    package var move: Move
    /// The last run of another process, from which this one takes over; 0 for none.
    package var replaces: UInt64
    /// The cluster's revision rises to at least this, so that the source's numbers do not fall.
    package var leastRevision: UInt64

    package init(_ move: Move, replaces: UInt64 = 0, leastRevision: UInt64 = 0) {
        self.move = move
        self.replaces = replaces
        self.leastRevision = leastRevision
    }

    // The log encoding; see docs/formats.md for the byte layout.

    func encodeBody(into writer: inout ByteWriter) {
        precondition(leastRevision <= ZNodeLimits.raisedRevisionMax, "a move's revision is too high to encode")
        writer.write(UInt16(0))
        move.encode(into: &writer)
        writer.write(replaces)
        writer.write(leastRevision)
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        _ = try Operation.readFlags(&reader, known: 0)
        self.init(
            try Move(decoding: &reader), replaces: try reader.readUInt64(), leastRevision: try reader.readUInt64())
        guard leastRevision <= ZNodeLimits.raisedRevisionMax else { throw .invalid }
    }
}

/// What a command has broken. It is the `number` of a `moveRule` refusal, so raw values are stored on disk.
package enum MoveRule: UInt64, Error {
    /// The keys have not all arrived.
    case arriving = 1
    /// The keys are served elsewhere, or are about to be.
    case movedAway
    /// Another process runs the move, or it has been ended.
    case takenOver
    case overlapsAnother
    case tooMany
    /// An import of all of etcd's keys must be abandoned, which deletes them.
    case needsAbandon

    package var text: String {
        switch self {
        case .arriving: "an import holds these keys until it has finished; see 'concord moves list'"
        case .movedAway: "these keys have moved to another service; see 'concord moves list'"
        case .takenOver: "another run has taken over the move, or it has been ended"
        case .overlapsAnother: "another move holds some of these keys; see 'concord moves list'"
        case .tooMany: "\(MoveLimits.movesMax) moves hold keys already"
        case .needsAbandon: "give this import up with 'concord import-etcd --abandon', which deletes its keys"
        }
    }
}
