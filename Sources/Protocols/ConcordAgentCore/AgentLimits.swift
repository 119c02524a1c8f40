package enum AgentLimits {
    /// For how long a request waits while the keys switch between Consul and the members, and for Consul's answer.
    package static let passageMilliseconds: UInt64 = 10_000
    /// How often such a request asks again, and how often the agent tries the ports that Consul's agent still has.
    package static let switchPollMilliseconds: UInt64 = 25
    /// How often the agent asks whether the queries that are blocked at Consul should end.
    package static let passageWatchMilliseconds: UInt64 = 200
    /// The connections of callers. A further one takes the place of an idle one, or else waits in the kernel's queue.
    package static let connectionsMax = 4096
    /// The requests that wait for a change leave an eighth of the connections to others.
    package static func waitsMax(among connections: Int) -> Int { connections - connections / 8 }
    /// The descriptors that connections leave to ports, files and checks.
    package static let ownDescriptors = 256
    /// A connection keeps its place this long after it has opened or been used, so that its request can arrive.
    package static let graceMilliseconds: UInt64 = 250
    /// The input that is read ahead of a request in progress. It has room for the largest head.
    package static let inputBytesMax = 64 << 10
    /// A body up to this size is copied behind its head, which saves a send.
    package static let copiedBytesMax = 16 << 10
    /// How often the timeouts of the connections are checked.
    package static let sweepMilliseconds: UInt64 = 1000
    /// After how many sweeps without a frame a multiplexed connection with streams gets a ping, and counts as lost.
    package static let sweepsBeforePing = 2
    package static let silentSweepsMax = 5
    /// Timers fire together at most this often, because finding them takes a pass over all.
    package static let timerMilliseconds: UInt64 = 10
    /// The DNS queries over UDP that wait for a member. Further ones are answered from the cache, or fail.
    package static let datagramsMax = 128
    package static let idleConnectionMilliseconds: UInt64 = 120_000
    /// A caller gets this long to send a request, and to take each part of a response.
    package static let transferMilliseconds: UInt64 = 30_000
    /// A request that waits looks this often whether its caller, its member and the machine's lease are still there.
    package static let pollMilliseconds: UInt64 = 250
    /// A member that has just lost its leader tries a barrier for a second before it gives a stale answer.
    static let survivorMilliseconds: UInt64 = 1500
    /// That of an import, the largest request of a member.
    package static let bodyBytesMax = 16 << 20
    /// What the bodies of large requests may hold together before they take turns.
    package static let uploadBytesMax = 4 << 20
    /// An upload that sends nothing for this long is closed if others wait for it.
    package static let stallMilliseconds: UInt64 = 3000
    /// Callers of one wait share an answer up to this size, which holds the largest of Consul's values.
    package static let sharedBytesMax: UInt64 = 1 << 20
    /// Consul's default and longest `wait`. No longer wait is shared.
    static let sharedWaitMillisecondsMax: UInt64 = 300_000
    /// How much earlier than by the agent's clock a member may end a wait, besides the drift.
    static let waitSlackMilliseconds: UInt64 = 10
    /// What a member may send ahead on a multiplexed connection, for all streams together and for one.
    package static let streamedBytesMax = 4 << 20
    package static let windowBytesMax = 256 << 10

    /// Covers the TLS handshake on a link with a round trip of 300 ms.
    package static let connectMilliseconds: UInt64 = 2000
    /// One of a member's several addresses gets this long, before the next is tried.
    package static let addressMilliseconds: UInt64 = 500
    /// The connections to a member that are kept for later requests. A member closes them after a minute or more.
    /// While as many are in use, further requests of callers are multiplexed.
    package static let spareConnectionsMax = 4
    package static let spareMilliseconds: UInt64 = 30_000
    /// What each member gets for one of the agent's own requests, except for renewals.
    package static let callMilliseconds: UInt64 = 5000
    /// A stopping agent tries this long to say so, and gives each member a third. Supervisors wait for 5 s or more.
    package static let farewellMilliseconds: UInt64 = 3000
    /// How long a reload waits for what the cluster says to the files' services, which it is offered one by one.
    package static let reloadMilliseconds: UInt64 = 30_000
    /// How often it reads its token files, and looks whether the machine still has its address.
    package static let watchMilliseconds: UInt64 = 2000
    package static let retryMilliseconds: UInt64 = 1000
    /// How often the agent reads its machine's checks and the list of members, if it knows of no change.
    package static let refreshMilliseconds: UInt64 = 30_000
    /// The time that it gives its first member to show that it is ready again, and the waits between tries.
    package static let homecomingMilliseconds: UInt64 = 1000
    package static let homecomingWaitMillisecondsMin: UInt64 = 10_000
    package static let homecomingWaitMillisecondsMax: UInt64 = 300_000
    /// How often it offers a service file again that was refused, and repeats a warning.
    package static let complaintMilliseconds: UInt64 = 60_000

    /// An agent reads its neighbours once in this time for each machine of the fleet, but twice in a TTL at most.
    static let neighbourMillisecondsEach: UInt64 = 600
    /// The longest pause between those reads, and between two tries of a neighbour that is alive.
    static let neighbourMillisecondsMax: UInt64 = 600_000
    /// What an agent tells of itself has at most so many URLs and faults.
    static let toldMembersMax = 9
    static let toldFaultsMax = 8
    /// The tokens of files and of remembered registrations that it tries with each refresh.
    static let triedTokensMax = 16

    /// A lookup gets its last answer if no member has answered in this time, which resolvers wait for.
    package static let lookupMilliseconds: UInt64 = 1000
    /// A last answer that was no older than this when an outage began is not worth the wait for a survivor's.
    static let recentLookupMilliseconds: UInt64 = 5000
    /// While the cluster is away, a lookup that waits for a change is held this long, so that its caller does not spin.
    package static let heldLookupMilliseconds: UInt64 = 5000
    /// The answers that are kept, and the registrations that are remembered.
    package static let cachedBytesMax = 16 << 20
    package static let rememberedBytesMax = 8 << 20
    /// The removals that are remembered for a restore of the cluster, and the size of each.
    static let removalsMax = 1000
    static let removalBytesMax = 2048
    /// After a restore, the operator has this long to let in the tokens that the backup lacks.
    static let restoredTokensMilliseconds: UInt64 = 86_400_000
}
