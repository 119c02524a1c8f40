import ConcordBytes
import ConcordChecker
import ConcordModel
import ConcordRaft
import ConcordReplica

// Lease holders use ephemeral nodes, locks, service instances and fenced writes; watchers and pollers observe them.
// These clients have their own random sources and use keys that the tree clients never see.

/// A lease holder's request in flight.
struct HolderRequest {
    enum Purpose {
        case grant(ttlMilliseconds: UInt64)
        case keepAlive([LeaseID])
        case acquire(LockClaimRequest)
        case change(Operation)
    }

    var holder: Int
    /// The holder's incarnation when it sent the request. Responses to earlier incarnations are only checked.
    var life: UInt64
    var purpose: Purpose
    var lease: LeaseID?
    /// Whether the holder continues without waiting for the response.
    var isBackground = false
    /// The position of the member that received the request.
    var member: Int
    var sentAt: UInt64
    /// The position of the invocation in the history.
    var position: Int
    /// The receiving member's term, if it was the leader.
    var ledTerm: Term?
}

/// A client with at most one lease. It runs one operation at a time and sends keep-alives in the background.
struct LeaseHolder {
    let number: Int
    var random: SeededRandom
    var life: UInt64 = 0
    var lease: LeaseID?
    var ttlMilliseconds: UInt64 = 1000
    /// When the holder last learned that its lease was granted or renewed.
    var renewedAt: UInt64 = 0
    /// The holder is paused until this time, and then continues as if no time had passed.
    var frozenUntil: UInt64 = 0
    /// The most recently received fencing tokens, including stale ones.
    var tokens: [LockToken] = []
    /// The last ephemeral node that the holder wrote.
    var ephemeral: Key?
    /// A lock claim whose request got no outcome and will be retried.
    var unsettledClaim: LockClaimRequest?
    /// A root node that the holder must create before it can write below it.
    var missingRoot: Key?
    var requestsLeft: Int

    /// Starts a new incarnation. The old lease is left to expire, but the holder keeps its tokens.
    mutating func startOver() {
        life += 1
        lease = nil
        unsettledClaim = nil
    }

    mutating func show(_ token: LockToken) {
        tokens.append(token)
        if tokens.count > 6 { tokens.removeFirst() }
    }
}

/// The progress of the last holder, which acquires every lock after the others have stopped.
enum LastClaims {
    case claiming
    case ending
    case over
}

/// All lease holders and watchers of a run.
struct CoordinationWorkload {
    var holders: [LeaseHolder] = []
    /// The first `hostedCount` holders share a host. One agent renews their leases and crashes with them, so the leases
    /// expire together.
    let hostedCount: Int
    var requests: [RequestID: HolderRequest] = [:]
    var requestsCount: UInt64 = 0
    var observations = HolderObservations()
    var history = CoordinationHistory()
    var lastClaims = LastClaims.claiming
    var watchers: [Watcher] = []
    var pollers: [Poller] = []

    static let locks = [Key(text: "/a"), Key(text: "/b")]
    /// One name is a prefix of the other, to catch wrong prefix matching.
    static let services = [[UInt8]("s".utf8), [UInt8]("s2".utf8)]
    /// These roots have no leading slash, which keeps them outside the tree that the other clients see.
    static let ephemeralRoot = Key(text: "e")
    static let guardedRoot = Key(text: "g")
    static let ttlMillisecondsMin: UInt64 = 1000
    /// Request IDs start far above those of the other clients, whose last ID doubles as a request count.
    private static let firstRequest: UInt64 = 1 << 40

    /// The index of the holder that runs only after all others have stopped.
    var lastHolder: Int { holders.count - 1 }

    /// Returns the path that `lock` guards.
    static func guardedPath(of lock: Key) -> Key { Key(guardedRoot.bytes + lock.bytes) }
    /// A frequently written node, and therefore a good one to watch.
    static let guardedNode = Key(text: "g/a/0")
    static let ephemeralNode = Key(text: "e/0/0")

    init(seed: UInt64, isIdle: Bool, hasJobs: Bool) {
        var random = SeededRandom(seed: seed ^ 0x4C45_4153_4553)
        let hasHolders = random.chance(percent: 75)
        hostedCount = random.chance(percent: 30) ? 2 : 0
        guard hasHolders, !isIdle else { return }
        let requestsMax = 30 << Int(random.below(3))
        for number in 0...(hostedCount > 0 ? 3 : 1 + Int(random.below(3))) {
            holders.append(
                LeaseHolder(
                    number: number, random: SeededRandom(seed: random.next()), requestsLeft: requestsMax))
        }
        holders[0].missingRoot = CoordinationWorkload.ephemeralRoot
        holders[1].missingRoot = CoordinationWorkload.guardedRoot
        guard random.chance(percent: 60) || hasJobs else { return }
        for number in 0...Int(random.below(2)) {
            watchers.append(Watcher(number: number, SeededRandom(seed: random.next())))
            // A job wakes the polls of locks in a way of its own.
            let question: PolledQuestion? = hasJobs && number == 0 ? .lock(CoordinationWorkload.locks[0]) : nil
            pollers.append(Poller(number: number, question, SeededRandom(seed: random.next())))
        }
    }

    mutating func nextRequest() -> RequestID {
        requestsCount += 1
        return RequestID(CoordinationWorkload.firstRequest + requestsCount)
    }
}

extension Key {
    /// Whether the key is outside the visible tree, like the lease holders' keys and the internal key spaces.
    var isHidden: Bool { !isRoot && bytes.first != Key.separator }
}
