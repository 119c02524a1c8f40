import ConcordBytes
import ConcordChecker
import ConcordModel
import ConcordRaft
import ConcordReplica

// Drives the simulated clients: picks a member for each request and handles the response.

extension ClusterSimulation {
    /// Wakes a client, which abandons its request, retries it, or starts its next operation.
    func runClient(_ number: Int) {
        if let wakeAt = clients[number].wakeAt, wakeAt != now { return }
        clients[number].wakeAt = nil
        if let pending = clients[number].pending, pending.request != nil { return abandon(pending, client: number) }
        if clients[number].pending == nil {
            let moment = healing == nil ? max(plan.workload.beginning(at: now), quietUntil) : now
            if moment > now { return wake(number, at: moment + clientRandom[number].below(1000)) }
            guard beginOperation(of: number) else { return }
        }
        request(of: number)
    }

    private func beginOperation(of number: Int) -> Bool {
        if healing?.stage == .served {
            let round = clients[number].finalRounds
            clients[number].finalRounds += 1
            // At the end, client 0 reads every key once more.
            if round >= ClusterSimulation.finalRoundsMax {
                let key = round - ClusterSimulation.finalRoundsMax
                guard number == 0, key < plan.workload.keys.count else { return false }
                clients[number].beginFinalRead(at: plan.workload.keys[key], now: now, seen: &seen)
                return true
            }
        }
        let policy: SimulatedClient.RequestPolicy = healing != nil ? .served : mayLeaveOpen ? .free : .careful
        clients[number].begin(
            plan.workload, now: now, policy: policy, seen: &seen, random: &clientRandom[number])
        return true
    }

    /// Whether the history can take another unknown outcome.
    private var mayLeaveOpen: Bool { seen.unknownOutcomes < plan.workload.unknownMax }
    private var attemptsMax: Int { mayLeaveOpen ? plan.workload.attemptsMax : ClientWorkload.patientAttempts }

    static let finalRoundsMax = 8

    func wake(_ number: Int, at time: UInt64) {
        clients[number].wakeAt = time
        events.schedule(.client(number), at: time)
    }

    /// Sends the client's pending operation to a member, as a first attempt, a retry or a request for the next page.
    private func request(of number: Int) {
        guard var pending = clients[number].pending else { return }
        guard let member = chooseMember(number) else { return wake(number, at: now + 10_000) }
        lastRequest += 1
        let request = RequestID(lastRequest)
        pending.attempts += 1
        pending.request = request
        pending.requestedAt = now
        pending.wasKnown = clients[number].isKnown(pending)
        clients[number].pending = pending
        if let abandonAt = pending.abandonAt, healing == nil { wake(number, at: max(abandonAt, now + 1)) }
        let body = clients[number].body(of: pending)
        traceEvent("client \(number) asks \(member.name): \(body)")
        submit(
            member, ReplicaRequest(id: request, timeoutMilliseconds: timeout(of: pending, number), body: body),
            by: number
        )
        maybeRequestBackup(member)
    }

    private func timeout(of pending: SimulatedClient.PendingOperation, _ number: Int) -> UInt64 {
        switch healing?.stage {
        case nil: pending.timeoutMilliseconds
        // A short timeout lets even a single client try every member several times.
        case .quorumHealed, .offered, .restCutOff, .failedTransfer, .targetHealed, .moved, .offeredMeanwhile: 150
        case .served, .strandedStopped, .over: max(pending.timeoutMilliseconds, 3000)
        }
    }

    /// Picks the member for a client's request. After healing, clients rotate through the healed quorum.
    private func chooseMember(_ number: Int) -> SimulatedMember? {
        let running = usableMembers
        guard !running.isEmpty else { return nil }
        if healing != nil {
            clients[number].turns += 1
            return running[(number + clients[number].turns) % running.count]
        }
        let home = members[number % members.count]
        if home.isUp, clientRandom[number].chance(percent: plan.workload.homePercent) { return home }
        return running[Int(clientRandom[number].below(UInt64(running.count)))]
    }

    /// Disconnects the client in the middle of its request.
    private func abandon(_ pending: SimulatedClient.PendingOperation, client number: Int) {
        guard let request = pending.request,
            let member = members.first(where: { $0.waiting[request] == number })
        else { return }
        member.waiting[request] = nil
        step(member, .abandon(request))
        seen.tally(pending.kind, .abandoned)
        _ = clients[number].completeWithoutOutcome(happened: true, attemptsMax: 0)
        finish(number, .givenUp)
    }

