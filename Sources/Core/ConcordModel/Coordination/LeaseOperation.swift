/// An operation on a lease. A lease tracks a process's liveness: its nodes, locks and service instances are removed
/// when it ends. Keep-alives are not operations, because most of them never enter the log.
package enum LeaseOperation: Equatable, Sendable {
    /// The lease's id is the revision of this grant. `process` describes the owner to people, and may be empty.
    case grant(ttlMilliseconds: UInt64, process: [UInt8] = [], lock: FirstLock? = nil)
    /// Ends the lease at its owner's request.
    case revoke(LeaseID)
    /// Ends leases that the leader found were not renewed in time. Never proposed by a client.
    case expire([LeaseID])
    /// Refuses all further renewals, so that the lease keeps what it holds until its owner revokes it or it expires.
    /// It expires after at most `ttlMilliseconds`, and never later than it would have.
    case evict(LeaseID, ttlMilliseconds: UInt64 = ModelLimits.leaseTTLMillisecondsMax)
    /// Moves the deadlines of leases whose renewal they do not cover, or drops those of short ones. Never proposed by a
    /// client.
    case prolong([LeaseID])

    /// How long a lease is kept for a TTL. The 3% margin allows for clock drift: 1% for the leader's clock, 1% for the
    /// client's and 1% in reserve.
    package static func lifetime(ofTTL milliseconds: UInt64) -> UInt64 { milliseconds + milliseconds * 3 / 100 + 1 }
}

/// A lock that a new lease takes with its grant if it can, which saves the holder a request. Whatever keeps the lease
/// from taking it, the grant succeeds, and the holder learns the reason when it asks for the lock itself.
package struct FirstLock: Equatable, Sendable {
    package static let featureLevel: UInt16 = 7
    /// The path and the value travel in one header.
    package static let bytesMax = 4096

    package var path: Key
    package var value: [UInt8]?

    package init(_ path: Key, value: [UInt8]? = nil) {
        self.path = path
        self.value = value
    }
}

/// The owner of a node after a write.
package enum NodeOwner: Equatable, Sendable {
    /// The request names no owner. The node keeps its kind, except that a write to an ephemeral node is rejected.
    case unspecified
    /// No lease owns the node, so it remains until it is deleted.
    case permanent
    case lease(LeaseID)
    /// No lease owns the node, which is a container or has a TTL.
    case lifetime(NodeLifetime)

    package var lifetime: NodeLifetime? { if case .lifetime(let lifetime) = self { lifetime } else { nil } }
}
