package enum MoveLimits {
    /// The feature level that introduces moves.
    package static let featureLevel: UInt16 = 7
    /// Every write is compared with each move that holds keys. The oldest move that holds none makes room for a new one.
    package static let movesMax = 16
    package static let prefixesMax = 64
    /// The children of the root that an import of a whole tree leaves to their users.
    package static let sparedMax = 1000
    package static let prefixBytesMax = 1024
    package static let peersMax = 16
    package static let peerBytesMax = 512
    package static let noteBytesMax = 128 << 10
    /// A source's revision, zxid or index is a signed number.
    package static let positionMax = UInt64(Int64.max)
    /// A running copy reports this often. The doctor misses it after six times as long.
    package static let reportMilliseconds: UInt64 = 5000
}

/// The names by which the state, the front end and `concord` recognize what the bridge to Consul has registered.
package enum BridgeNames {
    /// Begins the service id of an instance that stands for one of Consul's.
    package static let mirrorPrefix = "via-consul:"
    /// Ends the name of such an instance's node if Concord has a machine of the same name, which must not decide about it.
    package static let nodeSuffix = ".consul"
    /// The check in Consul that stands for a machine's lease. Consul would remove a node with a foreign `serfHealth`.
    package static let machineCheck = "concord-machine"
}
