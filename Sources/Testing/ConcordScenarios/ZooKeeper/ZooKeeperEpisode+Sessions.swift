import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import ConcordZooKeeper

// The start, the renewal and the end of sessions, and requests that the replica fails.

extension ZooKeeperEpisode {
    private static let unknownOutcome = "a write has timed out, or its session has ended or moved"

    func greetBadly() throws {
        let (tooLarge, tooShort) = ("a packet is too large, or not ZooKeeper's protocol", "a packet is too short")
        let (padded, late) = (accept(), accept())
        greet(on: padded, zxid: revision, bytes: 1024)
        expectNewSession(on: padded)
        // A request may follow the greeting at once.
        ping(on: padded)
        try withoutLogging {
            for (bytes, reason) in [(Jute.int(1025), tooLarge), (Jute.text("short"), tooShort)] {
                let link = accept()
                link.unsent += bytes
                expectDrop(of: link, because: reason)
            }
            let (ahead, plain) = (accept(), accept())
            greet(on: ahead, zxid: revision + 1)
            expectDrop(of: ahead, because: "the client has seen a zxid beyond this cluster's revision; restart it")
            plain.channel.lacksTLS = true
            greet(on: plain)
            expectDrop(of: plain, because: "this port requires TLS")
            let (limit, label) = random.draw(from: [(OverloadReason.connections, "connections"), (.address, "address")])
            expectDrop(of: accept(excess: limit), because: "there are too many connections")
            counts.refusals[label] = 1
        }
        try advance(by: 10_000)
        try checkMetrics()
        late.mustBeClosed = true
        try advance(by: 100)
        try set(.valueBytesMax, 100)
        send(.ping, Jute.repeated([0], 92 + 256 << 10), on: padded)
        expect(.ping, on: padded)
        send(.reconfig, on: padded)
        expect(.reconfig, .reconfigDisabled, on: padded)
        try check()
        if fork(30) {
            send(.other, on: padded)
            expect(.other, .unimplemented, zxid: -1, on: padded)
            return expectDrop(of: padded, because: "a request has an unknown type")
        }
        let (bytes, reason) = fork(among: [
            (Jute.int(101 + 256 << 10), tooLarge), (Jute.text("seven.."), tooShort),
        ])
        padded.unsent += bytes
        expectDrop(of: padded, because: reason)
    }

    /// A session keeps its first timeout, and serves only its latest connection.
    func resumeSession() throws {
        let (low, high) = (Int(settings.sessionMilliseconds.lowerBound), Int(settings.sessionMilliseconds.upperBound))
        let (wanted, floor) = (fork(among: [-1, low - 1, low + 1, high - 1, high + 1]), chance(25) ? 7000 : 1000)
        try set(.leaseTTLMillisecondsMin, UInt64(floor))
        let (first, timeout) = (accept(), max(min(max(wanted, low), high), floor))
        greet(on: first, timeout: wanted)
        expectNewSession(on: first, timeout: timeout)
        write(Write(.create2, "/e", mode: 1), on: first)
        try withoutLogging {
            first.session.password[15] ^= 1
            try failToResume(first)
            first.session.password[15] ^= 1
        }
        let second = try resume(first)
        if chance(50) { send(.ping, on: first) }
        first.mustBeClosed = true
        try hold(expecting: [])
        cluster.holdsRequests = false
        try advance(by: 100)
        ping(on: second)
        try check()
        try advance(by: timeout)
        try check()
        second.mustBeClosed = true
        try advance(by: 100)
        let third = try resume(second)
        read(.exists, "/e", on: third)
        if fork(30) {
            try administer(.lease(.evict(LeaseID(UInt64(third.session.id)))))
            send(.ping, on: third)
        } else {
            closeSession(on: third)
        }
        third.mustBeClosed = true
        try withoutLogging { try failToResume(third) }
    }

    func closeSession(on link: Link) {
        send(.closeSession, on: link)
        revision += 1
        audit("closeSession", "", "ok", at: revision, on: link)
        expect(.closeSession, on: link)
        link.mustBeClosed = true
    }

