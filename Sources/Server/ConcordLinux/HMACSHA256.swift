internal import CConcordLinux

/// HMAC-SHA-256 (RFC 2104, RFC 4231), implemented with libcrypto.
package enum HMACSHA256 {
    package static let tagBytes = 32

    /// Returns the authentication tag of `bytes` under `key`.
    package static func tag(of bytes: [UInt8], key: [UInt8]) -> [UInt8] {
        var tag = [UInt8](repeating: 0, count: tagBytes)
        // An empty array may have a null address, which libcrypto treats as "no key set". A single zero byte is
        // equivalent to an empty key, because RFC 2104 pads keys with zeros.
        let key = key.isEmpty ? [0] : key
        // Safe: all three buffers outlive the call, and `tag` has the size of a SHA-256 digest.
        let result = unsafe key.withUnsafeBufferPointer { key in
            unsafe bytes.withUnsafeBufferPointer { bytes in
                unsafe tag.withUnsafeMutableBufferPointer { tag in
                    unsafe concord_hmac_sha256(
                        key.baseAddress, key.count, bytes.baseAddress, bytes.count, tag.baseAddress)
                }
            }
        }
        precondition(result == 0, "libcrypto could not compute an HMAC-SHA-256")
        return tag
    }

    /// Compares two tags in constant time.
    package static func equal(_ left: [UInt8], _ right: [UInt8]) -> Bool {
        guard left.count == right.count else { return false }
        if left.isEmpty { return true }
        // Safe: both buffers outlive the call and are equally long.
        return unsafe left.withUnsafeBufferPointer { left in
            unsafe right.withUnsafeBufferPointer { right in
                unsafe concord_compare(left.baseAddress, right.baseAddress, left.count) == 0
            }
        }
    }
}
