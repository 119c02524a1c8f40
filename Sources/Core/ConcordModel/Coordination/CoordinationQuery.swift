/// A query about leases, locks, guards or services.
package enum CoordinationQuery: Equatable, Sendable {
    case lease(LeaseID)
    /// Lists leases in the order they were granted.
    case leases(after: LeaseID?, limit: Int)
    case lock(Key)
    /// Lists the locks at and below a path, sorted by path.
    case locks(Key, after: Key?, limit: Int)
    case pathGuard(Key)
    /// Lists the guards at and below a path, sorted by path.
    case guards(Key, after: Key?, limit: Int)
    /// All instances of a service, including those that are not listed.
    case instances(service: [UInt8])
    case services
    /// All instances of all services.
    case registry
    /// The latest changes to a service's instances, as far as the history reaches.
    case serviceChanges(service: [UInt8], limit: Int)
    case schedule(Key)
    /// Lists the schedules at and below a path, each with its latest run.
    case schedules(Key)
    case machines
    /// What an agent needs to know of its machine.
    case machine(name: [UInt8])
    /// The other machines that its agent watches.
    case neighbours(of: [UInt8])
}

package enum CoordinationAnswer: Equatable, Sendable {
    case machines([ListedMachine])
    /// The state knows neither the cluster nor the datacenter, so the view lacks them.
    indirect case machine(MachineView?)
    case neighbours([Neighbour])
    case lease(LeaseView)
    /// The lease has expired or been revoked.
    case leaseExpired
    /// No lease with this id was ever granted.
    case leaseNotFound
    case leases([LeaseView], hasMore: Bool)
    case lock(LockView)
    case locks([LockView], hasMore: Bool)
    /// The lock of the guard set on exactly this path, if any.
    case pathGuard(lock: Key?)
    case guards([GuardView], hasMore: Bool)
    case instances([ServiceInstanceView])
    case services([ServiceView])
    /// Sorted by service name.
    case registry([RegisteredInstance])
    /// Newest first.
    case serviceChanges([InstanceChange])
    case schedule(ScheduleRecord?)
    case schedules([ScheduleRecord])
}

package struct GuardView: Equatable, Sendable {
    package var path: Key
    package var lock: Key

    package init(path: Key, lock: Key) {
        self.path = path
        self.lock = lock
    }
}

package struct LeaseView: Equatable, Sendable {
    package var id: LeaseID
    package var ttlMilliseconds: UInt64
    /// False for a lease that was evicted or restored from a backup, which can only end.
    package var isRenewable: Bool
    /// The revision of the last change to anything the lease owns.
    package var changeRevision: Revision
    /// The total number of nodes, held locks and queued lock requests that the lease owns.
    package var ownedCount: Int
    /// The lease's nodes. This list and the next two are filled in only if the query requests them.
    package var nodes: [Key]
    package var locks: [Key]
    package var instances: [ServiceInstanceKey] = []
    /// The remaining TTL reported by the leader; `nil` if the leader was not consulted.
    package var remainingMilliseconds: UInt64?
    /// As given in the grant.
    package var process: [UInt8] = []

    package init(
        id: LeaseID, ttlMilliseconds: UInt64, isRenewable: Bool, changeRevision: Revision, ownedCount: Int,
        nodes: [Key] = [], locks: [Key] = []
    ) {
        self.id = id
        self.ttlMilliseconds = ttlMilliseconds
        self.isRenewable = isRenewable
        self.changeRevision = changeRevision
        self.ownedCount = ownedCount
        self.nodes = nodes
        self.locks = locks
    }
}

package struct LockTenure: Equatable, Sendable {
    package var lease: LeaseID
    package var token: Revision
    package var value: [UInt8]?
    /// When the lock was granted, in milliseconds since 1970; 0 if that was below feature level 4.
    package var grantedAt: UInt64 = 0
    /// The process of the lease, and whether the lease can be renewed.
    package var process: [UInt8] = []
    package var isRenewable = true

    package init(lease: LeaseID, token: Revision, value: [UInt8]?) {
        self.lease = lease
        self.token = token
        self.value = value
    }
}

package struct LockView: Equatable, Sendable {
    package var lock: Key
    /// `nil` if the lock is free.
    package var holder: LockTenure?
    /// The waiting leases in queue order, truncated if the queue is long.
    package var queue: [LeaseID]
    package var waitersCount: UInt64
    /// The revision of the last change to the holder or queue. For a free lock, the last revision that freed any lock.
    package var changeRevision: Revision

    package init(
        lock: Key, holder: LockTenure?, queue: [LeaseID], waitersCount: UInt64, changeRevision: Revision
    ) {
        self.lock = lock
        self.holder = holder
        self.queue = queue
        self.waitersCount = waitersCount
        self.changeRevision = changeRevision
    }
}
