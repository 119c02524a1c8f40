import ConcordBytes
package import ConcordRaft

/// One start of a member. Two starts share a boot number only if the data directory went back in between.
package struct Run: Equatable, Sendable {
    package var boot: UInt64
    /// Drawn at the start, and never 0.
    package var number: UInt64

    package init(boot: UInt64, number: UInt64) {
        self.boot = boot
        self.number = number
    }

    /// Stands for a member that has not been met.
    package static var none: Run { Run(boot: 0, number: 0) }
}

/// What a member tells a peer after each handshake: which run it is, and what it remembers of that peer.
package struct Recollection: Equatable, Sendable {
    package var sender: Run
    /// The receiver's run with the highest boot number that the sender has met; the first of them, if there were several.
    package var receiver: Run
    package var promise: DiskPromise

    package init(sender: Run, receiver: Run, promise: DiskPromise) {
        self.sender = sender
        self.receiver = receiver
        self.promise = promise
    }

    func encode(into writer: inout ByteWriter) {
        for run in [sender, receiver] {
            writer.write(run.boot)
            writer.write(run.number)
        }
        writer.write(promise.term.rawValue)
        writer.write(promise.matchIndex.rawValue)
        writer.write(promise.committedIndex.rawValue)
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        sender = Run(boot: try reader.readUInt64(), number: try reader.readUInt64())
        receiver = Run(boot: try reader.readUInt64(), number: try reader.readUInt64())
        promise = DiskPromise(
            term: Term(try reader.readUInt64()), matchIndex: LogIndex(try reader.readUInt64()),
            committedIndex: LogIndex(try reader.readUInt64()))
    }
}

/// How a member has learned that its data directory is older than one that it had before.
package enum RollbackEvidence: Equatable, Sendable {
    /// This peer has met another run with the same or a higher boot number.
    case laterRun(witness: MemberID)
    /// This peer has been shown a term or log entries that the directory lacks.
    case brokenPromise(witness: MemberID)
    /// The log has writes of this member that this run has not sent.
    case forgottenWrites
}
