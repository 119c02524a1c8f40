internal import ConcordAPI
internal import ConcordAgentCore
internal import ConcordBytes
internal import ConcordGateway
internal import ConcordHTTP
internal import ConcordLinux

/// Gets each request of a caller its answer: from the agent itself, as a lookup, or from a member.
final class CallerRequests {
    let agent: Agent
    let lookups: Lookups
    let uploads: Uploads
    let events: AgentEvents
    let link: ClusterLink
    let ports: CallerPorts
    let passage: ConsulPassage
    var metrics = AgentMetrics()
    private let sharedWaits: SharedWaits
    private let waitsMax: Int
    private(set) var waitsCount = 0
    private var lentToken: String?

    init(of agent: Agent, _ link: ClusterLink, _ ports: CallerPorts, _ events: AgentEvents) {
        self.agent = agent
        self.link = link
        self.ports = ports
        self.events = events
        lookups = Lookups(link, staleMilliseconds: agent.configuration.staleMilliseconds, events)
        sharedWaits = SharedWaits(events)
        uploads = Uploads(events)
        passage = ConsulPassage(tls: agent.consulTLS, link, agent.loop, events)
        waitsMax = AgentLimits.waitsMax(among: ports.connectionsMax)
    }

    /// Returns the token of anonymous callers. Answers are repeated only to the token that got them, whichever its secret.
    func anonymousToken() -> String? {
        let former = exchange(&lentToken, with: agent.anonymousToken)
        if former != lentToken, !TokenText.haveSameID(former, lentToken) { lookups.forget() }
        return lentToken
    }

    func serve(
        _ request: HTTPRequest, isConsul: Bool, on connection: CallerConnection,
        then respond: @escaping (MemberAnswer) -> Void
    ) {
        let passed = PassedRequest(request, isConsul: isConsul)
        if let problem = agent.refusal(of: request, passed) { return respond(.whole(passed.response(to: problem))) }
        if !isConsul, request.path.equals("/livez") || request.path.equals("/readyz") {
            return respond(.whole(health(passed, needsLease: request.path.equals("/readyz"))))
        }
        if !isConsul, request.path.equals("/metrics") { return respond(.whole(metrics.response(of: self))) }
        let (mayWait, guardsLock, began) = (passed.mayWait, passed.guardsLock, events.now)
        guard !mayWait || waitsCount < waitsMax else { return respond(.whole(passed.response(to: .tooManyWaits))) }
        var onward = passed.onward(anonymousToken: anonymousToken())
        onward.add("Concord-Machine", agent.loop.standing.header.text)
        let isWanted = { [self] in
            (!guardsLock || agent.loop.isAttached)
                && (connection.isThere || events.now < began + AgentLimits.lookupMilliseconds)
        }
        if mayWait {
            waitsCount += 1
            connection.onRequestEnd = { [self] in waitsCount -= 1 }
        }
        let finish: MemberAnswer.Finish = { [self, onward, isRead = onward.isRead] result in
            switch result {
            case .success(let answer) where isConsul && answer.status == Passage.status:
                divert(
                    answer, passed, onward, until: events.now + AgentLimits.passageMilliseconds, while: isWanted,
                    then: respond)
            case .success(let answer): respond(answer)
            case .failure(let failure):
                var problem = isRead ? Problem.noMember(failure) : .unknownOutcome(failure)
                if case .unsent = failure { problem = .noMember(failure) }
                if guardsLock, !agent.loop.isAttached { problem = .detached(agent) }
                respond(.whole(passed.response(to: problem)))
            }
        }
        guard let wait = passed.sharedWait, isWanted() else {
            return ask(passed, onward, wait: passed.wait, while: isWanted, then: finish)
        }
        // The onward request has the caller's token and every other header, so only equal callers meet.
        let key = passed.cacheKey + onward.target + [0x0A] + onward.headers
        sharedWaits.join(key, milliseconds: wait, while: isWanted, then: finish) {
            [self, onward] left, isWanted, finish in
            ask(passed, left == wait ? onward : onward.waiting(for: left), wait: left, while: isWanted, then: finish)
        }
    }

