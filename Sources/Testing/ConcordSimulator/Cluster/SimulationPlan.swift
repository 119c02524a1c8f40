import ConcordBytes
import ConcordModel
package import ConcordRaft
import ConcordReference
package import ConcordReplica

/// The parameters that a seed determines before the run starts. A failing run is shrunk by reducing its plan.
package struct SimulationPlan: Sendable {
    package let seed: UInt64
    let kind: SeedKind
    /// Whether members get roles and priorities. `kind` then names the clients.
    let hasSites: Bool
    /// The initial cluster size, from 1 to 7.
    package var members: Int
    /// The number of extra members that wait to be added to the cluster.
    package var spares: Int { classes.contains(.membership) ? drawnSpares : 0 }
    private let drawnSpares: Int
    package var classes: Set<FaultClass>
    package var faults: [PlannedFault]
    /// The number of clients of each protocol, apart from one or two that have special roles.
    package var clients: Int
    /// The mean time between two direct requests, if there are any between the bursts.
    private(set) var trickleMicroseconds: UInt64?
    /// Clients pause for the second half of every period of this length.
    private(set) var quietSpanMicroseconds: UInt64?
    /// Whether faults last so long, and writes are so large, that reserves run out: the log's last segment, the log that
    /// is held for a follower, the room for pending writes, and the allowance for a slow disk.
    let outlastsReserves: Bool
    /// Whether the run outlasts the ten minutes for which idempotency records are kept.
    let isLong: Bool
    /// The length of the fault phase, in virtual microseconds.
    package var faultyMicroseconds: UInt64
    /// Whether peer messages are encoded and decoded in transit.
    package var encodesMessages: Bool
    /// The log segment size, kept small so that short runs use several segments.
    package var segmentBytes: Int
    /// Whether healthy operations take constant time, so that only randomized timers keep members out of lockstep.
    package let hasFixedLatency: Bool
    /// Limits on append size and appends in flight. Low limits make the followers' logs differ. With a small
    /// cache, members read their logs back from disk.
    package var raft: RaftSettings
    /// A low limit makes the applied index lag behind the commit index.
    package private(set) var appliedCommandsPerTurn: Int
    /// A low limit makes members refuse writes as overload during the fault phase.
    private(set) var pendingWriteBytesMax: Int
    /// A low threshold turns ordinary entries and reads into jobs; `nil` for a run without jobs.
    package private(set) var jobThreshold: Int?
    /// The share of jobs that outlast an election timeout or two during the fault phase.
    let slowJobsPercent: UInt64
    /// Whether registrants run beside the tree clients.
    package private(set) var hasHealthChecks: Bool
    /// The snapshot threshold, and the chunk and window sizes for transfers.
    package var snapshots: SnapshotSettings
    private(set) var world: BadWorld?
    private(set) var endurance: EndurancePlan?
    private(set) var neighbours: NeighbourPlan?
    /// What an outbox sends of one message at a time. It is small, so that small messages overtake each other too.
    private(set) var pieceBytes = 200
    /// What the socket and the network hold before a link counts as full.
    var linkBufferBytes: Int { 4 * pieceBytes }

    /// The intervals are short, so that even short runs complete several state checks.
    static let stateChecks = StateCheckSettings(
        reportMilliseconds: 250, disagreementTimeoutMilliseconds: 3000, stepMilliseconds: 10, pauseMilliseconds: 400)

    /// Clients that need a feature level start this late, and so do their faults: a member that is lost earlier keeps the
    /// level from rising.
    static let wireStartMicroseconds: UInt64 = 800_000

    /// Whether all clocks stay within the drift bound. Lease timing is guaranteed only then.
    var hasTrueClocks: Bool { classes.isDisjoint(with: [.wildDrift, .clockJump]) }

    /// Whether the members measure their machines.
    var hasMachines: Bool { hasSites || kind == .tree && !isLong && seed % 8 == 3 }

    package init(seed: UInt64) {
        self.seed = seed
        hasSites = SeedKind(of: seed) == .sites
        let kind = hasSites ? [.tree, .holders, .tree, .mixed][Int(seed % 4)] : SeedKind(of: seed)
        self.kind = kind
        var random = SeededRandom(seed: seed ^ 0x5157_4152_4D00)
        members = SimulationPlan.sizes[Int(random.below(UInt64(SimulationPlan.sizes.count)))]
        classes = SimulationPlan.drawClasses(&random)
        drawnSpares = 1 + Int(random.below(5))
        // These faults are excluded because a permanently lost member would have to be tolerable in every later
        // configuration.
        if classes.contains(.membership) { classes.subtract([.wipe, .bitRot, .badMemory]) }
        let isTree = kind.profile == .tree
        // Other clients see the times that memory corruption alters, and all but holders need the last level.
        if !isTree { classes.subtract(kind == .holders ? [.badMemory] : [.upgrade, .badMemory]) }
        // Only without faults is it known when each answer is due.
        if kind.profile != nil, !isTree, seed.isMultiple(of: kind == .api ? 3 : 7) { classes = [] }
        isLong = random.chance(percent: 2) && kind == .tree
        faultyMicroseconds = isLong ? 700_000_000 : 1_000_000 + random.below(7_000_000)
        encodesMessages = random.chance(percent: 25)
        segmentBytes = [16 << 10, 32 << 10, 64 << 10, 256 << 10][Int(random.below(4))]
        hasFixedLatency = random.chance(percent: 8)
        raft = RaftSettings(
            appendEntriesMax: [1, 2, 5, RaftLimits.appendEntriesMax][Int(random.below(4))],
            inflightMessagesMax: [1, 2, 8, RaftLimits.inflightMessagesMax][Int(random.below(4))])
        var cache = SeededRandom(seed: seed ^ 0x4341_4348)
        if cache.chance(percent: 25) { raft.cachedLogBytes = cache.draw(from: [0, 300, 5000]) }
        var turns = SeededRandom(seed: seed ^ 0x5455_524E)
        appliedCommandsPerTurn =
            turns.chance(percent: 70) ? ReplicaLimits.appliedCommandsPerTurn : 1 + Int(turns.below(5))
        var limits = SeededRandom(seed: seed ^ 0x5045_4E44)
        pendingWriteBytesMax = limits.chance(percent: 6) ? 400 << Int(limits.below(4)) : ReplicaLimits.waitingBytesMax
        var jobs = SeededRandom(seed: seed ^ 0x4A_4F00_5935_9800)
        jobThreshold = jobs.chance(percent: 15) ? jobs.draw(from: [0, 0, 1, 2, 4]) : nil
        slowJobsPercent = jobs.draw(from: [0, 1, 5, 20])
        var health = SeededRandom(seed: seed ^ 0x4845_005C_9596_7000)
        hasHealthChecks = health.chance(percent: 24) && isTree
        let chunkBytes = [100, 700, 5000, 256 << 10][Int(random.below(4))]
        snapshots = SnapshotSettings(
            logBytes: [300, 2000, 10_000, 40_000, 64 << 20][Int(random.below(5))], chunkBytes: chunkBytes,
            windowBytes: chunkBytes * (1 + Int(random.below(4))))
        clients = (isTree ? 1 : 2) + Int(random.below(3))
        outlastsReserves = random.chance(percent: 8) && kind == .tree && !isLong
        faults = []
        if outlastsReserves { shrinkReserves(&random) }
        if kind == .badWorld || kind == .holders && seed.isMultiple(of: 10) { enterBadWorld(&random) }
        if kind == .neighbours { meetNeighbours(&random) }
        if hasSites { makeRoomForSites() }
        faults = drawFaults(&random)
        if hasSites { addChanges(&random) }
        if isTree { drawPace(&random) } else { delayFaults() }
    }

    /// A member gets the lead only after seconds of health, so the faults last longer, and come in waves.
    private mutating func makeRoomForSites() {
        classes = classes.union([.membership]).subtracting([.wipe, .bitRot, .badMemory, .upgrade])
        members = max(members, 3)
        faultyMicroseconds += 13_000_000
    }

    private mutating func addChanges(_ random: inout SeededRandom) {
        faults.removeAll { $0.time % 8_000_000 < 5_500_000 }
        for time in [1_000_000, 1_500_000, random.below(faultyMicroseconds)] {
            faults.append(PlannedFault(time: time, faultClass: .membership, seed: random.next()))
        }
        faults.sort { $0.time < $1.time }
    }

    private mutating func delayFaults() {
        for index in faults.indices { faults[index].time += SimulationPlan.wireStartMicroseconds }
        faultyMicroseconds += SimulationPlan.wireStartMicroseconds
    }

    private mutating func drawPace(_ random: inout SeededRandom) {
        guard endurance == nil else { return }
        trickleMicroseconds = faultyMicroseconds / (outlastsReserves ? 300 : random.draw(from: [10, 50, 150, 300]))
        if random.chance(percent: 30) { quietSpanMicroseconds = 1_000_000 + random.below(4_000_000) }
    }

    private mutating func shrinkReserves(_ random: inout SeededRandom) {
        classes.insert(random.draw(from: [.diskFull, .diskFull, .hungDisk, .slowLink, .pause]))
        faultyMicroseconds += 10_000_000
        segmentBytes = 16 << 10
        pendingWriteBytesMax = min(pendingWriteBytesMax, 16 << 10)
        snapshots = SnapshotSettings(logBytes: 10_000, chunkBytes: 5000, windowBytes: 10_000)
    }

    private mutating func enterBadWorld(_ random: inout SeededRandom) {
        let world = BadWorld.drawn(from: &random)
        self.world = world
        faultyMicroseconds += 10 * (world.syncMicroseconds.upperBound + world.roundTripMicroseconds)
        guard !seed.isMultiple(of: 2) else { return }
        let plan = EndurancePlan(in: world, seed: seed, &random)
        endurance = plan
        useLimitsOfProduction(&random)
        faultyMicroseconds = plan.endMicroseconds + plan.promiseMicroseconds + 500_000
        snapshots = plan.episode == .snapshot ? SnapshotSettings(logBytes: 50_000) : SnapshotSettings()
        segmentBytes = plan.valueBytes > 0 ? 2 << 20 : 256 << 10
    }

    private mutating func meetNeighbours(_ random: inout SeededRandom) {
        let plan = NeighbourPlan(seed: seed, &random)
        neighbours = plan
        world = plan.world
        useLimitsOfProduction(&random)
        if plan.has([.costlySearches]) { jobThreshold = ReplicaLimits.jobThreshold }
        faultyMicroseconds = plan.endMicroseconds
        snapshots = SnapshotSettings()
        segmentBytes = 2 << 20
    }

    /// Also removes the faults.
    private mutating func useLimitsOfProduction(_ random: inout SeededRandom) {
        members = random.draw(from: [3, 3, 5])
        classes = []
        raft = RaftSettings()
        pieceBytes = 8 << 10
        appliedCommandsPerTurn = ReplicaLimits.appliedCommandsPerTurn
        pendingWriteBytesMax = ReplicaLimits.waitingBytesMax
        jobThreshold = nil
        hasHealthChecks = false
    }

    /// The conditions of a bad world, for a trace.
    package var worldText: String? {
        neighbours.map { "\($0)" } ?? world.map { "\($0)" + (endurance.map { ", \($0)" } ?? "") }
    }

    /// Cluster sizes to pick from. Three is the most common, as in production.
    private static let sizes = [1, 2, 3, 3, 3, 3, 3, 3, 3, 4, 5, 5, 5, 6, 7]

    private static func drawClasses(_ random: inout SeededRandom) -> Set<FaultClass> {
        var rest = FaultClass.allCases
        var drawn: Set<FaultClass> = []
        for _ in 0..<random.below(9) { drawn.insert(rest.remove(at: Int(random.below(UInt64(rest.count))))) }
        return drawn
    }

    private func drawFaults(_ random: inout SeededRandom) -> [PlannedFault] {
        let striking = classes.filter { !$0.isContinuous }.sorted()
        guard !striking.isEmpty else { return [] }
        let usual: UInt64 = random.draw(from: [60_000, 200_000, 500_000, 1_500_000])
        let longest = isLong ? 60_000_000 : outlastsReserves ? 3_000_000 : usual
        var faults: [PlannedFault] = []
        var time = random.below(longest)
        while time < faultyMicroseconds {
            let faultClass = striking[Int(random.below(UInt64(striking.count)))]
            faults.append(PlannedFault(time: time, faultClass: faultClass, seed: random.next()))
            time += 1 + random.below(longest)
        }
        return faults
    }
}
