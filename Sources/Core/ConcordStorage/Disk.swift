/// A failed disk operation.
package struct DiskError: Error, Equatable, Sendable {
    package enum Kind: Equatable, Sendable {
        case notFound
        /// No space is left, or a quota is full.
        case full
        /// Any other operating system error.
        case failed(errno: Int32)
    }

    package var kind: Kind
    /// The operation and its file, for example `write log-0000000000000001`.
    package var operation: String

    package init(_ kind: Kind, operation: String) {
        self.kind = kind
        self.operation = operation
    }
}

/// An open file of a `Disk`.
package struct DiskFile: Hashable, Sendable {
    package let number: Int

    package init(number: Int) {
        self.number = number
    }
}

/// A directory of files, either real or simulated. The simulated one loses, tears and reorders unsynced writes.
///
/// Written bytes are durable only after `synchronize` returns. Creating, renaming or removing a file is durable only
/// after `synchronizeDirectory` returns.
package protocol Disk {
    /// Opens a file for reading and writing.
    ///
    /// Reads from a newly opened file must return what is on the device. An implementation with a page cache must sync
    /// the file and drop its cached pages, because pages whose write-back failed in an earlier process are marked clean
    /// even though they never reached the disk (Rebello et al., USENIX ATC 2020).
    mutating func open(_ name: String, creating: Bool) throws(DiskError) -> DiskFile
    mutating func close(_ file: DiskFile)
    mutating func size(of file: DiskFile) throws(DiskError) -> Int
    /// Reads `count` bytes at `offset`, or fewer at the end of the file.
    mutating func read(_ file: DiskFile, at offset: Int, count: Int) throws(DiskError) -> [UInt8]
    /// Writes all of `bytes` at `offset`, extending the file as needed.
    mutating func write(_ bytes: [UInt8], to file: DiskFile, at offset: Int) throws(DiskError)
    /// Like `write` with `count` zeros.
    mutating func write(zeros count: Int, to file: DiskFile, at offset: Int) throws(DiskError)
    /// Makes the file's contents and size durable, like `fdatasync`.
    mutating func synchronize(_ file: DiskFile) throws(DiskError)
    /// Advises that the file's first `count` bytes are synced and will not be read again, so a cache need not keep them.
    mutating func releaseCache(of file: DiskFile, count: Int)
    /// Renames a file, replacing `newName` if it exists.
    mutating func rename(_ name: String, to newName: String) throws(DiskError)
    /// Like `rename`, but where the file system can, the replaced file takes the old name and so keeps its blocks.
    mutating func exchange(_ name: String, with other: String) throws(DiskError)
    mutating func remove(_ name: String) throws(DiskError)
    /// The names in the directory, sorted.
    mutating func list() throws(DiskError) -> [String]
    mutating func synchronizeDirectory() throws(DiskError)
}

extension Disk {
    package mutating func write(zeros count: Int, to file: DiskFile, at offset: Int) throws(DiskError) {
        try write([UInt8](repeating: 0, count: count), to: file, at: offset)
    }

    package mutating func releaseCache(of file: DiskFile, count: Int) {}

    package mutating func exchange(_ name: String, with other: String) throws(DiskError) { try rename(name, to: other) }
}
