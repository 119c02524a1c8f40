import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordStorage

/// A reference-type box for a running replica.
final class RunningReplica {
    var replica: Replica

    init(_ replica: Replica) {
        self.replica = replica
    }

    /// Accesses the replica in place. Reading its properties one by one would copy the whole replica each time.
    func withReplica<Result>(_ body: (inout Replica) -> Result) -> Result {
        body(&replica)
    }
}

/// A member of the simulated cluster: the production replica and storage on a simulated disk, plus the state that a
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
    let disk: SimulatedDisk
    var clock: SimulatedClock
    /// The random source for the member's IDs, election timeouts and crash points.
    var random: SeededRandom

    // Process state.
    /// `nil` while the process is down.
    var running: RunningReplica?
    var data: DataDirectory<SimulatedDisk>?
    var snapshots: SnapshotWorker<SimulatedDisk>?
    var snapshotStepIsScheduled = false
    /// Log writes that the disk has not started yet.
    var writesQueued: [LogWrite] = []
    var readsQueued: [LogIndex] = []
    var recordQueued: MemberRecord?
    var diskIsBusy = false
    /// The batch that the disk is writing. Writes issued meanwhile wait for the next batch.
    var writesInFlight: [LogWrite] = []
    var recordInFlight: MemberRecord?
    /// Writes not yet reported as durable, with their issue times on the member's clock.
    private(set) var unfinishedWrites: [(sequence: WriteSequence, milliseconds: UInt64)] = []
    /// Whether the queued writes are waiting for the next segment.
    var waitsForSegment = false
    /// Whether the disk was too full to create the next segment.
    var isOutOfSpace = false
    /// When this leader's disk was first seen to exceed the hang timeout, on the member's clock.
    var diskStalledSince: UInt64?
    /// The index up to which the log is released with the next batch of disk work.
    var releaseQueued: LogIndex?
    /// Numbers the batches of disk work, so that stale completion events are ignored.
    var diskWork: UInt64 = 0
    var turnIsScheduled = false
    var tickAt: UInt64?
    /// The last index at which the state hash was compared with the other members'.
    var checkedIndex = LogIndex.zero
    /// The sender of each pending request: a client number, or a negative marker such as `ClusterSimulation.burst`.
    var waiting: [RequestID: Int] = [:]
    /// The deadline of each pending request, in milliseconds on the member's clock.
    var deadlines: [RequestID: UInt64] = [:]
    var answered: Set<RequestID> = []
    /// The numbers of the watchers that stream from this member.
    var watchers: [Int] = []
    /// Whether the replica reports the changes of each turn.
    var tracksChanges = false
    /// The last append or heartbeat received from a leader.
    var leaderContact: LeaderContact?
    /// Counts the pre-vote requests that arrived while the member had no live leader and that it has yet to grant.
    var grantablePreVotes: [PreVoteKey: Int] = [:]
    /// The leadership transfer last seen in progress on this member.
    var handover: Handover?
    /// Where each write was last forwarded, by its sequence.
    var forwards: [UInt64: (member: Int, connection: UInt64)] = [:]
    var heardClock = HeardClock()
    /// The member's time at the end of its last turn.
    var lastTurnMilliseconds: UInt64 = 0
    var ingress: MemberIngress?
    /// The clock of the front ends' time budgets, which may run on when they look at it.
    var extraNanoseconds: UInt64 = 0
    /// The process generation. Events addressed to an earlier generation are dropped.
    var process: UInt64 = 0

    /// The build to run after the next restart.
    var build = SimulatedBuild()
    /// The build of the running process.
    var runningBuild = SimulatedBuild()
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

    func queue(_ writes: [LogWrite], milliseconds: UInt64) {
        writesQueued.append(contentsOf: writes)
        for write in writes { unfinishedWrites.append((write.sequence, milliseconds)) }
    }

    func finished(_ sequence: WriteSequence) {
        unfinishedWrites.removeAll { $0.sequence <= sequence }
    }

    /// Discards the state that does not survive a crash.
    func resetProcess() {
        // A snapshot may include entries that were applied before they were durable here.
        if !unfinishedWrites.isEmpty { rot.recordLogGap(upTo: checkedIndex) }
        process += 1
        running = nil
        ingress = nil
        data = nil
        snapshots = nil
        snapshotStepIsScheduled = false
        releaseQueued = nil
        writesQueued = []
        readsQueued = []
        recordQueued = nil
        heardClock = HeardClock()
        forwards = [:]
        writesInFlight = []
        recordInFlight = nil
        unfinishedWrites = []
        diskStalledSince = nil
        (waitsForSegment, isOutOfSpace) = (false, false)
        diskIsBusy = false
        turnIsScheduled = false
        tickAt = nil
        checkedIndex = .zero
        waiting = [:]
        deadlines = [:]
        answered = []
        tracksChanges = false
        leaderContact = nil
        grantablePreVotes = [:]
        handover = nil
        isPaused = false
        unreadInputs = []
        deferredEvents = []
    }

    var identity: PeerIdentity? {
        guard let running else { return nil }
        let record = running.replica.record
        // The cluster ID is advertised only once the member record is durable, which is when Raft starts.
        let formed = running.replica.isFormed && recordQueued == nil && recordInFlight == nil
        return PeerIdentity(
            id: record.id, name: name, boot: record.boot, peerAddress: address, clientURL: "http://\(name)",
            featureLevel: running.replica.advertisedFeatureLevel, build: "simulated",
            clusterID: formed ? record.clusterID : nil)
    }
}
