package import ConcordBytes

/// Who a ZooKeeper client is, or whom an entry of an ACL means.
package struct ACLIdentity: Hashable, Sendable {
    /// Raw values are stored on disk.
    package enum Scheme: UInt8, CaseIterable, Sendable {
        case world = 1
        case digest = 2
        case ip = 3
        case x509 = 4
        case sasl = 5

        package var name: String {
            switch self {
            case .world: "world"
            case .digest: "digest"
            case .ip: "ip"
            case .x509: "x509"
            case .sasl: "sasl"
            }
        }

        private static let names = allCases.map { Array($0.name.utf8) }

        package init?(name: [UInt8]) {
            guard let position = Scheme.names.firstIndex(of: name) else { return nil }
            self = Scheme.allCases[position]
        }
    }

    package var scheme: Scheme
    package var id: [UInt8]

    package init(_ scheme: Scheme, _ id: [UInt8]) {
        self.scheme = scheme
        self.id = id
    }

    /// The identity of an access token, which survives its rotation. No password has it, because it is no Base64 of 20
    /// bytes. An identity has one colon, so those of the id are written as in a URL.
    package init(token id: [UInt8]) {
        let parts = id.split(separator: UInt8(ascii: ":"), omittingEmptySubsequences: false)
        self.init(.digest, Array(parts.joined(separator: "%3A".utf8)) + ":token".utf8)
    }

    package static let anyone = ACLIdentity(.world, Array("anyone".utf8))

    /// Whether ZooKeeper accepts this identity in an ACL.
    package var isValid: Bool {
        switch scheme {
        case .world: return self == .anyone
        case .digest:
            var parts = id.split(separator: UInt8(ascii: ":"), omittingEmptySubsequences: false)
            while parts.last?.isEmpty == true { parts.removeLast() }
            return parts.count == 2
        case .ip: return IPv4Network(id[...]) != nil
        case .x509: return id.contains(UInt8(ascii: "="))
        case .sasl: return true
        }
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(scheme.rawValue)
        writer.writeBytes(id)
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        guard let scheme = Scheme(rawValue: try reader.readUInt8()) else { throw .invalid }
        self.init(scheme, try reader.readBytes(limit: ZNodeLimits.aclBytesMax))
    }
}

/// A node's access control list. Unlike a right, it does not extend to children.
package struct ACL: Hashable, Sendable {
    package struct Permissions: OptionSet, Hashable, Sendable {
        package let rawValue: UInt32

        package init(rawValue: UInt32) { self.rawValue = rawValue }

        package static let read = Permissions(rawValue: 1)
        package static let write = Permissions(rawValue: 2)
        package static let create = Permissions(rawValue: 4)
        package static let delete = Permissions(rawValue: 8)
        package static let admin = Permissions(rawValue: 16)
        package static let all = Permissions(rawValue: 31)
    }

    package struct Entry: Hashable, Sendable {
        package var permissions: Permissions
        package var identity: ACLIdentity

        package init(_ permissions: Permissions, _ identity: ACLIdentity) {
            self.permissions = permissions
            self.identity = identity
        }
    }

    /// The encoded entries. Nearly every node has the open ACL, so that one is empty.
    package let bytes: [UInt8]

    private init(bytes: [UInt8]) { self.bytes = bytes }

    /// All permissions for anyone.
    package static var open: ACL { ACL(bytes: []) }

    /// Returns `nil` if there are no entries, one is invalid, or together they are too large.
    package init?(_ entries: [Entry]) {
        guard !entries.isEmpty, entries.allSatisfy(\.identity.isValid) else { return nil }
        var writer = ByteWriter()
        for entry in entries where entries.count > 1 || entry != Entry(.all, .anyone) {
            writer.write(entry.permissions.rawValue)
            entry.identity.encode(into: &writer)
        }
        guard writer.count <= ZNodeLimits.aclBytesMax else { return nil }
        bytes = writer.bytes
    }

    package init(decoding reader: inout ByteReader) throws(ByteError) {
        bytes = try reader.readBytes(limit: ZNodeLimits.aclBytesMax)
        try forEachEntry { _, _, _ in }
    }

    package var entries: [Entry] {
        var entries = bytes.isEmpty ? [Entry(.all, .anyone)] : []
        try? forEachEntry { entries.append(Entry($0, ACLIdentity($1, Array($2)))) }
        return entries
    }

    /// Returns whether a client with `identities` has at least one of `permissions`.
    package func grants(anyOf permissions: Permissions, to identities: [ACLIdentity]) -> Bool {
        guard !bytes.isEmpty else { return true }
        let address = identities.first { $0.scheme == .ip }.flatMap { IPv4Network($0.id[...]) }
        var isGranted = false
        try? forEachEntry { granted, scheme, id in
            guard !isGranted, !granted.isDisjoint(with: permissions) else { return }
            switch scheme {
            case .world: isGranted = true
            case .ip: isGranted = address.flatMap { IPv4Network(id)?.contains($0) } ?? false
            case .digest, .x509, .sasl: isGranted = identities.contains { $0.scheme == scheme && $0.id[...] == id }
            }
        }
        return isGranted
    }

    /// Every step of a multi checks an ACL on every member, so this allocates nothing.
    private func forEachEntry(_ body: (Permissions, ACLIdentity.Scheme, ArraySlice<UInt8>) -> Void) throws(ByteError) {
        var reader = ByteReader(bytes)
        while reader.remaining > 0 {
            let permissions = Permissions(rawValue: try reader.readUInt32())
            guard let scheme = ACLIdentity.Scheme(rawValue: try reader.readUInt8()) else { throw .invalid }
            body(permissions, scheme, bytes[try reader.skipBytes(limit: ZNodeLimits.aclBytesMax)])
        }
    }
}

/// An IPv4 address with an optional prefix length, such as `10.0.0.0/8`.
private struct IPv4Network {
    private var address: UInt32 = 0
    private var mask = UInt32.max

    init?(_ text: ArraySlice<UInt8>) {
        var numbers = 0
        var number: UInt32?
        for byte in text {
            if (0x30...0x39).contains(byte) {
                number = min((number ?? 0) * 10 + UInt32(byte - 0x30), 256)
                continue
            }
            guard let octet = number, octet < 256, numbers < 4, byte == UInt8(ascii: numbers < 3 ? "." : "/") else {
                return nil
            }
            (address, numbers, number) = (address << 8 | octet, numbers + 1, nil)
        }
        guard let number, numbers == 3 && number < 256 || numbers == 4 && number <= 32 else { return nil }
        if numbers == 3 { address = address << 8 | number } else { mask = ~(UInt32.max >> number) }
    }

    func contains(_ other: IPv4Network) -> Bool { other.address & mask == address & mask }
}
