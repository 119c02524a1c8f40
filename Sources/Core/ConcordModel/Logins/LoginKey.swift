import ConcordBytes

/// An issuer's public key, with the one algorithm for which it counts.
package struct LoginKey: Hashable, Sendable {
    /// Those of RFC 7518 and RFC 8037 that need no shared secret. Raw values are stored on disk.
    package enum Algorithm: UInt8, CaseIterable, Sendable {
        case rs256 = 1
        case rs384, rs512, ps256, ps384, ps512, es256, es384, es512, edDSA

        package var name: String { self == .edDSA ? "EdDSA" : "\(self)".uppercased() }
    }

    package var id: [UInt8]
    package var algorithm: Algorithm
    /// RSA's modulus, an uncompressed point of SEC 1, or the bytes of an Ed25519 key.
    package var material: [UInt8]
    /// Empty except for RSA.
    package var exponent: [UInt8]

    package init(id: [UInt8], _ algorithm: Algorithm, material: [UInt8], exponent: [UInt8] = []) {
        self.id = id
        self.algorithm = algorithm
        self.material = material
        self.exponent = exponent
    }

    package var mark: UInt128 {
        var writer = ByteWriter()
        writer.write([self])
        return SipHash128.hash(writer.bytes)
    }
}

extension ByteWriter {
    mutating func write(_ keys: [LoginKey]) {
        precondition(keys.count <= LoginLimits.keysMax, "there are too many keys to encode")
        write(UInt32(keys.count))
        for key in keys {
            write(key.id, limit: LoginLimits.textBytesMax)
            write(key.algorithm.rawValue)
            write(key.material, limit: LoginLimits.modulusBytes.upperBound)
            write(key.exponent, limit: LoginLimits.exponentBytesMax)
        }
    }
}

extension ByteReader {
    mutating func readLoginKeys() throws(ByteError) -> [LoginKey] {
        var keys: [LoginKey] = []
        for _ in 0..<(try readCount(limit: LoginLimits.keysMax, bytesEach: 13)) {
            let id = try readBytes(limit: LoginLimits.textBytesMax)
            guard let algorithm = LoginKey.Algorithm(rawValue: try readUInt8()) else { throw .invalid }
            keys.append(
                LoginKey(
                    id: id, algorithm, material: try readBytes(limit: LoginLimits.modulusBytes.upperBound),
                    exponent: try readBytes(limit: LoginLimits.exponentBytesMax)))
        }
        return keys
    }
}
