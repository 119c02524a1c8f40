/// A read position in a snapshot file. Each part is read straight into an array of its own.
struct SnapshotCursor<Storage: Disk> {
    let name: String
    /// The length that the file had when it was opened.
    let size: Int
    /// The file offset of the next byte.
    private(set) var offset = 0
    private var disk: Storage
    private let file: DiskFile
    private var releasedBytes = 0

    init(_ name: String, on disk: Storage) throws(StorageError) {
        var disk = disk
        let file = try onDisk { () throws(DiskError) in try disk.open(name, creating: false) }
        do throws(StorageError) {
            size = try onDisk { () throws(DiskError) in
                try disk.synchronize(file)
                return try disk.size(of: file)
            }
        } catch {
            disk.close(file)
            throw error
        }
        self.name = name
        self.disk = disk
        self.file = file
    }

    func damaged(_ what: String) -> StorageError {
        .damaged(file: name, offset: offset, what: what)
    }

    /// Returns a range of bytes relative to the cursor. It never allocates more than the size of the file.
    func peek(_ range: Range<Int>, for part: String) throws(StorageError) -> [UInt8] {
        guard range.upperBound <= size - offset else { throw damaged("it ends in the middle of \(part)") }
        let read = try bytes(at: offset + range.lowerBound, count: range.count)
        guard read.count == range.count else { throw damaged("it is shorter than expected") }
        return read
    }

    mutating func advance(_ count: Int) {
        offset += count
        guard offset - releasedBytes >= StorageLimits.snapshotSyncBytes else { return }
        disk.releaseCache(of: file, count: offset)
        releasedBytes = offset
    }

    /// Reads from any offset in the file.
    func bytes(at offset: Int, count: Int) throws(StorageError) -> [UInt8] {
        var disk = disk
        return try onDisk { () throws(DiskError) in try disk.read(file, at: offset, count: count) }
    }

    mutating func close() {
        disk.close(file)
    }
}

extension SnapshotCursor: Sendable where Storage: Sendable {}
