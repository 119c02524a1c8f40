import ConcordBytes
import ConcordChecker
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState

// Drives the tenants. Each runs one request at a time, and retries a write until it is answered.

extension ClusterSimulation {
    /// Marks a tenant's request in `SimulatedMember.waiting`.
    static let tenant = -8
    private static let requestsPerTenant = 40

    func startTenants() {
        tenants.setup = tenants.requests.drawSetup()
        for number in 0...plan.workload.clients {
            tenants.all.append(Tenant(requestsLeft: ClusterSimulation.requestsPerTenant))
            events.schedule(.tenant(number), at: SimulationPlan.tenantStartMicroseconds)
        }
    }

    var tenantsAreDone: Bool { tenants.all.allSatisfy { $0.pending == nil } }

    /// Spreads the requests over the fault phase. Most start on a common beat, so that they race with each other.
    private func wakeTenant(_ number: Int) {
        let beat = max(plan.faultyMicroseconds / UInt64(ClusterSimulation.requestsPerTenant) * 3 / 2, 20_000)
        let isPrompt = tenants.requests.random.chance(percent: number == 0 && !tenants.setup.isEmpty ? 80 : 25)
        let start = isPrompt ? now : (now / beat + 1) * beat
        events.schedule(.tenant(number), at: start + 1 + tenants.requests.random.below(2000))
    }

    func runTenant(_ number: Int) {
        readStream(of: number)
        checkSubscribersWereWoken()
        guard var pending = tenants.all[number].pending ?? beginRequest(of: number) else { return }
        tenants.all[number].pending = pending
        guard let member = drawMember(&tenants.requests.random) else { return wakeTenant(number) }
        lastRequest += 1
        let id = RequestID(lastRequest)
        pending.attempt = (id, member.position, clusterClock(of: member))
        pending.mayBeAnsweredByJob = false
        tenants.all[number].pending = pending
        // A very short timeout leaves the outcome unknown, so that the retry is answered by a replay.
        let isHasty = healing == nil && !pending.body.waitsForChange && tenants.requests.random.chance(percent: 15)
        let timeout: UInt64 = isHasty ? 1 : 700
        traceEvent("tenant \(number) asks \(member.name) as \(pending.principal): \(pending.body)")
        submit(
            member,
            ReplicaRequest(id: id, timeoutMilliseconds: timeout, body: pending.body, principal: pending.principal),
            by: ClusterSimulation.tenant)
    }

    private func beginRequest(of number: Int) -> Tenant.Pending? {
        guard tenants.all[number].requestsLeft > 0, healing?.stage != .served else { return nil }
        tenants.all[number].requestsLeft -= 1
        let (body, principal): (ReplicaRequest.Body, Principal) =
            if number > 0 {
                (tenants.requests.drawRequest(), tenants.requests.drawPrincipal())
            } else if tenants.setup.isEmpty {
                (tenants.requests.write(tenants.requests.drawAdministration()), TenantRequests.administrator)
            } else {
                (tenants.requests.write(tenants.setup.removeFirst()), .local)
            }
        return Tenant.Pending(
            body: body, principal: principal, invoked: seen.nextPosition(), revisionMin: tenants.requests.revision)
    }

    /// From the last time that the member heard from a leader to its own estimate.
    private func clusterClock(of member: SimulatedMember) -> ClosedRange<UInt64> {
        member.running?.withReplica { replica in
            let heard = replica.status.clusterClock
            return heard...max(heard, replica.accessGate.clock)
        } ?? 0...UInt64.max
    }

    func noteClusterClock(of member: SimulatedMember) {
        member.heardClock.hear(member.running?.withReplica { $0.heardClusterClock } ?? 0)
    }

    /// Bounds on the clock by which the member decides in this turn. The lower one does not come from the member.
    private func presentClock(of member: SimulatedMember) -> ClosedRange<UInt64> {
        let least = member.heardClock.estimate(having: member.running?.withReplica { $0.heardClusterClock } ?? 0)
        return least...max(least, clusterClock(of: member).upperBound)
    }

    func noteJobEnd(at member: SimulatedMember) {
        for number in tenants.all.indices where tenants.all[number].pending?.attempt?.member == member.position {
            guard case .read = tenants.all[number].pending?.body else { continue }
            tenants.all[number].pending?.mayBeAnsweredByJob = true
        }
    }

    func loseTenantRequest(_ id: RequestID) {
        guard let number = tenants.all.firstIndex(where: { $0.pending?.attempt?.id == id }) else { return }
        tenants.all[number].pending?.attempt = nil
        wakeTenant(number)
    }

