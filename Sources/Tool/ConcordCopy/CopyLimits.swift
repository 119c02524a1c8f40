package enum CopyLimits {
    /// The source must have had no writer for this long before a copy finishes. That outlasts the usual heartbeats of 10 s,
    /// and the lock delay of a session of Consul.
    package static let quietMilliseconds: UInt64 = 15_000
    /// The recent writes that are named while a copy waits, and the writes of others that end an export.
    static let namedWritesMax = 5
    static let namedStraysMax = 1000
    /// How often the holders at a source are looked at while a copy waits for them.
    static let holdersMilliseconds: UInt64 = 500
    /// Any lease with a TTL up to this may guard a lock.
    static let shortLeaseSecondsMax: Int64 = 300
    /// The versions of keys by which a later run recognizes the source, and the longest name among them.
    static let landmarksMax = 8
    static let landmarkBytesMax = 1024
    /// The spans of numbers that an export remembers as others'. Older ones have been looked at long before.
    static let gapsMax = 200
    /// The changes of one write, unless a single one is larger. More would delay the target's other clients.
    static let changesPerWriteMax = 1000
    static let bytesPerWriteMax = 1 << 20
    /// The changes that are read before any of them is written.
    static let bytesPerBatchMax = 16 << 20
    /// A watch response that has not ended after this many bytes is given up for a comparison.
    static let bytesPerResponseMax = 512 << 20
    /// The znodes of failed writes that are written once more within the pause. Beyond it, the older ones are dropped.
    static let doubtsMax = 10_000

    /// etcd counts all remaining keys for each page, and holds the whole page in memory.
    static let pageKeys = 16...2000
    static let pageBytes = 8 << 20
    /// etcd's default for `--max-txn-ops` less an export's tally, and a third of that for `--max-request-bytes`.
    static let changesPerTransaction = 127
    static let bytesPerTransaction = 512 << 10
    /// The leases that one step looks up, grants or revokes.
    static let leasesPerStepMax = 500
    /// The room that a target is advised to leave above the source's revision, for the writes until the end.
    package static let revisionMargin: UInt64 = 1_000_000_000
    /// How often leases without keys are looked for, so that the pause finds few new ones.
    static let leaseListMilliseconds: UInt64 = 5000

    /// Consul's keys are divided into parts of the first size, and those that have changed into parts of the second.
    static let consulPartKeys = [4096, 128]
    static let consulKeysPerRead = 256
    /// The steps of a transaction in Consul before 1.14, and the bytes that they may have beside the marker.
    static let consulStepsMax = 64
    static let consulTransactionBytes = 480 << 10
    /// So many of the longest names fit a transaction.
    static let consulKeysPerProbe = 16
    package static let consulRequestsAtOnce = 16
    /// How long the requests that agents have passed on to Consul may take when the keys switch. Later ones fail.
    static let drainMilliseconds: UInt64 = 200
    /// An instance stays listed on the other side for this long after the bridge has died.
    static let mirrorTTLMilliseconds: UInt64 = 20_000
    /// How long a program has to register again after its machine's old agent has stopped. Vault tries once a minute.
    package static let stragglerMilliseconds: UInt64 = 90_000
    /// How long a new agent has to register the services of its files before the bridge judges its machine.
    static let overlapMilliseconds: UInt64 = 1500
    /// The same for an agent of Consul, which delays its first report at random.
    static let consulOverlapMilliseconds: UInt64 = 5000
    /// The skipped external nodes that a move remembers, and the services for which it has given rights.
    package static let notedNamesMax = 200
    /// How much sooner than its original a token's copy may seem to expire.
    static let clockSlackSeconds: Int64 = 60
    /// How long mirrors keep their last status while their side does not answer.
    static let staleMirrorsMilliseconds: UInt64 = 600_000
    static let tokensMilliseconds: UInt64 = 1000

    /// The znodes that are read from both sides at once. Each may have a megabyte.
    static let nodesPerVisit = 250
    /// The visits of one step, between two readings of the source's notifications.
    static let visitsPerStep = 8
    /// The znodes whose `Stat` one step of a sweep reads.
    static let nodesPerSweepStep = 10_000
    /// The znodes of one `multiRead`. Even if each has just grown to a megabyte, the reply can be read.
    static let nodesPerMultiRead = 100
    /// A znode whose path and value have more bytes gets a request of its own. A gigabit link needs 16 µs for these.
    static let multiReadNodeBytesMax = 2048
    /// The rest between two sweeps while the writers run: this long, and at least this many times the last sweep.
    static let sweepRestMilliseconds: UInt64 = 10_000
    static let sweepRestFactor: UInt64 = 10
    /// How often the target is read at least, which keeps a session of 4 s, the shortest by default.
    static let touchMilliseconds: UInt64 = 2000
    /// After this many comparisons in a row with differences, something else must be writing to the target.
    static let comparisonsMax = 5
    /// A quarter of ZooKeeper's default for `jute.maxbuffer`, which also limits the transaction that a multi becomes.
    static let bytesPerMulti = 256 << 10
    /// What a packet needs besides a node's path, value and ACL.
    static let packetOverheadBytes = 200
    /// How far one write raises a sequence counter in ZooKeeper. It takes about a second.
    static let sequenceStepMax: UInt64 = 50_000
}
