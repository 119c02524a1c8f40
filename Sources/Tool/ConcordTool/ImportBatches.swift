import ConcordClient
import ConcordCommandLine

/// One write of an import: a file, or a directory without anything to import in it.
struct ImportEntry: Sendable {
    let node: String
    /// `nil` for a directory.
    let value: ConcordValue?
    /// The name in messages.
    let name: String
    /// The directories that no earlier entry is in, outermost first. The write creates them as its parents, so that
    /// no transaction fails because a later one has overtaken it.
    let parents: [String]

    /// An import never erases a value.
    var condition: Condition { value == nil ? .absent : .none }
}

extension ImportEntry {
    /// The entry of the last directory, each of which is in the one before; `nil` if there is none.
    init?(directories: [String]) {
        guard let node = directories.last else { return nil }
        self.init(node: node, value: nil, name: node, parents: directories.dropLast())
    }
}

/// Reads the files of a walk, and groups the small ones for transactions.
struct ImportBatches {
    private var walk: FileWalk
    private let entriesMax: Int
    private let transfer: Transfer
    /// The directories that have no entry yet, each in the one before.
    private var directories: [String] = []
    private var open: [ImportEntry] = []
    private var openBytes = 0
    private var closed: [[ImportEntry]] = []

    /// - Parameter transfer: is told of the files that cannot be read.
    init(_ walk: FileWalk, entriesMax: Int, _ transfer: Transfer) {
        self.walk = walk
        self.entriesMax = entriesMax
        self.transfer = transfer
    }

    mutating func next() -> [ImportEntry]? {
        while closed.isEmpty, let item = walk.next() { take(item) }
        if closed.isEmpty {
            leaveDirectories()
            close()
        }
        return closed.isEmpty ? nil : closed.removeFirst()
    }

    private mutating func take(_ item: FileWalk.Item) {
        switch item {
        case .skipped(let file, let reason):
            transfer.skip(file, reason)
        case .directory(let node):
            leaveDirectories(unlessAbove: node)
            directories.append(node)
        case .file(let file, let node):
            guard let value = read(file) else { return }
            leaveDirectories(unlessAbove: node)
            add(ImportEntry(node: node, value: value, name: file, parents: directories))
        }
    }

    /// Gives the innermost directory an entry of its own, unless `node` is in it.
    private mutating func leaveDirectories(unlessAbove node: String = "") {
        guard let entry = ImportEntry(directories: directories), !node.utf8.starts(with: "\(entry.node)/".utf8) else {
            return
        }
        add(entry)
    }

    private mutating func add(_ entry: ImportEntry) {
        directories = []
        let bytes = entry.node.utf8.count + (entry.value?.bytes.count ?? 0)
        guard bytes <= ToolLimits.importBatchBytes / 4 else { return closed.append([entry]) }
        if open.count == entriesMax || openBytes + bytes > ToolLimits.importBatchBytes { close() }
        open.append(entry)
        openBytes += bytes
    }

    private mutating func close() {
        if !open.isEmpty { closed.append(open) }
        open = []
        openBytes = 0
    }

    /// Skips a file that is too large for any cluster to accept.
    private func read(_ file: String) -> ConcordValue? {
        do {
            let (bytes, count) = try readWhole(file, bytesMax: ToolLimits.fileBytesMax)
            if let bytes { return ConcordValue(bytes) }
            transfer.skip(file, "its size of \(count) bytes exceeds the maximum value size")
        } catch {
            transfer.skip(file, "it cannot be read: \(error.reason)")
        }
        return nil
    }
}
