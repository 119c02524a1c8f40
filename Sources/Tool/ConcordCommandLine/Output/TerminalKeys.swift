#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// Single keys from the terminal on standard input.
package enum TerminalKeys {
    /// Whether this process may read the terminal without being stopped.
    package static var areAvailable: Bool { tcgetpgrp(0) == getpgrp() }

    /// Waits until `q`, Ctrl-C or Ctrl-D is pressed, or `duration` has passed. The terminal has its own settings again
    /// afterwards, so Ctrl-C is read as a key rather than left to end the process meanwhile.
    /// - Returns: whether the user wants to quit.
    package static func waitForQuit(atMost duration: Duration) -> Bool {
        var original = termios()
        // Safe here and below: each call reads or fills one value, which outlives it.
        guard unsafe tcgetattr(0, &original) == 0 else { return true }
        var keys = original
        keys.c_lflag &= ~tcflag_t(ICANON | ECHO)
        unsafe withUnsafeMutableBytes(of: &keys.c_cc) { unsafe $0[Int(VINTR)] = 0 }
        unsafe tcsetattr(0, TCSANOW, &keys)
        defer { unsafe tcsetattr(0, TCSANOW, &original) }
        let end = ContinuousClock.now + duration
        while case let left = (end - .now).wholeMilliseconds, left > 0 {
            var request = pollfd(fd: 0, events: Int16(POLLIN), revents: 0)
            guard unsafe poll(&request, 1, Int32(clamping: left)) > 0 else { continue }
            guard let typed = try? readOnce(from: 0, count: 64), !typed.isEmpty else { return true }
            if typed.contains(where: "qQ\u{03}\u{04}".utf8.contains) { return true }
        }
        return false
    }
}
