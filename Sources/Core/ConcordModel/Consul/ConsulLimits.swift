package enum ConsulLimits {
    /// The feature level that introduces Consul's keys, sessions, nodes and rights.
    package static let featureLevel: UInt16 = 4
    /// The service that lists the members.
    package static let memberService = Array("consul".utf8)

    /// A longer key would not fit into a URL.
    package static let keyBytesMax = 16 << 10
    /// Consul's limit for a value, and for a request's body.
    package static let valueBytesMax = 512 << 10
    /// The steps of a transaction. This is the limit of Consul's newer releases, on which Vault relies.
    package static let stepsMax = 128
    /// The name of a node, service or service id, and the reason for maintenance.
    package static let textBytesMax = 1024
    /// What is kept as JSON about a node, a service or a session. A check has a quarter of this.
    package static let documentBytesMax = 64 << 10
    /// The nodes that were registered by name or are in maintenance. One query lists them all.
    package static let nodesMax: UInt64 = 20_000

    package static let lockDelayMillisecondsMax: UInt64 = 60_000
    /// The lease of a session without a TTL lasts about 139 years.
    package static let endlessMilliseconds: UInt64 = 1 << 42
    /// What is left of such a lease in a restored cluster, where nobody may use it any more.
    package static let restoredMilliseconds: UInt64 = 60_000
}

/// The kinds of hidden nodes that hold Consul's data, machines and schedules. The raw value is the second byte of their
/// keys.
package enum ConsulSpace: UInt8, Sendable {
    /// Named by a machine and the lease of a session that ends with it.
    case binding = 0x62
    /// A TTL node that exists while the key of the same name is in its lock delay.
    case delay = 0x64
    case key = 0x6B
    /// Named by the machine's name in lower case.
    case machine = 0x6D
    /// Named by the node's name in lower case.
    case node = 0x6E
    /// Named by the path of its lock.
    case schedule = 0x72
    /// Named by the session's lease.
    case session = 0x73

    package func stored(_ name: some Sequence<UInt8>) -> [UInt8] { [Key.consulMark, rawValue] + name }

    package init?(of stored: [UInt8]) {
        guard stored.count >= 2, stored[0] == Key.consulMark else { return nil }
        self.init(rawValue: stored[1])
    }
}

extension Key {
    /// The first byte of the nodes that hold Consul's data. No UTF-8 text has it.
    @inlinable package static var consulMark: UInt8 { 0xFD }
}

extension Revision {
    /// The index that Consul's clients see. An empty cluster is at 1, because 0 stands for no index.
    package var consulIndex: UInt64 { rawValue + 1 }
}
