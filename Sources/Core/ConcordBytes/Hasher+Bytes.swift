extension Hasher {
    /// Adds the first `count` bytes at once. An array would add them one by one, which takes several times as long.
    package mutating func combine(_ bytes: [UInt8], count: Int) {
        combine(count)
        // Safe: the buffer outlives the closure, and the slice is checked against it.
        unsafe bytes.withUnsafeBytes { unsafe combine(bytes: UnsafeRawBufferPointer(rebasing: $0.prefix(count))) }
    }
}
