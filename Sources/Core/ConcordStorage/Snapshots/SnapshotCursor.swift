import ConcordBytes

/// A buffered read position in a snapshot file. It streams files of gigabytes through a buffer of about 1 MiB.
struct SnapshotCursor<Storage: Disk> {
    let name: String
    /// The length that the file had when it was opened.
    let size: Int
    /// The file offset of the next byte.
    private(set) var offset = 0
    private var disk: Storage
    private let file: DiskFile
    private var buffer: [UInt8] = []
    /// The buffer offset of the next byte.
    private var position = 0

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

    /// Buffers the next `count` bytes. It never allocates more than the size of the file.
    mutating func ensureBuffered(_ count: Int, for part: String) throws(StorageError) {
        guard count <= size - offset else { throw damaged("it ends in the middle of \(part)") }
        let held = buffer.count - position
        guard held < count else { return }
        let missing = min(size - offset, max(count, StorageLimits.snapshotReadBytes)) - held
        let read = try bytes(at: offset + held, count: missing)
        guard read.count == missing else { throw damaged("it is shorter than expected") }
        buffer.removeFirst(position)
        buffer.append(contentsOf: read)
        position = 0
    }

    mutating func advance(_ count: Int) {
        position += count
        offset += count
    }

    /// Returns a reader for the buffered bytes `start..<end`, relative to the cursor.
    func reader(_ end: Int, from start: Int = 0) -> ByteReader {
        ByteReader(buffer, in: position + start..<position + end)
    }

    func checksum(_ end: Int, from start: Int = 0, seed: UInt32) -> UInt32 {
        CRC32C.checksum(buffer, in: position + start..<position + end, seed: seed)
    }

    func content(_ end: Int, from start: Int) -> [UInt8] {
        [UInt8](buffer[position + start..<position + end])
    }

    /// Reads from any offset in the file, bypassing the buffer.
    func bytes(at offset: Int, count: Int) throws(StorageError) -> [UInt8] {
        var disk = disk
        return try onDisk { () throws(DiskError) in try disk.read(file, at: offset, count: count) }
    }

    mutating func close() {
        disk.close(file)
    }
}

extension SnapshotCursor: Sendable where Storage: Sendable {}
