package import ConcordModel
package import ConcordRaft
import ConcordReplica
package import ConcordState

/// The cluster from which a restore takes over, as its source describes it.
package struct OldCluster: Sendable {
    /// Those of its members, and of the clusters from which it has taken over itself.
    package let peerAddresses: AncestralAddresses
    package let clientURLs: [String]
    /// How long a lease may last that was granted after the source was written.
    package let leaseWaitMilliseconds: UInt64
    private let id: ClusterID

    /// Only a job on a calendar has a longer TTL by default.
    private static let leaseWaitMillisecondsMin: UInt64 = 15_000
    /// Leases with longer TTLs mostly let keys expire. The ones in the source last for another TTL anyway.
    private static let leaseWaitMillisecondsMax: UInt64 = 180_000

    /// - Parameters:
    ///   - later: the state of an old member that may know more than the source.
    ///   - recorded: what the source's own restore has left in its directory.
    package init(_ id: ClusterID, _ state: StateMachine, later: StateMachine? = nil, recorded: [String] = []) {
        let states = [later, state].compactMap(\.self)
        let members = states.flatMap(\.members.members)
        self.id = id
        peerAddresses = AncestralAddresses(members.map(\.address) + states.flatMap(\.members.ancestors.all) + recorded)
        clientURLs = Set(members.compactMap { $0.info?.clientURL }).sorted()
        let ttls = states.flatMap { $0.leaseTTLs(from: LeaseID(0), limit: .max) }.map(\.ttlMilliseconds)
        let longest = ttls.filter { $0 <= Self.leaseWaitMillisecondsMax }.max() ?? 0
        leaseWaitMilliseconds = max(longest, Self.leaseWaitMillisecondsMin)
    }

    /// Whether a ready member of this cluster, at one of `clientURLs`, forbids the takeover. A drill does not.
    package func stillServes(as ready: ClusterID) -> Bool { ready.lineage.isRelative(of: id.lineage) }
}
