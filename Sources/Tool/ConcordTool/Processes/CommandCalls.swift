import CConcordProcess
import ConcordCommandLine
import Foundation

/// Safe wrappers for the `CConcordProcess` functions that take pointers.
enum CommandCalls {
    static func add(argument word: String) {
        // Safe here and below: each string outlives the call, which copies it.
        unsafe concord_command_add_argument((ArgumentBytes.bytes(of: word) + [0]).map { CChar(truncatingIfNeeded: $0) })
    }

    static func add(variable name: String, _ value: String) {
        var bytes = Array(value.utf8)
        // An inherited value that is not UTF-8 has lost bytes on its way into a `String`.
        if let own = unsafe getenv(name), unsafe String(cString: own) == value {
            bytes = unsafe UnsafeBufferPointer(start: own, count: strlen(own)).map { UInt8(truncatingIfNeeded: $0) }
        }
        unsafe concord_command_add_variable(
            (Array("\(name)=".utf8) + bytes + [0]).map { CChar(truncatingIfNeeded: $0) })
    }

    /// Returns 0 or an `errno`.
    static func syncFileSystem(of directory: String) -> Int32 {
        // Safe: the string outlives the call.
        unsafe concord_sync_file_system(directory)
    }

    /// Returns the child's exit status, or `nil` while it is running.
    static func ending() -> CommandProcess.Ending? {
        var code: Int32 = 0
        // Safe: the variable outlives the call.
        switch unsafe concord_command_poll(&code) {
        case 1: return .exited(code: code)
        case 2: return .killed(signal: code)
        default: return nil
        }
    }

    /// Looks for a program as `execvp` does, and returns the `errno` with which that would fail.
    static func error(finding program: String) -> Int32? {
        let name = ArgumentBytes.bytes(of: program).map { CChar(truncatingIfNeeded: $0) }
        let slash = CChar(UInt8(ascii: "/"))
        // Safe here and below: the variable is copied at once, and each path outlives its call.
        var search = "/bin:/usr/bin".utf8.map { CChar($0) }
        if let own = unsafe getenv("PATH") {
            search = unsafe Array(UnsafeBufferPointer(start: own, count: strlen(own)))
        }
        let folders = search.split(separator: CChar(UInt8(ascii: ":")), omittingEmptySubsequences: false)
        var error = ENOENT
        for folder in name.isEmpty || name.contains(slash) ? [[]] : folders {
            let path: [CChar] = folder.isEmpty ? name : Array(folder) + [slash] + name
            guard unsafe access(path + [0], F_OK) == 0 else { continue }
            let isFolder = unsafe access(path + [slash, 0], F_OK) == 0
            if !isFolder, unsafe access(path + [0], X_OK) == 0 { return nil }
            error = EACCES
        }
        return error
    }

    /// What this machine's clock shows in its own zone, in milliseconds since it showed 1970.
    static func localTime() -> Int64 {
        var seconds = time_t(Date().timeIntervalSince1970)
        // Safe: both variables outlive the call.
        var parts = unsafe tm()
        _ = unsafe localtime_r(&seconds, &parts)
        return unsafe Int64(seconds + parts.tm_gmtoff) * 1000
    }

    /// Returns the local address that routes to `host`, or `nil` if there is no route.
    static func localAddress(towards host: String, _ port: UInt16) -> String? {
        var text = [CChar](repeating: 0, count: 256)
        let capacity = Int32(text.count)
        // Safe: the buffer outlives the call, which is also given its capacity.
        let result = unsafe text.withUnsafeMutableBufferPointer {
            unsafe concord_local_address(host, "\(port)", $0.baseAddress, capacity)
        }
        guard result == 0 else { return nil }
        return String(decoding: text.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    /// Runs a shell command to its end or its timeout.
    /// - Returns: the exit code or a negated `errno`, and the beginning of the output.
    static func runCheck(_ command: String, timeout: Duration) -> (code: Int32, output: String) {
        var bytes = [CChar](repeating: 0, count: ToolLimits.checkOutputBytes)
        let capacity = Int32(bytes.count)
        var count: Int32 = 0
        // Safe: the buffer and the variable outlive the call, which is also given the buffer's capacity.
        let code = unsafe bytes.withUnsafeMutableBufferPointer {
            unsafe concord_check_run(command, timeout.milliseconds, $0.baseAddress, capacity, &count)
        }
        return (code, String(decoding: bytes.prefix(Int(count)).map { UInt8(bitPattern: $0) }, as: UTF8.self))
    }

    /// Returns the system's message for an `errno` value.
    static func text(ofError code: Int32) -> String {
        // Safe: the message is copied before the next call to `strerror`.
        unsafe strerror(code).map { unsafe String(cString: $0) } ?? "error \(code)"
    }
}
