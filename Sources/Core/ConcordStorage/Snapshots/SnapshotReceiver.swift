package import ConcordRaft

/// Receives a snapshot from another member. The snapshot is used only after it has been read back from disk and fully
/// verified.
package struct SnapshotReceiver<Storage: Disk> {
    package let identity: SnapshotIdentity
    private var output: SnapshotOutput<Storage>
    private let disk: Storage
    /// Set when more bytes arrive than `identity` announced.
    private var isTooLong = false
    private var verifiedSnapshot: StoredSnapshot?

    package init(_ identity: SnapshotIdentity, on disk: Storage) throws(StorageError) {
        self.identity = identity
        self.disk = disk
        output = try SnapshotOutput(SnapshotName.incoming, on: disk)
    }

    /// The number of bytes received, which is also the offset of the next chunk.
    package var received: UInt64 { UInt64(output.bytes) }

    /// Appends the next chunk. A chunk that exceeds the announced size is dropped, and verification then fails.
    package mutating func append(_ bytes: [UInt8]) throws(StorageError) {
        let end = min(identity.bytes, StorageLimits.snapshotBytesMax)
        guard !isTooLong, UInt64(bytes.count) <= end - received else {
            isTooLong = true
            return
        }
        try output.write(bytes)
    }

    /// Verifies the received file and opens it for reading, still under its temporary name.
    /// - Returns: `nil`, after deleting the file, if it is invalid or does not match `identity` and `cluster`.
    package mutating func verify(cluster: ClusterID) throws(StorageError) -> SnapshotReader<Storage>? {
        try output.close()
        guard !isTooLong, let found = try verified(), found.identity == identity, found.header.cluster == cluster else {
            try output.discard()
            return nil
        }
        verifiedSnapshot = found
        return try SnapshotReader(found, in: SnapshotName.incoming, on: disk)
    }

    /// Durably renames the verified file to its final name.
    package mutating func publish() throws(StorageError) -> StoredSnapshot {
        guard let found = verifiedSnapshot else {
            preconditionFailure("a snapshot was published before it was verified")
        }
        try output.publish(as: found.fileName)
        return found
    }

    /// Verifies and publishes the received file.
    /// - Returns: `nil`, after deleting the file, if it is invalid or does not match `identity` and `cluster`.
    package mutating func finish(cluster: ClusterID) throws(StorageError) -> StoredSnapshot? {
        guard var reader = try verify(cluster: cluster) else { return nil }
        reader.close()
        return try publish()
    }

    private func verified() throws(StorageError) -> StoredSnapshot? {
        do throws(StorageError) {
            return try output.verify()
        } catch {
            // Invalid data from a peer is not a local disk failure.
            if case .disk = error { throw error }
            return nil
        }
    }

    /// Abandons the transfer and deletes the file.
    package mutating func discard() throws(StorageError) {
        try output.discard()
    }
}

extension SnapshotReceiver: Sendable where Storage: Sendable {}
