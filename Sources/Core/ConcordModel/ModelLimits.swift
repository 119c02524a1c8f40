package enum ModelLimits {
    /// The version of the command envelope that this build writes.
    package static let envelopeVersion: UInt8 = 1
    /// The highest feature level that this build supports. See `Operation.featureLevel` and `StateImage.version(at:)`
    /// for what each level adds.
    package static let featureLevel: UInt16 = 7
    /// The level of the last release. Every peer offers at least this, and clients wait until the cluster has reached
    /// it. Lower levels occur only in stored data, and in the first entries of a new cluster.
    package static let featureLevelFloor: UInt16 = 6
    /// The feature level from which a lease has a deadline on the cluster clock.
    package static let leaseDeadlinesFeatureLevel: UInt16 = 5
    /// The feature level from which `apply` checks the rights for imports from etcd and for attaching to etcd's leases,
    /// and takes a certificate for a user only in etcd's calls. Below it, only the member that admits a request does.
    package static let strictRightsFeatureLevel: UInt16 = 5
    /// A lease with a longer TTL keeps its deadline when it is renewed. Its renewals are rare enough to be logged.
    package static let shortLeaseMillisecondsMax: UInt64 = 300_000
    /// How far such a deadline is set beyond what a renewal needs. With the time to expire it, that is under a minute.
    package static let leaseDeadlineSlackMilliseconds: UInt64 = 55_000
    /// The feature level from which leases can be evicted and name their process, and locks record when they were
    /// granted.
    package static let holdersFeatureLevel: UInt16 = 4
    /// The feature level of a new cluster.
    package static let initialFeatureLevel: UInt16 = 1
    /// The longest key that the disk and wire formats allow. The replicated setting defaults to a lower limit.
    package static let keyBytesMax = 65_535
    /// The largest value that the disk and wire formats allow. The replicated setting defaults to a lower limit.
    package static let valueBytesMax = 4 << 20
    package static let idempotencyKeyBytesMax = 128
    package static let principalBytesMax = 1024
    /// The maximum number of revisions in one `If-Match`.
    package static let conditionRevisionsMax = 64
    package static let settingsPerCommandMax = 256
    /// A TTL longer than a day would be useless as a liveness signal.
    package static let leaseTTLMillisecondsMax: UInt64 = 86_400_000
    /// The longest description of a lease's process. A host, a user and a program name rarely need a tenth of it.
    package static let leaseProcessBytesMax = 1024
    /// The longest TTL of a node, about 35 years, which is also ZooKeeper's.
    package static let nodeTTLMillisecondsMax: UInt64 = 1 << 40 - 1
    /// A client can wait longer than this by repeating its lock request.
    package static let lockWaitMillisecondsMax: UInt64 = 3_600_000
    /// The maximum number of leases, or of lock waits, that one command expires or prolongs.
    package static let leasesPerExpiryMax = 1000
    package static let waitsPerExpiryMax = 1000
    /// The maximum number of nested operations in one command, which bounds the size of its stored outcome.
    package static let stepsPerCommandMax = 1000
    /// The maximum number of comparisons in a transaction. Each costs one lookup.
    package static let comparisonsMax = 1000
    /// The maximum number of nodes that one step of a transaction lists, which equals the size of an ordinary page.
    package static let listedPerStepMax = 1000
    /// An entry is closed once its commands reach this `Operation.extraWork`, because it is applied in a single turn.
    package static let extraWorkPerEntry = 1000
    /// This closes an entry at 16 reads, which copy 16 MiB if all values have the default maximum size.
    static let reservePerValueRead = 60
    /// The reads of one transaction return at most four such values.
    static let readReserveMax = 4 * reservePerValueRead
    /// The maximum length of a topic's name, which is its key without the leading slash.
    package static let topicNameBytesMax = 255
    /// The most messages that a topic can retain, bounded because a single command deletes them all.
    package static let messagesPerTopicMax: UInt64 = 100_000
    /// The memory for the messages of all topics together.
    package static let topicBytesMax: UInt64 = 256 << 20
    /// The valid age limits of a topic: from a second, which is the resolution of expiry, to a year.
    package static let topicAgeMilliseconds: ClosedRange<UInt64> = 1000...31_536_000_000
    /// The maximum number of fencing tokens per write, one for each lock the writer holds.
    package static let tokensPerCommandMax = 64
    /// The maximum cluster size, counting learners and both halves of a joint configuration. Raft has the same limit.
    package static let membersMax = 64
    /// The maximum length of a member's name, peer address, client URL and build version.
    package static let memberTextBytesMax = 512
    /// One turn of the event loop never batches this many commands, so a larger count indicates corruption.
    package static let commandsPerEntryMax = 16_384
    /// Large enough for an operation with the largest key and value, plus its envelope.
    package static let commandBytesMax = 8 << 20
}
