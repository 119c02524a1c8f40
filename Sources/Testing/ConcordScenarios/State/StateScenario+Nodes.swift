import ConcordBytes
import ConcordModel
import ConcordScripted
import ConcordState

// Rules of the tree that drawn commands seldom meet.
extension StateScenario {
    /// A past listing is what the listing was then, in whichever order the nodes have gone since.
    func checkListingOfDeleted() throws {
        // `/a/` is the first key below `/a`, and `/a0` is the first one behind them.
        let children = ["/a/"] + (10..<30).map { "/a/\($0)" }
        var left = children + ["/a0/x"]
        for key in left { try must(put(key)) }
        var names: [[UInt8]] = []
        state.forEachChildName(of: path("/a")) { names.append(bytes("/a/") + $0.bytes) }
        try expect(names, children.map(bytes), "the children for ZooKeeper's clients")
        let past = try contents()
        while !left.isEmpty { try must(deleteTree(left.remove(at: below(left.count)))) }
        let nodes = past[.node].filter { $0.key.parent == path("/a") }.map { past.node($0, withValue: false) }
        for scope in [ListQuery.Scope.children, .subtree] {
            let query = ListQuery(
                key: path("/a"), scope: scope, detail: .names, at: Revision(past.revision), nodesMax: 99, bytesMax: .max
            )
            guard case .page(let page) = state.answer(.list(query)) else { throw Violation("no page for \(query)") }
            try expect(page.nodes, nodes, "\(query)")
        }
    }

    /// A node that no parent counts leaves the same hash in a loaded state, whether or not that parent still exists.
    func checkUncountedNodes() throws {
        for operation in [put("/a/b"), deleteTree("/a"), put("/b")] { try must(operation) }
        try beginJudging()
        for key in ["/a/c", "/b/c"] { try judge(Command(operation: putUncounted(key))) }
    }

    /// Each command removes as many emptied containers as one revision may change. A plain put does just the same.
    func checkContainers() throws {
        for key in ["/a", "/a/b", "/a/b/c", "/a/b/c/d"] { try must(put(key, 0, lifetime(.container, 0))) }
        for key in ["/a/b/c/d/e", "/p"] { try must(put(key)) }
        try set(.nodesChangedMax, 1)
        let deleted = apply(deleteTree("/a/b/c/d/e")).revision
        try expect(
            [state.nodesCount, state.revision.rawValue], [4, deleted.rawValue + 1], "the nodes and the revision")
        for sequence in 1...3 as ClosedRange<UInt64> {
            let write = Operation.put(PutOperation(key: path("/p"), value: filler(below(5))))
            let command = Command(operation: write, origin: Origin(member: 1, boot: 1, sequence: sequence, done: 0))
            var silent = state
            _ = (state.apply(command), silent.applyUnanswered(command))
            try expect(silent.summary, state.summary, "the state after a put that is not answered")
            try expect(state.nodesCount, 4 - sequence, "the nodes after a put")
        }
        let revision = state.revision
        try expect(
            [Operation.expireNodes, .topic(.expire)].map { apply($0).revision }, [revision, revision], "expiries")
    }

    func checkNumbers() throws {
        try refuses(.increment(IncrementOperation(key: .root, amount: 1)), .invalidRequest)
        try must(increment("/n", by: .min))
        try refuses(increment("/n", by: -1), .conflict)
        try expect(try must(increment("/n")), .min + 1, "the successor of the lowest number")
        try must(sequential("/q"))
        try must(transaction([deleteTree("/q"), put("/q")]))
        try expect(try must(sequential("/q")), 1, "the first number below a node that was created again")
        let widest = Operation.createSequential(
            CreateSequentialOperation(parent: .root, prefix: [], value: nil, width: 20))
        try require(state.setSequentialCounter(of: .root, to: UInt64(Int64.max - 1)), "a sequence cannot be set")
        try expect(try must(widest), .max, "the last sequential number")
        try refuses(widest, .limitExceeded, UInt64(Int64.max))
    }

    /// The oldest retained revision serves every reader, and nothing has changed since the current one.
    func checkEndsOfHistory() throws {
        for operation in [put("/a"), .consul(.transaction([ConsulStep(.set, bytes("k"))]))] { try must(operation) }
        let before = state.revision
        try set(.historyRevisionsMax, 1)
        try checkReplay(of: deleteTree("/a"))
        try expect(state.historyFloor, before.next, "the floor")
        let index = StepBudget.without { try state.lastChange(of: .prefix(bytes("k")), &$0) }.index(after: 0)
        try expect(index, before.consulIndex, "the index of a change just below the floor")
        let subjects: [WatchSubject] = [.topic(path("/q")), .lock(path("/l")), .node(path("/a")), .subtree(.root)]
        try expect(subjects.filter { state.hasChanged($0, since: state.revision) }, [], "the changed subjects")
    }

    /// A transaction pays 10 steps for each token that it checks, each guard below a deletion, and each name tried.
    func checkTransactionWork() throws {
        try must(acquire("/l", try grant()))
        let tokens = [LockToken](repeating: LockToken(lock: path("/l"), token: state.revision), count: 50)
        func fits(_ last: Operation...) -> Bool {
            let writes = [Operation](repeating: put("/g"), count: 399) + last
            let outcome = aside { state.apply(Command(operation: transaction(writes), tokens: tokens)) }
            return refusal(outcome)?.code != .tooMuchWork
        }
        try require(fits(put("/g"), put("/g")), "tokens are checked for each step although nothing is guarded")
        try must(.pathGuard(.set(path("/g/a"), lock: path("/l"))))
        let found = [
            fits(.delete(DeleteOperation(key: path("/g")))), fits(put("/g"), put("/g")), fits(deleteTree("/g")),
            fits(sequential("/g")),
        ]
        try expect(found, [true, false, false, false], "whether transactions fit their budget")

        // Each listing finds one node and passes 100 subtrees. The budget ends within the last, which is not cut short.
        try must(put("/t/0"))
        for number in 100..<200 { try must(putUncounted("/t/\(number)/x")) }
        let reads = [Transaction.Step](repeating: .list(Transaction.Listing(key: path("/t"))), count: 198)
        try must(.transaction(Transaction(success: Array(reads.dropLast()))))
        try expect(try refuses(.transaction(Transaction(success: reads)), .tooMuchWork).step, 197, "the refused step")
    }
}
