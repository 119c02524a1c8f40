internal import CConcordLinux

/// A way to sign, with OpenSSL's names for its digest and its curve.
package enum SignatureScheme: Sendable {
    case rsa(digest: String, isPSS: Bool, exponent: [UInt8])
    case ecdsa(digest: String, curve: String)
    case ed25519

    /// - Parameter key: RSA's modulus, an uncompressed point of SEC 1, or the bytes of an Ed25519 key.
    package func verifies(_ signature: [UInt8], of message: [UInt8], key: [UInt8]) -> Bool {
        func verify(_ digest: String?, _ curve: String?, isPSS: Bool, exponent: [UInt8]) -> Bool {
            // Safe: each buffer is passed with its length, and the function only reads.
            unsafe concord_is_signed(
                digest, curve, isPSS ? 1 : 0, key, Int32(key.count), exponent, Int32(exponent.count), message,
                Int32(message.count), signature, Int32(signature.count)) == 1
        }
        return switch self {
        case .rsa(let digest, let isPSS, let exponent): verify(digest, nil, isPSS: isPSS, exponent: exponent)
        case .ecdsa(let digest, let curve): verify(digest, curve, isPSS: false, exponent: [])
        case .ed25519: verify(nil, nil, isPSS: false, exponent: [])
        }
    }
}
