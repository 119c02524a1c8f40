import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState

// Simulates clusters whose members run builds with different feature levels.

/// A product build. Simulated builds differ only in their feature levels.
struct SimulatedBuild {
    /// The highest feature level that the build supports.
    var featureLevel = ModelLimits.featureLevel
    /// The operator's cap on the cluster's feature level.
    var featureLevelMax: UInt16?

    static func drawn(_ random: inout SeededRandom) -> SimulatedBuild {
        let levels = Array(ModelLimits.featureLevelFloor...ModelLimits.featureLevel)
        return SimulatedBuild(
            featureLevel: random.draw(from: levels),
            featureLevelMax: random.chance(percent: 20) ? random.draw(from: levels) : nil)
    }

    mutating func supports(atLeast level: UInt16) {
        featureLevel = max(featureLevel, level)
    }
}

/// The upgrade-related state of a run.
struct Upgrades {
    /// The member that may restart at a new address. Only one member moves, so that it can always find the others.
    var relocatedMember: Int?
    /// The feature levels that made a member exit because its build was too old.
    var levelsRefused: [UInt16] = []
}

extension ClusterSimulation {
    func drawBuilds(_ random: inout SeededRandom) {
        for member in members { member.build = .drawn(&random) }
        upgrades.relocatedMember = Int(random.below(UInt64(plan.members)))
    }

    /// Sometimes restarts the relocated member at a new address, where its peers must find it.
    func maybeChangeAddress(_ member: SimulatedMember) {
        guard upgrades.relocatedMember == member.position, formedMembers.contains(member.position),
            !wipedMembers.contains(member.position),
            member.random.chance(percent: 40)
        else { return }
        member.moves += 1
        coverage.reached(.memberMoved)
        traceEvent("\(member.name) is at \(member.address) now")
    }

    /// Kills the member. After a random delay it restarts with a different build, newer or older.
    func changeBuild(of member: SimulatedMember, _ random: inout SeededRandom) {
        coverage.count(.upgrades)
        let before = member.build.featureLevel
        member.build = .drawn(&random)
        // Prefer upgrades, so that the cluster's feature level rises.
        if random.chance(percent: 75) { member.build.supports(atLeast: before) }
        traceEvent("\(member.name) will restart with level \(member.build.featureLevel)")
        if member.isUp { crash(member, cuttingPower: false) }
    }

    /// Acts as the operator: upgrades a member that exited because its build is too old.
    func handleOutdatedBuild(of member: SimulatedMember, for level: UInt16) {
        traceEvent("\(member.name) supports level \(member.runningBuild.featureLevel), and the cluster is at \(level)")
        if level <= member.runningBuild.featureLevel {
            problem("\(member.name) exits for feature level \(level), which it supports")
        }
        // This member may be the first to know that the level is committed, so the check waits for the end of the run.
        upgrades.levelsRefused.append(level)
        coverage.reached(.oldBuildRefused)
        member.build.supports(atLeast: level)
        if !member.isUp { events.schedule(.restart(member), at: now + 1000) }
    }

    /// The feature level according to the committed log.
    var featureLevelInForce: UInt16 {
        var level = ModelLimits.initialFeatureLevel
        for (_, raised) in raises { level = max(level, raised) }
        return level
    }

    /// The committed feature level raises and their log indices.
    private var raises: [(index: LogIndex, level: UInt16)] {
        invariants.committedEntries.flatMap { entry -> [(index: LogIndex, level: UInt16)] in
            guard entry.kind == .commands else { return [] }
            return ((try? CommandBatch.decode(entry.payload)) ?? []).compactMap { command in
                guard case .raiseFeatureLevel(let level) = command.operation,
                    command.requiredEpoch == Epoch(entry.term.rawValue)
                else { return nil }
                return (entry.index, level)
            }
        }
    }

    /// Checks that the feature level never fell and never exceeded what every member of the configuration advertised.
    func checkFeatureLevels() {
        var level = ModelLimits.initialFeatureLevel
        var configuration = invariants.configurations.initial
        let raises = raises
        for entry in invariants.committedEntries {
            if entry.kind == .configuration { configuration = Configuration(payload: entry.payload) ?? configuration }
            for (_, raised) in raises.filter({ $0.index == entry.index }) {
                if raised < level { problem("the feature level fell to \(raised) at \(entry.index.rawValue)") }
                if level >= ModelLimits.featureLevelFloor { coverage.reached(.levelRaised) }
                level = raised
                let ids = configuration?.members.map(\.id) ?? []
                for member in members where ids.contains(where: { $0 == member.knownID }) {
                    guard member.highestAnnouncedLevel < raised else { continue }
                    problem(
                        "feature level \(raised) exceeds \(member.name)'s level \(member.highestAnnouncedLevel)")
                }
            }
        }
        if let refused = upgrades.levelsRefused.max(), refused > level {
            problem("a member exited for feature level \(refused), and none above \(level) was agreed on")
        }
        for member in members where member.isUp {
            guard
                let (own, supported) = member.running?.withReplica({
                    ($0.state.featureLevel, member.runningBuild.featureLevel)
                })
            else { continue }
            if own > level { problem("\(member.name) is at level \(own), which was never agreed on") }
            if own > supported { problem("\(member.name) runs at level \(own) and supports \(supported)") }
        }
    }
}
