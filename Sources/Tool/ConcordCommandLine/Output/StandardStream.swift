import Synchronization

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// Unbuffered standard output and standard error. Short writes are retried.
package enum StandardStream: Int32, Sendable {
    case output = 1
    case error = 2

    /// The `errno` of the first failed write to standard output, or 0.
    private static let outputErrno = Atomic<Int32>(0)

    /// Why standard output is incomplete, or `nil` if every write has succeeded.
    package static var outputFailure: String? {
        let code = outputErrno.load(ordering: .relaxed)
        return code == 0 ? nil : errorText(code)
    }

    package var isTerminal: Bool { isatty(rawValue) == 1 }

    /// If the stream goes to a file, lets only its owner read that. A shell creates such a file readable by all.
    package func makePrivate() {
        var facts = stat()
        // Safe: the call fills one `stat`, which outlives it.
        guard unsafe fstat(rawValue, &facts) == 0, facts.st_mode & S_IFMT == S_IFREG else { return }
        // This fails for another user's file, whose mode is that user's choice.
        _ = fchmod(rawValue, facts.st_mode & 0o700)
    }

    /// The size of the terminal, or `nil` if the stream is not a terminal or reports no size.
    package var terminalSize: (columns: Int, rows: Int)? {
        var size = winsize()
        // Safe: the request fills one `winsize`, which outlives the call.
        guard unsafe ioctl(rawValue, UInt(TIOCGWINSZ), &size) == 0, size.ws_col > 0, size.ws_row > 0 else { return nil }
        return (Int(size.ws_col), Int(size.ws_row))
    }

    package func write(_ text: String) {
        write([UInt8](text.utf8))
    }

    /// After an error on standard output, later writes are dropped so that the output has no gap. `Program.finish`
    /// reports the error.
    /// - Returns: whether all bytes were written.
    @discardableResult
    package func write(_ bytes: [UInt8]) -> Bool {
        if self == .output, Self.outputFailure != nil { return false }
        var rest = bytes[...]
        while !rest.isEmpty {
            // Safe: the pointer and count are those of the slice, which outlives the call.
            let written = unsafe rest.withUnsafeBytes { buffer in
                unsafe systemWrite(rawValue, buffer.baseAddress, buffer.count)
            }
            if written > 0 {
                rest = rest.dropFirst(written)
            } else if errno == EAGAIN, self == .output {
                // The parent process may have made the descriptor non-blocking.
                var request = pollfd(fd: rawValue, events: Int16(POLLOUT), revents: 0)
                // Safe: the request outlives the call.
                _ = unsafe poll(&request, 1, -1)
            } else if errno != EINTR {
                if self == .output { Self.outputErrno.store(written == 0 ? EIO : errno, ordering: .relaxed) }
                return false
            }
        }
        return true
    }
}

/// A failed read, described by `strerror`.
package struct ReadFailure: Error {
    package let reason: String
}

/// Reads up to `count` bytes. The result is empty at the end of the input.
package func readOnce(from descriptor: Int32, count: Int) throws(ReadFailure) -> [UInt8] {
    var bytes = [UInt8](repeating: 0, count: count)
    while true {
        // Safe: the array holds `count` bytes and outlives the call.
        let received = unsafe read(descriptor, &bytes, count)
        if received >= 0 { return Array(bytes[..<received]) }
        guard errno == EINTR else { throw ReadFailure(reason: errorText(errno)) }
    }
}

/// Reads a whole file.
/// - Returns: the size alone if that exceeds `bytesMax`.
package func readWhole(_ name: String, bytesMax: Int) throws(ReadFailure) -> (bytes: [UInt8]?, count: Int) {
    // Safe: the string and the `stat` outlive the calls.
    let descriptor = unsafe open(name, O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else { throw ReadFailure(reason: errorText(errno)) }
    defer { close(descriptor) }
    var facts = stat()
    guard unsafe fstat(descriptor, &facts) == 0 else { throw ReadFailure(reason: errorText(errno)) }
    var bytes: [UInt8] = []
    // The size is only a hint: a file may grow, and those of /proc claim to be empty.
    while max(Int(facts.st_size), bytes.count) <= bytesMax {
        let chunk = try readOnce(from: descriptor, count: max(Int(facts.st_size) - bytes.count, 512))
        if chunk.isEmpty { return (bytes, bytes.count) }
        bytes += chunk
    }
    return (nil, max(Int(facts.st_size), bytes.count))
}

package func errorText(_ code: Int32) -> String {
    // Safe: the message is valid until this thread's next call to `strerror`, and is copied here.
    unsafe strerror(code).map { unsafe String(cString: $0) } ?? "error \(code)"
}

func systemWrite(_ descriptor: Int32, _ bytes: UnsafeRawPointer?, _ count: Int) -> Int {
    unsafe write(descriptor, bytes, count)
}
