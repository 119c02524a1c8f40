/// The limits of quotas, and of the room that the members have. See docs/internals/decisions/0057.
package enum CapacityLimits {
    package static let featureLevel: UInt16 = 5
    /// From this level on, pools have shares, and a write is judged by its net effect. See docs/internals/decisions/0060.
    package static var sharesFeatureLevel: UInt16 { 6 }
    /// From this level on, the path of a ZooKeeper lock can be made in a full state.
    package static let lockPathsFeatureLevel: UInt16 = 7

    /// The highest limit, which stands for none in a `Room`. JSON's numbers are exact well beyond it.
    package static let bytesMax: UInt64 = 1 << 50
    /// A transaction copies the counters of all of them.
    package static let quotasMax = 1000
    /// The longest prefix of a right, and its key space's mark.
    package static let prefixBytesMax = AccessLimits.prefixBytesMax + 16
    /// No member takes the cluster's room below this, however little it has.
    package static let roomBytesMin: UInt64 = 16 << 20
    /// The largest node that may use the reserve. The locks of etcd, ZooKeeper and Consul are far smaller.
    package static let reservedNodeBytesMax = 2048
    /// The rows of one usage report.
    package static let usageRowsMax = 1000
}
