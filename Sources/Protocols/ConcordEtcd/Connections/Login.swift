internal import ConcordAPI
internal import ConcordModel

/// What `Authenticate` returns for a password: the user's token with a masked secret, a dot, and the second of issue.
///
/// The mask follows from that second and the token's digest. Every member can therefore check a login without knowing of
/// it, while its holder can neither change the time nor recover the token. The digest alone makes no login.
struct Login {
    let text: [UInt8]
    private let masked: ArraySlice<UInt8>
    let id: [UInt8]
    /// Since 1970.
    let issuedSeconds: UInt64

    init?(_ text: ArraySlice<UInt8>) {
        guard let dot = text.lastIndex(of: UInt8(ascii: ".")), (2...13).contains(text.endIndex - dot),
            let seconds = UInt64(String(decoding: text[(dot + 1)...], as: UTF8.self)),
            case let claim = TokenText.principal(of: text[..<dot]), claim.kind == .token
        else { return nil }
        self.text = Array(text)
        masked = self.text.prefix(dot - text.startIndex)
        id = Array(claim.name)
        issuedSeconds = seconds
    }

    static func text(for token: [UInt8], at seconds: UInt64) -> [UInt8] {
        mask(token[...], digest: SHA256.digest(token[...]), seconds: seconds) + ".\(seconds)".utf8
    }

    /// Returns the claim of the token in it, or `nil` if that is not the secret of the user with its id.
    func principal(of user: AccessToken?) -> Principal? {
        guard let user, case .digest(let current) = user.proof else { return nil }
        for digest in [current, user.previousDigest] {
            let claim = TokenText.principal(of: Login.mask(masked, digest: digest, seconds: issuedSeconds)[...])
            if claim.digest.equalsInConstantTime(digest) { return claim }
        }
        return nil
    }

    /// Masks or unmasks the hexadecimal digits of the secret.
    private static func mask(_ token: ArraySlice<UInt8>, digest: [UInt8], seconds: UInt64) -> [UInt8] {
        let digits = Array("0123456789abcdef".utf8)
        let mask = TokenText.secret(of: SHA256.digest((digest + "login \(seconds)".utf8)[...])).utf8
        return token.dropLast(mask.count)
            + zip(token.suffix(mask.count), mask).map { digit, key in
                digits[(digits.firstIndex(of: digit) ?? 0) ^ (digits.firstIndex(of: key) ?? 0)]
            }
    }
}

/// The logins that this member has seen lately. As in etcd, one ends when it has been neither issued nor used here for a
/// while.
struct RecentLogins {
    private struct Use {
        let principal: Principal
        var at: UInt64
    }

    /// A use enters the newer table, and the older one is dropped as a whole.
    private var (newer, older) = ([[UInt8]: Use](), [[UInt8]: Use]())
    private var turnedAt: UInt64 = 0

    /// Returns the claim of a login that is in use, and counts this as a use.
    mutating func renew(_ text: [UInt8], now: UInt64) -> Principal? {
        guard let use = newer[text] ?? older[text], now < use.at + CallLimits.loginMilliseconds else { return nil }
        add(text, use.principal, now: now)
        return use.principal
    }

    mutating func add(_ text: [UInt8], _ principal: Principal, now: UInt64) {
        if newer.count >= CallLimits.loginsMax || now >= turnedAt + CallLimits.loginMilliseconds {
            older = exchange(&newer, with: [:])
            turnedAt = now
        }
        newer[text] = Use(principal: principal, at: now)
    }
}
