package import ConcordBytes

package enum EntryKind: UInt8, Sendable {
    /// The empty entry that a leader appends at the start of its term (dissertation §6.4).
    case noop = 1
    case configuration = 2
    /// A batch of commands, opaque to Raft.
    case commands = 3
}

/// An entry of the log.
package struct Entry: Equatable, Sendable {
    package var index: LogIndex
    package var term: Term
    /// The cluster clock when the entry was appended, in milliseconds. It advances only while there is a leader and
    /// never decreases along the log.
    package var clock: UInt64
    package var kind: EntryKind
    /// The size of the payload while it is only on disk, and otherwise 0.
    var evictedBytes: UInt32 = 0
    /// Empty while the entry is evicted.
    package var payload: [UInt8]

    package init(index: LogIndex, term: Term, clock: UInt64, kind: EntryKind, payload: [UInt8]) {
        self.index = index
        self.term = term
        self.clock = clock
        self.kind = kind
        self.payload = payload
    }

    /// The size of an encoded entry, excluding its payload.
    package static let overheadBytes = 8 + 8 + 8 + 1 + 4

    /// The size of the encoded entry, whether or not it is evicted.
    package var bytes: Int { Entry.overheadBytes + payload.count + Int(evictedBytes) }

    package var isEvicted: Bool { evictedBytes > 0 }

    /// Frees the payload of a durable entry. Configurations are kept, because Raft itself reads them.
    package mutating func evict() {
        guard kind == .commands, !isEvicted else { return }
        (evictedBytes, payload) = (UInt32(payload.count), [])
    }

    package func encode(into writer: inout ByteWriter) {
        precondition(!isEvicted, "an entry would be sent or stored without its payload")
        writer.write(atMost: bytes) {
            $0.write(index.rawValue)
            $0.write(term.rawValue)
            $0.write(clock)
            $0.write(kind.rawValue)
            $0.write(UInt32(payload.count))
            $0.writeRaw(payload)
        }
    }

    package init(decoding reader: inout ByteReader) throws(ByteError) {
        let index = LogIndex(try reader.readUInt64())
        let term = Term(try reader.readUInt64())
        let clock = try reader.readUInt64()
        guard let kind = EntryKind(rawValue: try reader.readUInt8()) else { throw .invalid }
        let payload = try reader.readBytes(limit: RaftLimits.payloadBytesMax)
        self.init(index: index, term: term, clock: clock, kind: kind, payload: payload)
    }
}

/// The election state that must survive a restart: the current term and the vote cast in it (dissertation figure 3.1).
package struct HardState: Equatable, Sendable {
    package var term: Term
    package var votedFor: MemberID?
    /// Set while the log may be missing entries that this member acknowledged.
    package var possibleLogLoss: PossibleLogLoss?

    package init(term: Term, votedFor: MemberID?, possibleLogLoss: PossibleLogLoss? = nil) {
        self.term = term
        self.votedFor = votedFor
        self.possibleLogLoss = possibleLogLoss
    }
}
