@usableFromInline package enum ReplicaLimits {
    /// The maximum number of pending requests; further ones are rejected as overload. It matches the connection limit,
    /// since each connection carries one request at a time.
    package static let waitingRequestsMax = 10_000
    /// The further room that only renewals may use. A leader counts each keep-alive of its own clients twice, so other
    /// requests can take up to half of it.
    package static let renewalsRoom = 2 * waitingRequestsMax
    /// The maximum total size of pending writes.
    package static let waitingBytesMax = 64 << 20
    /// The maximum sequence range from the oldest unanswered write to the newest. Every member stores the outcomes in
    /// this range to deduplicate resends. The state machine's own limit, `StateLimits.originOpenMax`, is twice this.
    package static let writesSpanMax = 65_536
    /// A command batch is closed at this size, so that its disk write and message do not delay heartbeats for long.
    package static let batchBytes = 1 << 20
    /// A request up to this size passes larger ones. It covers locks, leases, registrations and most keys.
    @inlinable package static var smallRequestBytesMax: Int { 4096 }
    /// The size of the writes that one turn proposes or forwards, unless a single one is larger. The least takes 44 ms at
    /// 3 Mbit/s.
    static let roundBytes = (16 << 10)...batchBytes
    /// The size before anything is known of the links.
    static let firstRoundBytes = 64 << 10
    /// A link that stays full for this long is narrow, and rounds start again at their least size.
    static let roundMilliseconds: UInt64 = 50
    /// The longest that small writes wait for followers that no quorum needs.
    static let laggardMillisecondsMax: UInt64 = 500
    /// The same for large ones, in multiples of the time that the quorum took. Half a link needs one, but that time leaves
    /// out what the sockets took at once.
    static let laggardRoundsMax: UInt64 = 3
    /// The steps that costly writes may have in the log without being applied: about 50 ms. A single one may take more.
    package static let tailSteps = 1_000_000
    /// A write that takes this many steps is costly. All requests that a member admits stay near `tailSteps` below it.
    package static let costlySteps = 2000
    /// A search that nobody has measured counts as at most this much, so that four can be under way.
    static let guessedStepsMax = tailSteps / 4
    /// A step takes about 50 ns.
    package static let stepsPerMillisecond = 20_000
    /// While a voter lags, costly writes rest for this many times as long as they took.
    static let laggardRestFactor: UInt64 = 8
    static let restMillisecondsMax: UInt64 = 1000
    /// How long a member remembers what a caller's writes took, after the last of them.
    static let costMemoryMilliseconds: UInt64 = 10_000
    /// What one caller's keep-alives may have on the way to the leader, counted by their answers: about 1,000 single
    /// ones, or 0.35 s at 3 Mbit/s.
    static let keepAliveBytesPerCaller = 128 << 10
    /// Commands applied per turn. A turn's budget is about 2 ms, and a command takes about 1 µs.
    package static let appliedCommandsPerTurn = 1000
    /// Entry bytes applied per turn, which keeps large commands within a similar time budget. A leader sends no
    /// heartbeats while applying, so a long turn could trigger an election.
    package static let appliedBytesPerTurn = 1 << 20
    /// A change takes as long to apply as this many bytes of its value.
    static let replayBytesPerChange = UInt64(appliedBytesPerTurn / appliedCommandsPerTurn)
    /// Query steps per turn, roughly one turn's time budget. Remaining reads wait for the next turn. A single query may
    /// exceed this (`StateLimits.stepsPerAnswerMax`).
    package static let answerStepsPerTurn = 20_000
    /// Copying this many bytes of an answer takes as long as a step.
    static let answerBytesPerStep = 256
    /// What a node, an event or an instance adds to a response, besides its key and value.
    @inlinable package static var itemBytes: Int { 256 }
    /// The longest list of effects, commands or reads whose storage is kept for the next turn.
    static let keptEffectsMax = 4096
    /// The lock claims whose waiters a turn answers. Each takes a response and a system call.
    static let settledClaimsPerTurn = 128
    /// The server's `ReplicaStart.jobThreshold`: five times `appliedCommandsPerTurn`.
    package static let jobThreshold = 5000
    /// The maximum number of read jobs in flight. Each keeps a copy of the state, and competes with the loop for a core.
    package static let readJobsMax = 2
    /// The lease deadlines that one turn looks at. A new leader's deadlines all pass at about the same time.
    static let deadlinesPerTurn = 2000
    /// The maximum number of read barriers in flight. Reads that arrive in the meantime share the next barrier, so
    /// batches grow with load.
    package static let barriersInFlightMax = 2
    /// A keep-alive waits only this long for one of those to end. On a narrow link without pieces, that can take two large
    /// entries, and its own barrier takes two more.
    static let keepAlivePatienceMilliseconds: UInt64 = 200
    /// The maximum number of read barriers in flight, with those that keep-alives have begun.
    static let barriersWithKeepAlivesMax = 64
    /// How long a member waits for a response to a forwarded write or another request before resending it.
    package static let resendMilliseconds: UInt64 = 1000
    /// Forwarded writes get that time again for each this many of their bytes, which even a long and lossy link carries
    /// there and back. Copies would only fill it further, and a connection that loses a write ends, which repeats it.
    static let forwardedBytesPerResend = 10_000
    /// For how long a member may stay behind without progress until the leader reports it, and until it does so again.
    package static let stalledMilliseconds: UInt64 = 10_000
    static let stalledRepeatMilliseconds: UInt64 = 60_000
    /// The delay before a rejected forwarded write or read barrier is retried.
    package static let refusedRetryMilliseconds: UInt64 = 20
    /// That delay doubles this often for a write, because a leader can refuse all writes for seconds.
    package static let refusedRetryDoublingsMax: UInt8 = 3
    /// The maximum snapshot chunk size. A heartbeat queued after a chunk is delayed by only milliseconds.
    package static let snapshotChunkBytesMax = 1 << 20
    /// Bytes of state written or read in one step of the snapshot worker.
    static let snapshotPieceBytes = 256 << 10
    /// How much log is retained for members receiving a snapshot, in multiples of `SnapshotSettings.logBytes`.
    static let snapshotLogsHeldMax: UInt64 = 8
    /// Like `snapshotLogsHeldMax`, but in multiples of the newest snapshot's size; the larger limit applies. With a
    /// large state, the log grows by that size between snapshots.
    static let snapshotIntervalsHeldMax: UInt64 = 3
    /// Election timeouts of silence after which a snapshot transfer is suspended. This is longer than a reconnect
    /// takes.
    static let snapshotSilenceTimeouts: UInt64 = 8
    /// How long a peer outside the configuration stays connected after its last message. This is long enough to deliver
    /// a removal notice, or for a new member to receive the configuration that lists its peers.
    package static let nonMemberPeerMilliseconds: UInt64 = 10_000
    /// How often a member without a leader asks whether it has been removed.
    package static let membershipRequestMilliseconds: UInt64 = 1000
    /// How often a follower reports its full disk to the leader.
    static let fullDiskReportMilliseconds: UInt64 = 300
    /// How long a full-disk report stays valid. It outlasts a few lost reports, but expires in case the report that
    /// space is free again is lost.
    static let fullDiskReportValidMilliseconds: UInt64 = 1000
    /// How often a leader with a full disk attempts a transfer. Each attempt blocks writes for up to an election
    /// timeout.
    static let fullDiskTransferMilliseconds: UInt64 = 1000
    /// The initial backoff after a snapshot runs out of disk space; it doubles up to the maximum below. Each attempt
    /// fills the disk again, taking space that the next log segment needs.
    static let snapshotRetryMilliseconds: UInt64 = 1000
    static let snapshotRetryMillisecondsMax: UInt64 = 60_000
    /// The retry delay suggested to clients when disks are full, to allow time for space to be freed.
    package static let noSpaceRetryMilliseconds: UInt64 = 1000
    /// Members record their state hash at every multiple of this index. That is frequent enough to find a common index
    /// quickly, and rare enough for the cost to be negligible.
    package static let hashStride: UInt64 = 8
    /// A wider hash stride, for comparing members whose applied indices are far apart.
    package static let hashStrideCoarse: UInt64 = 512
    /// Hashes kept per stride, so that members up to 128 (fine) or 8,192 (coarse) entries apart can be compared.
    package static let hashesKept: UInt64 = 16
    /// The maximum number of hashes in a report, enough for all recorded hashes plus the current one.
    package static let stateHashesMax = 40
    /// Records and bytes checked per memory scrub step, which takes about 100 µs of a 2 ms turn.
    package static let scrubbedRecordsPerStep = 256
    package static let scrubbedBytesPerStep = 64 << 10
    /// The steps that become due between two turns of a quiet member.
    static let scrubStepsPerTurnMax: UInt64 = 3
    /// A request stops waiting for the feature level to rise this long before its timeout, so that its answer names
    /// the level as the cause.
    static let featureLevelAnswerMilliseconds: UInt64 = 200
    /// The maximum number of leases in one keep-alive request.
    package static let leasesPerKeepAliveMax = 10_000
    /// How long a member gathers the renewals of agents. A round costs the leader several times as much as a renewal.
    package static let gatheringMilliseconds: UInt64 = 100
    /// A member's vitals count for this long. They come once a second.
    package static let vitalsValidMilliseconds: UInt64 = 4000
    /// The faults in a member's report, and each of their texts. A report is sent every second, so it must stay small.
    package static let faultsMax = 16
    package static let faultTextBytesMax = 512
    /// How many failures of leaders are remembered, and for how long.
    static let lostLeadersMax = 16
    static let lostLeaderMilliseconds: UInt64 = 60_000
    /// How often a follower tries a linearizable read, and how long that may take at the least. Together they are the
    /// default timeout of a request.
    static let readProbeIntervalMilliseconds: UInt64 = 1000
    static let readProbePatienceMilliseconds: UInt64 = 4000
    /// The time between two requests of a follower to a limping leader. It grows beyond the five minutes of the longest
    /// lease that a change of leader starts again.
    static let takeoverPauseMilliseconds: ClosedRange<UInt64> = 2500...600_000
    /// A member that limps within this time of asking for the office has done no better.
    static let takeoverTrialMilliseconds: UInt64 = 20_000
    /// Candidacies come once a second, so a longer gap shows that the member or its link was away.
    static let candidacyGapMilliseconds: UInt64 = 1600
    /// A voter counts as reached for this long after its echo, which allows for the loss of one.
    static let echoValidMilliseconds: UInt64 = 2500
    /// The round trips that are kept for each voter.
    static let echoesMax = 5
    /// Round trips within one site differ by this much.
    static let distanceNoiseMilliseconds: UInt64 = 2
    /// A member gets the lead by its priority once it has been fit for this long.
    static let steadyMilliseconds: UInt64 = 3000
    /// A new leader first serves what has waited for the election.
    static let tenureMillisecondsMin: UInt64 = 1000
    /// How long a member is passed over after its first, second and later failures as the leader.
    package static let leadHoldsMilliseconds: [UInt64] = [steadyMilliseconds, 30_000, 120_000, 300_000]
    /// Maintenance may take this many planned stops in a row. More are a loop, and count as failures.
    static let freeStopsMax = 4
    /// Its failures are forgotten this long after that.
    static let leadFailureMemoryMilliseconds: UInt64 = 300_000
    /// A disk whose syncs take this long is slow.
    package static let slowSyncMicroseconds: UInt64 = 50_000
    /// A leader leaves a series of stalls out of lease time until they add up to this.
    static let leaseStallsLeftOutMilliseconds: UInt64 = 1000
    /// This much time without a stall ends a series.
    static let leaseStallsApartMilliseconds: UInt64 = 10_000
    /// No stall counts for more. Followers wait no longer for a leader, so the rest is an outage of the whole cluster.
    static let leaseStallCountedMillisecondsMax: UInt64 = 2000
    /// The resolution of the event loop's timers.
    static let tickMilliseconds: UInt64 = 10
    /// The change budget of one expiry entry, small enough to apply in a turn. A lease is never split across entries.
    static let expiredChangesPerEntry = 500
    /// Rounds of health checks start only at multiples of this time, so that many share a turn and a wake-up.
    package static let roundGridMilliseconds: UInt64 = 100
    /// How often the leader looks again at silent machines while it doubts its own view.
    static let silenceReviewMilliseconds: UInt64 = 1000
    /// A census of the probed hosts is reused for a millisecond per this many checks, so it takes a small share of the time.
    static let checksPerCensusMillisecond = 10
    /// The rounds that one turn starts. It also bounds the prober's burst of connections.
    static let roundsPerTurn = 256
    /// The instances that one turn reads from the state, or one entry changes. With 8 checks, a removal and the end of
    /// a grace for each, an entry stays within `HealthLimits.changesPerCommandMax`.
    static let checkedInstancesPerTurn = 100
    /// The probes or results in one peer message, which keeps it below 1 MiB even with the largest headers.
    package static let probesPerMessageMax = 12
    /// While probes are in flight, a member wakes this often to look for overdue ones and to notice a stall.
    static let probeSweepMilliseconds: UInt64 = 100
    /// A gap between two turns that is this long is a stall.
    static let probeStallMilliseconds = 2 * probeSweepMilliseconds
    /// How long after its timeout a probe without a result gives up its place. Only a broken prober is this late.
    package static let probeOverdueMilliseconds: UInt64 = 5000
    /// How long after a probe's timeout the leader still waits for a voter's result. It covers a round trip, and is
    /// less than the shortest interval, so that a void round costs no more than one interval and two timeouts.
    package static let confirmationSlackMilliseconds: UInt64 = 500
    /// The retry delay suggested to clients when there is no leader: about the duration of an election.
    package static let noLeaderRetryMilliseconds: UInt64 = 200
}
