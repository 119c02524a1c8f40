import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordStorage

// Requests membership changes, checks the resulting configurations, and checks that removed members exit.

/// A requested membership change and its status.
struct MembershipRequest {
    enum Status {
        /// The change may still take effect.
        case unknown
        /// The change was started with this change number.
        case begun(UInt64)
        case nothing
    }

    /// The change, or `nil` for a cancellation.
    var operation: ChangeMembersOperation?
    var status = Status.unknown
}

extension ClusterSimulation {
    private static let membersMost = 7

    // MARK: Requests

    /// Requests a random change: add, remove or replace members, remove the leader, or cancel. Sometimes two requests
    /// overlap, and sometimes a crash or partition follows.
    func changeMembers(_ random: inout SeededRandom) {
        guard let state = latestMembership else { return }
        let requestsCount = random.chance(percent: 20) ? 2 : 1
        for membershipRequest in 0..<requestsCount {
            // The second request is often a cancellation, which may hit the first change at any stage.
            let isCancel = random.chance(percent: membershipRequest > 0 ? 50 : 15)
            let operation = isCancel ? nil : withAssignments(drawChange(of: state, &random), of: state, &random)
            if let operation, operation == ChangeMembersOperation(), random.chance(percent: 90) { continue }
            let asked = members.filter { $0.isUp && !$0.isPaused && $0.running?.replica.isFormed == true }
            guard !asked.isEmpty else { return }
            let member = asked[Int(random.below(UInt64(asked.count)))]
            let moment = membershipRequest > 0 && random.chance(percent: 70) ? now + random.below(5000) : now
            events.schedule(.perform(.membershipRequest(member, process: member.process, operation)), at: moment)
        }
        maybeDisruptChange(&random)
    }

    func requestMembershipChange(_ operation: ChangeMembersOperation?, at member: SimulatedMember) {
        coverage.count(.memberChanges)
        traceEvent("\(member.name) is asked for \(operation.map { "\($0)" } ?? "a cancel")")
        let body = ReplicaRequest.Body.write(operation.map { .changeMembers($0) } ?? .cancelMemberChange, .none)
        let id = ask(member, body, timeout: 300 + faultRandom.below(3000)) { $0.handleMembershipReply($1, at: $2) }
        membershipRequests[id] = MembershipRequest(operation: operation)
    }

    /// Sometimes schedules a crash or partition during the change, in addition to the planned faults.
    func maybeDisruptChange(_ random: inout SeededRandom) {
        guard random.chance(percent: 60) else { return }
        let moment = now + random.below(random.chance(percent: 50) ? 5000 : 400_000)
        let leader = members.first { $0.running?.replica.isLeader == true }
        let victim = random.chance(percent: 60) ? leader : members[Int(random.below(UInt64(members.count)))]
        guard let victim, victim.isUp else { return }
        if random.chance(percent: 40) {
            events.schedule(.perform(.stopping(victim, process: victim.process)), at: moment)
        } else {
            let others = members.indices.filter { $0 != victim.position && random.chance(percent: 70) }
            var links = others.map { (from: victim.position, to: $0) }
            if random.chance(percent: 70) { links += others.map { (from: $0, to: victim.position) } }
            events.schedule(
                .perform(.delayedPartition(cut: links, until: moment + 100_000 + random.below(1_500_000))), at: moment)
        }
    }

    /// Sometimes isolates a leader that has just appended a configuration, so that the entry replicates late or never.
    func appendedConfiguration(_ leader: SimulatedMember) {
        // Snapshots are rarely due just when the latest configuration is uncommitted, so check what one would name.
        if let base = leader.running?.withReplica({ $0.snapshotMetadata }) { checkConfiguration(of: base, by: leader) }
        guard healing == nil, faultRandom.chance(percent: 15) else { return }
        let others = members.indices.filter { $0 != leader.position }
        let links = others.map { (from: leader.position, to: $0) } + others.map { (from: $0, to: leader.position) }
        for (from, to) in links { network.cut(from: from, to: to) }
        events.schedule(.perform(.cuts(links)), at: now + 50_000 + faultRandom.below(2_000_000))
    }

