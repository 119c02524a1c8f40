import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordStorage

/// A member of the simulated cluster: the production `Member` and storage on a simulated disk, plus the state that a
/// server process would keep.
final class SimulatedMember {
    struct PreVoteKey: Hashable {
        var candidate: MemberID
        var term: Term
    }

    struct LeaderContact {
        var leader: Int
        var term: Term
        /// The time of the contact, on the member's monotonic clock.
        var milliseconds: UInt64
        var connection: UInt64
    }

    struct Handover {
        var target: MemberID
        var term: Term
        var lastIndex: LogIndex
    }

    let position: Int
    let name: String
    var disk: SimulatedDisk
    var clock: SimulatedClock
    /// The random source for the member's IDs, election timeouts and crash points.
    var random: SeededRandom

    // Process state.
    /// `nil` while the process is down.
    var running: Member?
    var loop: SimulatedLoop?
    var log: LogWorker<SimulatedDisk>?
    var snapshots: SnapshotWorker<SimulatedDisk>?
    var snapshotStepIsScheduled = false
    /// The jobs that wait for the next batch of disk work.
    var logJobs: [LogJob] = []
    var diskIsBusy = false
    /// Writes not yet reported as durable, with their issue times on the member's clock.
    private(set) var unfinishedWrites: [(sequence: WriteSequence, milliseconds: UInt64)] = []
    /// The longest that this process has waited for a write, on the member's clock.
    private(set) var slowestWriteMilliseconds: UInt64 = 0
    private(set) var firstWriteMilliseconds: UInt64?
    /// Whether the disk was too full to create the next segment.
    var isOutOfSpace = false
    /// When this leader's disk was first seen to exceed the hang timeout, on the member's clock.
    var diskStalledSince: UInt64?
    /// Numbers the batches of disk work, so that stale completion events are ignored.
    var diskWork: UInt64 = 0
    var turnsCount: UInt64 = 0
    var tickAt: UInt64?
    /// The last index at which the state hash was compared with the other members'.
    var checkedIndex = LogIndex.zero
    var waiting: [RequestID: ClusterSimulation.ReplyHandler] = [:]
    /// The deadline of each pending request, in milliseconds on the member's clock.
    var deadlines: [RequestID: UInt64] = [:]
    var answered: Set<RequestID> = []
    /// When each pending grant or renewal of a lease arrived.
    var leaseRequests: [RequestID: UInt64] = [:]
    var watch = InvariantWatch()
    var lastPosition: ConsensusPosition?
    /// Since when a stopping process has had no request to answer.
    var idleSince: UInt64?
    /// The last append or heartbeat received from a leader.
    var leaderContact: LeaderContact?
    /// Counts the pre-vote requests that arrived while the member had no live leader and that it has yet to grant.
    var grantablePreVotes: [PreVoteKey: Int] = [:]
    /// The leadership transfer last seen in progress on this member.
    var handover: Handover?
    /// Where each write was last forwarded, by its sequence.
    var forwards: [UInt64: (member: Int, connection: UInt64)] = [:]
    /// The member's time at the start of its latest turn, which holds for all of that turn.
    var turnMilliseconds: UInt64 = 0
    var ingress: MemberIngress?
    /// The clock of the front ends' time budgets, which may run on when they look at it.
    var extraNanoseconds: UInt64 = 0
    /// The process generation. Events addressed to an earlier generation are dropped.
    var process: UInt64 = 0

    /// The build to run after the next restart.
    var build = SimulatedBuild()
    /// The build of the running process.
    var runningBuild = SimulatedBuild()
    /// The highest index that any of its processes has applied.
    var highestAppliedIndex = 0
    /// The highest index that any of its processes has acknowledged in each term.
    var acknowledged: [Term: LogIndex] = [:]
    var snapshotInstalledAt: UInt64 = 0
    /// How many times the member's address has changed.
    var moves = 0
    /// The highest feature level that the member has advertised.
    var highestAnnouncedLevel: UInt16 = 0

