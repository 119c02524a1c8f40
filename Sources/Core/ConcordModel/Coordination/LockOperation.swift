/// An operation on a lock. Locks have their own key space, and a lock exists only while it is held or awaited.
package enum LockOperation: Equatable, Sendable {
    case acquire(LockClaimRequest)
    /// Releases the lock or leaves its queue. If `token` is set, only the grant with that token is released.
    case release(Key, LeaseID, token: Revision?)
    /// Removes waiters whose deadline has passed on the cluster clock. Never proposed by a client.
    case expireWaits([LockWait])
    indirect case schedule(ScheduleOperation)
}

/// A request to acquire a lock. A lease has at most one claim per lock, so a retry reuses the existing claim.
package struct LockClaimRequest: Equatable, Sendable {
    package var lock: Key
    package var lease: LeaseID
    /// The value that the holder publishes, such as its address.
    package var value: [UInt8]?
    /// How long to wait in the queue; 0 fails immediately if the lock is held.
    package var waitMilliseconds: UInt64

    package init(lock: Key, lease: LeaseID, value: [UInt8]? = nil, waitMilliseconds: UInt64 = 0) {
        self.lock = lock
        self.lease = lease
        self.value = value
        self.waitMilliseconds = waitMilliseconds
    }
}

/// A waiter in a lock's queue, with the deadline it had when it was observed.
package struct LockWait: Hashable, Sendable {
    package var lock: Key
    package var lease: LeaseID
    /// In cluster clock time. A repeated request may have extended the deadline since.
    package var deadline: UInt64

    package init(lock: Key, lease: LeaseID, deadline: UInt64) {
        self.lock = lock
        self.lease = lease
        self.deadline = deadline
    }
}

/// Identifies a lease that holds or is waiting for a lock.
package struct LockClaim: Hashable, Sendable {
    package var lock: Key
    package var lease: LeaseID

    package init(lock: Key, lease: LeaseID) {
        self.lock = lock
        self.lease = lease
    }
}

/// A fencing token carried by a write: the revision at which the writer was granted the lock.
package struct LockToken: Hashable, Sendable {
    package var lock: Key
    package var token: Revision

    package init(lock: Key, token: Revision) {
        self.lock = lock
        self.token = token
    }
}

/// Sets or removes a guard, which requires writes at and below a path to carry a lock's fencing token. A guard remains
/// if the node at its path is deleted.
package enum GuardOperation: Equatable, Sendable {
    case set(Key, lock: Key)
    case remove(Key)

    package var path: Key {
        switch self {
        case .set(let path, _), .remove(let path): path
        }
    }
}