    private func drawChange(of state: Membership, _ random: inout SeededRandom) -> ChangeMembersOperation {
        let voters = state.members.filter { $0.role.votes && $0.role != .outgoing }.map(\.id)
        let free = members.filter { member in
            guard let id = member.knownID?.rawValue, !member.hasLeft else { return false }
            return !state.members.contains { $0.id == id } && !state.wasMember(id)
        }
        let leader = members.first { $0.running?.replica.isLeader == true }?.id?.rawValue
        var change = ChangeMembersOperation()
        let shape = random.below(5)
        let most = shape == 1 || shape == 2 ? 0 : Swift.max(0, ClusterSimulation.membersMost - voters.count + 1)
        for member in free where change.add.count < Swift.min(most, 3) && random.chance(percent: 50) {
            guard let id = member.knownID?.rawValue else { continue }
            change.add.append(MemberAddition(id: id, name: member.name, peerAddress: member.address))
        }
        switch shape {
        case 0: break
        case 1: if let leader { change.remove = [leader] }
        case 2: change.remove = voters.filter { _ in random.chance(percent: 30) }
        case 3: change.remove = voters.filter { _ in random.chance(percent: 40) }
        default: change.remove = random.chance(percent: 50) ? voters : leader.map { [$0] } ?? []
        }
        // Include some invalid changes: re-adding a former member or removing an unknown one.
        if random.chance(percent: 8), let former = members.first(where: \.hasLeft), let id = former.knownID?.rawValue {
            change.add.append(MemberAddition(id: id, name: former.name, peerAddress: former.address))
        }
        if random.chance(percent: 5) { change.remove.append(UInt128(random.next())) }
        return change
    }

    /// The membership according to the member with the highest applied index.
    private var latestMembership: Membership? {
        members.compactMap(\.running).max { $0.replica.appliedIndex < $1.replica.appliedIndex }
            .flatMap { $0.replica.isFormed ? $0.replica.state.members : nil }
    }

    func handleMembershipReply(_ reply: ReplicaReply, at member: SimulatedMember) {
        guard case .outcome(let outcome) = reply.result else {
            if case .failed(let failure) = reply.result, failure != .outcomeUnknown {
                membershipRequests[reply.id]?.status = .nothing
            }
            return
        }
        traceEvent("\(member.name) answers about members: \(outcome.verdict)")
        switch outcome.verdict {
        case .applied(let results):
            guard let number = results.first?.number, number > 0 else { return problem("a change without a number") }
            membershipRequests[reply.id]?.status = .begun(UInt64(number))
        case .refused(let refusal):
            membershipRequests[reply.id]?.status = .nothing
            switch refusal.code {
            case .memberChangeUnderWay, .memberKnown, .memberNotFound, .noVoterLeft, .noMemberChange,
                .memberChangeNotCancellable, .invalidRequest, .overloaded:
                break
            default: problem("a change of membership was refused: \(refusal)")
            }
        }
    }

    // MARK: Connections

    func retarget(_ member: SimulatedMember, _ targets: [String]) {
        let new = Set(targets).subtracting(member.targets)
        member.targets = Set(targets)
        for other in members where new.contains(other.address) && other !== member {
            events.schedule(.connect(member, other), at: now + 100 + jitter(of: member, below: 2000))
        }
    }

    func registerIdentity(of member: SimulatedMember) {
        guard let record = member.running?.withReplica({ $0.record }) else { return }
        invariants.configurations.knows(
            member.position, is: record.id, formedWith: record.initialConfiguration)
    }

    // MARK: Leaving

    func handleRemoval(_ member: SimulatedMember) {
        traceEvent("\(member.name) knows that it was removed")
        guard let id = member.id else { return }
        let present = invariants.possibleConfigurations.first
        if present?.member(id) != nil { problem("\(member.name) exits as removed, but is still a member") }
        if !plan.classes.contains(.membership) { problem("\(member.name) left a cluster that nobody changed") }
        coverage.reached(.formerMemberNotified)
        member.hasLeft = true
        markLost(member, "it was removed")
    }

    // MARK: Final checks

    /// Whether clients may use this member after healing. It must have joined and still consider itself a member.
    func serves(_ member: SimulatedMember) -> Bool {
        guard plan.classes.contains(.membership), let running = member.running, let id = member.id else { return true }
        return running.withReplica { $0.isFormed && $0.state.members.members.contains { $0.id == id.rawValue } }
    }

