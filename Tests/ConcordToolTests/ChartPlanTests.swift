import ConcordTool
import Testing

/// The controller of the Helm chart, against a model of Kubernetes.
@Suite struct ChartPlanTests {
    @Test func `no step costs the quorum or forms a second cluster, and the values are reached in the end`() {
        var restores = 0
        var evictions = 0
        for seed in 1...40 as ClosedRange<UInt64> {
            var run = ChartRun(seed: seed)
            for _ in 0..<1500 { run.step(hasFaults: true) }
            run.calmDown()
            #expect(run.world.violations == [], "seed \(seed)")
            #expect(ChartPlan.next(run.world.facts) == .rest, "seed \(seed): \(run.world.facts)")
            #expect(run.world.voters.keys.sorted() == Array(0..<run.world.wanted), "seed \(seed)")
            #expect(run.world.clusters.count == 1 + run.losses, "seed \(seed)")
            restores += run.losses
            evictions += run.evictions
        }
        #expect(restores > 5 && evictions > 100)
    }

    @Test func `a volume with data prevents both a new cluster and a restore`() {
        for stage in [ChartStage.absent, .running(cluster: "a")] {
            var facts = ChartFacts(wanted: 3)
            facts.stage = stage
            facts.backup = "monday.snapshot"
            facts.restorer = .off
            facts.scale = 1
            facts.claims = [0, 1]
            facts.pods[0] = ChartFacts.Pod(.empty, isOutdated: false)
            #expect(ChartPlan.next(facts) == .scale(to: 2))
            facts.scale = 2
            facts.pods[1] = ChartFacts.Pod(.down, isOutdated: false)
            #expect(ChartPlan.next(facts) != .enter(.restoring))
            facts.pods[1]?.state = .empty
            #expect(ChartPlan.next(facts) == .enter(.restoring))
        }
    }

    @Test func `neither a forgotten backup nor a lost record replaces the data unasked`() {
        var facts = ChartFacts(wanted: 3)
        facts.scale = 1
        facts.restorer = .off
        facts.pods[0] = ChartFacts.Pod(.empty, isOutdated: false)
        facts.hasLostRecord = true
        #expect(ChartPlan.next(facts) != .enter(.founding))
        facts.stage = .running(cluster: "a")
        facts.backup = "monday.snapshot"
        facts.cluster = ChartFacts.Cluster(id: "a", members: [], joining: nil)
        #expect(ChartPlan.next(facts) == .noteSpent(backup: "monday.snapshot"))
        facts.spentBackup = facts.backup
        facts.cluster = nil
        #expect(ChartPlan.next(facts) != .enter(.restoring))
        facts.backup = nil
        #expect(ChartPlan.next(facts) == .noteSpent(backup: nil))
    }

    @Test func `a template that does not start replaces no pod that merely restarts`() {
        var facts = ChartFacts(wanted: 3)
        facts.stage = .running(cluster: "a")
        facts.scale = 3
        facts.claims = [0, 1, 2]
        facts.pods = [
            0: ChartFacts.Pod(.unready, isOutdated: true), 1: ChartFacts.Pod(.down, isOutdated: true),
            2: ChartFacts.Pod(.down, isOutdated: false),
        ]
        #expect(ChartPlan.next(facts) == .wait("the cluster has no leader, or cannot be reached"))
        facts.pods[2]?.isOutdated = true
        #expect(ChartPlan.next(facts) == .deletePod(2))
    }
}

/// One seeded run. The plan has no memory, so a restart of the controller is a decision that is never carried out.
private struct ChartRun {
    var world = ChartWorld()
    var losses = 0
    var evictions = 0
    private var state: UInt64

    init(seed: UInt64) {
        state = seed
    }

    /// SplitMix64.
    private mutating func draw(_ count: Int) -> Int {
        state &+= 0x9E37_79B9_7F4A_7C15
        var mixed = (state ^ (state >> 30)) &* 0xBF58_476D_1CE4_E5B9
        mixed = (mixed ^ (mixed >> 27)) &* 0x94D0_49BB_1331_11EB
        return Int((mixed ^ (mixed >> 31)) % UInt64(count))
    }

    mutating func step(hasFaults: Bool) {
        guard draw(4) == 0 else { return event(hasFaults: hasFaults) }
        let facts = world.facts
        let action = ChartPlan.next(facts)
        // One event may fall between the look and the step.
        event(hasFaults: hasFaults)
        guard draw(10) > 0 else { return }
        if case .evict = action { evictions += 1 }
        world.take(action, seen: facts)
    }

    mutating func calmDown() {
        world.revision += 2 - world.revision % 2
        for _ in 0..<4000 where ChartPlan.next(world.facts) != .rest { step(hasFaults: false) }
    }

    private mutating func event(hasFaults: Bool) {
        let number = draw(7)
        let isRecorded = world.stage.id == world.clusters.last
        switch hasFaults ? draw(1000) : 1000 {
        case 0..<40: world.drain(number)
        case 40..<55: world.crash(number, losesPod: draw(3) == 0)
        case 55..<60: world.wanted = [3, 5, 7][draw(3)]
        case 60..<66: world.revision += draw(4) == 0 ? 1 : 2 - world.revision % 2
        case 66..<70 where isRecorded && world.isWhole && !world.hasLeavingClaims: world.deleteClaim(number)
        case 70 where isRecorded && draw(2) == 0:
            for number in 0..<7 { world.deleteClaim(number) }
            losses = world.clusters.count
            world.backup = "backup-\(losses)"
        default:
            world.advance(number, refreshesSecret: draw(3) == 0)
            if draw(5) == 0 { world.advanceRestorer() }
        }
    }
}
