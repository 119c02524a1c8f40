import ConcordAPI
import ConcordModel

/// The text `user:password` of an `auth` request in the `digest` scheme.
struct DigestCredentials {
    private let bytes: [UInt8]

    init(_ bytes: [UInt8]) {
        self.bytes = bytes
    }

    var user: ArraySlice<UInt8> { bytes.prefix { $0 != UInt8(ascii: ":") } }

    /// The claim of one of Concord's tokens, which belongs in the password but counts anywhere.
    var token: Principal? { TokenText.range(in: bytes[...]).map { TokenText.principal(of: bytes[$0]) } }

    /// A token adds its own identity. Identities enter the log, so a token in place of the user has only that.
    var identities: [ACLIdentity] {
        guard let token else { return [identity] }
        let lasting = ACLIdentity(token: Array(token.name))
        let isInUser = TokenText.range(in: bytes[...])?.lowerBound ?? 0 < user.endIndex
        return isInUser ? [lasting] : [identity, lasting]
    }

    /// The user and the Base64 of the SHA-1 of the whole text, as ZooKeeper's ACLs name it.
    private var identity: ACLIdentity {
        let digest = Base64URL.encode(DigestCredentials.sha1(bytes)).map {
            $0 == UInt8(ascii: "-") ? UInt8(ascii: "+") : $0 == UInt8(ascii: "_") ? UInt8(ascii: "/") : $0
        }
        return ACLIdentity(.digest, user + ":".utf8 + digest + "=".utf8)
    }

    /// SHA-1 (FIPS 180-4).
    private static func sha1(_ bytes: [UInt8]) -> [UInt8] {
        func rotate(_ word: UInt32, _ count: UInt32) -> UInt32 { word &<< count | word &>> (32 - count) }
        var message = bytes + [0x80]
        while message.count % 64 != 56 { message.append(0) }
        message += (0..<8).map { UInt8(truncatingIfNeeded: (bytes.count * 8) >> (56 - 8 * $0)) }
        var hash: [UInt32] = [0x6745_2301, 0xEFCD_AB89, 0x98BA_DCFE, 0x1032_5476, 0xC3D2_E1F0]
        for start in stride(from: 0, to: message.count, by: 64) {
            var words = [UInt32](repeating: 0, count: 80)
            for index in 0..<64 { words[index / 4] = words[index / 4] << 8 | UInt32(message[start + index]) }
            for index in 16..<80 {
                words[index] = rotate(words[index - 3] ^ words[index - 8] ^ words[index - 14] ^ words[index - 16], 1)
            }
            var (a, b, c, d, e) = (hash[0], hash[1], hash[2], hash[3], hash[4])
            for (index, word) in words.enumerated() {
                let mixed: UInt32 =
                    switch index / 20 {
                    case 0: ((b & c) | (~b & d)) &+ 0x5A82_7999
                    case 1: (b ^ c ^ d) &+ 0x6ED9_EBA1
                    case 2: ((b & c) | (b & d) | (c & d)) &+ 0x8F1B_BCDC
                    default: (b ^ c ^ d) &+ 0xCA62_C1D6
                    }
                (a, b, c, d, e) = (rotate(a, 5) &+ mixed &+ e &+ word, a, rotate(b, 30), c, d)
            }
            for (index, word) in [a, b, c, d, e].enumerated() { hash[index] &+= word }
        }
        return hash.flatMap { word in [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: word >> $0) } }
    }
}
