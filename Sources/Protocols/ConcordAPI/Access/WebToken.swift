import ConcordBytes
package import ConcordModel
import ConcordText

/// A signed JSON Web Token (RFC 7519). Nothing in it is true before its signature has been verified.
package struct WebToken: Sendable {
    /// Kubernetes' and Nomad's have about a kilobyte.
    package static let bytesMax = 8192
    /// A new token may come from a clock that is ahead.
    private static let earlyMilliseconds: UInt64 = 60_000

    package let text: [UInt8]
    package let signature: [UInt8]
    /// Empty if the token names none.
    package let issuer: [UInt8]
    package let subject: [UInt8]
    /// Since 1970.
    package let expiresAt: UInt64
    private let startsAt: UInt64
    private let algorithm: LoginKey.Algorithm
    private let keyID: [UInt8]?
    private let claims: TrustedJSON

    /// Whether a text looks like a web token: three parts in Base64, of which the first begins a JSON object.
    package static func hasForm(_ text: ArraySlice<UInt8>) -> Bool {
        guard text.starts(with: "ey") || text.starts(with: "ew"), (40...bytesMax).contains(text.count) else {
            return false
        }
        return text.count { $0 == UInt8(ascii: ".") } == 2 && text.allSatisfy(isInForm)
    }

    /// Returns where the signatures of the web tokens in a text are, which are their secrets.
    static func signatures(in text: ArraySlice<UInt8>) -> [Range<Int>] {
        text.split { !isInForm($0) }.filter(hasForm).compactMap { word in
            word.lastIndex(of: UInt8(ascii: ".")).map { $0 + 1..<word.endIndex }
        }
    }

    private static func isInForm(_ byte: UInt8) -> Bool {
        byte.isASCIIDigit || (0x61...0x7A).contains(byte | 0x20) || [0x2D, 0x2E, 0x5F].contains(byte)
    }

    package init(parsing given: ArraySlice<UInt8>) throws(Problem) {
        func fault(_ text: String) -> Problem { Problem(.unauthenticated, "the web token " + text) }
        let parts =
            WebToken.hasForm(given)
            ? given.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false).compactMap(Base64URL.decode)
            : []
        guard parts.count == 3, parts[..<2].allSatisfy({ WebToken.object($0).text.first == UInt8(ascii: "{") }) else {
            throw fault("is not two JSON objects and a signature")
        }
        let header = WebToken.object(parts[0])
        claims = WebToken.object(parts[1])
        let name = header.member("alg").string ?? []
        guard let algorithm = LoginKey.Algorithm.allCases.first(where: { $0.name.utf8.elementsEqual(name) }),
            !parts[2].isEmpty
        else { throw fault("is not signed with a private key") }
        guard header.member("crit").isNull else { throw fault("needs an extension of the format") }
        guard let subject = claims.member("sub").string, !subject.isEmpty else { throw fault("has no subject") }
        guard let end = WebToken.milliseconds(claims.member("exp")) else { throw fault("has no expiry") }
        guard let start = claims.member("nbf").isNull ? 0 : WebToken.milliseconds(claims.member("nbf")),
            let issuer = claims.member("iss").isNull ? [] : claims.member("iss").string
        else { throw fault("has a malformed start or issuer") }
        text = Array(given)
        signature = parts[2]
        keyID = header.member("kid").string
        self.algorithm = algorithm
        self.issuer = issuer
        self.subject = subject
        (startsAt, expiresAt) = (start, end)
    }

    /// Only the issuer can sign malformed JSON. Of two members with one name, the last counts, as RFC 7519 §4 allows.
    private static func object(_ bytes: [UInt8]) -> TrustedJSON { TrustedJSON(Array(bytes.drop { $0 <= 0x20 })) }

    private static func milliseconds(_ seconds: TrustedJSON) -> UInt64? {
        Double(String(decoding: seconds.text, as: UTF8.self)).flatMap { $0 >= 0 ? UInt64(min($0, 1e12) * 1000) : nil }
    }

    /// The bytes that the signature is of.
    package var signed: [UInt8] { Array(text[..<(text.lastIndex(of: UInt8(ascii: ".")) ?? 0)]) }

    /// Set if Nomad has issued it.
    package var allocation: [UInt8]? { claims.member("nomad_allocation_id").string }

    /// The header only chooses among the keys. It never says what a key is for.
    package func mayBeSigned(with key: LoginKey) -> Bool {
        key.algorithm == algorithm && (key.id.isEmpty || keyID ?? key.id == key.id)
    }

    /// Returns why the token does not count at a time since 1970.
    package func untimeliness(at now: UInt64) -> String? {
        now >= expiresAt ? "has expired" : now + WebToken.earlyMilliseconds < startsAt ? "is not valid yet" : nil
    }

    /// Returns the first of a rule's conditions that the token does not meet.
    package func mismatch(with rule: LoginRule) -> String? {
        guard issuer == rule.issuer else { return "issuer" }
        guard values(of: Array("aud".utf8)).contains(rule.audience) else { return "audience" }
        let unmet = rule.claims.first { claim in
            !values(of: claim.name).contains {
                claim.pattern.last == UInt8(ascii: "*")
                    ? $0.starts(with: claim.pattern.dropLast()) : $0 == claim.pattern
            }
        }
        return unmet.map { "claim " + String(decoding: $0.name, as: UTF8.self) }
    }

    /// The id of the token that a rule makes for this subject.
    /// - Parameter instance: tells apart the holders that get secrets of their own.
    package func tokenID(under rule: LoginRule, instance: [UInt8]? = nil) -> [UInt8] {
        var writer = ByteWriter()
        for part in [subject, instance].compactMap(\.self) { writer.writeBytes(part) }
        let digest = TokenText.secret(of: Array(SHA256.digest(writer.bytes[...]).prefix(10))).utf8
        let readable = subject.suffix(max(0, AccessLimits.nameBytesMax - rule.tokenPrefix.count - digest.count - 1))
        return rule.tokenPrefix + readable.map { TokenText.isName([0x61, $0]) ? $0 : UInt8(ascii: "_") } + ":".utf8
            + digest
    }

    /// The texts of a claim, which may be a list. A number or a flag counts as it is written.
    private func values(of name: [UInt8]) -> [[UInt8]] {
        let steps =
            name.first != Key.separator
            ? [name]
            : name.dropFirst().split(separator: Key.separator, omittingEmptySubsequences: false).map {
                Array($0).replacing("~1".utf8, with: "/".utf8).replacing("~0".utf8, with: "~".utf8)
            }
        let claim = steps.reduce(claims) { $0[$1] }
        return (claim.isArray ? claim.elements : [claim]).compactMap { value in
            value.string ?? (value.isNull || "[{".utf8.contains(value.text.first ?? 0) ? nil : Array(value.text))
        }
    }
}

extension TrustedJSON {
    fileprivate func member(_ name: String) -> TrustedJSON { self[Array(name.utf8)] }
}
