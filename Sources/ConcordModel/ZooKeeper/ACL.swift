package import ConcordBytes

/// Who a ZooKeeper client is, or whom an entry of an ACL means.
package struct ACLIdentity: Hashable, Sendable {
    /// Raw values are stored on disk.
    package enum Scheme: UInt8, CaseIterable, Sendable {
        case world = 1
        case digest = 2
        case ip = 3
        /// No client has an identity in this scheme or the next, so their entries grant nothing.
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

        package init?(name: some Sequence<UInt8>) {
            guard let scheme = Scheme.allCases.first(where: { $0.name.utf8.elementsEqual(name) }) else { return nil }
            self = scheme
        }
    }

    package var scheme: Scheme
    package var id: [UInt8]

    package init(_ scheme: Scheme, _ id: [UInt8]) {
        (self.scheme, self.id) = (scheme, id)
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
        case .ip: return network != nil
        case .x509: return id.contains(UInt8(ascii: "="))
        case .sasl: return true
        }
    }

    /// Returns whether an entry with this identity applies to a client that has `identities`.
    fileprivate func matches(_ identities: [ACLIdentity]) -> Bool {
        guard scheme == .ip else { return scheme == .world || identities.contains(self) }
        guard let (address, mask) = network else { return false }
        return identities.contains { $0.scheme == .ip && $0.network.map { $0.address & mask } == address & mask }
    }

    /// The id as an IPv4 address with an optional prefix length, such as `10.0.0.0/8`.
    private var network: (address: UInt32, mask: UInt32)? {
        func number(_ digits: ArraySlice<UInt8>) -> UInt8? { UInt8(String(decoding: digits, as: UTF8.self)) }
        let parts = id.split(separator: UInt8(ascii: "/"), maxSplits: 1, omittingEmptySubsequences: false)
        let octets = parts[0].split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false).map(number)
        guard octets.count == 4, !octets.contains(nil), let bits = parts.count == 2 ? number(parts[1]) : 32, bits <= 32
        else { return nil }
        return (octets.reduce(0) { $0 << 8 | UInt32($1 ?? 0) }, ~(UInt32.max >> bits))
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

/// A node's access control list, which binds ZooKeeper clients only. Unlike a right, it does not extend to children.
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
            (self.permissions, self.identity) = (permissions, identity)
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
        for entry in entries where entries != [Entry(.all, .anyone)] {
            writer.write(entry.permissions.rawValue)
            entry.identity.encode(into: &writer)
        }
        guard writer.count <= ZNodeLimits.aclBytesMax else { return nil }
        bytes = writer.bytes
    }

    package init(decoding reader: inout ByteReader) throws(ByteError) {
        bytes = try reader.readBytes(limit: ZNodeLimits.aclBytesMax)
        if !bytes.isEmpty { _ = try ACL.decodeEntries(bytes) }
    }

    package var entries: [Entry] { bytes.isEmpty ? [Entry(.all, .anyone)] : (try? ACL.decodeEntries(bytes)) ?? [] }

    /// Returns whether a client with `identities` has at least one of `permissions`.
    package func grants(anyOf permissions: Permissions, to identities: [ACLIdentity]) -> Bool {
        bytes.isEmpty
            || entries.contains { !$0.permissions.isDisjoint(with: permissions) && $0.identity.matches(identities) }
    }

    private static func decodeEntries(_ bytes: [UInt8]) throws(ByteError) -> [Entry] {
        var (reader, entries) = (ByteReader(bytes), [Entry]())
        while reader.remaining > 0 {
            entries.append(Entry(Permissions(rawValue: try reader.readUInt32()), try ACLIdentity(decoding: &reader)))
        }
        return entries
    }
}