    func handleTenantReply(_ reply: ReplicaReply, by member: SimulatedMember) {
        guard let number = tenants.all.firstIndex(where: { $0.pending?.attempt?.id == reply.id }),
            let pending = tenants.all[number].pending, let sent = pending.attempt?.clock
        else { return }
        traceEvent("\(member.name) answers tenant \(number) at \(reply.revision.rawValue): \(reply.result)")
        let clock = clusterClock(of: member)
        var observation = TenantObservation(
            body: pending.body, principal: pending.principal, answer: .served, revision: reply.revision,
            revisionMin: pending.revisionMin,
            clock: min(sent.lowerBound, clock.lowerBound)...max(sent.upperBound, clock.upperBound))
        // A renewal passes an entry that a job is still applying, and names the revision before it.
        if case .keepAlive = pending.body, case .leases = reply.result, plan.jobThreshold != nil {
            observation.revisionMin = .zero
        }
        switch (reply.result, pending.body) {
        case (.outcome(let outcome), _):
            guard outcome.refusalCode != .featureLevelTooLow else {
                // The level never rises if a member was lost before it reported its own.
                return healing?.stage == .served ? finishRequest(of: number, nil) : loseTenantRequest(reply.id)
            }
            // The model checks this denial where it stands in the log.
            if outcome.isDenied { return finishRequest(of: number, nil) }
            (observation.answer, observation.revision) = (.outcome(outcome), outcome.revision)
        // The leader denies a keep-alive at a revision that the reply does not name.
        case (.failed(.denied), .keepAlive): return finishRequest(of: number, nil)
        case (.failed(.denied), _): observation.answer = .denied
        case (.failed, _): return loseTenantRequest(reply.id)
        case (.answer(let result), _):
            observation.answer = .result(result)
            // A read that a job answers is authorized when it joins the job, and its token may expire before the reply.
            if !pending.mayBeAnsweredByJob { observation.clock = presentClock(of: member) }
            if case .read(_, .local, _) = pending.body { observation.revisionMin = .zero }
        case (.watch(let starts), .watch(let watches)):
            tenants.all[number].stream = Tenant.Stream(
                member: member.position, process: member.process, watch: watches[0], principal: pending.principal,
                revision: starts[0].revision)
        case (.leases, _): observation.clock = 0...UInt64.max
        default: break
        }
        finishRequest(of: number, observation)
    }

    private func finishRequest(of number: Int, _ observation: TenantObservation?) {
        guard let pending = tenants.all[number].pending else { return }
        tenants.all[number].pending = nil
        wakeTenant(number)
        if case .write(.transaction(let transaction), _, _) = pending.body {
            // A denial says nothing about earlier attempts.
            let outcome: Outcome? = if case .outcome(let outcome) = observation?.answer { outcome } else { nil }
            tenants.requests.appends.record(
                transaction, outcome, invoked: pending.invoked, returned: seen.nextPosition())
        }
        guard let observation else { return }
        tenants.observations.append(observation)
        tenants.requests.revision = max(tenants.requests.revision, observation.revision)
        switch (observation.answer, pending.body) {
        case (.outcome(let outcome), .write(let operation, _, _)) where outcome.refusalCode == nil:
            if case .access(let change) = operation { tenants.requests.learn(change) }
            if case .lease(.grant) = operation { tenants.requests.leases.append(LeaseID(outcome.revision.rawValue)) }
        case (.result(.topic(let answer)), .read(.topic(.messages(let read)), _, _)),
            (.result(.topic(let answer)), .poll(.topic(.messages(let read)), _, _, _, _)):
            tenants.requests.offsets[read.topic] = if case .page(let page) = answer { page.next } else { nil }
            if case .compacted = answer { coverage.reached(.subscriberCutOff) }
        default: break
        }
    }

    /// Reads a watch as the server does: it asks the replica for permission before each batch of events.
    private func readStream(of number: Int) {
        guard var stream = tenants.all[number].stream else { return }
        tenants.all[number].stream = nil
        let (member, subject) = (members[stream.member], stream.watch.subject)
        guard member.process == stream.process, let running = member.running else { return }
        var answer = TenantObservation.Answer.denied
        if running.withReplica({ $0.denial(watching: subject, to: stream.principal) }) == nil {
            let read = running.withReplica { $0.events(of: subject, after: stream.revision, limit: 8) }
            guard case .events(let events, let through) = read else { return }
            answer = .events(events, below: subject.watchedKey, after: stream.revision, through: through)
            stream.revision = through
            tenants.all[number].stream = stream
        } else {
            coverage.reached(.watchLostItsRight)
        }
        tenants.observations.append(
            TenantObservation(
                body: .watch([stream.watch]), principal: stream.principal, answer: answer,
                revision: running.withReplica { $0.revision }, clock: presentClock(of: member)))
    }

    // MARK: Checks

    private func checkSubscribersWereWoken() {
        for tenant in tenants.all {
            guard let attempt = tenant.pending?.attempt, case .poll(let query, .topic, _, _, _) = tenant.pending?.body
            else { continue }
            let member = members[attempt.member]
            guard !member.isPaused, !member.isInTurn, let running = member.running else { continue }
            let present = running.withReplica { $0.awaitsChange(attempt.id) ? $0.state.answer(query) : nil }
            guard case .topic(.page(let page)) = present, !page.messages.isEmpty else { continue }
            problem("\(member.name) keeps a subscriber waiting although there are messages: \(page)")
        }
    }

    func checkTenants() {
        switch ListAppendChecker.check(tenants.requests.appends.history) {
        case .valid: break
        case .violation(let violation): return problem(violation.explanation + describe(violation.operations))
        case .unknown(let why): return problem("no verdict on the transactions: \(why)")
        }
        var model = TenantModel()
        forEachCommittedCommand { committed, state in
            guard problems.isEmpty, let violation = model.apply(committed, state) else { return }
            problem("\(violation) (entry \(committed.index.rawValue): \(committed.command) → \(committed.outcome))")
        }
        for mark in model.reached { coverage.reached(mark) }
        for observation in tenants.observations where problems.isEmpty {
            if let violation = model.check(observation) { problem("\(violation): \(observation)") }
        }
    }
}