    func resume(_ old: Link, on accepted: Link? = nil) throws -> Link {
        let link = accepted ?? accept()
        greet(on: link, resuming: old, zxid: chance(50) ? revision : 1 << 40)
        expectSession(old.session, on: link)
        try check()
        return link
    }

    func failToResume(_ old: Link, on accepted: Link? = nil) throws {
        let link = accepted ?? accept()
        greet(on: link, resuming: old)
        expectSession((0, Jute.repeated([0], 16), 0), on: link)
        link.mustBeClosed = true
        try check()
    }

    /// A session of 30 s is renewed every 3 s while its client is heard, and a renewal covers replies for 10 s.
    func renewSession() throws {
        let (link, other, _, leaver) = (try connect(), try connect(), try connect(), try connect())
        let renewed = answer(.renewed(ttlMilliseconds: 30_000, changeRevision: .zero), to: link)
        func wait(_ milliseconds: Int, pings: Bool = false, expecting held: [String]) throws {
            try advance(by: milliseconds)
            if pings { ping(on: link) }
            try hold(expecting: held)
            try check()
        }
        // A session that has been closed gets no last renewal.
        send(.closeSession, on: leaver)
        try hold(expecting: ["session"])
        answerHeld(with: outcome(.applied([OperationResult(status: .leaseEnded, key: .root, node: nil)])))
        audit("closeSession", "", "ok", at: revision, on: leaver)
        expect(.closeSession, on: leaver)
        leaver.mustBeClosed = true
        try hold(expecting: [])
        ping(on: other)
        try check()
        try wait(2900, pings: true, expecting: [])
        try wait(100, expecting: ["renew 2"])
        answerHeld(with: .failed(.timeout))
        try hold(expecting: [])
        try wait(100, expecting: ["renew 2"])
        try release()
        try hold(expecting: [])
        try wait(3000, expecting: [])
        try wait(0, pings: true, expecting: ["renew 1"])
        try wait(6900, pings: true, expecting: ["renew 1"])
        if fork(25) {
            // The last packets of a connection count too.
            disconnect(link)
            answerHeld(with: renewed)
            return try hold(expecting: ["renew 1"])
        }
        try advance(by: 100)
        send(.ping, on: link)
        try check()
        answerHeld(with: .failed(.timeout))
        try hold(expecting: [])
        try wait(100, expecting: ["renew 1"])
        switch fork(among: Array(0..<4)) {
        case 0:
            answerHeld(with: answer(chance(50) ? .expired : .notFound, to: link))
            link.mustBeClosed = true
        case 1:
            answerHeld(with: .failed(.denied(.unauthenticated)))
            expectDrop(of: link, because: "the client has lost the right leases:write")
        default:
            // A renewal counts from its request.
            try wait(10_000, expecting: ["renew 1"])
            answerHeld(with: renewed)
            try wait(0, expecting: ["renew 1"])
            answerHeld(with: renewed)
            expect(.ping, on: link)
            try wait(0, pings: true, expecting: [])
            disconnect(link)
            try hold(expecting: ["renew 1"])
        }
    }

    private func answer(_ status: LeaseRenewal.Status, to link: Link) -> ReplicaReply.Result {
        .leases([LeaseRenewal(lease: LeaseID(UInt64(link.session.id)), status: status)])
    }

    /// Ephemeral, container and TTL nodes stay for their time, and go soon after it.
    func letExpire() throws {
        let kind = fork(among: [0, 1, 2])
        let (watcher, owner) = (try connect(), try connect(timeout: kind == 0 ? 4000 : 30_000))
        var (doomed, time) = (["/a"], Int(settings.containerDelayMilliseconds))
        if kind == 0 {
            (doomed, time) = (["/a", "/b"], 4000)
            write(doomed.map { Write(.create, $0, mode: 1) }, on: owner)
        } else {
            var parent = kind == 1 ? Write(.createContainer, "/a", mode: 4) : Write(.createTTL, "/a", mode: 5)
            parent.ttlMilliseconds = time
            write(parent, on: owner)
            write(Write(.create, "/a/b"), on: owner)
            try check()
            for _ in 0..<3 { try cluster.tick() }
            write(Write(.delete, "/a/b"), on: owner)
        }
        try check()
        addWatch("/", isRecursive: true, on: watcher)
        try check()
        for _ in 1..<time / 200 { try cluster.tick() }
        try check()
        revision += 1
        doomed.forEach(remove)
        for _ in 0..<4 { try cluster.tick() }
        try check()
        guard kind == 0 else { return }
        owner.mustBeClosed = true
        try advance(by: 100)
        try failToResume(owner)
    }

