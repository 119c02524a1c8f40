import ConcordBytes
package import ConcordModel

/// A JSON Web Key (RFC 7517), with the members that matter for a signature.
package struct WebKey: Codable, Equatable, Sendable {
    private var kty: String
    private var kid, use, alg, crv: String?
    private var n, e, x, y: String?
    /// The secrets of a private and of a symmetric key.
    private var d, k: String?

    fileprivate var isSecret: Bool { d != nil || k != nil }

    /// `nil` unless it is a strong public key for signatures of a known algorithm.
    fileprivate var key: LoginKey? {
        func bytes(_ text: String?) -> [UInt8] {
            text.flatMap { Base64URL.decode(ArraySlice($0.utf8.prefix { $0 != UInt8(ascii: "=") })) } ?? []
        }
        let id = Array((kid ?? "").utf8)
        guard ["sig", "jwt-svid"].contains(use ?? "sig"), id.count <= LoginLimits.textBytesMax else { return nil }
        if kty == "RSA" {
            let (modulus, exponent) = (Array(bytes(n).drop { $0 == 0 }), Array(bytes(e).drop { $0 == 0 }))
            let algorithms: [LoginKey.Algorithm] = [.rs256, .rs384, .rs512, .ps256, .ps384, .ps512]
            guard LoginLimits.modulusBytes.contains(modulus.count), exponent != [1],
                (1...LoginLimits.exponentBytesMax).contains(exponent.count),
                let algorithm = algorithms.first(where: { $0.name == alg ?? "RS256" })
            else { return nil }
            return LoginKey(id: id, algorithm, material: modulus, exponent: exponent)
        }
        let curves: [String: (algorithm: LoginKey.Algorithm, bytes: Int)] = [
            "EC P-256": (.es256, 32), "EC P-384": (.es384, 48), "EC P-521": (.es512, 66), "OKP Ed25519": (.edDSA, 32),
        ]
        guard let curve = curves["\(kty) \(crv ?? "")"], alg ?? curve.algorithm.name == curve.algorithm.name,
            bytes(x).count == curve.bytes, bytes(y).count == (kty == "EC" ? curve.bytes : 0)
        else { return nil }
        return LoginKey(id: id, curve.algorithm, material: kty == "EC" ? [4] + bytes(x) + bytes(y) : bytes(x))
    }
}

/// The document in which an issuer publishes its keys.
package struct WebKeySet: Codable, Sendable {
    /// Some issuers add a chain of certificates to each key.
    package static let bytesMax = 256 << 10

    package var keys: [WebKey]

    init(keys: [WebKey]) { self.keys = keys }

    package init(parsing bytes: [UInt8]) throws(Problem) {
        guard let set = JSONDocument.decodeReply(WebKeySet.self, from: bytes) else {
            throw Problem(.invalidRequest, "the keys must be a JSON Web Key Set, which has the form {\"keys\": […]}")
        }
        self = set
    }

    /// Leaves out the keys for other purposes, as RFC 7517 §5 asks.
    /// - Parameter mayBeEmpty: an issuer can withdraw all its keys.
    package func usableKeys(mayBeEmpty: Bool = false) throws(Problem) -> [LoginKey] {
        guard !keys.contains(where: \.isSecret) else {
            throw Problem(.invalidRequest, "the set has a private or a symmetric key; give only public ones")
        }
        let usable = keys.compactMap(\.key)
        guard (1...LoginLimits.keysMax).contains(usable.count) || mayBeEmpty && keys.isEmpty else {
            throw Problem(
                .invalidRequest,
                "the set must have 1 to \(LoginLimits.keysMax) keys for signatures: RSA of 2048 bits or more, P-256, P-384, P-521 or Ed25519"
            )
        }
        return usable
    }
}
