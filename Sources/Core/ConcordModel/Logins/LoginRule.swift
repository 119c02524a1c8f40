package import ConcordBytes

/// Gives roles to the workloads whose web tokens have an issuer, an audience and some claims. See docs/internals/decisions/0083.
package struct LoginRule: Equatable, Sendable {
    package struct Claim: Equatable, Sendable {
        /// A name, or a JSON pointer (RFC 6901).
        package var name: [UInt8]
        /// A final `*` stands for any rest.
        package var pattern: [UInt8]

        package init(name: [UInt8], pattern: [UInt8]) {
            self.name = name
            self.pattern = pattern
        }
    }

    package var name: [UInt8]
    /// Empty for tokens that name none.
    package var issuer: [UInt8] = []
    package var audience: [UInt8] = []
    package var claims: [Claim] = []
    package var roles: [[UInt8]] = []
    /// Where the members find the keys; `nil` if the operator has given them.
    package var source: KeySource?
    package var keys: [LoginKey] = []

    package init(name: [UInt8]) { self.name = name }

    /// Begins the id of each token that the rule makes.
    package var tokenPrefix: [UInt8] { LoginRule.idPrefix + name + [UInt8(ascii: ":")] }

    /// Returns the name of the rule for which a token's id is kept, whether or not that exists.
    package static func name(inTokenID id: [UInt8]) -> [UInt8]? {
        guard id.starts(with: idPrefix), let end = id.dropFirst(idPrefix.count).firstIndex(of: UInt8(ascii: ":"))
        else { return nil }
        return Array(id[idPrefix.count..<end])
    }

    private static let idPrefix = [UInt8]("login:".utf8)

    /// Tells apart the versions of a rule that admit different workloads.
    package var mark: UInt128 {
        var writer = ByteWriter()
        encodeConditions(into: &writer)
        return SipHash128.hash(writer.bytes)
    }

    /// Stands for the secret of a token whose callers show web tokens. No text has this digest, so only a member can claim it.
    package var standInDigest: [UInt8] {
        var writer = ByteWriter()
        writer.write(mark)
        writer.write(UInt128(0))
        return writer.bytes
    }

    private func encodeConditions(into writer: inout ByteWriter) {
        precondition(claims.count <= LoginLimits.claimsMax, "a login rule has too many claims to encode")
        writer.write(name: name, max: LoginLimits.nameBytesMax)
        writer.write(issuer, limit: LoginLimits.textBytesMax)
        writer.write(audience, limit: LoginLimits.textBytesMax)
        writer.write(UInt32(claims.count))
        for claim in claims {
            writer.write(claim.name, limit: LoginLimits.textBytesMax)
            writer.write(claim.pattern, limit: LoginLimits.textBytesMax)
        }
    }

    package func encode(into writer: inout ByteWriter) {
        encodeConditions(into: &writer)
        writer.write(roles: roles)
        writer.write(source != nil)
        source?.encode(into: &writer)
        writer.write(keys)
    }

    package init(decoding reader: inout ByteReader) throws(ByteError) {
        name = try reader.readName(max: LoginLimits.nameBytesMax)
        issuer = try reader.readBytes(limit: LoginLimits.textBytesMax)
        audience = try reader.readBytes(limit: LoginLimits.textBytesMax)
        for _ in 0..<(try reader.readCount(limit: LoginLimits.claimsMax, bytesEach: 8)) {
            claims.append(
                Claim(
                    name: try reader.readBytes(limit: LoginLimits.textBytesMax),
                    pattern: try reader.readBytes(limit: LoginLimits.textBytesMax)))
        }
        roles = try reader.readRoles()
        if try reader.readBool() { source = try KeySource(decoding: &reader) }
        keys = try reader.readLoginKeys()
    }
}

/// The place at which an issuer publishes its keys.
package struct KeySource: Hashable, Sendable {
    package var url: [UInt8]
    /// In PEM; empty for those of the system.
    package var authorities: [UInt8]

    package init(url: [UInt8], authorities: [UInt8]) {
        self.url = url
        self.authorities = authorities
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(url, limit: LoginLimits.textBytesMax)
        writer.write(authorities, limit: LoginLimits.authoritiesBytesMax)
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        url = try reader.readBytes(limit: LoginLimits.textBytesMax)
        authorities = try reader.readBytes(limit: LoginLimits.authoritiesBytesMax)
    }
}
