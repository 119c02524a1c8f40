import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReference
import ConcordReplica
import ConcordScripted

// Asserts after each turn what the members have promised, without waiting for a fault that would turn a broken promise
// into harm.

extension ClusterSimulation {
    func checkInvariants(of member: SimulatedMember) {
        // A script may have begun the next turn already.
        guard let running = member.running, !member.isInTurn else { return }
        // A snapshot can carry the damage of one member to another.
        let checksState = !plan.classes.contains(.badMemory)
        let broken = running.withReplica { replica in
            let term = replica.raftTerm
            return member.watch.look(at: &replica, checksState: checksState, renewals: renewalAges(in: term))
        }
        if let broken { problem("\(member.name): \(broken)") }
        if running.shutdown.isUnderWay, member.holdsWaits {
            problem("\(member.name) is stopping, and still lets requests wait")
        }
    }

    // MARK: What the owners of leases were told

    func noteRequest(_ request: ReplicaRequest, at member: SimulatedMember) {
        guard plan.hasTrueClocks else { return }
        switch request.body {
        case .keepAlive(let keepAlive) where keepAlive.renews: member.leaseRequests[request.id] = now
        case .write(.lease(.grant), _, _): member.leaseRequests[request.id] = now
        default: break
        }
    }

    func noteLeases(in reply: ReplicaReply, of member: SimulatedMember) {
        guard let askedAt = member.leaseRequests.removeValue(forKey: reply.id) else { return }
        var leases: [LeaseID] = []
        if case .leases(let renewals) = reply.result {
            for renewal in renewals { if case .renewed = renewal.status { leases.append(renewal.lease) } }
        } else if case .outcome(let outcome) = reply.result, case .applied = outcome.verdict, !outcome.replayed {
            leases = [LeaseID(outcome.revision.rawValue)]
        }
        for lease in leases { renewedAt[lease] = max(renewedAt[lease] ?? 0, askedAt) }
    }

    /// Each of two clocks may round by a millisecond.
    private func renewalAges(in term: Term) -> [LeaseID: UInt64] {
        term == highestTerm ? renewedAt.mapValues { (now - $0) / 1000 + 2 } : [:]
    }

    // MARK: False alarms

    /// A member halts for good if a peer remembers more of it than it has. Peers say so only after a handshake, so this
    /// asks what would happen if all of them shook hands now.
    func checkNoFalseRollback(after member: SimulatedMember, _ position: ConsensusPosition) {
        let before = exchange(&member.lastPosition, with: position)
        let hasLost = before.map { position.term != $0.term || position.lastIndex < $0.lastIndex } ?? true
        guard hasLost || member.turnsCount.isMultiple(of: 64), member.disk !== endurance?.copy, let id = member.id
        else { return }
        for witness in members where witness !== member {
            guard let witnessID = witness.id, let memory = witness.running?.withReplica({ $0.recollection(of: id) })
            else { continue }
            if memory.promise.matchIndex > member.acknowledged[memory.promise.term] ?? .zero {
                problem("\(witness.name) remembers \(memory.promise) of \(member.name), which never acknowledged that")
            }
            guard let evidence = member.running?.withReplica({ $0.evidence(in: memory, of: witnessID) }) else {
                continue
            }
            problem("\(member.name) would halt if it met \(witness.name), although it has lost nothing: \(evidence)")
        }
    }

    // MARK: Planned stops

    /// A stopping leader waits this long for a successor, and nobody waits longer than the limit for anything.
    static let stopMicroseconds: (idle: UInt64, limit: UInt64) = (1_200_000, 4_700_000)

    /// Checks that a member which began to stop at `since` has a reason to be still there.
    func checkIsGone(_ member: SimulatedMember, process: UInt64, since: UInt64) {
        guard member.process == process, member.isUp, plan.hasTrueClocks, !member.isPaused,
            member.disturbedAt < since
        else { return }
        guard now < since + Self.stopMicroseconds.limit else {
            return problem("\(member.name) has not exited \((now - since) / 1000) ms after it began to stop")
        }
        let hasSlowClient = wire.links.contains { link in
            let isUnfinished = (link.conversation as? HTTPConversation)?.current?.request.isCutShort == true
            let hasUnread = link.channel.unsentBytes + link.withheldBytes > 0
            return link.member === member && (link.stalledUntil > since || isUnfinished || hasUnread)
        }
        guard !hasSlowClient, let idleSince = member.idleSince, idleSince + 200_000 < now else { return }
        problem("\(member.name) has answered everything, but does not exit")
    }
}
