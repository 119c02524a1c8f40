package import ConcordModel

/// What monitoring needs to know about a held lock.
package struct LockGrant: Sendable {
    package var lock: Key
    /// The wall clock time of the grant; 0 below the feature level that records it.
    package var wallMilliseconds: UInt64
    /// Whether the holder publishes a value, as the leader of an election does.
    package var hasValue: Bool
    /// Whether the holder's lease can no longer be renewed.
    package var isEnding: Bool
}

extension StateMachine {
    /// Returns the first held locks at or after `first`, in the order of their paths.
    package func lockGrants(from first: Key?, limit: Int) -> [LockGrant] {
        var grants: [LockGrant] = []
        var cursor = locks.locks.seek(first?.bytes ?? [])
        while grants.count < limit, let record = locks.locks.record(at: cursor) {
            locks.locks.advance(&cursor)
            grants.append(
                LockGrant(
                    lock: Key(record.key), wallMilliseconds: record.grantedAt, hasValue: record.value != nil,
                    isEnding: tree.leases.terms(record.lease)?.isRenewable == false))
        }
        return grants
    }
}
