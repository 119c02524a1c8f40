/// How long a member waits for each thing, in milliseconds, and why (docs/internals/protocol.md, "Adaptive timeouts").
///
/// A wait that is too short deposes a healthy leader, or ends every election before its votes arrive. One that is too
/// long delays each failover. No fixed time suits all machines, so a wait starts from the election timeout T, and grows
/// by what this member has measured of the thing that it waits for:
///
/// - a link, by the *margin* that a `TimeoutMargin` remembers;
/// - a disk, by an *allowance* that follows this member's own writes;
/// - its own process, by one more chance for the peers after a stall (`Raft+Stalls`).
///
/// Each addition has a cap, and fades when its cause is gone. Safety depends on none of these times.
struct Timeouts {
    /// Timers and schedulers of a healthy machine are this late, which must not slow its failovers.
    static var noise: UInt64 { 25 }

    private let settings: RaftSettings

    @inline(__always) init(_ settings: RaftSettings) { self.settings = settings }

    @inline(__always) private var base: UInt64 { settings.electionTimeoutMilliseconds }

    // MARK: Links

    /// How long a leader or a follower may be silent.
    /// - Parameter carriesData: whether a large message is on its way. A loaded link is the likeliest to stall, so it gets
    ///   the largest margin before any delay has been measured.
    @inline(__always) func silence(_ margin: TimeoutMargin, carriesData: Bool = false) -> UInt64 {
        carriesData ? silenceMax : base + margin.milliseconds
    }

    /// No margin bridges a longer silence, so that is an outage, and says nothing about the link's usual delay.
    @inline(__always) var silenceMax: UInt64 { base + settings.marginMillisecondsMax }

    /// The next delay may be longer than all earlier ones: a stream that loses a packet twice stalls three times as long.
    /// Five times leaves room for that.
    func margin(forDelay delay: UInt64) -> UInt64 {
        min(5 * (delay - min(delay, Timeouts.noise)), settings.marginMillisecondsMax)
    }

    /// How late something is that was due after a heartbeat interval; 0 if that is only noise.
    @inline(__always) func delay(ofGap gap: UInt64) -> UInt64 {
        gap > settings.heartbeatMilliseconds + Timeouts.noise ? gap - settings.heartbeatMilliseconds : 0
    }

    /// How long a transfer waits for entries that are on their way, and so holds up all writes. By default that suffices to
    /// send 1 MiB to two followers over one link of 3 Mbit/s.
    var arrivalMax: UInt64 { 24 * base }

    // MARK: Disks

    /// What a wait for any member's disk gets, which is probably as slow as this one's. It is the time of four writes,
    /// because a vote takes two syncs, and each may have to wait for the one before.
    @inline(__always) private func allowance(write: UInt64) -> UInt64 {
        min(4 * write, settings.diskAllowanceMillisecondsMax)
    }

    /// The same without a single hang of this member's disk, which is no reason to wait for a member that may be gone.
    private func usualAllowance(_ disk: borrowing PersistenceTracker) -> UInt64 {
        allowance(write: min(disk.usualWriteMilliseconds, disk.writeMilliseconds))
    }

    /// How long a disk may take before it counts as hung. A disk that is always slow does not hang.
    @inline(__always) func hang(write: UInt64) -> UInt64 {
        settings.diskHangTimeoutMilliseconds + allowance(write: write)
    }

    /// How long the target of a transfer, or a learner that keeps up, may need. It stores the latest entries and then a
    /// vote, which takes a round trip each.
    func catchUp(roundTrip: UInt64, write: UInt64) -> UInt64 {
        base + min(2 * roundTrip, settings.marginMillisecondsMax) + allowance(write: write)
    }

    // MARK: Elections

    /// How long a member that yields in a fast election waits. If the other's pre-vote takes longer, both may campaign.
    /// That costs four syncs, so a slow disk makes it worth waiting for one.
    func headStart(write: UInt64) -> UInt64 {
        max(ElectionTimer.fastRetryMilliseconds, min(write, base / 2))
    }

    /// How long a candidate waits for the votes of those who granted its pre-vote, from when its own is stored.
    ///
    /// They have just shown that they are alive, and another election would need the same disks, so they get twice the
    /// allowance. Once a quorum has answered without electing it, a member that is still missing may be gone.
    func votes(_ disk: borrowing PersistenceTracker, isSplit: Bool) -> UInt64 {
        isSplit ? usualAllowance(disk) : 2 * allowance(write: disk.writeMilliseconds)
    }

    /// How long a voter waits for its candidate's first message as leader, before it supports a rival.
    ///
    /// The rival learns of its defeat when the winner learns of its win, so their messages race. Deposing the winner
    /// can cost two more elections, which makes a slow disk's write worth waiting for.
    func announcement(write: UInt64) -> UInt64 { write > Timeouts.noise ? min(write, retryMax) : 0 }

    /// How long the others leave the next election to the best candidate of a split vote.
    ///
    /// That one needs up to 2T and a round trip to try again, and must then store its vote. It may be gone too,
    /// unless it is known to be trying.
    func rival(_ disk: borrowing PersistenceTracker, isTrying: Bool) -> UInt64 {
        retryMax + 2 * (isTrying ? allowance(write: disk.writeMilliseconds) : usualAllowance(disk))
    }

    /// The most that failed elections add to the wait for the next one: 3T, far above the round trip in which two
    /// candidates collide.
    var retryMax: UInt64 { settings.marginMillisecondsMax / 2 }

    // MARK: Processes

    /// A stall counts for no more than this, so that it takes three to limp, however long they are.
    var countedStallMax: UInt64 { 4 * base }

    /// The time lost in stalls halves this often.
    var stallHalfLife: UInt64 { 20 * base }

    /// Whether a member stalls so often that it needs a margin for its own stalls too. Its peers may be starved as well,
    /// and it is a poor candidate if they are not.
    func isStarved(lost: UInt64) -> Bool { lost >= 2 * base }

    /// Whether a leader should hand over to a follower. With the half-life, 8T is a fifth of all time. Members that are
    /// equally starved never differ by a factor of four for long, so they keep their leader.
    func isLimping(leaderLost: UInt64, ownLost: UInt64) -> Bool { leaderLost > 8 * base && leaderLost > 4 * ownLost }
}

extension RaftSettings {
    /// How long a leader's disk write may take: 2 s or four election timeouts, whichever is longer. This far exceeds a
    /// healthy fsync, so a latency spike on a shared disk does not cause an election.
    package var diskHangTimeoutMilliseconds: UInt64 { max(2000, 4 * electionTimeoutMilliseconds) }

    /// A driver that calls `beginTurn` asks for a turn at least this often, so that a longer gap is known to be a stall.
    /// It is a little above the heartbeat interval, so a member with a punctual leader is never woken for it.
    @inline(__always) package var turnIntervalMilliseconds: UInt64 { heartbeatMilliseconds + 10 }

    @inline(__always) var timeouts: Timeouts { Timeouts(self) }
}