    func deliver(_ reply: ReplicaReply, from member: SimulatedMember) {
        guard member.answered.insert(reply.id).inserted else {
            return problem("\(member.name) answers request \(reply.id.rawValue) twice")
        }
        checkNotDiverged(in: reply, of: member)
        checkDeadline(of: reply.id, at: member)
        if case .failed(.noSpace) = reply.result { checkRefusalForSpace(by: member) }
        if case .failed(.overloaded) = reply.result { checkOverload(of: member) }
        checkMetadata(of: reply, from: member)
        member.deadlines[reply.id] = nil
        guard let number = member.waiting.removeValue(forKey: reply.id) else { return }
        switch number {
        case ClusterSimulation.memberChanger: return handleMembershipReply(reply, at: member)
        case ClusterSimulation.burst: return handleBurstReply(reply, by: member)
        case ClusterSimulation.transfer: return handleTransferReply(reply, by: member)
        case ClusterSimulation.backup: return handleBackupReply(reply, by: member)
        case ClusterSimulation.lister: return handleListing(reply, by: member)
        case ClusterSimulation.registrant: return handleRegistrantReply(reply)
        default: break
        }
        guard let pending = clients[number].pending,
            pending.request == reply.id
        else { return }
        mixIntoEventHash(reply.id.rawValue)
        traceEvent("\(member.name) answers client \(number): \(reply.result) at \(reply.revision.rawValue)")
        if case .failed(let failure) = reply.result, let mustServeSince, pending.requestedAt >= mustServeSince {
            unserved.append(
                (member.position, "\(pending.kind) at \(member.name) of a healed cluster ended in \(failure)"))
            if !plan.classes.contains(.membership) { problem(unserved[unserved.count - 1].what) }
        }
        if case .outcome(let outcome) = reply.result {
            healing?.writes += 1
            if outcome.replayed { coverage.count(.replays) }
        }
        clients[number].wakeAt = nil
        clients[number].pending?.request = nil
        let completion = clients[number].completion(
            of: reply, from: .init(member: member.position, boot: member.boot),
            attemptsMax: attemptsMax, &seen, &clientRandom[number])
        finish(number, completion)
    }

    func checkDeadlines() {
        for member in members where member.isUp {
            for request in member.waiting.keys.sorted(by: { $0.rawValue < $1.rawValue }) {
                checkDeadline(of: request, at: member)
            }
        }
    }

    /// Checks that a request is answered, if only with a timeout, by its deadline on the member's clock.
    private func checkDeadline(of request: RequestID, at member: SimulatedMember) {
        guard member.waiting[request] != nil, let deadline = member.deadlines[request], !member.isPaused,
            now > member.disturbedAt + 1_000_000
        else { return }
        let clock = member.clock.milliseconds(now)
        if clock > deadline + 200 {
            problem("\(member.name) has not answered request \(request.rawValue), due \(clock - deadline) ms ago")
        }
    }

    /// Submits a request to the member and records who waits for the answer.
    func submit(_ member: SimulatedMember, _ request: ReplicaRequest, by asker: Int) {
        var request = request
        if api != nil { request.principal = .local }
        if case .write(let operation, _, _) = request.body { seen.asked.add(operation) }
        member.waiting[request.id] = asker
        step(member, .request(request))
    }

    func handleConnectionLoss(of number: Int, _ request: RequestID) {
        guard number >= 0, let pending = clients[number].pending, pending.request == request else {
            return
        }
        seen.tally(pending.kind, .broken)
        clients[number].wakeAt = nil
        finish(number, clients[number].completeWithoutOutcome(happened: true, attemptsMax: attemptsMax))
    }

    private func finish(_ number: Int, _ completion: SimulatedClient.Completion) {
        guard let pending = clients[number].pending else { return }
        clients[number].pending?.request = nil
        switch completion {
        case .tryAgain:
            coverage.count(.retries)
            return wake(number, at: now + 1000 + clientRandom[number].below(50_000))
        case .nextPage: return request(of: number)
        case .problem(let text):
            return problem("client \(number), \(pending.action) with \(pending.retry): \(text)")
        case .answered, .checked, .nothing: break
        case .givenUp: if pending.mayHaveHappened { coverage.count(.unknownOutcomes) }
        }
        clients[number].end(pending, completion, now: now, &seen, &clientRandom[number])
        wake(number, at: now + 1 + pause(number))
    }

    private func pause(_ number: Int) -> UInt64 {
        let longest = 2 * plan.workload.thinkMicroseconds
        // Until the healed quorum must serve every request, a few requests per client are enough.
        guard healing == nil else {
            return clientRandom[number].below(healing?.stage == .served ? min(longest, 60_000) : 500_000)
        }
        operationsEnded += 1
        let isOver = operationsEnded >= plan.workload.operationsMax
        return clientRandom[number].below(longest) + (isOver ? 1_000_000 : 0)
    }

    // MARK: End of the run

    /// Drops all client connections, so that waiting clients move to other members.
    func breakAllConnectionsOfClients() {
        for member in members {
            let waiting = member.waiting.sorted { $0.key.rawValue < $1.key.rawValue }
            member.waiting = [:]
            for (request, client) in waiting { handleConnectionLoss(of: client, request) }
        }
        for number in clients.indices where clients[number].pending == nil { wake(number, at: now + 1000) }
    }

    var clientsAreDone: Bool {
        clients.allSatisfy { client in
            let looks = client.number == 0 ? plan.workload.keys.count : 0
            return client.pending == nil && client.finalRounds > ClusterSimulation.finalRoundsMax + looks
        }
    }
}