    /// Follows a member's word that a move has the keys elsewhere, or is about to switch them.
    private func divert(
        _ answer: MemberAnswer, _ passed: PassedRequest, _ onward: MemberRequest, until deadline: UInt64,
        while isWanted: @escaping () -> Bool, then respond: @escaping (MemberAnswer) -> Void
    ) {
        let fail = { (problem: Problem) in respond(.whole(passed.response(to: problem))) }
        answer.readWhole { [self] result in
            guard let order = (try? result.get()).flatMap(PassageOrder.init), events.now < deadline else {
                return fail(.switching)
            }
            passage.follow(order, with: onward, while: isWanted) { [self] outcome in
                if case .answered(let response) = outcome { return respond(.whole(response)) }
                if case .failed(let problem) = outcome { return fail(problem) }
                let next = order.passage == .pass ? events.now + AgentLimits.passageMilliseconds : deadline
                ask(passed, onward, wait: passed.wait, while: isWanted) { [self] result in
                    switch result {
                    case .success(let answer) where answer.status == Passage.status:
                        divert(answer, passed, onward, until: next, while: isWanted, then: respond)
                    case .success(let answer): respond(answer)
                    case .failure(let failure): fail(onward.isRead ? .noMember(failure) : .unknownOutcome(failure))
                    }
                }
            }
        }
    }

    private func health(_ passed: PassedRequest, needsLease: Bool) -> ServiceResponse {
        let standing = agent.loop.standing
        guard !needsLease || agent.isReady else { return passed.response(to: .detached(agent)) }
        let address = standing.datacenter == nil ? "unknown" : standing.header.address
        return ServiceResponse(
            status: 200, headers: Array("Concord-Address: \(address)\r\n".utf8), body: Array("ok\n".utf8))
    }

    private func ask(
        _ passed: PassedRequest, _ onward: MemberRequest, wait: UInt64?, while isWanted: @escaping () -> Bool,
        then finish: @escaping MemberAnswer.Finish
    ) {
        if passed.isLookup {
            lookups.answer(onward, key: passed.cacheKey, wait: wait, while: isWanted) { [agent] result in
                finish(result.map { .whole($1 ? passed.corrected($0, by: agent.loop.standing) : $0) })
            }
        } else if let delivery = ReportDelivery(passed) {
            deliver(delivery, after: nil, passed, onward, while: isWanted, then: finish)
        } else if passed.concernsAgent {
            link.call(onward, passed.terms, use: .brief, while: isWanted) { [self] result in
                guard case .success(let response) = result else { return finish(result.map(MemberAnswer.whole)) }
                complete(passed, response) { finish(.success(.whole($0))) }
            }
        } else {
            link.send(onward, passed.terms, use: passed.mayWait ? .waiting : .brief, while: isWanted, then: finish)
        }
    }

    private func deliver(
        _ delivery: ReportDelivery, after result: AgentCall.Answer?, _ passed: PassedRequest, _ onward: MemberRequest,
        while isWanted: @escaping () -> Bool, then finish: @escaping MemberAnswer.Finish
    ) {
        switch lookups.step(of: delivery, after: result, agent.loop.standing) {
        case .ask:
            link.call(onward, passed.terms, use: .brief, while: isWanted) { [self] in
                deliver(delivery, after: $0, passed, onward, while: isWanted, then: finish)
            }
        case .end(let answer, let input):
            if let input { agent.loop.post(input) }
            finish(answer.map(MemberAnswer.whole))
        }
    }

    /// Does the agent's part of a request that a member has answered.
    private func complete(
        _ passed: PassedRequest, _ response: ServiceResponse, then respond: @escaping (ServiceResponse) -> Void
    ) {
        guard response.status < 300 else {
            if passed.isRegistration { agent.loop.write(.registrationRefused(response.complaint)) }
            return respond(response)
        }
        guard passed.isReload else {
            agent.loop.post(passed.input(on: agent.loop.standing.header))
            return respond(response)
        }
        agent.reload(beside: events) { faults in
            guard !faults.isEmpty else { return respond(response) }
            respond(passed.response(to: Problem(.invalidRequest, "not reloaded: " + faults.joined(separator: "; "))))
        }
    }
}

extension Problem {
    fileprivate static var tooManyWaits: Problem {
        Problem(.overloaded, "nothing happened: too many requests wait at this agent", retryAfterMilliseconds: 1000)
    }

    fileprivate static var switching: Problem {
        Problem(.noLeader, "nothing happened: a move has closed the keys, and has not finished; see 'concord doctor'")
    }

    fileprivate static func detached(_ agent: Agent) -> Problem { Problem(.noLeader, agent.loop.standing.whyDetached) }

    fileprivate static func noMember(_ failure: LinkFailure) -> Problem {
        Problem(
            .noLeader, "nothing happened: the agent reaches no member: \(failure.reason)", retryAfterMilliseconds: 500)
    }

    fileprivate static func unknownOutcome(_ failure: LinkFailure) -> Problem {
        Problem(
            .timeout, "the write may or may not take effect: \(failure.reason)", status: 504, outcomeUnknown: true)
    }
}
