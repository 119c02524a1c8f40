import ConcordModel
import ConcordScripted
import ConcordState

// Probes each limit at its bound and one beyond.
extension StateScenario {
    func checkSettings() throws {
        let (lease, size) = (try grant(), 2 + below(9))
        let name = "/" + String(repeating: "k", count: size - 1)
        for operation in [put("/t/a"), put("/t/b"), put("/n", size)] { try must(operation) }
        let imported = ["/x", "/y"].map { ImportedNode(key: path($0), value: nil) }
        let cases: [(Setting, Int, [Operation])] = [
            (
                .valueBytesMax, size,
                [
                    put("/v", size), sequential("/t", size), increment("/n"), acquire("/l", lease, filler(size)),
                    increment("/m", by: Int64(String(repeating: "1", count: size)) ?? 0),
                    .topic(.publish(path("/q"), filler(size))),
                ]
            ),
            (.keyBytesMax, size, [put(name), acquire(name, lease), .pathGuard(.set(.root, lock: path(name)))]),
            (.keyBytesMax, size, [.pathGuard(.set(path(name), lock: Key([1])))]),
            (.keyBytesMax, 7, [sequential("/t")]), (.keyLevelsMax, 3, [put("/a/b/c"), put("///"), sequential("/a/b")]),
            (.nodesChangedMax, 3, [put("/a/b/c"), sequential("/a/b"), deleteTree("/t")]),
            (.nodesChangedMax, 3, [transaction([put("/a/b"), put("/c")])]),
            (.nodesChangedMax, 2, [.zooKeeper(.importNodes(imported, overwrites: false))]),
        ]
        for (setting, needed, operations) in cases {
            let code: RefusalCode = setting == .valueBytesMax || setting == .keyBytesMax ? .tooLarge : .limitExceeded
            for operation in operations {
                try aside {
                    try set(setting, needed - 1)
                    try refuses(operation, code, UInt64(needed - 1), setting)
                    try set(setting, needed)
                    try must(operation)
                }
            }
        }
        let setting = draw(Setting.allCases)
        let beyond = SettingValue(setting, setting.range.upperBound + 1)
        try refuses(.changeSettings([beyond]), .invalidRequest, beyond.value, setting)
        try refuses(
            .changeSettings([SettingValue(.clientsMax, 1), SettingValue(.clientsMax, 2)]), .invalidRequest, 2,
            .clientsMax)
        try refuses(.raiseFeatureLevel(3), .invalidRequest, 4)
        try require(state.setSequentialCounter(of: path("/t"), to: 9998), "a sequence cannot be set")
        try expect(try must(sequential("/t")), 9999, "the last number of four digits")
        try refuses(sequential("/t"), .limitExceeded, 9999)
    }

    /// Each of these takes long, so a seed has at most one.
    var limitEpisodes: [Episode] {
        let turn = seed % 30
        return [
            Episode("a listing of many nodes ends with its budget", if: turn == 0, checkManyNodes).large,
            Episode("a scan for a watcher ends after 2,000 events", if: turn == 2, checkLongScans),
            Episode("an index of 70,000 keys keeps its order", if: turn == 3, checkDeepIndex).large,
            Episode("there are at most 100,000 leases", if: turn == 4, fillLeases).large,
            Episode("a lease owns a bounded number of things", if: turn == 6, checkOwnedLimit),
            Episode("topics stop at their limits", if: turn == 7, checkTopicLimits),
            Episode("the largest topics give way, but never the new message", if: turn == 8, checkTopicBytes).large,
            Episode("messages and nodes expire 500 at a time", if: turn == 10, checkBatchedExpiry),
            Episode("tokens and roles stop at their limits", if: turn == 11, checkAccessLimits),
            Episode("the members stop at their limits", if: turn == 12, checkMemberLimits),
            Episode("there are at most 10,000 guards", if: turn == 14, fillGuards),
            Episode("a lock has at most 10,000 waiters", if: turn == 15, fillLock),
            Episode("there are at most 20,000 instances", if: turn == 16, fillInstances).large,
            Episode("there are at most 10,000 probed checks", if: turn == 18) { try self.fillChecks(isProbed: true) },
            Episode("there are at most 20,000 checks", if: turn == 19) { try self.fillChecks(isProbed: false) },
            Episode("a member has at most 131,072 open writes", if: turn == 20, fillOrigin).large,
            Episode("a transaction pays for its tokens, guards and names", if: turn == 21, checkTransactionWork),
            Episode("etcd's comparisons and reads each have a budget", if: turn == 22, checkEtcdBudgets).large,
            Episode("etcd's leases have a limit of their own", if: turn == 23, checkEtcdLeaseLimit).large,
            Episode("a scan that stops early does not seem to fit", if: turn == 24, checkEstimatedScans),
            Episode("an estimate counts the sizes of replaced records", if: turn == 25, checkEstimatedSizes),
            Episode("a scrub covers the last node from before its start", if: turn == 26, checkScrubOfNewNodes),
            Episode("removals keep the leaves of an index a quarter full", if: turn >= 27, checkLeaves),
        ]
    }

