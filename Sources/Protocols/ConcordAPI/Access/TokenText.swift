import ConcordBytes
package import ConcordModel

/// The text of a bearer token: `concord_`, the id, `_`, and a secret of 64 hexadecimal digits. The fixed prefix lets
/// secret scanners recognize it.
package enum TokenText {
    package static let secretBytes = 32
    /// The largest token file that is read.
    package static let fileBytesMax = WebToken.bytesMax
    package static let nameRule =
        "1 to \(AccessLimits.nameBytesMax) letters, digits, '-', '_', '.', ':' and '@', starting with a letter or digit"

    private static let prefix: StaticString = "concord_"

    package static func token(id: String, secret: String) -> String { "\(prefix)\(id)_\(secret)" }

    package static func secret(of randomBytes: [UInt8]) -> String {
        randomBytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
    }

    package static func isSecret(_ text: some Collection<UInt8>) -> Bool {
        text.count == 2 * secretBytes && text.allSatisfy { $0.hexadecimalValue != nil }
    }

    /// Returns whether `text` can be a token's id or a role's name.
    package static func isName(_ text: some Collection<UInt8>) -> Bool {
        func isAlphanumeric(_ byte: UInt8) -> Bool { byte.isASCIIDigit || (0x61...0x7A).contains(byte | 0x20) }
        guard let first = text.first, isAlphanumeric(first), text.count <= AccessLimits.nameBytesMax else {
            return false
        }
        return text.allSatisfy { isAlphanumeric($0) || "-_.:@".utf8.contains($0) }
    }

    /// Returns the claim that a token makes, or `.invalid` if it is not well-formed.
    package static func principal(of token: ArraySlice<UInt8>) -> Principal {
        if isUUID(token) { return principal(ofConsulSecret: token) }
        let named = token.dropFirst(prefix.utf8CodeUnitCount).dropLast(2 * secretBytes)
        guard token.starts(with: prefix), named.last == UInt8(ascii: "_"), isName(named.dropLast()),
            isSecret(token.suffix(2 * secretBytes))
        else { return .invalid }
        return Principal(token: Array(named.dropLast()), digest: SHA256.digest(token))
    }

    /// The same in Consul's API, where a secret from Consul's configuration may have any form.
    package static func principal(ofConsul token: ArraySlice<UInt8>) -> Principal {
        token.starts(with: prefix) || WebToken.hasForm(token) ? principal(of: token) : principal(ofConsulSecret: token)
    }

    /// A token that has come from Consul keeps its secret, which has no id in it. So the id is derived from it.
    package static func id(ofConsulSecret secret: ArraySlice<UInt8>) -> String {
        consulIDPrefix + TokenText.secret(of: Array(SHA256.digest(("id ".utf8 + Array(secret))[...]).prefix(10)))
    }

    package static let consulIDPrefix = "consul-"

    private static func principal(ofConsulSecret secret: ArraySlice<UInt8>) -> Principal {
        Principal(token: Array(id(ofConsulSecret: secret).utf8), digest: SHA256.digest(secret))
    }

    private static func isUUID(_ text: ArraySlice<UInt8>) -> Bool {
        text.count == 36
            && zip("xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx".utf8, text).allSatisfy {
                $0 == UInt8(ascii: "x") ? $1.hexadecimalValue != nil : $0 == $1
            }
    }

    /// Returns where the first token in `text` is.
    package static func range(in text: ArraySlice<UInt8>) -> Range<Int>? {
        let length = 2 * secretBytes
        for start in text.indices.dropLast(length) where text[start] == UInt8(ascii: "c") {
            guard text[start...].starts(with: prefix) else { continue }
            // The secret follows one of the underscores within the length of a name.
            for mark in text.indices[start...].dropFirst(prefix.utf8CodeUnitCount).prefix(AccessLimits.nameBytesMax + 1)
            where text[mark] == UInt8(ascii: "_") && isSecret(text[(mark + 1)...].prefix(length)) {
                return start..<mark + 1 + length
            }
        }
        return nil
    }

    package static func occurs(in text: [UInt8]) -> Bool { range(in: text[...]) != nil }

    /// Blanks the secrets of all tokens and of Consul's sessions in a text that is about to be logged.
    package static func redacted(_ text: String) -> String { redacted(ArraySlice(text.utf8), cutAt: text.utf8.count) }

    /// Returns the first `count` bytes of a text without its secrets. A secret that was cut first would not be found.
    package static func redacted(_ text: ArraySlice<UInt8>, cutAt count: Int) -> String {
        String(decoding: withoutSecrets(text, cutAt: count), as: UTF8.self)
    }

    static func withoutSecrets(_ text: ArraySlice<UInt8>, cutAt count: Int) -> [UInt8] {
        var (kept, rest) = ([UInt8](), text.prefix(count))
        for secret in secrets(in: text.prefix(count + 2 * secretBytes)) where secret.lowerBound < rest.endIndex {
            kept += rest[..<max(secret.lowerBound, rest.startIndex)] + "REDACTED".utf8
            rest = rest.dropFirst(max(secret.upperBound - rest.startIndex, 0))
        }
        return kept + rest
    }

    /// The id of a session is 64 secret bits and then its lease. Unlike in any standard UUID, its fourth group thus
    /// begins with zeros.
    private static let sessionShape = Array("xxxxxxxx-xxxx-xxxx-000x-".utf8)
    private static let sessionSecretCount = 18

    /// Returns where the secrets are, in order.
    private static func secrets(in text: ArraySlice<UInt8>) -> [Range<Int>] {
        var (found, rest) = ([Range<Int>](), text)
        while let token = range(in: rest) {
            found.append(token.upperBound - 2 * secretBytes..<token.upperBound)
            rest = rest[token.upperBound...]
        }
        for start in text.indices.dropLast(sessionShape.count) where text[start + 8] == UInt8(ascii: "-") {
            let isSession = zip(sessionShape, text[start...]).allSatisfy {
                $0 == UInt8(ascii: "x") ? $1.hexadecimalValue != nil : $0 == $1
            }
            if isSession { found.append(start..<start + sessionSecretCount) }
        }
        return (found + WebToken.signatures(in: text)).sorted { $0.lowerBound < $1.lowerBound }
    }

    /// Extracts the token from the text of a file or variable, or returns `nil` if it holds anything else.
    package static func token(inFile bytes: [UInt8]) -> String? {
        let words = bytes.split { [0x20, 0x09, 0x0A, 0x0D].contains($0) }
        guard bytes.count <= fileBytesMax, words.count == 1,
            principal(of: words[0]) != .invalid || WebToken.hasForm(words[0])
        else { return nil }
        return String(decoding: words[0], as: UTF8.self)
    }

    /// Completes a sentence about a file or variable that `token(inFile:)` rejected, without quoting its contents.
    package static let fileRule =
        "must hold one token and nothing else: concord_, an id, _ and 64 hexadecimal digits, or a JSON Web Token"
}
