internal import ConcordLinux
package import ConcordStorage

/// A read-only `Disk` backed by a real directory. Mutations fail without reaching the file system.
package struct ReadOnlyDisk: Disk, Sendable {
    private var files: OpenFileTable

    package init(path: String) throws(DiskError) {
        files = try OpenFileTable(path: path)
    }

    package mutating func open(_ name: String, creating: Bool) throws(DiskError) -> DiskFile {
        if creating { throw refused("make \(name)") }
        return files.add(
            try files.withDirectory { directory throws(SystemError) in
                let file = try directory.openReading(name)
                // Read from the device rather than from the page cache.
                file.dropCachedPages()
                return OpenFileTable.OpenFile(file)
            })
    }

    package mutating func close(_ file: DiskFile) { files.close(file) }

    package mutating func size(of file: DiskFile) throws(DiskError) -> Int { try files.size(of: file) }

    package mutating func read(_ file: DiskFile, at offset: Int, count: Int) throws(DiskError) -> [UInt8] {
        try files.read(file, at: offset, count: count)
    }

    package mutating func list() throws(DiskError) -> [String] { try files.list() }

    // Nothing was written, so nothing has to be made durable.
    package mutating func synchronize(_ file: DiskFile) throws(DiskError) {}
    mutating package func synchronizeDirectory() throws(DiskError) {}

    package mutating func write(_ bytes: [UInt8], to file: DiskFile, at offset: Int) throws(DiskError) {
        throw refused("write \(files[file].file.name)")
    }

    mutating package func rename(_ name: String, to newName: String) throws(DiskError) {
        throw refused("rename \(name)")
    }

    package mutating func remove(_ name: String) throws(DiskError) {
        throw refused("remove \(name)")
    }

    /// `EROFS`, the error code for a read-only file system.
    private static let readOnlyError: Int32 = 30

    private func refused(_ operation: String) -> DiskError {
        DiskError(.failed(errno: ReadOnlyDisk.readOnlyError), operation: operation)
    }
}