    private func checkDeepIndex() throws { try checkIndex(keysCount: 70_000, isDescending: true) }
    private func fillLeases() throws { try fill(100_000) { _ in .lease(.grant(ttlMilliseconds: 1000)) } }
    private func fillGuards() throws { try fill(10_000) { .pathGuard(.set(path("/\($0)"), lock: path("/l"))) } }

    private func fillLock() throws {
        try must(acquire("/l", try grant()))
        try fill(10_000) { _ in acquire("/l", try grant()) }
        let view = state.lockView(path("/l"))
        try expect([view.queue.count, Int(view.waitersCount)], [100, 10_000], "the waiters shown and counted")
    }

    private func fillInstances() throws {
        try fill(20_000) { register(instance("s", "\($0)")) }
        try must(register(instance("s", "0"), [healthCheck("r", isProbed: false)]))
    }

    private func fillChecks(isProbed: Bool) throws {
        let checks = (0..<8).map { healthCheck("c\($0)", isProbed: isProbed) }
        for id in 0..<(isProbed ? 1250 : 2500) { try must(register(instance("s", "\(id)"), checks)) }
        try refuses(register(instance("t"), [checks[0]]), .serviceRule, isProbed ? 5 : 6)
        try must(register(instance("s", "0"), checks.reversed()))
    }

    private func fillOrigin() throws {
        let operation = Operation.raiseFeatureLevel(4)
        for sequence in 1...UInt64(1 << 17 + 1) {
            let outcome = apply(operation, origin: Origin(member: 1, boot: 1, sequence: sequence, done: 0))
            try require((refusal(outcome) == nil) == (sequence <= 1 << 17), "\(outcome) for write \(sequence)")
        }
    }

    private func fill(_ limit: Int, from first: Int = 0, _ operation: (Int) throws -> Operation) throws {
        for number in first..<limit { try must(try operation(number)) }
        try refuses(try operation(limit), .limitExceeded, UInt64(limit))
    }

