package enum EtcdLimits {
    /// The feature level that introduces etcd's keys, leases, users and rights.
    package static let featureLevel: UInt16 = 4
    /// A stored key has one byte more, which tells it from the other nodes.
    package static let keyBytesMax = ModelLimits.keyBytesMax - 1
    /// The stored value of a leased key also holds the lease's id.
    package static let valueBytesMax = ModelLimits.valueBytesMax - 8
    /// The comparisons and steps of a transaction at all depths, and the depth. The setting limits only each list.
    package static let transactionPartsMax = 20_000
    package static let transactionDepthMax = 128
    /// A shorter TTL is raised to the first, as etcd does with its default timeouts. The second is etcd's limit.
    package static let leaseSeconds: ClosedRange<Int64> = 2...9_000_000_000
    /// One for each member, and one for all.
    package static let alarmsMax = 65
    package static let leasesMax: UInt64 = 1_000_000
    /// The keys, deletions or leases in one step of an import.
    package static let importedPerStepMax = 1000
    /// Revisions are also the ids of native leases, which must stay below those of etcd's.
    package static let importedRevisionMax: UInt64 = 1 << 60
    /// The highest revision that a new import may bring. JSON's numbers are exact only below 2⁵³, which leaves room.
    package static let admittedRevisionMax: UInt64 = 1 << 48
    /// A password's salt, which starts with the number of iterations.
    package static let saltBytes = 20
}

extension LeaseID {
    /// The leases of etcd's clients count from here, because their grants take no revision.
    package static var firstOfEtcd: LeaseID { LeaseID(1 << 61) }

    package var isEtcd: Bool { rawValue >> 61 == 1 }
}

extension Key {
    /// The first byte of the node that holds an etcd key. No UTF-8 text has it.
    @inlinable package static var etcdMark: UInt8 { 0xFE }
}

/// Why a request of an etcd client was refused. It is the `number` of an `etcdRule` refusal, so raw values are stored
/// on disk.
package enum EtcdRule: UInt8, Error, Sendable {
    case keyNotFound = 1
    case compacted = 2
    case futureRevision = 3
    case leaseNotFound = 4
    case leaseExists = 5
    case tooManyLeases = 6
    case importUnderWay = 7
    case importNotBegun = 8
    case importNeedsEmptySpace = 9
    case userExists = 10
    case userNotFound = 11
    case roleExists = 12
    case roleNotFound = 13
    case roleNotGranted = 14
    case permissionNotGranted = 15
    case rootUserMissing = 16
    case rootRoleMissing = 17
    /// The change would lock out the administrator, or concerns one of Concord's built-in roles.
    case invalidManagement = 18
    case accessLimit = 19
    /// Access control was turned on with `concord token init`.
    case hasNativeAdministrator = 20
    case alarmRaised = 21
    case tooManyAlarms = 22
    /// Turning access control on would shut out the clients of other protocols.
    case hasOtherClients = 23
}
