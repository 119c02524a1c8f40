import ConcordBytes
import ConcordGateway
import ConcordRaft
import ConcordReplica
import ConcordScripted

// A member's turns. The first input begins one, and the inputs of up to 200 µs share it, as in the server's loop.

/// Carries out the effects of one member's turns.
final class SimulatedLoop: MemberOwner {
    private unowned let simulation: ClusterSimulation
    private unowned let member: SimulatedMember
    private(set) var halt: HaltReason?

    init(_ simulation: ClusterSimulation, _ member: SimulatedMember) {
        self.simulation = simulation
        self.member = member
    }

    func intercept(_ requests: inout [ReplicaRequest]) {
        simulation.lastRequest += UInt64(requests.count)
        // A call whose barriers keep failing waits in its front end, which asks for one after the other.
        if !requests.isEmpty { member.idleSince = nil }
        for request in requests { simulation.noteRequest(request, at: member) }
    }

    func perform(_ effects: inout ReplicaEffects) {
        halt = effects.halt
        simulation.perform(effects, of: member)
    }

    func observeStatus() { simulation.noteProgress(of: member) }
    func flushPorts() { member.ingress?.port.flush() }
}

extension ClusterSimulation {
    /// Returns the random extra latency of a healthy operation, in microseconds.
    func jitter(of member: SimulatedMember, below bound: UInt64) -> UInt64 {
        let drawn = member.random.below(bound)
        return plan.hasFixedLatency ? bound / 2 : drawn
    }

    func step(_ member: SimulatedMember, _ input: ReplicaInput) {
        guard member.isUp else { return }
        guard !member.isPaused else { return member.unreadInputs.append(input) }
        if case .request(let request) = input {
            member.deadlines[request.id] = member.clock.milliseconds(now) + request.timeoutMilliseconds
            noteRequest(request, at: member)
        }
        openTurn(of: member)
        member.running?.step(input)
    }

    /// Makes sure that a turn is under way, and that it will end.
    func openTurn(of member: SimulatedMember) {
        guard member.isUp, !member.isInTurn else { return }
        beginTurn(of: member)
        let end = now + jitter(of: member, below: 200)
        events.schedule(.endTurn(member, process: member.process, number: member.turnsCount), at: end)
    }

    private func beginTurn(of member: SimulatedMember) {
        precondition(!member.isPaused, "a paused process read its clock, which would hide the stall from it")
        member.turnsCount += 1
        member.turnMilliseconds = member.clock.milliseconds(now)
        member.running?.beginTurn(now: member.turnMilliseconds, wallMilliseconds: member.clock.wallMilliseconds(now))
        member.ingress?.port.runWaiting()
    }

    /// Ends the turn that is under way, or else runs one without input.
    func endTurn(of member: SimulatedMember) {
        guard let running = member.running, let loop = member.loop else { return }
        if !member.isInTurn { beginTurn(of: member) }
        reportBacklogs(to: member)
        noteStopping(member)
        var intake = Member.Intake()
        intake.endedAt = member.clock.milliseconds(now)
        running.endTurn(loop, after: intake)
        endIngressTurn(of: member)
        endurance?.endedTurn(of: member.position)
        for violation in invariants.violations { problem(violation) }
        if let halt = loop.halt { return handleHalt(member, halt) }
        checkInvariants(of: member)
        guard !running.shutdown.hasEnded else { return finishShutdown(of: member) }
        if running.shutdown.isUnderWay {
            member.idleSince = running.gateway.member.status.waitingRequests > 0 ? nil : member.idleSince ?? now
        }
        scheduleTick(of: member)
    }

    fileprivate func perform(_ effects: ReplicaEffects, of member: SimulatedMember) {
        guard let id = member.id else { return }
        if let targets = effects.targets { retarget(member, targets) }
        if !effects.logWrites.isEmpty {
            member.noteWrites(effects.logWrites, milliseconds: member.clock.milliseconds(now))
            invariants.recordPendingWrites(effects.logWrites, by: member.position)
            checkClusterClock(in: effects.logWrites, of: member)
            if !invariants.configurations.unchecked.isEmpty { appendedConfiguration(member) }
        }
        effects.forEachLogJob { member.logJobs.append($0) }
        beginDiskWork(of: member)
        startJobs(effects, of: member)
        if plan.hasHealthChecks { startProbes(effects, of: member) }
        if case .removed = effects.halt, invariants.hasLed(member.position, effects.notices) {
            coverage.reached(.leaderRemoved)
        }
        for notice in effects.notices { observe(notice, of: member) }
        for (peer, message) in effects.messages { send(message, from: member, id, to: peer) }
        if let position = member.running?.withReplica({ $0.consensusPosition }) {
            checkState(of: member, position)
            checkNoFalseRollback(after: member, position)
            takeSnapshotEffects(effects, of: member)
            checkTransfer(of: member, position)
        }
        for reply in effects.replies { deliver(reply, from: member) }
    }

    /// A turn since this tick was scheduled has usually put the deadline off, and a server would then sleep on.
    func tickIfDue(_ member: SimulatedMember) {
        let deadline = min(member.running?.nextDeadline ?? .max, member.ingress?.port.nextDeadline ?? .max)
        if deadline <= member.clock.milliseconds(now) { endTurn(of: member) } else { scheduleTick(of: member) }
    }

    private func scheduleTick(of member: SimulatedMember) {
        guard let running = member.running else { return }
        let deadline = min(running.nextDeadline, member.ingress?.port.nextDeadline ?? .max)
        guard deadline < UInt64.max else { return }
        let at = max(now + 1, member.clock.time(ofMilliseconds: deadline))
        if let scheduled = member.tickAt, scheduled <= at { return }
        member.tickAt = at
        events.schedule(.tick(member, process: member.process), at: at)
    }

    /// Reschedules the member's tick after its clock jumped or changed rate.
    func rescheduleTick(of member: SimulatedMember) {
        member.tickAt = nil
        scheduleTick(of: member)
    }
}
