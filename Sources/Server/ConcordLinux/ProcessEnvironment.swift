internal import CConcordLinux
internal import Glibc

/// Information about the current process.
package enum ProcessEnvironment {
    /// The environment variables, as `NAME=value` strings.
    package static var entries: [String] {
        var entries: [String] = []
        // Safe: this program never changes its environment, so the array and its strings remain valid.
        var next = unsafe environ
        while let entry = unsafe next.pointee {
            unsafe entries.append(String(cString: entry))
            unsafe next = next.advanced(by: 1)
        }
        return entries
    }

    /// Returns the variables whose names begin with `prefix`. The prefix is not stripped.
    package static func variables(prefix: String) -> [(name: String, value: String)] {
        entries.filter { $0.hasPrefix(prefix) }.compactMap { entry in
            guard let equals = entry.firstIndex(of: "=") else { return nil }
            return (String(entry[..<equals]), String(entry[entry.index(after: equals)...]))
        }
    }

    /// The path of the running executable.
    package static var executablePath: String {
        var buffer = [UInt8](repeating: 0, count: 4096)
        let capacity = buffer.count
        // Safe: the buffer outlives the call and its length is passed with it.
        let count = unsafe buffer.withUnsafeMutableBytes { pointer in
            guard let base = unsafe pointer.bindMemory(to: CChar.self).baseAddress else { return 0 }
            return unsafe readlink("/proc/self/exe", base, capacity)
        }
        return count > 0 ? String(decoding: buffer[..<count], as: UTF8.self) : "/proc/self/exe"
    }

    /// The commit that `docker/stamp` wrote into the executable, or an empty string.
    package static var commit: String {
        // Safe: the string is static, and a stamp always ends with a zero byte.
        unsafe String(cString: concord_commit())
    }

    package static var processIdentifier: Int32 { getpid() }

    /// Raises the soft limit on open file descriptors to the hard limit.
    /// - Returns: the resulting limit.
    package static func raiseDescriptorLimit() -> Int {
        Int(max(0, concord_raise_descriptor_limit()))
    }

    /// The soft limit on open file descriptors, which another process can change at any time.
    package static var descriptorLimit: Int { Int(getdtablesize()) }

    /// The resident set size in bytes, or 0 if it is unavailable.
    package static var residentBytes: Int { Int(max(0, concord_resident_bytes())) }

    /// - Parameter isExact: whether to release the free memory first.
    package static func residentBytes(isExact: Bool) -> Int {
        if isExact { releaseFreeMemory() }
        return residentBytes
    }

    /// Returns the allocator's free pages to the system. It walks the whole heap, which can take milliseconds.
    package static func releaseFreeMemory() { concord_release_free_memory() }

    /// Has the allocator take back the blocks of this thread that other threads have freed.
    package static func collectFreedMemory() { concord_collect_freed_memory() }

    /// Exits immediately, without running exit handlers or flushing buffers.
    package static func exitNow(code: Int32) -> Never {
        concord_exit_now(code)
        // The compiler does not know that the call above never returns.
        while true {}
    }
}
