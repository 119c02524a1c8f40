internal import CConcordLinux

/// A per-thread message, printed on a crash, that shows what the thread was working on.
package enum CrashMessage {
    /// Installs handlers that print the thread's message to standard error when a trap or the CPU time limit kills the
    /// process. Call this only once.
    package static func installHandler() {
        concord_install_crash_handler()
    }

    /// Sets the calling thread's message, truncated to 255 bytes.
    package static func set(_ message: String) {
        // Safe: the string is null-terminated, and the callee copies it.
        unsafe message.withCString { unsafe concord_set_crash_message($0) }
    }
}