    private func checkManyNodes() throws {
        for number in 1...33_000 { try must(put("/t/\(number + 100_000)")) }
        var query = ListQuery(key: path("/t"), scope: .subtree, detail: .names, nodesMax: .max, bytesMax: .max)
        guard case .page(let page) = state.answer(.list(query)), page.hasMore, page.count == 200_000 / 11 else {
            throw Violation("a page does not end with its budget")
        }
        query.detail = .count
        query.after = path("/t/0")
        try expect(state.answer(.list(query)), .tooMuchWork, "a count beyond the budget")
        let reads = [Transaction.Step](repeating: .list(Transaction.Listing(key: path("/t"))), count: 5)
        try must(.transaction(Transaction(success: reads)))
        try refuses(.transaction(Transaction(success: reads + [.get(path("/t"))])), .readsTooLarge, 5000)
        try set(.historyBytesMax, 0)
        try expect(state.retainedEventsCount, 33_001 - 32_768, "the events after one command's evictions")
        try must(put("/v", 1 << 20 - 2))
        let gets = [Transaction.Step](repeating: .get(path("/v")), count: 4)
        try must(.transaction(Transaction(success: gets)))
        try refuses(.transaction(Transaction(success: gets + [.get(path("/t"))])), .readsTooLarge, 4 << 20)
        for number in 1001..<2000 { try must(put("/s/\(number)")) }
        try require(state.setSequentialCounter(of: path("/s"), to: 1000), "a sequence cannot be set")
        try aside { try expect(try must(sequential("/s")), 2000, "the last number that is tried") }
        try must(put("/s/2000"))
        try refuses(sequential("/s"), .conflict, 2000)
    }

    /// A scan for a watcher ends after 2,000 events, or before a revision that has more.
    private func checkLongScans() throws {
        // The second has too many keys to follow each.
        let (quiet, wide) = (WatchSubject.subtree(path("/quiet")), WatchSubject.children(.root))
        for count in 1998...2002 {
            for number in (count == 1998 ? 1 : count)...count { try must(put("/t/\(number)")) }
            let isLong = count + 1 > 2000
            let found = [state.hasChanged(quiet, since: .zero), state.subjectsChanged(since: .zero) == nil]
            try expect(found, [isLong, isLong], "whether \(count + 1) events are too many")
            try expect(state.events(of: quiet, after: .zero, limit: 1).through, state.revision, "a quiet subtree")
            let through = state.events(of: wide, after: .zero, limit: 9).through
            try expect(through, Revision(UInt64(min(count, 1999))), "the end of a scan")
            try aside {
                let before = state.revision
                try must(put("/a"))
                try must(deleteTree("/t"))
                try expect(state.largeRevision(after: before.next), isLong ? state.revision : nil, "a large revision")
                let through = state.events(of: wide, after: before, limit: 9).through
                try expect(through, isLong ? before.next : state.revision, "the end of a scan")
                try expect(state.changedInstances(after: before.next, limit: 1) == nil, isLong, "the changed instances")
            }
        }
    }

    private func checkOwnedLimit() throws {
        let session = try openSession()
        let lease = session.session
        try fill(10_000) { put("/\($0)", 0, .lease(lease)) }
        let failures = [true, false].map { isEphemeral in
            aside {
                failure(of: .create(ZNodeCreation(key: path("/z"), value: nil, isEphemeral: isEphemeral)), in: session)
            }
        }
        try expect(failures, [.quotaExceeded, nil], "the creations in a full session")
        try refuses(acquire("/l", lease), .limitExceeded, 10_000)
        try expect(state.leaseView(lease, withOwned: true)?.nodes.count, 1000, "the nodes shown of a lease")
        try must(.lease(.revoke(lease)))
        try expect([state.stateBytes, state.nodesCount], [0, 0], "what a lease leaves")
    }

    private func checkTopicLimits() throws {
        try fill(10_000) { .topic(.publish(path("/\($0 + 10_000)"), [])) }
        for number in 10_000..<20_000 { try must(.topic(.delete(path("/\(number)")))) }
        // One nameless tombstone stands for all beyond the limit.
        for operation in [TopicOperation.publish(path("/x"), []), .delete(path("/x"))] { try must(.topic(operation)) }
        try expect(state.stateBytes, 10_000 * (256 + 6) + 256, "the bytes of the tombstones")
    }

