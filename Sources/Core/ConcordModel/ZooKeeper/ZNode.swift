/// ZooKeeper's error codes, as far as Concord sends them. Raw values are stored on disk.
package enum ZooKeeperError: Int32, Error, Sendable {
    /// Marks the operations of a multi that follow the failed one.
    case runtimeInconsistency = -2
    case marshallingError = -5
    case unimplemented = -6
    case badArguments = -8
    case noNode = -101
    case noAuth = -102
    case badVersion = -103
    case noChildrenForEphemerals = -108
    case nodeExists = -110
    case notEmpty = -111
    case sessionExpired = -112
    case invalidACL = -114
    case authFailed = -115
    case sessionMoved = -118
    case noWatcher = -121
    case reconfigDisabled = -123
    case quotaExceeded = -125
    /// The quota of a prefix, and not a limit of the cluster. ZooKeeper has no such number.
    case overQuota = -1125
}

/// A node's metadata as ZooKeeper's `Stat` has it. Its zxids are revisions.
package struct ZNodeStat: Equatable, Sendable {
    package var createRevision: UInt64 = 0
    /// The revision of the last write of the value. A change of the ACL leaves it alone.
    package var valueRevision: UInt64 = 0
    /// Milliseconds since 1970, or 0 if the time was not recorded.
    package var createdAt: UInt64 = 0
    package var modifiedAt: UInt64 = 0
    /// Starts at 0, and wraps like the next two.
    package var version: Int32 = 0
    package var childVersion: Int32 = 0
    package var aclVersion: Int32 = 0
    package var lease: LeaseID?
    package var valueCount = 0
    package var childrenCount: UInt64 = 0
    package var childRevision: UInt64 = 0

    package init() {}
}

/// A node as a ZooKeeper client sees it.
package struct ZNode: Equatable, Sendable {
    package var value: ArraySlice<UInt8>?
    package var stat: ZNodeStat
    package var acl: ACL

    package init(value: ArraySlice<UInt8>?, stat: ZNodeStat, acl: ACL) {
        self.value = value
        self.stat = stat
        self.acl = acl
    }
}

/// The result of one request in a `SessionWrite`.
package enum ZNodeResult: Equatable, Sendable {
    package struct Step: Equatable, Sendable {
        package var key: Key
        /// The node right after the step; empty after a deletion.
        package var stat: ZNodeStat

        package init(key: Key, stat: ZNodeStat) {
            self.key = key
            self.stat = stat
        }
    }

    case applied([Step])
    /// The step at this position failed, so none took effect.
    case failed(step: Int, ZooKeeperError)
}