    /// Returns the members of the healed quorum that are in the latest configuration.
    func remainingMembers(_ quorum: Set<Int>) -> [Int] {
        guard plan.classes.contains(.membership), let last = invariants.latestConfiguration else {
            return quorum.sorted()
        }
        return quorum.sorted().filter { position in
            guard let id = members[position].knownID else { return false }
            return last.member(id) != nil
        }
    }

    /// Whether every change that can complete has completed, and every reachable former member has exited.
    var membershipChangesAreSettled: Bool {
        guard plan.classes.contains(.membership), let healing else { return true }
        guard let state = latestMembership else { return false }
        if healing.includesAll, state.change != nil { return false }
        return healing.quorum.allSatisfy { position in
            guard let id = members[position].knownID else { return true }
            return members[position].hasLeft || !state.wasMember(id.rawValue) || !canLearnOfRemoval(members[position])
        }
    }

    /// The former members that still run and cannot learn of their removal.
    var strandedMembers: [SimulatedMember] {
        guard let state = latestMembership else { return [] }
        return members.filter { member in
            guard member.isUp, let id = member.knownID, state.wasMember(id.rawValue) else { return false }
            return healing?.quorum.contains(member.position) == true && !canLearnOfRemoval(member)
        }
    }

    /// Whether a removed member can learn of its removal. It must know the address of a remaining member, and it must
    /// have joined: a member whose addition was cancelled before any contact just keeps asking over HTTP.
    private func canLearnOfRemoval(_ member: SimulatedMember) -> Bool {
        guard let healing, member.running?.withReplica({ $0.isFormed }) != false else { return false }
        return remainingMembers(healing.quorum).contains { member.targets.contains(members[$0].address) }
    }

    /// Picks the members to heal: either a quorum of every configuration that may take effect, or all their members.
    func drawChangingQuorum(_ random: inout SeededRandom) -> (quorum: Set<Int>, includesAll: Bool) {
        let possible = invariants.possibleConfigurations
        let open = openChanges
        var needed: [Set<MemberID>] = possible.flatMap { [$0.oldVoters, $0.newVoters] }
        for base in possible {
            for change in open {
                let removed = (change.remove + change.assignments.observers).map { MemberID($0) }
                let added = (change.add.map(\.id) + change.assignments.voters).map { MemberID($0) }
                needed.append(base.newVoters.union(added).subtracting(removed))
            }
        }
        var all = Set(possible.flatMap { $0.members.map(\.id) })
        for change in open { all.formUnion(change.add.map { MemberID($0.id) }) }
        if possible.isEmpty { all = Set(members.prefix(plan.members).compactMap(\.knownID)) }
        var quorum = Set(
            members.indices.filter { position in
                guard !members[position].isLost else { return false }
                guard let id = members[position].knownID else { return position < plan.members }
                return all.contains(id)
            })
        let notFormed = (0..<plan.members).contains { !formedMembers.contains($0) }
        if notFormed { quorum.formUnion((0..<plan.members).filter { !members[$0].isLost }) }
        guard open.count <= 1, !notFormed, random.chance(percent: 50) else { return (quorum, true) }
        for position in quorum.sorted() where random.chance(percent: 60) {
            let rest = quorum.subtracting([position])
            let ids = Set(rest.compactMap { members[$0].knownID })
            if needed.allSatisfy({ 2 * $0.intersection(ids).count > $0.count }) { quorum = rest }
        }
        return (quorum, false)
    }

    /// The membership changes that are in progress or may still start.
    private var openChanges: [ChangeMembersOperation] {
        let state = latestMembership
        var open: [ChangeMembersOperation] = []
        if let change = state?.change { open.append(change.operation) }
        for (_, asked) in membershipRequests.sorted(by: { $0.key.rawValue < $1.key.rawValue }) {
            guard let operation = asked.operation else { continue }
            switch asked.status {
            case .unknown: open.append(operation)
            case .begun(let number): if number > state?.lastNumber ?? 0 { open.append(operation) }
            case .nothing: break
            }
        }
        return open
    }

