import ConcordRaft
import ConcordStorage

/// A snapshot that this member is receiving.
struct IncomingSnapshot: Sendable {
    let identity: SnapshotIdentity
    private(set) var sender: MemberID
    /// Bytes passed to the snapshot worker.
    private(set) var taken: UInt64 = 0
    /// Bytes that the snapshot worker has written; at most `taken`.
    private var written: UInt64 = 0

    init(identity: SnapshotIdentity, sender: MemberID) {
        self.identity = identity
        self.sender = sender
    }

    var isWhole: Bool { taken == identity.bytes }

    /// A new leader with the same snapshot goes on where the old one stopped.
    mutating func follow(_ sender: MemberID) { self.sender = sender }

    /// Whether the chunk would exceed one window of unwritten data. If so, it is dropped and the sender retries.
    func isQueueFull(for chunk: SnapshotChunk, windowBytes: Int) -> Bool {
        guard taken > written, chunk.bytes.isEmpty || chunk.offset == taken else { return false }
        return taken - written + UInt64(max(chunk.bytes.count, 1)) > UInt64(windowBytes)
    }

    mutating func take(_ chunk: SnapshotChunk) {
        precondition(chunk.identity == identity && chunk.offset == taken, "a chunk does not continue the snapshot")
        taken += UInt64(chunk.bytes.count)
    }

    /// The count is clamped, since it may belong to an earlier attempt that was discarded.
    mutating func wrote(_ count: UInt64) { written = min(count, taken) }
}
