/// Who a request claims to come from. The claim is verified against the state each time it is used, so it may wait in
/// a queue or in the log without outliving its token. It never contains a secret.
package struct Principal: Hashable, Sendable {
    /// Raw values are stored on disk.
    package enum Kind: UInt8, Sendable {
        case anonymous = 0
        case token = 1
        /// The name in a client certificate that the receiving member has verified.
        case certificate = 2
        /// A caller on a member's admin socket.
        case local = 3
        /// A bearer token that is not well-formed.
        case invalid = 4
    }

    /// The name, a token's digest or a certificate's time of issue, and the kind; empty for the anonymous caller. The
    /// name comes first so that it can be looked up without a copy.
    package let bytes: [UInt8]

    package init(bytes: [UInt8]) {
        self.bytes = bytes
    }

    package init(token id: [UInt8], digest: [UInt8]) {
        bytes = id + digest + [Kind.token.rawValue]
    }

    /// A name that is too long for any token to be bound to it counts as no certificate.
    /// - Parameter issuedAt: in milliseconds since 1970. Only from feature level 7 may it enter the log.
    package init(certificate name: [UInt8], issuedAt: UInt64? = nil) {
        let date = issuedAt.map { time in (0..<8).map { UInt8(truncatingIfNeeded: time >> (8 * $0)) } }
        let end = date.map { $0 + [Principal.datedMark] } ?? [Kind.certificate.rawValue]
        bytes = name.count <= AccessLimits.certificateBytesMax ? name + end : []
    }

    /// Stands for `Kind.certificate` after a time of issue. It is stored on disk.
    private static var datedMark: UInt8 { 5 }

    package static var anonymous: Principal { Principal(bytes: []) }
    package static let local = Principal(bytes: [Kind.local.rawValue])
    package static let invalid = Principal(bytes: [Kind.invalid.rawValue])

    package var kind: Kind {
        guard let last = bytes.last else { return .anonymous }
        switch Kind(rawValue: last) {
        case .token where bytes.count > AccessLimits.digestBytes + 1: return .token
        case .certificate: return .certificate
        case .local where bytes.count == 1: return .local
        case nil where isDated: return .certificate
        case .token, .local, .anonymous, .invalid, nil: return .invalid
        }
    }

    /// The token's id or the certificate's name.
    package var name: ArraySlice<UInt8> {
        bytes.dropLast(kind == .token ? AccessLimits.digestBytes + 1 : isDated ? 9 : 1)
    }

    package var isDated: Bool { bytes.last == Principal.datedMark && bytes.count > 8 }

    /// When a certificate was issued. Without a date, it counts as older than any revocation.
    package var issuedAt: UInt64 {
        isDated ? bytes.dropLast().suffix(8).reversed().reduce(0) { $0 << 8 | UInt64($1) } : 0
    }

    /// The form that members below feature level 7 understand.
    package var undated: Principal { isDated ? Principal(certificate: Array(name)) : self }

    /// Whether a certificate's name is one of those that stand for the anonymous clients of a port.
    package static func isOfPort(_ name: some Collection<UInt8>) -> Bool { name.starts(with: "port:".utf8) }

    package var digest: ArraySlice<UInt8> { kind == .token ? bytes.dropLast().suffix(AccessLimits.digestBytes) : [] }
}

/// Why a principal may not do something.
package enum AccessDenial: Equatable, Sendable {
    /// The token is unknown, wrong, expired or revoked, or there is none and one is needed.
    case unauthenticated
    /// The caller is known but lacks this right.
    case forbidden(Right)
}

extension ArraySlice<UInt8> {
    /// Compares secrets or their digests in a time that depends only on their length.
    @inline(never) package func equalsInConstantTime(_ other: [UInt8]) -> Bool {
        guard count == other.count else { return false }
        var difference: UInt8 = 0
        for index in other.indices { difference |= self[startIndex + index] ^ other[index] }
        return difference == 0
    }
}
