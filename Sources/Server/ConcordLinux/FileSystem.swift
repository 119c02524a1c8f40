internal import CConcordLinux

/// Operations on a whole file system.
package enum FileSystem {
    /// Simulates a power failure on the file system that contains `path`. Unsynced data is lost, the journal is not
    /// flushed, and all I/O fails until a remount. Requires root and is meant for tests.
    package static func shutDown(_ path: String) throws(SystemError) {
        // Safe: the string lives as long as the call.
        _ = try checked(unsafe concord_shut_down_file_system(path), "shut down the file system of \(path)")
    }
}

/// A copy-on-write file system, which needs free space even to overwrite existing data.
package enum CopyOnWriteFileSystem: String, Sendable {
    case btrfs
    case zfs = "ZFS"
}

extension Directory {
    package func freeInodes() throws(SystemError) -> Int {
        try checked(concord_free_inodes(descriptor.number), "count the inodes of \(path)")
    }

    package func freeBytes() throws(SystemError) -> UInt64 {
        UInt64(try checked(concord_free_bytes(descriptor.number), "get the free space of \(path)"))
    }

    /// The space that a file takes; 0 if it is gone.
    package func allocatedBytes(of name: String) -> UInt64 {
        // Safe: the string lives as long as the call.
        UInt64(max(0, unsafe concord_allocated_bytes(descriptor.number, name)))
    }

    /// When any of its files was last written, since 1970; 0 if it has none.
    package func lastWriteMilliseconds() throws(SystemError) -> UInt64 {
        // Safe: the string lives as long as the call.
        try list().map { UInt64(max(0, unsafe concord_written_milliseconds(descriptor.number, $0))) }.max() ?? 0
    }

    /// - Returns: `nil` if new files in this directory are overwritten in place.
    package func copyingFileSystem() throws(SystemError) -> CopyOnWriteFileSystem? {
        switch try checked(concord_copying_file_system(descriptor.number), "get the file system of \(path)") {
        case 1: .btrfs
        case 2: .zfs
        default: nil
        }
    }

    /// Disables btrfs copy-on-write for files created in this directory from now on.
    package func disableCopyOnWrite() throws(SystemError) {
        _ = try checked(concord_disable_copy_on_write(descriptor.number), "switch copy-on-write off for \(path)")
    }
}
