package enum ZooKeeperLimits {
    /// The connections to one member. Further ones are closed, so that their clients try another member.
    package static let connectionsMax = 10_000
    /// The time allowed for the TLS handshake and the session's start, and for reading the last reply.
    static let greetingMilliseconds: UInt64 = 10_000
    /// How long a connect request waits for a leader. The client then tries another member.
    static let connectMilliseconds: UInt64 = 1000
    /// A member whose reads work is only slow, as the others will be if a narrow link is full.
    static func connectMilliseconds(isReady: Bool) -> UInt64 { isReady ? 5000 : connectMilliseconds }
    /// A connect request has 45 bytes. A stranger gets no more memory than this.
    static let greetingBytesMax = 1024
    /// A packet may exceed `value_bytes_max` by this much. Java clients split `setWatches` at 128 KiB of paths.
    static let packetOverheadBytes = 256 << 10
    /// The requests that a connection may have parsed and unanswered, and their size. The rest waits in the socket.
    static let queuedRequestsMax = 1000
    static let queuedBytesMax = 1 << 20
    /// The encoded size of one request's steps, which keeps a command within `ModelLimits.commandBytesMax`.
    static let stepsBytesMax = 6 << 20
    /// What a parsed request takes besides its packet.
    static let pendingBytes = 256
    /// The writes that all waiting commands may carry together, so that every client has its turn well within a second.
    static let stepsPerRound = 16_384
    /// The size of the names in a list of children. Java clients accept 1 MiB by default.
    static let listingBytesMax = 32 << 20
    /// A shorter list of children is made anew as quickly as it is found.
    static let keptListBytesMin = 128
    static let keptListOverheadBytes = 256
    /// A longer list is copied to its reply on the worker thread.
    static let copiedListBytesMax = 4 << 20
    /// The further reads of a `multiRead` fail once its reply has this size, or its listings have done this much work.
    static let multiReadBytesMax = 16 << 20
    static let multiReadWorkMax = 25_000
    /// While the buffers are full, a watcher with this much unsent output is closed instead of notified.
    static let slowOutputBytes = 32 << 10
    /// The memory of all watches on a member, each counting its path and `watchBytes`: about a million watches.
    static let watchedBytesMax = 256 << 20
    static let watchBytes = 192
    /// The changes that may wait for their watches to fire. A snapshot can bring more.
    static let unannouncedChangesMax = 2_000_000
    /// The watches that one step of a turn fires.
    static let notificationsPerTurn = 20_000
    /// The worker checks the paths and ACLs of a write that has more bytes than this besides its values.
    static let inlineWriteBytesMax = 128 << 10
    /// The watchers that are notified between two looks at the clock.
    static let notificationsPerStride = 32
    /// The time that a step may spend on notifications, and again on requests. A turn has two steps.
    static let stepNanoseconds: UInt64 = 3_000_000
    /// The work of one step of a turn, in units of a plain read. It takes about 2 ms. A read that needs more goes to
    /// the worker thread, as does a larger batch of changes.
    static let workPerTurn = 2000
    /// The length of `user:password` in the `digest` scheme. The user accompanies each write in the log.
    static let credentialsBytesMax = 1024
    /// The size of a DIGEST-MD5 response (RFC 2831 §2.1.2).
    static let saslResponseBytesMax = 4096
    /// Active Directory lists a user's groups in the ticket, and stops at this size.
    static let kerberosTokenBytesMax = 64 << 10
    /// The steps of Kerberos logins that may wait for their thread. Further ones stay with their connections.
    package static let kerberosStepsMax = 256
    /// `mntr` counts a follower as synced if the leader has heard from it within this time, and it trails by at most this
    /// many entries.
    static let syncedMilliseconds: UInt64 = 2000
    static let syncedLagMax: UInt64 = 1000
    /// No node has a longer path, and a client must not fill the audit log with one.
    static let auditedPathBytesMax = 4096
    /// How often timeouts and sessions are checked, and refused writes are tried again.
    static let sweepMilliseconds: UInt64 = 100
}
