/// The limits of the client library.
enum ClientLimits {
    /// The maximum number of in-flight writes per client id. The cluster retains this many outcomes per client.
    static let inFlightWritesMax: UInt64 = 1024
    /// How long a call by calendar waits for an absent cluster. It outlasts restarts, and few calls pile up meanwhile.
    static let calendarOutageMax = Duration.seconds(600)
    /// A caller that waits for an occurrence asks this often, in case the leader's clock or the zone has changed.
    static let calendarPauseMax = Duration.seconds(600)
    /// In the last `calendarPauseMax`, which is as far as two leaders' clocks may differ, it asks this often. So a new
    /// leader is noticed within the shortest time in which an occurrence can start.
    static let calendarNearPause = Duration.seconds(20)
    /// It asks this long after an error, which is soon enough for a job of every minute.
    static let calendarErrorPause = Duration.seconds(10)
    /// A job by periods asks after this fraction of a period, if that is sooner.
    static let periodErrorPauseDivisor = 10
    /// The pause before a failed run is tried again doubles from the first to the second, less up to half at random.
    static let rerunPauseMin = Duration.seconds(1)
    static let rerunPauseMax = Duration.seconds(60)
    /// The pause before a run's refused request is sent again. Members log each refusal.
    static let refusalPause = Duration.seconds(1)
    /// The longest allowed call timeout. The cluster remembers a client for ten minutes, so a retry always arrives
    /// while the outcome of the first attempt is still retained.
    static let callMillisecondsMax: Int64 = 60_000
    static let endpointsMax = 64
    /// How many times one call may restart under a new client id before it fails.
    static let clientIDRenewalsMax = 3
    /// The initial retry backoff. It doubles each round, up to `backoffMillisecondsMax`.
    static let backoffMilliseconds: Int64 = 20
    static let backoffMillisecondsMax: Int64 = 1000
    /// The transport's timeout exceeds the server-side timeout by this much, so that the member's definite reply
    /// ("timed out, no effect") arrives first.
    static let replyGraceMilliseconds: Int64 = 500
    /// Caps the reply grace period at this fraction of the call's timeout, so short calls leave the member enough time.
    static let replyGraceDivisor = 4
    /// How many times each member is asked for a snapshot before the call fails.
    static let downloadRoundsMax = 2
    /// A download fails if the member sends nothing for this long.
    static let downloadIdleTimeoutMilliseconds: Int64 = 30_000
    /// Larger replies are rejected. A page holds 4 MiB of keys and values, and JSON escaping expands a byte to at most
    /// six.
    static let replyBytesMax = 64 << 20
    /// The largest file of authorities for `URLSession`. A bundle of all public authorities has about 200 KiB.
    static let authoritiesBytesMax = 4 << 20

    /// The events that may wait for their handler. Further ones are only counted.
    static let waitingEventsMax = 1000
    /// Failures at all members count as an outage after this time, which an election does not take.
    static let outageMilliseconds: Int64 = 2000

    // MARK: Host names

    // MARK: Leases

    /// A scope is cancelled when only this fraction of its lease's TTL remains.
    static let leaseMarginDivisor = 5
    /// A keep-alive that is unanswered after this fraction of the TTL is also sent to the next member.
    static let keepAlivePatienceDivisor = 10
    /// The same for a long TTL, of which a tenth would be lost after every outage.
    static let keepAlivePatienceMillisecondsMax: Int64 = 5000
    /// The number of idle leases kept for reuse, so that locking in a loop does not need a new lease each time.
    static let idleLeasesMax = 4
    static let idleLeaseMilliseconds: Int64 = 60_000
    /// How many leases a scope tries before it fails, if each one is lost soon after it is granted.
    static let leaseRenewalsMax = 3
    /// How long an exiting scope waits for its release to be acknowledged. Retries then continue in the background.
    static let releaseMilliseconds: Int64 = 3000
    /// How long a refused request for a lock or its release is repeated. The lock may otherwise stay blocked for its TTL.
    static let refusedClaimMax = Duration.seconds(10)
    /// How long a lock waits for a semaphore of the same path, or the reverse, before it asks again. That takes two writes.
    static let secondClaimPause = Duration.seconds(1)
    /// The pause between two calls of a scope that waits for an absent cluster.
    static let outagePauseMilliseconds: Int64 = 100
    /// A lock request that fails after this long has been waiting, so its failure is that of a proxy or a connection.
    static let lockWaitedMilliseconds: Int64 = 1000
    /// A waiting lock request is resent after this long, in case its connection has died silently.
    static let lockRequestMilliseconds: Int64 = 20_000
    /// The longest wait that one lock request asks for. Each resend extends the wait.
    static let lockWaitMilliseconds: Int64 = 60_000
    /// Connections per member for lock waits and long polls. A process is usually limited to 1,024 file descriptors.
    static let waitingConnectionsPerEndpoint = 512
    /// The most permits a semaphore can have. A waiter lists all holders in one page, which holds at most 1,000 nodes.
    static let permitsMax = 1000

    // MARK: Recipes

    /// The most nodes in one page of a listing.
    static let pageNodesMax = 1000
    /// The most steps in a transaction, and thus the most parties that a barrier can release at once.
    static let recipeStepsMax = 1000
    /// How many free items a worker lists, so that workers that collide on the oldest can spread over the others.
    static let queueCandidatesCount = 8

    // MARK: Watches and services

    /// How long a member holds a long poll open when nothing changes.
    static let pollMilliseconds: Int64 = 30_000
    /// A watch connection is considered dead after this much silence. Members send a message at least every 10 s.
    static let watchSilenceMilliseconds: Int64 = 30_000
    /// A view that tells when it is stale, and a shared stream, ask for a sign of life this often.
    static let viewPulseMilliseconds: Int64 = 2000
    /// They leave a member after three such signs are missing.
    static let viewSilence = Duration.milliseconds(3 * viewPulseMilliseconds)
    /// The members take 100 watches and 64 KiB in one request. JSON can double a path, and adds fields around it.
    static let sharedWatchesMax = 100
    static let sharedPathBytesMax = 24_000
    /// Keys that are followed within this time are requested together.
    static let sharedWatchGathering = Duration.milliseconds(20)
    /// So many followers of keys read at once. Another waits for its turn, but no longer than the second limit.
    static let followerReadsMax = 4
    static let followerReadWaitMax = Duration.seconds(1)
    /// A follower uses long polls for this long after its stream has failed to begin.
    static let sharedWatchRest = Duration.seconds(60)
    /// The maximum unread bytes buffered per watch. Beyond this, the client applies backpressure to the member.
    static let watchBufferBytesMax = 1 << 20
    /// The interval between probes that check whether a service is listening before it is registered.
    static let listeningPollMilliseconds: Int64 = 100
    /// Most servers listen within this time, so a longer wait suggests a wrong port.
    static let listeningReminderMilliseconds: Int64 = 30_000
    /// The changes of a registration's status that are kept for a slow reader.
    static let unreadStatusesMax = 16
    /// How much longer than its timeout a check may take that enforces that timeout itself.
    static let checkSlackMilliseconds: Int64 = 1000
    /// Keeps sums and products of weights from overflowing.
    static let instanceWeightMax = 1_000_000
    /// How long the balancer avoids an instance after a failed call, unless no other instance is available.
    static let instanceRestMilliseconds: Int64 = 10_000
}
