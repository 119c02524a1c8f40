import ConcordBytes
import ConcordEtcd
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import ConcordState

// The episodes about turns: each step uses its own budget and no more, and nothing waits for a turn without need.

extension EtcdScenario {
    /// The looks at the clock that a step of `countSlowly` gets. The last one finds that the time is up.
    private static let looksPerStep = 9

    func countSlowly(_ measure: @escaping () -> Int) throws -> [Int] {
        clock.nanosecondsPerLook = OverloadLimits.turnNanoseconds / UInt64(EtcdScenario.looksPerStep - 1)
        defer { clock.nanosecondsPerLook = 0 }
        return try countByTurn(measure)
    }

    /// Checks how much a metric changes in each turn of a long work, whose first and last turn may do less.
    private func expectPace(of name: String, _ pace: Int = looksPerStep, total: Int) throws {
        let counts = try countSlowly { [self] in gauge(name) }.map(abs).filter { $0 > 0 }
        try require(
            counts.max() == pace && counts.dropFirst().dropLast().allSatisfy { $0 == pace }
                && counts.reduce(0, +) == total,
            "the turns change the \(name) by \(counts), not by \(pace) each and \(total) in all")
    }

    /// A request reaches the replica in the turn of its arrival, and the answer leaves in the turn that has it.
    func answerPromptly() throws {
        _ = mainLink.transmit(to: cluster.port)
        try require(gateway.nextDeadline != .max, "a member stays idle although it has got a client")
        let lease = WireMessage().with(1, "ID", 1)
        try addLease(1)
        let calls: [(route: EtcdRoute, request: WireMessage, turnsCount: Int)] = [
            (.keys("Range"), WireMessage(EtcdRange([0x61])), 1), (.keys("Put"), putRequest("a"), 2),
            // Only the first renewal is logged.
            (.lease("KeepAlive"), lease, 3), (.lease("KeepAlive"), lease, 1), (.watch, watchRequest("a"), 1),
        ]
        for (route, request, turnsCount) in calls {
            let exchange = send(route, [request])
            let counts = try countByTurn { exchange.messages.count }
            try expect(counts.prefix { $0 == 0 }.count + 1, turnsCount, "the turns of \(route.name)")
        }
    }

    /// Connections run before and after the replica. Each stream and each connection takes a look at the clock.
    func paceCalls() throws {
        for _ in 0..<60 { send(.watch, []) }
        try expectPace(of: "calls", 2 * EtcdScenario.looksPerStep, total: 60)
        for _ in 0..<40 { send(.watch, [], on: connect(speaksJSON: false)) }
        try expectPace(of: "calls", EtcdScenario.looksPerStep + 1, total: 40)
        try holdingRequests { for _ in 0..<40 { send(.watch, [watchRequest("a")]) } }
        try expectPace(of: "watches", total: 40)
        // A connection with many answers takes only one place in the line.
        let links = Array(repeating: mainLink, count: 40) + [connect(speaksJSON: false)]
        let puts = try holdingRequests { links.map { send(.keys("Put"), [putRequest("b")], on: $0) } }
        let answered = try countSlowly { puts.count { $0.status == .ok } }
        try expect(answered.max(), puts.count, "the most answers in a turn")
    }

    func paceWatches() throws {
        let staying = try watch(watchRequest("a"), count: 40)
        mainLink.reset(try watch(watchRequest("a"), count: 40))
        try expectPace(of: "watches", total: 40)
        // The end of a stream does not take the time of the others, and its watches get no more events.
        mainLink.reset(try watch(watchRequest("a"), count: 100))
        send(.keys("Put"), [putRequest("a")])
        try expectPace(of: "events_total", total: 40)
        let ids = staying.messages.map { WireMessage(protobuf: $0).number(2, "watch_id") }
        try expect(ids, Array(0..<40), "the order in which equal watches are served")
        send(.watch, Array(repeating: watchRequest("a", from: cluster.state.etcdRevision), count: 40))
        try expectPace(of: "events_total", total: 40)
    }

    /// An event and its watch count as two towards the stride of a scan, and as one for a watch that is behind.
    func paceScans() throws {
        let (start, stride) = (cluster.state.etcdRevision + 1, budgets.scanStride)
        let current = try watch(watchRequest("a"))
        func writeMany() throws { try holdingRequests { for _ in 0..<60 { send(.keys("Put"), [putRequest("a")]) } } }
        try writeMany()
        try expectPace(of: "events_total", EtcdScenario.looksPerStep * stride / 2, total: 60)
        current.messages = []
        try writeMany()
        try cluster.settle()
        let batches = takeBatches(of: current)
        let usual = budgets.pendingEvents / 2 + 1...budgets.pendingEvents
        try require(
            batches.count > 1 && batches.dropLast().allSatisfy(usual.contains), "a watch gets batches of \(batches)")
        try ask(.keys("Put"), putRequest("b"))
        send(.watch, [watchRequest("b", end: "c", from: start)])
        let counts = try countSlowly { [self] in gauge("events_total") }
        try expect(counts.firstIndex(of: 1), 1 + 120 / (EtcdScenario.looksPerStep * stride), "the turns to catch up")
        send(.watch, [watchRequest("b", from: start)])
        let countsOfKey = try countSlowly { [self] in gauge("events_total") }
        try expect(countsOfKey.firstIndex(of: 1), 1, "the turns for one key")
    }

    /// The keep-alives of one turn share as few requests as possible, and each stream gets its own answers.
    func batchRenewals() throws {
        let ids = 1...Int64(12)
        for id in ids { try addLease(id) }
        let exchanges = try holdingRequests {
            ids.map { id in
                let body = repeatElement(WireMessage().with(1, "ID", id).framed, count: id < 12 ? 900 : 200)
                return start(.lease("KeepAlive"), body: body.reduce(into: [], +=), on: connect(speaksJSON: false))
            }
        }
        let counts = cluster.heldRequests.map {
            if case .keepAlive(let sent) = $0.body { sent.leases.count } else { 0 }
        }
        try expect(counts, [9900, 200], "the leases in each request")
        try cluster.settle()
        for (id, exchange) in zip(ids, exchanges) {
            let answer = header(at: 1).with(2, "ID", id).with(3, "TTL", 60 + id).protobuf
            try require(exchange.messages.count { $0 == answer } == (id < 12 ? 900 : 200), exchange.summary)
        }
    }
}
