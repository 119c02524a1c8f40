internal import CConcordLinux

/// SHA-256 by libcrypto, which uses the processor's instructions for it. One thread at a time may use it.
@safe package final class LibcryptoSHA256: @unchecked Sendable {
    // Safe here and below: the context lives as long as this object, and each buffer outlives its call.
    private let context: OpaquePointer

    package init() {
        guard let created = unsafe concord_sha256_new() else {
            preconditionFailure("libcrypto could not start a digest")
        }
        unsafe context = created
    }

    deinit { unsafe concord_sha256_free(context) }

    package func update(_ bytes: ArraySlice<UInt8>) {
        let result = unsafe bytes.withUnsafeBytes { unsafe concord_sha256_update(context, $0.baseAddress, $0.count) }
        precondition(result == 0, "libcrypto could not continue a digest")
    }

    /// Call it only once.
    package func finish() -> [UInt8] {
        var digest = [UInt8](repeating: 0, count: 32)
        let result = unsafe concord_sha256_finish(context, &digest)
        precondition(result == 0, "libcrypto could not finish a digest")
        return digest
    }
}
