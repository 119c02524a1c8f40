/// The state machine's fixed, non-configurable limits.
package enum StateLimits {
    /// From this level on, the digest of a large version takes its value in condensed form.
    static let condensedFeatureLevel: UInt16 = 6
    /// From this level on, `apply` checks the right to compact etcd's history, and keeps the anonymous clients of the
    /// ZooKeeper port from native nodes. Below it, only the member that admits a request does. ACLs also begin to bind
    /// the writes of the HTTP API here.
    static let narrowRightsFeatureLevel: UInt16 = 7
    /// From this level on, one caller's idempotency key does not conflict with another's.
    static let ownKeysFeatureLevel: UInt16 = 7
    /// From this level on, etcd's `auth enable` is refused while other protocols are in use.
    static let guardedEnableFeatureLevel: UInt16 = 7
    /// The size of a large version; hashing a smaller one costs little. It is a part of the format.
    static let largeBodyBytes = 512
    /// The per-node overhead counted towards `stateBytesMax`, in addition to key and value.
    package static let nodeBytes: UInt64 = 64
    /// What a node takes in memory beyond that. It counts only towards the room.
    package static let uncountedNodeBytes: UInt64 = 96
    static func weight(bytes: UInt64, nodes: UInt64) -> UInt64 { bytes + nodes * uncountedNodeBytes }
    /// The per-event overhead counted towards `historyBytesMax`, in addition to the key and the replaced value.
    package static let eventBytes: UInt64 = 160
    /// The overhead per stored outcome or client counted towards `idempotencyBytesMax`, in addition to the key.
    package static let idempotencyRecordBytes: UInt64 = 128
    /// The bytes that each step's result adds to a stored outcome, counted towards `idempotencyBytesMax`.
    package static let stepResultBytes: UInt64 = 16
    /// A hard cap on retained events, regardless of settings, so that they fit in the history's ring buffer.
    package static let eventsMax: UInt64 = 1 << 28
    /// The number of events one command may evict, plus `eventsDroppedForEachAdded` per event it added. Without this
    /// bound, lowering a history limit could stall the member.
    package static let eventsDroppedMax: UInt64 = 32_768
    package static let eventsDroppedForEachAdded: UInt64 = 4
    /// Idempotency records checked for expiry per command. This is more than a command adds, so the tables can shrink.
    package static let expiriesPerCommandMax = 8
    /// Idempotency records checked for expiry when a command finds a table full.
    package static let expiriesWhenFullMax = 1024
    /// The bytes a lease counts towards `stateBytesMax`.
    package static let leaseBytes: UInt64 = 256
    /// The overhead per lock claim or guard counted towards `stateBytesMax`, in addition to path and value.
    package static let claimBytes: UInt64 = 192
    /// The maximum number of leases. Renewing all of them takes a few batched messages per second.
    package static let leasesMax: UInt64 = 100_000
    /// The maximum number of nodes, instances and claims per lease. Expiry removes them all in one revision.
    package static let ownedPerLeaseMax: UInt64 = 10_000
    /// A name with more spellings than this among the services stands only for itself.
    package static let labelSpellingsMax = 8
    /// The maximum number of instances of all services, so that one query can list them (`stepsPerAnswerMax`).
    package static let instancesMax: UInt64 = 20_000
    /// The events that one query of a service's changes reads: four for each change of the largest page.
    package static let eventsPerServiceChangesMax = 4000
    package static let waitersPerLockMax: UInt64 = 10_000
    /// The maximum number of guards, bounded because a recursive delete checks every guard below its path.
    package static let guardsMax: UInt64 = 10_000
    /// The maximum number of retired member ids (16 bytes each), after which membership changes are refused. Replacing
    /// a member every hour would reach it in seven years.
    package static let formerMembersMax = 65_536
    /// The maximum number of outcomes stored per member. It exceeds the number of writes a member can have pending.
    package static let originOpenMax: UInt64 = 1 << 17
    /// The work limit of one query, about 10 ms. One step is the cost of visiting one history event.
    package static let stepsPerAnswerMax = 200_000
    /// The cost, in steps, of visiting a node or a directory.
    package static let stepsPerNode = 10
    /// Finding a key costs about as much as a look at this many events.
    static let eventsWorthALookup = 8
    /// A watcher of a range looks at its keys if it is further behind than this, which a busy turn does not make it.
    static let eventsWorthARange = 256
    /// The cost of visiting one of etcd's keys, which is not copied, and the keys that one step counts.
    package static let stepsPerEtcdKey = 3
    /// A scan that gets this far counts the rest of its range. Shorter ones would not gain by that.
    static let keysBeforeCount = 256
    /// The bytes that one step compares or copies, looks at one by one, and parses as JSON with many short strings.
    package static let comparedBytesPerStep = 256
    package static let scannedBytesPerStep = 8
    package static let parsedBytesPerStep = 2
    /// The bytes that one step adds to an answer without sharing them with the state.
    static let heldBytesPerStep = 20
    /// An instance, a lease, a lock or a topic takes this many more steps than a node, because its answer has more parts.
    static let extraStepsPerView = 30
    /// Copying or rewriting this many bytes takes as long as changing one more record.
    static let rewrittenBytesPerChange = 1024
    /// The same for the key of a record that changes, which is also compared at each step of several searches.
    static let keyBytesPerChange = 256
    /// `KnownCallers` has 1,024 slots of 24 bytes, which an entry that is tried on a copy may have to copy.
    static var knownCallersBits: UInt64 { 10 }
    /// A request with more checks gets one index for all roles of its caller.
    static let unindexedChecksMax = 128
    package static let countedKeysPerStep: UInt64 = 8
    /// What the reads of an etcd transaction may return beyond all keys once. Each takes 56 bytes until it is sent.
    package static let etcdReturnedKeysMax = 200_000
    /// The work of an etcd transaction, as passes over all keys plus steps. Writes wait while a transaction runs.
    package static let etcdPassesMax = 2
    package static let etcdExtraStepsMax = 3_000_000
    /// A read through Consul's API may take this much for each record and byte of the tree, which is a few passes.
    static let consulStepsPerRecord = 100
    static let consulStepsPerByte = 2
    /// What the change of an instance on one of Consul's nodes is assumed to add to the history.
    static let consulInstanceBytes = 4096

    /// The largest subtree a count query handles. Counting takes one operation per index leaf.
    package static let countedNodesMax: UInt64 = 2_000_000
    /// The number of sequential names to try when the next ones were already created explicitly.
    package static let sequentialTriesMax = 1000
    /// The nodes that all reads of a transaction may return. Every member runs them in `apply`, and a replay must fit
    /// in `stepsPerAnswerMax`.
    package static let transactionReadNodesMax = 5000
    /// The keys and values that all reads of a transaction may return, which equals the size of an ordinary page.
    package static let transactionReadBytesMax = 4 << 20
    /// The maximum number of topics, and of remembered deleted ones, so that one query can scan them all.
    package static let topicsMax: UInt64 = 10_000
    package static let topicTombstonesMax: UInt64 = 10_000
    /// The overhead per topic counted towards `stateBytesMax`, in addition to its key.
    package static let topicBytes: UInt64 = 256
    /// The overhead per message counted towards `stateBytesMax` and `ModelLimits.topicBytesMax`, in addition to its
    /// value and its topic's key.
    package static let messageBytes: UInt64 = 160
    /// The number of overage messages that one command evicts, small enough to apply in a turn.
    package static let messagesPerExpiryMax: UInt64 = 500
    /// The number of containers and TTL nodes that one command removes, small enough to apply in a turn.
    package static let nodesPerExpiryMax: UInt64 = 500
    /// Message deadlines are rounded up to a multiple of this, so that many messages share one expiry command.
    package static let messageExpiryMilliseconds: UInt64 = 1000

    /// A full pool has a margin of an eighth for its lighter users.
    static let limitPerMargin: UInt64 = 8
    /// An account may hold this many times what is free of the margin. At the limit, that is half of the pool.
    static let heldPerFreeMax: UInt64 = 4
    /// The margin of a small pool.
    static let marginRecordsMin: UInt64 = 64
    /// The retry records that each caller's administration may have, however full the tables are.
    static let administrationRecords: UInt64 = 1024
    /// What one of these records stands for in a pool of bytes.
    static let sharedRecordBytes: UInt64 = 512
    /// No pool is larger.
    static let heldMax: UInt64 = 1 << 41
    /// A quota remembers at most this many minutes' worth of writes, so it refuses for at most one minute.
    static let writtenMinutesMax: UInt64 = 2
}
