package import ConcordBytes

// The encoding of tokens, roles and their operations; see docs/formats.md for the byte layout.

extension AccessOperation {
    var kindByte: UInt8 {
        switch self {
        case .initialize: 64
        case .setRole: 65
        case .deleteRole: 66
        case .createToken: 67
        case .updateToken: 68
        case .rotateToken: 69
        case .revokeToken: 70
        case .expire: 71
        case .observeTime: 72
        case .login(let operation): operation.kindByte
        }
    }

    var trustsEarlierCertificates: Bool {
        switch self {
        case .createToken(_, _, let settings), .updateToken(_, let settings): settings.trustsEarlierCertificates
        default: false
        }
    }

    func encodeBody(into writer: inout ByteWriter) {
        writer.write(UInt16(trustsEarlierCertificates ? 1 : 0))
        switch self {
        case .initialize(let id, let digest, let start):
            writer.write(name: id)
            writer.write(digest: digest)
            writer.write(start.rawValue)
        case .setRole(let role): role.encode(into: &writer)
        case .deleteRole(let name), .revokeToken(let name): writer.write(name: name)
        case .createToken(let id, let proof, let settings):
            writer.write(name: id)
            proof.encode(into: &writer)
            settings.encode(into: &writer)
        case .updateToken(let id, let settings):
            writer.write(name: id)
            settings.encode(into: &writer)
        case .rotateToken(let id, let digest, let overlap):
            writer.write(name: id)
            writer.write(digest: digest)
            writer.write(overlap, max: AccessLimits.ttlMillisecondsMax)
        case .expire: break
        case .login(let operation): operation.encode(into: &writer)
        case .observeTime(let milliseconds, let isFinal):
            writer.write(milliseconds, max: AccessLimits.wallMillisecondsMax)
            writer.write(isFinal)
        }
    }

    init(kind: UInt8, decoding reader: inout ByteReader) throws(ByteError) {
        let flags = try Operation.readFlags(&reader, known: kind == 67 || kind == 68 ? 1 : 0)
        switch kind {
        case 64:
            let id = try reader.readName()
            let digest = try reader.readDigest()
            guard let start = Start(rawValue: try reader.readUInt8()) else { throw .invalid }
            self = .initialize(id: id, digest: digest, start)
        case 65: self = .setRole(try AccessRole(decoding: &reader))
        case 66: self = .deleteRole(try reader.readName())
        case 67:
            self = .createToken(
                id: try reader.readName(), try AccessToken.Proof(decoding: &reader),
                try TokenSettings(decoding: &reader, flags: flags))
        case 68: self = .updateToken(id: try reader.readName(), try TokenSettings(decoding: &reader, flags: flags))
        case 69:
            self = .rotateToken(
                id: try reader.readName(), digest: try reader.readDigest(),
                overlapMilliseconds: try reader.readUInt64(max: AccessLimits.ttlMillisecondsMax))
        case 70: self = .revokeToken(try reader.readName())
        case 71: self = .expire
        case 72:
            self = .observeTime(
                milliseconds: try reader.readUInt64(max: AccessLimits.wallMillisecondsMax),
                isFinal: try reader.readBool())
        case 76...79: self = .login(try LoginOperation(kind: kind, decoding: &reader))
        default: throw .invalid
        }
    }
}

extension AccessRole {
    package func encode(into writer: inout ByteWriter) {
        precondition(rights.count <= AccessLimits.rightsPerRoleMax, "a role has too many rights to encode")
        writer.write(name: name)
        writer.write(UInt32(rights.count))
        for right in rights { right.encode(into: &writer) }
    }

    package init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(name: try reader.readName(), rights: [])
        for _ in 0..<(try reader.readCount(limit: AccessLimits.rightsPerRoleMax, bytesEach: 6)) {
            rights.append(try Right(decoding: &reader))
        }
    }
}

extension Right {
    func encode(into writer: inout ByteWriter) {
        precondition(max(path.count, end.count) <= AccessLimits.prefixBytesMax, "a prefix is too long to encode")
        writer.write(scope.rawValue)
        writer.write(level.rawValue)
        writer.writeBytes(path.bytes)
        guard scope == .etcd else { return }
        writer.writeBytes(end)
        writer.write(isWriteOnly)
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        guard let scope = Scope(rawValue: try reader.readUInt8()), let level = Level(rawValue: try reader.readUInt8())
        else { throw .invalid }
        self.init(scope, level, Key(try reader.readBytes(limit: AccessLimits.prefixBytesMax)))
        guard scope == .etcd else { return }
        end = try reader.readBytes(limit: AccessLimits.prefixBytesMax)
        isWriteOnly = try reader.readBool()
    }
}

extension AccessToken.Password {
    func encode(into writer: inout ByteWriter) {
        precondition(salt.count == EtcdLimits.saltBytes, "a salt has the wrong size")
        writer.writeRaw(salt)
        writer.write(digest: digest)
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(salt: try reader.readBytes(count: EtcdLimits.saltBytes), digest: try reader.readDigest())
    }
}

