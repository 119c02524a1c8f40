internal import CConcordLinux

/// An open directory. File names resolve relative to its descriptor, even if the directory is moved.
package struct Directory: ~Copyable, Sendable {
    package let path: String
    let descriptor: Descriptor

    package init(_ path: String) throws(SystemError) {
        self.path = path
        // Safe here and below: a string argument stays valid for the duration of the call.
        let result = unsafe concord_open_directory(path)
        descriptor = Descriptor(owning: try checked(result, "open the directory \(path)"))
    }

    /// Creates the directory and any missing parents with mode 0700.
    /// - Returns: the directories that gained an entry, outermost first. The caller should sync them.
    package static func create(_ path: String) throws(SystemError) -> [String] {
        var changed: [String] = []
        var missing: [String] = []
        var current = Substring(path)
        while true {
            let result = unsafe concord_make_directory(String(current))
            if result >= 0 {
                changed.append(parent(of: current))
                break
            }
            let error = SystemError(code: -result, operation: "create the directory \(current)")
            if error.isExisting { break }
            guard error.isNotFound, parent(of: current) != String(current) else { throw error }
            missing.append(String(current))
            current = Substring(parent(of: current))
        }
        for path in missing.reversed() {
            let result = unsafe concord_make_directory(path)
            if result < 0 { throw SystemError(code: -result, operation: "create the directory \(path)") }
            changed.append(parent(of: Substring(path)))
        }
        return changed
    }

    private static func parent(of path: Substring) -> String {
        func trimmed(_ path: Substring) -> Substring {
            var path = path
            while path.count > 1, path.hasSuffix("/") { path = path.dropLast() }
            return path
        }
        let path = trimmed(path)
        guard let slash = path.lastIndex(of: "/") else { return "." }
        return String(trimmed(path[...slash]))
    }

    package func open(_ name: String, creating: Bool) throws(SystemError) -> File {
        let result = unsafe concord_open_at(descriptor.number, name, creating ? 1 : 0)
        return File(Descriptor(owning: try checked(result, "open \(path)/\(name)")), name: name)
    }

    /// Opens a file read-only.
    package func openReading(_ name: String) throws(SystemError) -> File {
        let result = unsafe concord_open_reading_at(descriptor.number, name)
        return File(Descriptor(owning: try checked(result, "open \(path)/\(name)")), name: name)
    }

    /// Renames a file, replacing `newName` if it exists.
    package func rename(_ name: String, to newName: String) throws(SystemError) {
        let result = unsafe concord_rename_at(descriptor.number, name, newName)
        _ = try checked(result, "rename \(path)/\(name) to \(newName)")
    }

    /// Swaps two files atomically. On a file system that cannot, it renames the first to the second.
    package func exchange(_ name: String, with other: String) throws(SystemError) {
        let result = unsafe concord_exchange_at(descriptor.number, name, other)
        _ = try checked(result, "exchange \(path)/\(name) and \(other)")
    }

    /// Whether its owner and mode keep this user from reading or writing the file or directory at `path`.
    package static func isDenied(_ path: String) -> Bool { unsafe concord_is_denied(path) != 0 }

    /// Throws unless this process may write the file at `path`, or create it. It changes nothing.
    package static func checkWritable(_ path: String) throws(SystemError) {
        // Safe: the string outlives the call.
        let asDirectory = unsafe concord_check_writable(path + "/.")
        if asDirectory >= 0 || path.hasSuffix("/") {
            throw SystemError(operation: "write \(path)", text: "it names a directory, and must name a file")
        }
        do throws(SystemError) {
            // Safe: the string outlives the call.
            _ = try checked(unsafe concord_check_writable(path), "write \(path)")
        } catch {
            guard error.isNotFound else { throw error }
            // Safe: the string outlives the call.
            _ = try checked(unsafe concord_check_writable(parent(of: path[...])), "create \(path)")
        }
    }

    package func remove(_ name: String) throws(SystemError) {
        _ = try checked(unsafe concord_unlink_at(descriptor.number, name), "remove \(path)/\(name)")
    }

    /// Returns the sorted names of the directory's entries.
    package func list() throws(SystemError) -> [String] {
        var names: UnsafeMutablePointer<CChar>?
        // Safe: `names` outlives the call.
        let count = try checked(unsafe concord_list(descriptor.number, &names), "list \(path)")
        defer {
            // Safe: the shim allocated `names`, and it is freed only here.
            unsafe concord_free(names)
        }
        var bytes: [UInt8] = []
        for index in 0..<count {
            // Safe: the shim wrote `count` bytes.
            if let names = unsafe names { unsafe bytes.append(UInt8(bitPattern: names[index])) }
        }
        return bytes.split(separator: 0).map { String(decoding: $0, as: UTF8.self) }.sorted()
    }

    /// Makes file creations, renames and removals in this directory durable.
    package func synchronize() throws(SystemError) {
        _ = try checked(concord_fsync(descriptor.number), "synchronise the directory \(path)")
    }
}

