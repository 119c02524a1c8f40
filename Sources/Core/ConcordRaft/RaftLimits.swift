package enum RaftLimits {
    /// The maximum payload of an entry, which is one batch of commands. A batch closes at 1 MiB and the largest command
    /// is 8 MiB, so that command still fits in a nearly full batch.
    package static let payloadBytesMax = 16 << 20
    /// The maximum payload of an append message: large enough to fill a disk write, small enough to delay the next
    /// heartbeat by only milliseconds. A larger entry is sent alone.
    package static let appendBytesMax = 1 << 20
    /// The maximum number of entries in an append message.
    package static let appendEntriesMax = 4096
    /// The maximum number of unacknowledged bytes per follower.
    package static let inflightBytesMax = 4 << 20
    /// The maximum number of unacknowledged append messages per follower.
    package static let inflightMessagesMax = 64
    /// The size of the newest entries that stay in memory: two windows, so that a follower that keeps up is never
    /// served from disk.
    package static let cachedLogBytes = 2 * inflightBytesMax
    /// The maximum number of members in a configuration.
    package static let membersMax = 64
    /// The maximum length of a member's name or peer address.
    package static let memberTextBytesMax = 512
    /// The maximum size of a leader's uncommitted entries. Further proposals are rejected as overload.
    package static let uncommittedBytesMax = 64 << 20
    /// The largest margin, in election timeouts. With the two of a follower's timer, it leaves two more for the election
    /// within the ten that availability is promised in.
    package static let marginTimeoutsMax: UInt64 = 6
    /// The most that is added to a wait for disks because writes are slow: four writes of two seconds.
    package static let diskAllowanceMillisecondsMax: UInt64 = 8000
    /// A shorter delay of a write is never taken for a hang, since its allowance costs an election little.
    static let diskOutlierMillisecondsMin: UInt64 = 500
    /// The maximum number of pending read barriers.
    package static let barriersMax = 65_536
}