extension AccessToken {
    package func encode(into writer: inout ByteWriter) {
        writer.write(name: id)
        if let password {
            writer.write(UInt8(3))
            password.encode(into: &writer)
        } else {
            proof.encode(into: &writer)
        }
        writer.write(roles: roles)
        writer.write(requestsPerSecond)
        writer.write(expiry: expiresAt, wallEnd)
        writer.write(expiry: previousExpiresAt, previousWallEnd)
        if previousExpiresAt != nil { writer.write(digest: previousDigest) }
    }

    package init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(id: try reader.readName(), proof: .digest([]))
        if try reader.readUInt8() == 3 {
            password = try Password(decoding: &reader)
        } else {
            reader.position -= 1
            proof = try Proof(decoding: &reader)
        }
        roles = try reader.readRoles()
        requestsPerSecond = try reader.readUInt64(max: AccessLimits.requestsPerSecondMax)
        let (own, previous) = (try reader.readExpiry(), try reader.readExpiry())
        expiresAt = own?.clock
        wallEnd = own?.wallEnd
        previousExpiresAt = previous?.clock
        previousWallEnd = previous?.wallEnd
        if previousExpiresAt != nil { previousDigest = try reader.readDigest() }
    }
}

extension AccessToken.Proof {
    fileprivate func encode(into writer: inout ByteWriter) {
        switch self {
        case .digest(let digest):
            writer.write(UInt8(1))
            writer.write(digest: digest)
        case .certificate(let name):
            writer.write(UInt8(2))
            writer.write(name: name, max: AccessLimits.certificateBytesMax)
        }
    }

    fileprivate init(decoding reader: inout ByteReader) throws(ByteError) {
        switch try reader.readUInt8() {
        case 1: self = .digest(try reader.readDigest())
        case 2: self = .certificate(try reader.readName(max: AccessLimits.certificateBytesMax))
        default: throw .invalid
        }
    }
}

extension TokenSettings {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.write(roles != nil)
        if let roles { writer.write(roles: roles) }
        writer.write(optional: ttlMilliseconds, max: AccessLimits.ttlMillisecondsMax)
        writer.write(optional: requestsPerSecond, max: AccessLimits.requestsPerSecondMax)
    }

    fileprivate init(decoding reader: inout ByteReader, flags: UInt16) throws(ByteError) {
        trustsEarlierCertificates = flags & 1 != 0
        roles = try reader.readBool() ? try reader.readRoles() : nil
        ttlMilliseconds = try reader.readOptional(max: AccessLimits.ttlMillisecondsMax)
        requestsPerSecond = try reader.readOptional(max: AccessLimits.requestsPerSecondMax)
    }
}

extension ByteWriter {
    mutating func write(name: [UInt8], max: Int = AccessLimits.nameBytesMax) {
        precondition((1...max).contains(name.count), "a name is empty or too long to encode")
        writeBytes(name)
    }

    mutating func write(digest: [UInt8]) {
        precondition(digest.count == AccessLimits.digestBytes, "a digest has the wrong size")
        writeRaw(digest)
    }

    mutating func write(roles: [[UInt8]]) {
        precondition(roles.count <= AccessLimits.rolesPerTokenMax, "a token has too many roles to encode")
        write(UInt32(roles.count))
        for role in roles { write(name: role) }
    }

    mutating func write(_ number: UInt64, max: UInt64) {
        precondition(number <= max, "a token's duration or rate is too large to encode")
        write(number)
    }

    fileprivate mutating func write(expiry clock: UInt64?, _ wallEnd: AccessToken.WallEnd?) {
        guard let clock, let wallEnd else { return write(optional: clock, max: .max) }
        write(UInt8(wallEnd.isOverdue ? 3 : 2))
        write(clock)
        write(wallEnd.milliseconds)
    }

    fileprivate mutating func write(optional number: UInt64?, max: UInt64) {
        write(number != nil)
        if let number { write(number, max: max) }
    }
}

extension ByteReader {
    mutating func readName(max: Int = AccessLimits.nameBytesMax) throws(ByteError) -> [UInt8] {
        let name = try readBytes(limit: max)
        guard !name.isEmpty else { throw .invalid }
        return name
    }

    mutating func readDigest() throws(ByteError) -> [UInt8] {
        try readBytes(count: AccessLimits.digestBytes)
    }

    mutating func readRoles() throws(ByteError) -> [[UInt8]] {
        var roles: [[UInt8]] = []
        for _ in 0..<(try readCount(limit: AccessLimits.rolesPerTokenMax, bytesEach: 5)) {
            roles.append(try readName())
        }
        return roles
    }

    mutating func readUInt64(max: UInt64) throws(ByteError) -> UInt64 {
        let number = try readUInt64()
        guard number <= max else { throw .tooLong }
        return number
    }

    fileprivate mutating func readExpiry() throws(ByteError) -> (clock: UInt64, wallEnd: AccessToken.WallEnd?)? {
        switch try readUInt8() {
        case 0: return nil
        case 1: return (try readUInt64(), nil)
        case let form where form <= 3:
            return (try readUInt64(), AccessToken.WallEnd(milliseconds: try readUInt64(), isOverdue: form == 3))
        default: throw .invalid
        }
    }

    fileprivate mutating func readOptional(max: UInt64) throws(ByteError) -> UInt64? {
        try readBool() ? try readUInt64(max: max) : nil
    }
}