/// An open file that is read and written at explicit offsets.
package struct File: ~Copyable, Sendable {
    package let name: String
    private let descriptor: Descriptor

    init(_ descriptor: consuming Descriptor, name: String) {
        self.descriptor = descriptor
        self.name = name
    }

    package func size() throws(SystemError) -> Int {
        try checked(concord_size(descriptor.number), "get the size of \(name)")
    }

    /// Reads `count` bytes at `offset`, or fewer if the file ends first.
    package func read(at offset: Int, count: Int) throws(SystemError) -> [UInt8] {
        precondition(offset >= 0 && count >= 0, "negative read offset or count")
        var result: Int64 = 0
        // Safe: the kernel writes at most `count` bytes, and only those that it wrote count as initialized.
        let bytes = unsafe [UInt8](unsafeUninitializedCapacity: count) { buffer, filled in
            result = unsafe concord_pread(descriptor.number, buffer.baseAddress, count, Int64(offset))
            filled = max(0, Int(result))
        }
        _ = try checked(result, "read \(name)")
        return bytes
    }

    /// Writes all of `bytes` at `offset`.
    package func write(_ bytes: [UInt8], at offset: Int) throws(SystemError) {
        precondition(offset >= 0, "negative write offset")
        // Safe: the buffer outlives the call and its length is passed with it.
        let result = unsafe bytes.withUnsafeBytes {
            unsafe concord_pwrite_all(descriptor.number, $0.baseAddress, $0.count, Int64(offset))
        }
        _ = try checked(result, "write \(name)")
    }

    /// Whether the file system is one on which `writeDirectly` and `write` may be mixed.
    package var suitsDirectWrites: Bool { concord_suits_direct_writes(descriptor.number) != 0 }

    /// Like `write`, but a range of whole pages bypasses the page cache. It still needs a sync to be durable. No other
    /// thread may use this file meanwhile.
    package func writeDirectly(_ bytes: [UInt8], at offset: Int) throws(SystemError) {
        precondition(offset >= 0, "negative write offset")
        // Safe: the buffer outlives the call and its length is passed with it.
        let result = unsafe bytes.withUnsafeBytes {
            unsafe concord_pwrite_direct(descriptor.number, $0.baseAddress, $0.count, Int64(offset))
        }
        _ = try checked(result, "write \(name)")
    }

    package func writeDirectly(zeros count: Int, at offset: Int) throws(SystemError) {
        precondition(offset >= 0 && count >= 0, "negative write offset or count")
        _ = try checked(concord_pwrite_zeros(descriptor.number, count, Int64(offset)), "write \(name)")
    }

    /// Calls fdatasync, which makes the data and the file size durable. Do not retry after an error, because it is then
    /// unknown which data reached the disk.
    package func synchronizeData() throws(SystemError) {
        _ = try checked(concord_fdatasync(descriptor.number), "synchronise \(name)")
    }

    package func synchronize() throws(SystemError) {
        _ = try checked(concord_fsync(descriptor.number), "synchronise \(name)")
    }

    /// Evicts the file's clean pages from the page cache, so that the next read comes from the device.
    /// - Parameter count: how many bytes from the start of the file; 0 for all.
    package func dropCachedPages(count: Int = 0) {
        concord_drop_pages(descriptor.number, Int64(count))
    }

    /// Preallocates a byte range, extending the file if necessary.
    package func allocate(at offset: Int, count: Int) throws(SystemError) {
        _ = try checked(
            concord_fallocate(descriptor.number, Int64(offset), Int64(count)), "reserve space for \(name)")
    }

    package func truncate(to size: Int) throws(SystemError) {
        _ = try checked(concord_truncate(descriptor.number, Int64(size)), "set the size of \(name)")
    }

    /// Takes an exclusive lock that lasts until the file is closed.
    /// - Returns: false if the lock is already held.
    package func lock() throws(SystemError) -> Bool {
        do {
            _ = try checked(concord_lock(descriptor.number), "lock \(name)")
            return true
        } catch {
            guard error.isLocked else { throw error }
            return false
        }
    }
}
