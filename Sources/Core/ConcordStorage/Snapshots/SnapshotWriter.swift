import ConcordBytes
import ConcordRaft

/// Writes a snapshot piece by piece. The snapshot appears only in `finish`, so an earlier crash leaves the existing
/// snapshots unchanged.
package struct SnapshotWriter<Storage: Disk> {
    private let header: SnapshotHeader
    private var output: SnapshotOutput<Storage>
    private var encoder: SnapshotEncoder

    package init(_ header: SnapshotHeader, on disk: Storage) throws(StorageError) {
        let position = header.base.position
        let name = SnapshotName.of(index: position.index, term: position.term)
        let encoder = SnapshotEncoder(header)
        var output = try SnapshotOutput(name + temporarySuffix, on: disk)
        do throws(StorageError) {
            try output.write(encoder.head)
        } catch {
            if case .full = error { try output.discard() }
            throw error
        }
        self.header = header
        self.output = output
        self.encoder = encoder
    }

    /// - Parameter piece: 1 to `StorageLimits.snapshotPieceBytesMax` bytes.
    package mutating func append(_ piece: consuming [UInt8]) throws(StorageError) {
        try output.write(encoder.encode(piece))
    }

    /// Writes the trailer and durably renames the file to its final name.
    package mutating func finish() throws(StorageError) -> StoredSnapshot {
        let (bytes, checksum) = encoder.trailer
        try output.write(bytes)
        let position = header.base.position
        let identity = SnapshotIdentity(
            index: position.index, term: position.term, bytes: UInt64(output.bytes), checksum: checksum)
        let snapshot = StoredSnapshot(header: header, identity: identity)
        try output.close()
        try output.publish(as: snapshot.fileName)
        return snapshot
    }

    /// Abandons the snapshot and deletes its temporary file.
    package mutating func discard() throws(StorageError) {
        try output.discard()
    }
}

extension SnapshotWriter: Sendable where Storage: Sendable {}

/// A temporary file that is written sequentially.
///
/// A full disk throws `.full`. Only `discard` may be called after that, and no other file is affected. The file is
/// synced every few megabytes, because one large fsync would stall other writers on the disk.
struct SnapshotOutput<Storage: Disk> {
    private(set) var bytes = 0
    private let temporary: String
    private var disk: Storage
    private var file: DiskFile?
    /// The last of `bytes`, which wait for the next multiple of `snapshotWriteBytes`.
    private var gathered: [UInt8] = []
    /// Cleared permanently by the first failure.
    private var isUsable = true

    init(_ temporary: String, on disk: Storage) throws(StorageError) {
        var disk = disk
        file = try onDiskAllocating { () throws(DiskError) in
            if try disk.list().contains(temporary) { try disk.remove(temporary) }
            return try disk.open(temporary, creating: true)
        }
        self.temporary = temporary
        self.disk = disk
    }

    mutating func write(_ content: [UInt8]) throws(StorageError) {
        try use { (output, file) throws(DiskError) in
            let isGathered = !output.gathered.isEmpty || content.count >= StorageLimits.snapshotGatheredBytesMin
            var rest = content[...]
            while !rest.isEmpty {
                let part = rest.prefix(
                    StorageLimits.snapshotWriteBytes - output.bytes % StorageLimits.snapshotWriteBytes)
                output.gathered.append(contentsOf: part)
                output.bytes += part.count
                rest = rest.dropFirst(part.count)
                if !isGathered || output.bytes % StorageLimits.snapshotWriteBytes == 0 { try output.flush(to: file) }
                guard output.bytes % StorageLimits.snapshotSyncBytes == 0 else { continue }
                try output.disk.synchronize(file)
                output.disk.releaseCache(of: file, count: output.bytes)
            }
        }
    }

    private mutating func flush(to file: DiskFile) throws(DiskError) {
        guard !gathered.isEmpty else { return }
        try disk.write(gathered, to: file, at: bytes - gathered.count)
        gathered.removeAll(keepingCapacity: true)
    }

    /// Syncs and closes the file, so that later reads return what is on the device.
    mutating func close() throws(StorageError) {
        try use { (output, file) throws(DiskError) in
            try output.flush(to: file)
            try output.disk.synchronize(file)
            output.disk.close(file)
        }
        file = nil
    }

    /// Durably renames the closed file to `name`, replacing any existing file.
    mutating func publish(as name: String) throws(StorageError) {
        precondition(file == nil, "a file must be closed before it is published")
        try onDiskAllocating { () throws(DiskError) in try disk.rename(temporary, to: name) }
        try onDisk { () throws(DiskError) in try disk.synchronizeDirectory() }
    }

    /// Deletes the file without syncing. If it reappears after a crash, startup removes it.
    mutating func discard() throws(StorageError) {
        if let file { disk.close(file) }
        file = nil
        try onDisk { () throws(DiskError) in
            if try disk.list().contains(temporary) { try disk.remove(temporary) }
        }
    }

    /// Verifies the closed file.
    func verify() throws(StorageError) -> StoredSnapshot {
        try SnapshotPartReader<Storage>.verify(temporary, on: disk)
    }

    private mutating func use(
        _ body: (inout SnapshotOutput, DiskFile) throws(DiskError) -> Void
    ) throws(StorageError) {
        guard isUsable, let file else { preconditionFailure("cannot write to a failed or closed snapshot") }
        isUsable = false
        try onDiskAllocating { () throws(DiskError) in try body(&self, file) }
        isUsable = true
    }
}

extension SnapshotOutput: Sendable where Storage: Sendable {}
