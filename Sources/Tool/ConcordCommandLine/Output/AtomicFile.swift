#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// A file that is written under a unique temporary name and then atomically moved to its destination. Readers see
/// either the previous file or the complete new one.
///
/// On file systems without hard links, a new destination briefly exists as an empty file, which a crash can leave
/// behind.
package struct AtomicFile: Sendable {
    /// A failed system call, described by `strerror`.
    package struct Failure: Error, CustomStringConvertible {
        package let description: String
        package let exitCode: ExitCode

        fileprivate init(_ code: Int32) {
            description = errorText(code)
            exitCode = [ENOSPC, EDQUOT, EFBIG].contains(code) ? .outputFailed : .failure
        }
    }

    /// The type of a directory entry, without following symlinks.
    package enum Kind: Sendable {
        case regular
        case directory
        case link
        case other
    }

    /// The path of the temporary file.
    package let part: String
    private let name: String
    private let descriptor: Int32

    /// Creates the temporary file next to `name`, readable only by its owner.
    package init(for name: String) throws(Failure) {
        try self.init(for: name, partPrefix: name)
    }

    private init(for name: String, partPrefix: String) throws(Failure) {
        self.name = name
        var random = SystemRandomNumberGenerator()
        let number: UInt64 = random.next()
        part = partPrefix + "." + String(number, radix: 16) + ".part"
        // Safe here and below: each string outlives the call that it is passed to.
        descriptor = unsafe open(part, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw Failure(errno) }
    }

    /// Writes a whole file, whose name may be as long as the system allows.
    /// - Parameter syncs: if false, the caller syncs many files at once.
    package static func write(_ bytes: [UInt8], to name: String, syncs: Bool) throws(Failure) {
        let file = try AtomicFile(for: name, partPrefix: directory(of: name))
        do throws(Failure) {
            try file.append(bytes)
            if syncs { try file.check(fsync(file.descriptor)) }
        } catch {
            file.discard()
            throw error
        }
        // Safe: each string outlives the call that it is passed to.
        if systemClose(file.descriptor) == 0, unsafe rename(file.part, name) == 0 { return }
        let failure = Failure(errno)
        _ = unsafe unlink(file.part)
        throw failure
    }

    /// The result ends with a slash.
    private static func directory(of name: String) -> String {
        name.utf8.lastIndex(of: UInt8(ascii: "/")).map { String(decoding: name.utf8[...$0], as: UTF8.self) } ?? "./"
    }

    /// - Returns: `nil` if `name` does not exist or cannot be examined.
    package static func kind(of name: String) -> Kind? {
        var facts = stat()
        // Safe: the call fills one `stat`, which outlives it.
        guard unsafe lstat(name, &facts) == 0 else { return nil }
        switch facts.st_mode & S_IFMT {
        case S_IFREG: return .regular
        case S_IFDIR: return .directory
        case S_IFLNK: return .link
        default: return .other
        }
    }

    package func append(_ bytes: [UInt8]) throws(Failure) {
        var rest = bytes[...]
        while !rest.isEmpty {
            // Safe: the pointer and count are those of the slice, which outlives the call.
            let written = unsafe rest.withUnsafeBytes { unsafe systemWrite(descriptor, $0.baseAddress, $0.count) }
            if written > 0 {
                rest = rest.dropFirst(written)
            } else if errno != EINTR {
                throw Failure(errno)
            }
        }
    }

    /// Discards everything written so far.
    package func truncate() throws(Failure) {
        guard ftruncate(descriptor, 0) == 0, lseek(descriptor, 0, SEEK_SET) == 0 else { throw Failure(errno) }
    }

    /// Syncs the file, moves it to its destination, syncs the directory and closes the file.
    /// - Parameter replacing: whether to overwrite an existing file. If false, the destination must not exist, and only
    ///   one of two concurrent callers succeeds.
    /// - Throws: if a system call fails. The caller must then call `discard`.
    package func place(replacing: Bool) throws(Failure) {
        try check(fsync(descriptor))
        if replacing {
            try check(unsafe rename(part, name))
        } else {
            try renameWithoutReplacing()
        }
        try synchronizeDirectory()
        _ = systemClose(descriptor)
    }

    /// Uses link(2), because rename(2) would overwrite the destination. On file systems without hard links (FAT, some
    /// network mounts), reserves the name by exclusively creating an empty file, then renames over it.
    private func renameWithoutReplacing() throws(Failure) {
        if unsafe link(part, name) == 0 { return try check(unsafe unlink(part)) }
        guard [EPERM, ENOTSUP, EOPNOTSUPP, ENOSYS].contains(errno) else { throw Failure(errno) }
        let place = unsafe open(name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard place >= 0 else { throw Failure(errno) }
        _ = systemClose(place)
        do throws(Failure) {
            try check(unsafe rename(part, name))
        } catch {
            _ = unsafe unlink(name)
            throw error
        }
    }

    /// Closes and deletes the temporary file. Call this only if `place` has not succeeded.
    package func discard() {
        _ = systemClose(descriptor)
        _ = unsafe unlink(part)
    }

    /// Syncs the parent directory, which makes the rename durable.
    private func synchronizeDirectory() throws(Failure) {
        // Safe: the string outlives the call.
        let directory = unsafe open(AtomicFile.directory(of: name), O_RDONLY | O_CLOEXEC)
        guard directory >= 0 else { throw Failure(errno) }
        defer { _ = systemClose(directory) }
        try check(fsync(directory))
    }

    private func check(_ result: Int32) throws(Failure) {
        guard result == 0 else { throw Failure(errno) }
    }
}

private func systemClose(_ descriptor: Int32) -> Int32 { close(descriptor) }