    // MARK: Failures

    func failWrite() throws {
        let link = try connect()
        let writes = [Write(.setData, "/a"), Write(.delete, "/a")]
        write(Write(.create, "/a"), on: link)
        try check()
        for write in writes { send([write], on: link) }
        try hold(expecting: ["write 2"])
        func fail(_ result: ReplicaReply.Result, as name: String) {
            answerHeld(with: result)
            for write in writes { audit("\(write.call)", write.path, name, on: link) }
        }
        if chance(50) {
            fail(.failed(.overloaded), as: "refused")
            try hold(expecting: [])
            try advance(by: 100)
            try hold(expecting: ["write 2"])
        }
        if fork(30) {
            fail(.failed(.noSpace), as: "refused")
            expect(.setData, .quotaExceeded, on: link)
            return expectSuccess(of: [writes[1]], on: link)
        }
        let written = OperationResult(status: .sessionWritten, key: .root, node: nil)
        let failures: [(ReplicaReply.Result, String)] = [
            (.failed(.timeout), "refused"), (.failed(.outcomeUnknown), "unknown"),
            (.failed(.denied(.unauthenticated)), "noAuth"), (outcome(.applied([written])), "unknown"),
            (outcome(.refused(Refusal(.sessionMoved))), "refused"),
        ]
        let (result, name) = fork(among: failures)
        fail(result, as: name)
        expectDrop(of: link, because: name == "noAuth" ? "the client's token is no longer valid" : Self.unknownOutcome)
    }

    private func outcome(_ verdict: Outcome.Verdict) -> ReplicaReply.Result {
        .outcome(Outcome(revision: cluster.status.revision, verdict: verdict))
    }

    /// A failed read barrier is repeated, and a connect request waits for it for 5 s at a member that is ready.
    func failConnect() throws {
        let link = accept()
        greet(on: link)
        try hold(expecting: ["read"])
        try advance(by: 100)
        try hold(expecting: ["read"])
        answerHeld(with: .failed(.timeout))
        try hold(expecting: [])
        try advance(by: 4800)
        try hold(expecting: ["read"])
        try check()
        if fork(30) {
            expectDrop(of: link, because: "this member cannot reach a leader")
            return try advance(by: 100)
        }
        answerHeld(with: .answer(.access(.barrier)))
        try hold(expecting: ["session"])
        try advance(by: 1000)
        if fork(30) {
            // The time of a new session counts from its request.
            expectNewSession(on: link)
            ping(on: link)
            try release()
            try hold(expecting: [])
            try advance(by: 2000)
            return try hold(expecting: ["renew 1"])
        }
        let failures: [(ReplicaReply.Result, String)] = [
            (.failed(.noSpace), "the disks are full"), (.failed(.timeout), Self.unknownOutcome),
            (outcome(.refused(Refusal(.limitExceeded))), "the cluster refused the session: limitExceeded"),
        ]
        let (result, reason) = fork(among: failures)
        answerHeld(with: result)
        audit("openSession", "", "refused", on: link)
        expectDrop(of: link, because: reason)
    }

    /// Once a session is resumed, no request of an earlier connection takes effect.
    func overtakeWrite() throws {
        let (old, isClosing) = (try connect(), fork(40))
        if isClosing { send(.closeSession, on: old) } else { send([Write(.create, "/a")], on: old) }
        try hold(expecting: [isClosing ? "session" : "write 1"])
        let late = cluster.heldRequests.removeLast()
        if chance(50) { disconnect(old) }
        try release()
        let link = try resume(old)
        cluster.heldRequests = [late]
        audit(isClosing ? "closeSession" : "create", isClosing ? "" : "/a", "refused", on: old)
        if !old.mustBeClosed { expectDrop(of: old, because: Self.unknownOutcome) }
        try check()
        read(.exists, "/a", on: link, .noNode)
    }
}