    /// The largest topics give way, but never the new message.
    private func checkTopicBytes() throws {
        try set(.valueBytesMax, 4 << 20)
        let value = filler(4 << 20 - 163)
        func empty() throws -> [String] {
            guard case .topic(.topics(let views, _)) = state.answer(.topic(.list(.root, after: nil, limit: 99))),
                views.allSatisfy({ $0.messagesCount <= 1 })
            else { throw Violation("a topic keeps too much") }
            return views.filter { $0.messagesCount == 0 }.map(\.topic.text)
        }
        for name in 10..<74 { try must(.topic(.publish(path("/\(name)"), value))) }
        try must(.topic(.publish(path("/50"), value)))
        try expect(try empty(), [], "the emptied topics")
        try must(.topic(.publish(path("/99"), value + [1])))
        try expect(try empty(), ["/10", "/11"], "the emptied topics")
    }

    private func checkBatchedExpiry() throws {
        try must(.topic(.retain(path("/q"), RetentionPolicy(ageMilliseconds: 1000))))
        for number in 0...500 {
            try must(.topic(.publish(path("/q"), [])))
            try must(put("/\(number)", 0, lifetime(.ttl, 1000)))
        }
        for (clock, left) in [(999, 501), (1000, 1), (1000, 0)] as [(UInt64, UInt64)] {
            setClock(clock)
            try must(.topic(.expire))
            try must(.expireNodes)
            let messages = try contents()[.message].count
            try expect([state.nodesCount, UInt64(messages)], [left, left], "the nodes and messages at \(clock)")
        }
        for member in 1...65 as ClosedRange<UInt64> { try must(.etcd(.alarm(member: member, isRaised: true))) }
        try refuses(.etcd(.alarm(member: 0, isRaised: true)), .etcdRule, 22)
    }

    private func checkAccessLimits() throws {
        let (digest, settings) = (filler(32), TokenSettings(ttlMilliseconds: 1))
        try must(.access(.initialize(id: bytes("first"), digest: digest, .closed)))
        try fill(1000, from: 1) { .access(.setRole(AccessRole(name: bytes("r\($0 + 1000)"), rights: []))) }
        try must(.access(.setRole(AccessRole(name: bytes("r1001"), rights: []))))
        try fill(10_000, from: 1) { .access(.createToken(id: bytes("t\($0 + 10_000)"), .digest(digest), settings)) }
        try refuses(.etcd(.access(.addRole(bytes("x")))), .etcdRule, 19)
        try refuses(.etcd(.access(.addUser(bytes("x"), nil))), .etcdRule, 19)
        for left in [100, 101] {
            guard
                case .access(.roles(let roles, left > 100)) = state.answer(
                    .access(.roles(after: bytes("r\(1999 - left)")))),
                case .access(.tokens(let tokens, _, left > 100)) = state.answer(
                    .access(.tokens(after: bytes("t\(19_999 - left)")))),
                roles.count == 100, tokens.count == 100
            else { throw Violation("the page of \(left) roles or tokens is wrong") }
        }
        setClock(1)
        try must(.access(.expire))
        try expect(state.access.tokenIDs.count, 9000, "the tokens after one expiry")
    }

    private func checkMemberLimits() throws {
        state.configure([member(1), member(2)])
        let refused: [(Operation, RefusalCode)] = [
            (changeMembers(), .invalidRequest), (changeMembers(add: [3], remove: [3]), .invalidRequest),
            (changeMembers(remove: [3]), .memberNotFound), (changeMembers(add: [2]), .memberKnown),
            (changeMembers(remove: [1, 2]), .noVoterLeft), (.cancelMemberChange, .noMemberChange),
        ]
        for (operation, code) in refused { try refuses(operation, code) }
        try refuses(changeMembers(add: Array(3...65)), .limitExceeded, 64)
        try must(changeMembers(add: Array(3...64)))
        try refuses(changeMembers(remove: [1]), .memberChangeUnderWay, 1)
        try must(.cancelMemberChange)
        try expect(state.members.change, nil, "a cancelled change without learners")
        state.configure((1...65_535).map { member($0) })
        state.configure([member(1)])
        try refuses(changeMembers(add: [2 + below(65_534)]), .memberKnown)
        try refuses(changeMembers(add: [70_000, 70_001]), .limitExceeded, 65_536)
        try must(changeMembers(add: [70_000]))
    }
}
