internal import ConcordLinux
internal import ConcordStorage
internal import Synchronization

/// A directory's open files, and the read operations shared by `FileDisk` and `ReadOnlyDisk`.
struct OpenFileTable: Sendable {
    final class OpenFile: Sendable {
        let file: File
        let suitsDirectWrites: Bool

        init(_ file: consuming File) {
            suitsDirectWrites = file.suitsDirectWrites
            self.file = file
        }
    }

    /// Copies of the table share their entries, so that an unused copy cannot keep a closed file open.
    private final class Entry: Sendable {
        let file: Mutex<OpenFile?>

        init(_ file: OpenFile) {
            self.file = Mutex(file)
        }
    }

    private final class Root: Sendable {
        let directory: Directory

        init(_ directory: consuming Directory) {
            self.directory = directory
        }
    }

    private let root: Root
    /// Indexed by file number. A closed file leaves `nil`, and its number is reused.
    private var opened: [Entry?] = []

    init(path: String) throws(DiskError) {
        root = Root(try OpenFileTable.withDiskErrors { () throws(SystemError) in try Directory(path) })
    }

    /// Calls `body` with the directory, converting system errors to `DiskError`.
    func withDirectory<Result>(
        _ body: (borrowing Directory) throws(SystemError) -> Result
    ) throws(DiskError) -> Result {
        try OpenFileTable.withDiskErrors { () throws(SystemError) in try body(root.directory) }
    }

    mutating func add(_ file: OpenFile) -> DiskFile {
        if let free = opened.firstIndex(where: { $0 == nil }) {
            opened[free] = Entry(file)
            return DiskFile(number: free)
        }
        opened.append(Entry(file))
        return DiskFile(number: opened.count - 1)
    }

    mutating func close(_ file: DiskFile) {
        opened[file.number]?.file.withLock { $0 = nil }
        opened[file.number] = nil
    }

    func size(of file: DiskFile) throws(DiskError) -> Int {
        let file = self[file]
        return try OpenFileTable.withDiskErrors { () throws(SystemError) in try file.file.size() }
    }

    func read(_ file: DiskFile, at offset: Int, count: Int) throws(DiskError) -> [UInt8] {
        let file = self[file]
        return try OpenFileTable.withDiskErrors { () throws(SystemError) in
            // Callers pass their format's maximum size as `count`, so cap the allocation at the file size.
            let left = max(0, try file.file.size() - offset)
            return try file.file.read(at: offset, count: min(count, left))
        }
    }

    func list() throws(DiskError) -> [String] {
        try withDirectory { directory throws(SystemError) in try directory.list() }
    }

    subscript(file: DiskFile) -> OpenFile {
        guard file.number < opened.count, let opened = opened[file.number]?.file.withLock({ $0 }) else {
            preconditionFailure("a file was used after it was closed")
        }
        return opened
    }

    static func withDiskErrors<Result: ~Copyable>(
        _ body: () throws(SystemError) -> Result
    ) throws(DiskError) -> Result {
        do throws(SystemError) {
            return try body()
        } catch {
            let kind: DiskError.Kind =
                error.isNotFound ? .notFound : error.isFull ? .full : .failed(errno: error.code)
            throw DiskError(kind, operation: error.operation)
        }
    }
}
