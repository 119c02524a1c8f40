import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordState

// What wakes long polls, lock waits and watchers, and what they then get.

extension ReplicaScenario {
    var watchEpisodes: [Episode] {
        [
            Episode("a long poll gets its change, even during its last barrier", wakePolls),
            Episode("watchers get a listing, and then read before the history is evicted", watch),
            Episode("an entry from a job wakes the waiters and polls of its locks", watchJobs),
        ]
    }

    private func wakePolls() throws {
        let (leader, followers) = try form()
        let member = followers[0]
        let polls = try sendSingly([poll(wait: 9000), poll(wait: 9000)], to: member)
        member.inputs.append(.abandon(polls[0].id))
        cluster.send(put("/polled"), to: leader)
        try expect(polls[1], "answer")
        // A reader of the next message gets it, even if it comes during the last barrier of a wait that has ended.
        let query = Query.topic(.messages(TopicRead(topic: key("/t"), from: .next, limit: 9)))
        for ending in ["message", "time", "shutdown"] {
            let wait: UInt64 = ending == "time" ? 20 : 9000
            let body = Body.poll(query, .topic(key("/t")), after: nil, minimum: .zero, waitMilliseconds: wait)
            let call = try sendSingly([body], to: member)[0]
            cluster.lose("barrier")
            if ending == "shutdown" { member.inputs.append(.endWaits) }
            try cluster.pass(100)
            try apply(.topic(.publish(key("/t"), Array(ending.utf8))), at: leader)
            cluster.lose()
            try expect(call, "answer", after: 100...(ending == "message" ? 100 : 450))
            guard case .answer(.topic(.page(let page))) = call.reply?.result else { throw Violation("no page") }
            try expect(page.messages.map(\.value), [Array(ending.utf8)], "the messages")
        }
    }

    private func watch() throws {
        let (member, _) = try form(1)
        try apply(.changeSettings([SettingValue(.historyRevisionsMax, 10)]), at: member)
        let paths = (0..<7).map { "/d/\($0)" }
        try sendSingly(paths.map { put($0) }, to: member)
        let request = WatchRequest(subject: .children(key("/d")), after: Revision(1), isInitial: true)
        guard case .watch(let starts) = try sendSingly([.watch([request])], to: member)[0].reply?.result,
            var listing = starts[0].listing
        else { throw Violation("there is no listing") }
        try expect(starts[0].revision, member.status.revision, "the start of the events after a listing")
        let state = member.replica.state
        let pages = (0..<3).compactMap { _ in listing.next(in: state, nodesMax: 3, bytesMax: 1000, for: .unrestricted) }
        try require(listing.isComplete, "the listing goes on")
        try expect(pages.joined().map(\.key), paths.map(key), "the listing")
        // Watchers read before an entry that may evict much, and after entries that fill half of the history.
        member.replica.trackChanges(true)
        member.held = [.logWrites]
        try sendSingly([put(), put(), deleteTree("/d")] + Array(repeating: put(), count: 6), to: member)
        member.held = []
        try cluster.settle()
        let seen = member.changes.map { "\($0.since.rawValue - starts[0].revision.rawValue) \($0.mayBeEvicted)" }
        try expect(seen, ["0 false", "2 true", "8 false"], "the changes of each turn")
    }

    /// A job lists the locks and topics that its own entry has changed, unless they are more than the threshold.
    private func watchJobs() throws {
        let (member, _) = try form(1) { $0.jobThreshold = 30 }
        let (holder, waiter, count) = (try grant(at: member), try grant(at: member), rotate(3, 40))
        func acquire(_ path: String, _ lease: LeaseID) -> Operation {
            .lock(.acquire(LockClaimRequest(lock: key(path), lease: lease, waitMilliseconds: 9000)))
        }
        member.replica.trackChanges(true)
        member.held = [.logWrites]
        try sendSingly([acquire("/l", holder), .topic(.publish(key("/t"), []))].map { .write($0, .none) }, to: member)
        for _ in 0..<40 { cluster.send(put(), to: member) }
        try cluster.settle()
        member.held = []
        try cluster.settle()
        let expected = [[.lock(key("/l")), .topic(key("/t"))], Set(WatchSubject.all(touchedBy: key("/a")))]
        try expect(member.changes.map(\.subjects), expected, "the subjects before and in a job")
        for number in 0..<count { cluster.send(.write(acquire("/l\(number)", holder), .none), to: member) }
        for number in count..<40 { cluster.send(put("/\(number)", owner: .lease(holder)), to: member) }
        let queued = Body.write(acquire("/l", waiter), .key([1]))
        try cluster.settle()
        let waiting = try sendSingly([queued], to: member)[0]
        let polling = try sendSingly([pollLock()], to: member)[0]
        try apply(.lease(.revoke(holder)), at: member)
        try expect(waiting, "applied")
        try expect(polling, "answer")
        try expect(member.changes.last?.subjects?.contains(.lock(key("/l"))), count == 3 ? true : nil, "the lock")
        // The stored outcome of a retry says that the claim is queued.
        try expect(cluster.send(queued, to: member), "applied")
        try write(at: member)
        try expect(member.changes.last?.subjects, expected[1], "the subjects after a job")
        let stale = LockToken(lock: key("/l"), token: Revision(1))
        let fenced = Body.write(.put(PutOperation(key: key("/a"), value: [])), .none, tokens: [stale])
        try require(try sendSingly([fenced], to: member)[0].kind != "applied", "a write with a stale token is applied")
    }
}