    func checkChanges(at quorum: [Int]) {
        guard plan.classes.contains(.membership) else { return }
        if invariants.configurations.truncatedCount > 0 { coverage.reached(.configurationTruncated) }
        for (position, what) in unserved where quorum.contains(position) && !members[position].hasLeft { problem(what) }
        guard
            var state = invariants.configurations.initial.map({ initial in
                var state = StateMachine()
                state.configure(initial.members.map(\.clusterMember))
                return state
            })
        else { return }
        var priorities = PriorityModel()
        for entry in invariants.committedEntries {
            state.beginEntry(epoch: Epoch(entry.term.rawValue), clock: entry.clock)
            switch entry.kind {
            case .noop: break
            case .commands:
                for command in (try? CommandBatch.decode(entry.payload)) ?? [] {
                    priorities.follow(command, state.apply(command), state.members)
                }
            case .configuration:
                guard let configuration = Configuration(payload: entry.payload) else { continue }
                check(configuration, entry.index, after: state.members)
                state.configure(configuration.members.map(\.clusterMember))
            }
            if let complaint = priorities.check(state.members) {
                return problem("after entry \(entry.index.rawValue), \(complaint)")
            }
        }
    }

    /// Checks that a committed configuration is a valid step of the change in progress.
    private func check(_ configuration: Configuration, _ index: LogIndex, after state: Membership) {
        guard let change = state.change, configuration.changeNumber == change.number else {
            return problem("configuration \(index.rawValue) belongs to no change under way")
        }
        func ids(_ role: Configuration.Role) -> Set<UInt128> {
            Set(configuration.members.filter { $0.role == role }.map(\.id.rawValue))
        }
        func before(_ role: ClusterMember.Role) -> Set<UInt128> {
            Set(state.members.filter { $0.role == role }.map(\.id))
        }
        let observers = Set(change.assignments.observers)
        let added = Set(change.add.map(\.id)).subtracting(observers)
        let promoted = before(.observer).intersection(change.assignments.voters)
        let removed = before(.voter).intersection(observers.union(change.remove))
        let isPreparing = change.isCancelled || !ids(.learner).isEmpty
        let observing = before(.observer).union(observers).subtracting(promoted.union(removed).union(change.remove))
        if ids(.observer) != (isPreparing ? before(.observer) : observing) {
            problem("configuration \(index.rawValue) has other observers than change \(change) asks for")
        }
        if change.add.contains(where: { ids(.observer).contains($0.id) }) { coverage.reached(.observerAdded) }
        if !ids(.incoming).isDisjoint(with: promoted) { coverage.reached(.observerPromoted) }
        if !ids(.observer).isDisjoint(with: before(.outgoing)) { coverage.reached(.voterDemoted) }
        if configuration.members.contains(where: { state.wasMember($0.id.rawValue) }) {
            problem("configuration \(index.rawValue) names a former member")
        }
        if configuration.isJoint {
            let isRight =
                !change.isCancelled && !state.isJoint && before(.learner) == added
                && ids(.incoming) == added.union(promoted)
                && ids(.outgoing) == removed && ids(.voter) == before(.voter).subtracting(removed)
                && ids(.learner) == []
            if !isRight { problem("joint configuration \(index.rawValue) is not what change \(change) asks for") }
            if !added.isEmpty, !removed.isEmpty { coverage.reached(.memberReplaced) }
        } else if state.isJoint {
            let isRight =
                !change.isCancelled && ids(.voter) == before(.voter).union(before(.incoming)) && ids(.learner) == []
            if !isRight { problem("final configuration \(index.rawValue) is not what change \(change) asks for") }
        } else {
            let isRight = ids(.voter) == before(.voter) && ids(.learner) == (change.isCancelled ? [] : added)
            if !isRight { problem("configuration \(index.rawValue) is not what change \(change) asks for") }
            if change.isCancelled { coverage.reached(.changeCancelled) }
        }
    }
}

extension ClusterInvariants {
    /// Whether the notices show the member stepping down in a term that it led.
    func hasLed(_ member: Int, _ notices: [Notice]) -> Bool {
        notices.contains { notice in
            guard case .raftStatus(let raftStatus) = notice, raftStatus.role == .follower else { return false }
            return isLeader(member, of: raftStatus.term)
        }
    }
}
