import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordStorage

// Injects memory corruption and nondeterministic state changes into a minority of members. It alters only an event's
// wall time or a stored outcome's operation hash, neither of which affects the results that clients check. The history
// therefore stays valid, and the members must detect the corruption themselves.

/// The corruption injected into a member's state.
struct StateDamage {
    /// The time of injection, in virtual microseconds.
    var at: UInt64
    /// Whether the state hash was updated to match, so that only a comparison with peers reveals the corruption. Such
    /// corruption can enter snapshots and survive a restart.
    var isConsistent: Bool
    /// Whether the member has detected the corruption.
    var isFound = false
}

extension ClusterSimulation {
    /// Two memory scrubs and the pause between them, on the slowest permitted clock.
    private static let foundWithinMicroseconds: UInt64 = 3_000_000

    /// - Parameter target: the preferred victim. Another member is picked if this one is not eligible.
    func damageMemory(of target: SimulatedMember, _ random: inout SeededRandom) {
        guard mayLoseAnother, members.count >= 3 else { return }
        let able = members.filter { member in
            member.damage == nil && !member.isPaused
                && member.running?.withReplica({
                    $0.isFormed && !$0.isStateDiverged && $0.state.retainedEventsCount > 0
                }) == true
        }
        guard !able.isEmpty else { return }
        let other = able[Int(random.below(UInt64(able.count)))]
        let member = able.contains { $0 === target } ? target : other
        guard let running = member.running else { return }
        // Corruption that a member cannot detect by itself can spread through a snapshot if too few peers remain to
        // outvote it. It is therefore injected only in runs that take snapshots solely on demand.
        let isConsistent = plan.snapshots.logBytes >= 64 << 20 && random.chance(percent: 70)
        // Keep a spare healthy member when undetected corruption coincides with another damaged member. A third member
        // may fall behind and need a snapshot too, and until then it cannot compare hashes.
        let isUnseen = isConsistent || members.contains { $0.damage?.isConsistent == true }
        guard !isUnseen || lostCount == 0 || lostCount + 1 < (members.count - 1) / 2 else { return }
        let isOutcome = !isConsistent && random.chance(percent: 40)
        let position = random.below(max(1, running.withReplica { $0.state.retainedEventsCount }))
        let isDamaged = running.withReplica { replica in
            replica.damageState {
                isOutcome ? $0.damageFirstOutcome() : $0.damageHistory(at: position, isConsistent: isConsistent)
            }
        }
        guard isDamaged else { return }
        let place = isOutcome ? "an outcome" : "event \(position)"
        traceEvent("\(member.name)'s memory changes: \(place)\(isConsistent ? ", and its hash" : "")")
        coverage.count(.changedMemory)
        if running.replica.isLeader { coverage.reached(.wrongStateOfLeader) }
        member.damage = StateDamage(at: now, isConsistent: isConsistent)
        guard !isConsistent, !plan.classes.contains(.wildDrift) else { return }
        events.schedule(
            .perform(.memory(member, process: member.process, since: now)),
            at: now + ClusterSimulation.foundWithinMicroseconds)
    }

    /// Checks that the member has detected any memory corruption that is still present.
    func checkCorruptionFound(_ member: SimulatedMember, process: UInt64, since time: UInt64) {
        guard member.process == process, member.damage?.at == time, !member.isPaused, let running = member.running,
            now > member.disturbedAt + ClusterSimulation.foundWithinMicroseconds
        else { return }
        let isSound = running.withReplica { $0.isStateDiverged || $0.state.recomputedHash() == $0.state.stateHash }
        if !isSound { problem("\(member.name) has not detected its memory corruption") }
    }

    /// A crash clears corruption that exists only in memory, unless the member has written a divergence mark.
    func forgetDamageOfMemory(_ member: SimulatedMember) {
        if member.damage?.isConsistent == false, !member.hasDivergenceMark { member.damage = nil }
    }

    func handleDivergedState(_ member: SimulatedMember, _ cause: DivergenceCause) {
        traceEvent("\(member.name) marks its state as diverged: \(cause)")
        guard let damage = member.damage else {
            return problem("\(member.name) marks a correct state as diverged: \(cause)")
        }
        switch cause {
        case .outvoted:
            if !damage.isConsistent { problem("\(member.name) is outvoted although its hash is right") }
            coverage.reached(.outvoted)
        case .memory: if damage.isConsistent { problem("\(member.name) reports intact records as corrupted") }
        case .remembered: break
        }
        member.damage?.isFound = true
    }

    func handleDividedStates(_ member: SimulatedMember) {
        traceEvent("\(member.name) becomes read-only")
        if !members.contains(where: { $0.damage?.isConsistent == true }) {
            problem("\(member.name) becomes read-only although all states agree")
        }
    }

    /// Clears detected corruption once a snapshot has replaced the state.
    func handleInstalledSnapshot(_ member: SimulatedMember) {
        guard member.damage?.isFound == true else { return }
        traceEvent("\(member.name) has a correct state again")
        coverage.reached(.stateReplaced)
        member.damage = nil
    }

    /// Checks that all members have the same state hash at `index`. Corrupted members are exempt, as are members marked
    /// as diverged, which restart with an empty state.
    func compare(_ member: SimulatedMember, _ hash: UInt128, at index: LogIndex) {
        guard member.damage?.isConsistent != true, member.running?.withReplica({ $0.isStateDiverged }) != true else {
            return
        }
        if let other = hashes.updateValue(hash, forKey: index), other != hash {
            problem("the state of \(member.name) diverges at index \(index.rawValue)")
        }
        if plan.kind == .api, backupHashes[index] == nil {
            backupHashes[index] = member.running?.withReplica { $0.state.withoutHistory.stateHash }
        }
        mixIntoEventHash(UInt64(truncatingIfNeeded: hash))
    }

    /// Checks that a member never serves data from a state that it knows has diverged.
    func checkNotDiverged(in reply: ReplicaReply, of member: SimulatedMember) {
        switch reply.result {
        case .outcome, .answer, .backup, .leases, .watch:
            guard member.running?.withReplica({ $0.isStateDiverged }) == true else { return }
            problem("\(member.name) answers from a state that it knows to be wrong: \(reply.result)")
        case .cluster, .leader, .failed: break
        }
    }

    /// Checks that a durable divergence mark is still in effect after a restart.
    func checkDivergenceMark(_ member: SimulatedMember) {
        let isStateDiverged = member.running?.withReplica { $0.isStateDiverged } == true
        if member.hasDivergenceMark, !isStateDiverged { problem("\(member.name) forgot that its state is wrong") }
        if isStateDiverged { coverage.reached(.divergenceRemembered) }
    }

    /// Checks that every corrupted member of the quorum has detected the corruption and had its state replaced.
    func checkNoneDiverged(_ quorum: Set<Int>) {
        for member in members where quorum.contains(member.position) {
            guard let running = member.running else { continue }
            if running.withReplica({ $0.isStateDiverged }) {
                problem("\(member.name)'s diverged state was not replaced: \(member.damage as Any)")
            } else if running.withReplica({ $0.state.recomputedHash() != $0.state.stateHash }) {
                problem("\(member.name) has not detected its memory corruption")
            }
        }
    }
}
