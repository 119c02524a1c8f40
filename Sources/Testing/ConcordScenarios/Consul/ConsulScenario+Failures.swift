import ConcordBytes
import ConcordConsul
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordSimulator

// Requests that the replica fails or leaves unanswered, and the ways in which a member stops serving.

extension ConsulScenario {
    private static let unknown = Answer(500, phrase: "may or may not take effect")

    /// Unavailability is never 503, with which Vault would give up its lock.
    private static let failures: [(failure: RequestFailure, answer: Answer)] = [
        (.outcomeUnknown, unknown), (.timeout, Answer(500, phrase: "nothing happened: the request timed out")),
        (.noLeader(retryAfterMilliseconds: 1), .noLeader), (.recovering, .noLeader), (.diverged, .noLeader),
        (.overloaded, .overloaded), (.noSpace, Answer(500, phrase: "nothing happened: the disks")),
        (.readOnly, Answer(500, phrase: "takes no writes")),
    ]

    func failRequest() throws {
        caller = .admin
        try dropWaiters()
        cluster.holdsRequests = true
        switch random.below(4) {
        case 0: try outlastBarrier()
        case 1: try outlastQueue()
        default: try fail(try hold(Request("PUT kv/", "a")))
        }
        cluster.holdsRequests = false
        try cluster.settle()
        try checkSurroundings()
    }

    private func hold(_ request: Request) throws -> Link {
        let link = try send(request)
        try expectSilence(on: link)
        return link
    }

    /// The audit log gets the write even if its client has left.
    private func fail(_ link: Link) throws {
        let ((failure, answer), leaves) = (random.draw(from: ConsulScenario.failures), chance(20))
        if leaves { try disconnect(link) }
        cluster.replies = exchange(&cluster.heldRequests, with: []).map {
            ReplicaReply(
                id: $0.id, result: .failed(failure), revision: cluster.status.revision, epoch: cluster.status.epoch)
        }
        try cluster.settle()
        audit(link, failure == .outcomeUnknown ? "unknown" : "failed", details: ["set a"])
        if !leaves { try expect(answer, on: link) }
    }

    /// A read waits 7 s for its barrier. A stale one goes on after a second, and the member's own view needs none.
    private func outlastBarrier() throws {
        let query = query(ofKey: "a")
        let line = pick(
            "GET kv/a", "GET agent/services", "GET session/list", "PUT txn?stale", "PUT agent/check/pass/c1")
        let (strict, stale) = (try hold(Request(line, body: "[]")), try hold(Request("GET kv/a?stale")))
        try describeCluster(passesBarriers: false)
        try advance(by: 950)
        try expectSilence(on: stale)
        try advance(by: 50)
        try expect(answer(query, for: caller), on: stale)
        try advance(by: 5950)
        try expectSilence(on: strict)
        try advance(by: 50)
        try expect(.noLeader, on: strict)
    }

    /// A write waits a second for admission.
    private func outlastQueue() throws {
        gateway.limits.admittedRequestsMax = 1
        let (admitted, queued) = (try hold(Request("PUT kv/", "a")), try hold(Request("DELETE kv/", "b")))
        try advance(by: 950)
        try expectSilence(on: queued)
        audit(queued, "failed", details: ["delete b"])
        try countingRefusal("queue") { try advance(by: 100) }
        try expect(.overloaded, on: queued)
        gateway.limits = OverloadLimits()
        try fail(admitted)
    }

    // MARK: The end

    func end() throws {
        caller = .admin
        try checkMetrics()
        try checkImage()
        try meetLargeLimit()
        if settings.inlineBytes < 1000 { try outdateJob() }
        if chance(30) { try refuseEarly() }
        if chance(30) { try endWaitsTogether() }
        if chance(50) { try moveMember() }
        if fillsCache || settings.scanStride < 10 && chance(20) { try scanBursts() }
        if fillsCache { try fillCache() }
        if chance(40) { try loseHistory() }
        try change("a")
        switch random.below(4) {
        case _ where fillsCache: try diverge()
        case 0 where cluster.membersCount > 1, 1 where cluster.membersCount > 1: try loseLeader()
        case 0: try diverge()
        default: try stop()
        }
        try dropWaiters()
        for link in cluster.links { try disconnect(link) }
        try wake()
        try checkSurroundings()
        try checkMetrics()
        try require(
            gateway.buffered.requests == 0 && gateway.buffered.responses == 0 && !gateway.isBusy
                && cluster.port.frontEnds.allSatisfy { $0.isIdle && $0.nextDeadline == .max },
            "the member is not idle without clients, and holds \(gateway.buffered)")
    }

    /// The member is idle after a read whose key changed while the worker rendered its reply.
    private func outdateJob() throws {
        try change("b", bytes: 900)
        try wake()
        try require(cluster.port.frontEnds.allSatisfy(\.isIdle), "the member is not idle without calls")
        let old = answer(query(ofKey: "b"), for: caller)
        cluster.holdsJobs = true
        let link = try hold(query(ofKey: "b").request)
        try change("b")
        try read(query(ofKey: "y"))
        cluster.holdsJobs = false
        try cluster.settle()
        try expect(old, on: link)
        try wake()
        try require(cluster.port.frontEnds.allSatisfy(\.isIdle), "the member keeps a call that it has answered")
    }

    /// After 3 s without a leader, reads fail unless they are stale.
    private func loseLeader() throws {
        try dropWaiters()
        try endDelays()
        var stale = query(ofKey: "a")
        stale.request.query.append("stale")
        for query in [query(ofKey: "a"), stale] { try block(query) }
        cluster.isCutOff = true
        for _ in 0..<30 where gateway.member.hasLeader { try cluster.tick() }
        try advance(by: 2999)
        let strict = waiters.removeFirst().link
        try advance(by: 1)
        try expect(.noLeader, on: strict)
        try call(stale.request) { _ in stale.render(model).at(index(of: stale), leaderless: 3000) }
        try call(Request(pick("GET kv/a", "GET catalog/nodes", "GET agent/checks"))) { _ in .noLeader }
        try call(Request("GET status/leader")) { _ in Answer("") }
    }

    private func diverge() throws {
        try dropWaiters()
        try change("b", bytes: 900)
        try block(query(ofKey: "a"))
        // A reply that the worker has begun is not sent either.
        cluster.holdsJobs = true
        let held = try (0..<(settings.inlineBytes < 1000 ? 2 : 0)).map { _ in try hold(query(ofKey: "b").request) }
        cluster.isDiverged = true
        try wake()
        cluster.holdsJobs = false
        try cluster.settle()
        for link in held { try expect(.noLeader, on: link) }
        for waiter in exchange(&waiters, with: []) { try expect(.noLeader, on: waiter.link) }
        for line in ["GET kv/a", "GET kv/a?stale", "GET status/peers"] { try call(Request(line)) { _ in .noLeader } }
    }

    /// Blocked queries are answered at once, and a write keeps its chance until the end.
    private func stop() throws {
        try block(query(ofKey: "a"))
        cluster.holdsRequests = true
        let pending = try hold(Request("PUT kv/", "a"))
        records.isStopping = true
        gateway.stop(.draining)
        try wake()
        try checkSurroundings()
        try expectSilence(on: pending)
        gateway.stop(.ended)
        try wake()
        audit(pending, "unknown", details: ["set a"])
    }
}