    // Fault state.
    /// Whether the process is paused. Its inputs and events wait until it resumes.
    var isPaused = false
    var unreadInputs: [ReplicaInput] = []
    var deferredEvents: [ClusterSimulation.Event] = []
    /// When the process last resumed from a pause or its clock last jumped.
    var disturbedAt: UInt64 = 0
    /// Before `until`, each disk operation takes up to `microseconds` longer.
    var diskDelay: (microseconds: UInt64, until: UInt64) = (0, 0)
    /// The time until which the disk is full.
    var fullUntil: UInt64 = 0
    /// Whether a log write was interrupted since the directory was last opened.
    var wasWritingItsLog = false
    /// Set by bit rot. Cleared once the member finds that nothing was lost or regains the lost entries.
    var hasBitRot = false
    var rot = BitRotRecord()
    /// Whether the member has sent a formation announcement since its directory was last empty.
    var hasAnnounced = false
    /// Whether the member was wiped after a formation announcement. The cluster may have formed with its old ID.
    var wasWipedAfterAnnouncing = false
    /// Whether the member can never serve again, because it was wiped or removed or its directory is damaged.
    var isLost = false
    /// Whether the member has learned of its removal and exited.
    var hasLeft = false
    /// The peer addresses that the member wants to connect to.
    var targets: Set<String> = []
    /// What the process was last told of its links that are full.
    var backlogs: [PeerBacklog] = []
    /// The member's ID, available even while it is down.
    var knownID: MemberID?
    /// Whether restarts are suppressed.
    var isHeldDown = false
    /// The corruption injected into the member's state, if any.
    var damage: StateDamage?
    /// Whether the member has durably marked its state as diverged.
    var hasDivergenceMark = false

    var id: MemberID? { isUp ? knownID : nil }

    init(position: Int, disk: SimulatedDisk, clockStart: UInt64, random: SeededRandom) {
        self.position = position
        self.disk = disk
        self.random = random
        clock = SimulatedClock(start: clockStart)
        name = "member-\(position + 1)"
    }

    /// The peer address of the running process, or of the next one if the member is down.
    var address: String { "\(name):\(1 + moves)" }

    /// The member's address in the initial member list.
    var listedAddress: String { "\(name):1" }

    var boot: UInt64 { running?.replica.record.boot ?? 0 }

    var isUp: Bool { running != nil }

    var holdsWaits: Bool { running?.withReplica { $0.heldWaitsCount > 0 } == true }

    var isInTurn: Bool { running?.isInTurn == true }

    func stepLogWorker() throws(StorageError) -> LogResult? {
        wasWritingItsLog = log?.writesNext == true
        let result = try log?.step()
        wasWritingItsLog = false
        return result
    }

    func noteWrites(_ writes: [LogWrite], milliseconds: UInt64) {
        for write in writes { unfinishedWrites.append((write.sequence, milliseconds)) }
    }

    /// The most that its slow writes entitle this process to add to its waits for disks.
    var diskAllowanceMilliseconds: UInt64 { min(4 * slowestWriteMilliseconds, RaftLimits.diskAllowanceMillisecondsMax) }

    func finished(_ sequence: WriteSequence, milliseconds: UInt64) {
        let issued = unfinishedWrites.first?.milliseconds ?? milliseconds
        slowestWriteMilliseconds = max(slowestWriteMilliseconds, milliseconds - issued + 1)
        firstWriteMilliseconds = firstWriteMilliseconds ?? milliseconds - issued
        unfinishedWrites.removeAll { $0.sequence <= sequence }
    }

    /// Discards the state that does not survive a crash.
    func resetProcess() {
        backlogs = []
        // A snapshot may include entries that were applied before they were durable here.
        if !unfinishedWrites.isEmpty { rot.recordLogGap(upTo: checkedIndex) }
        process += 1
        running = nil
        ingress = nil
        loop = nil
        log = nil
        logJobs = []
        snapshots = nil
        snapshotStepIsScheduled = false
        forwards = [:]
        unfinishedWrites = []
        slowestWriteMilliseconds = 0
        firstWriteMilliseconds = nil
        diskStalledSince = nil
        isOutOfSpace = false
        diskIsBusy = false
        tickAt = nil
        checkedIndex = .zero
        waiting = [:]
        deadlines = [:]
        answered = []
        leaseRequests = [:]
        lastPosition = nil
        idleSince = nil
        leaderContact = nil
        grantablePreVotes = [:]
        handover = nil
        isPaused = false
        unreadInputs = []
        deferredEvents = []
    }

    var identity: PeerIdentity? { running?.withReplica { $0.identity } }
}
