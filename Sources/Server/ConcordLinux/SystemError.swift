internal import Glibc

/// An error reported by the operating system.
package struct SystemError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The `errno`, or 0 for errors that have none, such as a failed name lookup.
    package let code: Int32
    /// The failed operation and its target, for example `open concord-data/member`.
    package let operation: String
    package let text: String

    package init(code: Int32, operation: String) {
        self.code = code
        self.operation = operation
        self.text = SystemError.text(of: code)
    }

    package init(operation: String, text: String) {
        self.code = 0
        self.operation = operation
        self.text = text
    }

    package var description: String { "\(operation): \(text)" }

    package var isNotFound: Bool { code == ENOENT }
    /// The kernel cannot run the file, which may be a script without `#!`.
    package var isNoProgram: Bool { code == ENOEXEC }
    package var isDenied: Bool { code == EACCES }
    package var isExisting: Bool { code == EEXIST }
    package var isFull: Bool { code == ENOSPC || code == EDQUOT }
    package var isLocked: Bool { code == EWOULDBLOCK }
    package var isConnectionRefused: Bool { code == ECONNREFUSED }
    package var isConnectionReset: Bool { code == ECONNRESET }
    package var isBrokenPipe: Bool { code == EPIPE }
    package var isAddressInUse: Bool { code == EADDRINUSE }
    package var isTimeout: Bool { code == ETIMEDOUT }
    /// Whether the system ran out of descriptors or socket memory, which may be temporary.
    package var isDescriptorShortage: Bool {
        code == EMFILE || code == ENFILE || code == ENOBUFS || code == ENOMEM
    }
    /// Whether this machine lacks the address, or, for a connection, a free port.
    package var isAddressUnavailable: Bool { code == EADDRNOTAVAIL }
    /// Whether a connection failed for want of something on this machine, which says nothing about the other side.
    package var isLocalShortage: Bool {
        isDescriptorShortage || isAddressUnavailable || isAddressInUse || code == EAGAIN
    }

    /// Whether a lookup has failed without showing that the name does not exist.
    package var isNameServerFailure: Bool { text == SystemError.nameServerFailure }

    static let nameServerFailure = "no address is known for this host name, because no name server has answered"

    package static func timeout(_ operation: String) -> SystemError {
        SystemError(code: ETIMEDOUT, operation: operation)
    }

    private static func text(of code: Int32) -> String {
        // Every libc error message fits in 256 bytes.
        var buffer = [CChar](repeating: 0, count: 256)
        let capacity = buffer.count
        // Safe: the buffer outlives the call and its length is passed along; the result is zero-terminated.
        return unsafe buffer.withUnsafeMutableBufferPointer { pointer in
            guard let base = pointer.baseAddress, unsafe strerror_r(code, base, capacity) == 0 else {
                return "error \(code)"
            }
            return unsafe String(cString: base)
        }
    }
}

/// Returns a shim function's result, or throws if it is negative (`-errno`).
func checked(_ result: Int32, _ operation: @autoclosure () -> String) throws(SystemError) -> Int32 {
    guard result >= 0 else { throw SystemError(code: -result, operation: operation()) }
    return result
}

func checked(_ result: Int64, _ operation: @autoclosure () -> String) throws(SystemError) -> Int {
    guard result >= 0 else { throw SystemError(code: Int32(truncatingIfNeeded: -result), operation: operation()) }
    return Int(result)
}
