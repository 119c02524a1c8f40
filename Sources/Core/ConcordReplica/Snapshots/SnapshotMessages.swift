import ConcordBytes
import ConcordRaft
package import ConcordStorage

/// A chunk of a snapshot file (InstallSnapshot, Raft dissertation §5.1). It omits the sender's term, because a snapshot
/// holds only committed state.
package struct SnapshotChunk: Equatable, Sendable {
    package var identity: SnapshotIdentity
    package var offset: UInt64
    /// An empty chunk is a probe that asks for the receiver's offset.
    package var bytes: [UInt8]

    package init(identity: SnapshotIdentity, offset: UInt64, bytes: [UInt8]) {
        self.identity = identity
        self.offset = offset
        self.bytes = bytes
    }
}

/// The receiver's acknowledgement, which gives the offset to continue from.
package struct SnapshotStatus: Equatable, Sendable {
    package var identity: SnapshotIdentity
    /// The number of contiguous bytes received.
    package var received: UInt64

    package init(identity: SnapshotIdentity, received: UInt64) {
        self.identity = identity
        self.received = received
    }
}

extension SnapshotIdentity {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.write(index.rawValue)
        writer.write(term.rawValue)
        writer.write(bytes)
        writer.write(checksum)
    }

    /// Rejects values of 2⁶² or more, so that adding two of them cannot overflow.
    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(
            index: LogIndex(try reader.readUInt64()), term: Term(try reader.readUInt64()),
            bytes: try reader.readUInt64(), checksum: try reader.readUInt32())
        let bound: UInt64 = 1 << 62
        guard index.rawValue < bound, term.rawValue < bound, bytes < bound, bytes > 0 else { throw .invalid }
    }
}

extension SnapshotChunk {
    func encode(into writer: inout ByteWriter) {
        identity.encode(into: &writer)
        writer.write(offset)
        writer.writeBytes(bytes)
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        let identity = try SnapshotIdentity(decoding: &reader)
        let offset = try reader.readUInt64()
        let bytes = try reader.readBytes(limit: ReplicaLimits.snapshotChunkBytesMax)
        guard offset <= identity.bytes, UInt64(bytes.count) <= identity.bytes - offset else { throw .invalid }
        self.init(identity: identity, offset: offset, bytes: bytes)
    }
}

extension SnapshotStatus {
    func encode(into writer: inout ByteWriter) {
        identity.encode(into: &writer)
        writer.write(received)
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        let identity = try SnapshotIdentity(decoding: &reader)
        let received = try reader.readUInt64()
        guard received <= identity.bytes else { throw .invalid }
        self.init(identity: identity, received: received)
    }
}
