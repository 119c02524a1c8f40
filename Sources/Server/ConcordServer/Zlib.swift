internal import CConcordZlib

enum Zlib {
    /// See `HTTPCompression.Gzip`.
    static func gzip(_ bytes: ArraySlice<UInt8>, bytesMax: Int) -> [UInt8]? {
        // Safe: both buffers outlive the call, which writes at most `bytesMax` bytes and returns their number.
        let space = unsafe [UInt8](unsafeUninitializedCapacity: bytesMax) { result, count in
            count = unsafe bytes.withUnsafeBytes {
                unsafe concord_gzip($0.baseAddress, $0.count, result.baseAddress, bytesMax)
            }
        }
        // The copy has no unused space, which a cached reply would hold without being charged for it.
        return space.isEmpty ? nil : space.map(\.self)
    }
}
