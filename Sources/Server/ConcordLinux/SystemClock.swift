internal import CConcordLinux

/// The clocks of this machine.
package enum SystemClock {
    /// The clock for deadlines. It never goes backwards, and it pauses while the machine is suspended.
    package static func monotonicMilliseconds() -> UInt64 { concord_monotonic_ns() / 1_000_000 }
    package static func monotonicNanoseconds() -> UInt64 { concord_monotonic_ns() }
    /// A monotonic clock that keeps running during suspend. Clients use it to time their leases.
    package static func boottimeMilliseconds() -> UInt64 { concord_boottime_ns() / 1_000_000 }
    /// Unix time. It can jump, so it is used only for display and never for decisions.
    package static func wallMilliseconds() -> UInt64 { concord_wall_ns() / 1_000_000 }
    /// The CPU time consumed by all threads of this process.
    package static func processTimeNanoseconds() -> UInt64 { concord_process_cpu_ns() }
    /// The CPU time consumed by the calling thread.
    package static func threadTimeNanoseconds() -> UInt64 { concord_thread_cpu_ns() }
}

/// Random numbers from the kernel (`getrandom`).
package enum SystemRandom {
    package static func bytes(count: Int) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: count)
        // Safe: the buffer outlives the call and its length is passed with it.
        let result = unsafe bytes.withUnsafeMutableBytes { unsafe concord_random($0.baseAddress, $0.count) }
        precondition(result == 0, "the kernel has no random numbers")
        return bytes
    }

    package static func uint64() -> UInt64 {
        bytes(count: 8).reduce(0) { $0 << 8 | UInt64($1) }
    }

    package static func uint128() -> UInt128 {
        UInt128(uint64()) << 64 | UInt128(uint64())
    }
}
