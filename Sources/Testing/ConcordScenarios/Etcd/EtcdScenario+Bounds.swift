import ConcordSimulator
import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordState

// The episodes about large numbers: each limit admits its bound, and refuses or offloads one more.

extension EtcdScenario {
    func meetCallLimit() throws {
        // The client learns from the first answer how many streams it may open.
        try ask(.check, WireMessage())
        let open = (0..<10_000).map { _ in send(.watch, []) }
        try countingRefusal("waits") { try ask(.check, WireMessage(), gets: .overloaded) }
        try require(open.allSatisfy { $0.status == nil }, "a connection is refused one of its 10,000 calls")
        try ask(.check, WireMessage(), on: connect(speaksJSON: false))
        mainLink.reset(open[0])
        try ask(.check, WireMessage())
    }

    /// Each 256 bytes of a range count as a further watch. A stream with few watches may exceed the limit.
    func meetWatchLimit() throws {
        func request(weight: Int) -> [UInt8] {
            let count = (weight - 1) * 128
            return watchRequest("a" + String(repeating: "a", count: count), end: String(repeating: "b", count: count))
                .framed
        }
        let exchange = send(.watch, [])
        func create(_ body: [UInt8], leaving count: Int) throws {
            mainLink.send(body, on: exchange, isLast: false)
            try expectGauge("watches", count)
        }
        let heavy = repeatElement(request(weight: 500), count: 16).reduce(into: [], +=)
        for round in 1...25 { try create(heavy, leaving: 16 * round) }
        try create(request(weight: 1), leaving: 400)
        try create(WireMessage().with(2, "cancel_request", [WireMessage()]).framed, leaving: 399)
        try create(request(weight: 500), leaving: 400)
        _ = try watch(watchRequest("a"), count: 17)
        try expectGauge("watches", 416)
    }

    func meetRequestLimits() throws {
        func nesting(_ inner: WireMessage, depth: Int = 1, count: Int = 1) -> WireMessage {
            (0..<depth).reduce(inner) { inner, _ in
                let step = WireMessage().with(4, "request_txn", [inner])
                return WireMessage().with(2, "success[]", Array(repeating: step, count: count))
            }
        }
        let (route, tooMany) = (EtcdRoute.keys("Txn"), EtcdStatus(3, etcd: "too many operations in txn request"))
        try set(.etcdStepsMax, 1000)
        try ask(route, nesting(WireMessage(), depth: 128))
        try ask(route, nesting(WireMessage(), depth: 129), gets: tooMany)
        try ask(route, nesting(WireMessage(), depth: 136), on: connect(speaksJSON: true), gets: tooMany)
        let deeper = nesting(WireMessage().with(2, "success[]", [WireMessage()]), depth: 136)
        try ask(route, deeper, on: connect(speaksJSON: true), gets: EtcdStatus(3, "'success' must be less deeply"))

        let comparison = WireMessage().with(1, "compare[]", [WireMessage().with(3, "key", text: "a")]).protobuf
        let list = WireMessage().adding(1, "", .raw(repeatElement(comparison, count: 499).reduce(into: [], +=)))
        try ask(route, nesting(list, count: 40))
        try ask(route, nesting(list, count: 40).adding(1, "", .raw(comparison)), gets: tooMany)

        // Only in a large nested transaction is the search for duplicate keys too much for the event loop.
        let large = WireMessage(EtcdTransaction(then: [.put(EtcdPut([0x61], value(bytes: 17_000)))]))
        try expect(try countJobs { try ask(route, large) }, 0, "the jobs of a flat transaction")
        try expect(try countJobs { try ask(route, nesting(large)) }, 1, "the jobs of a nested transaction")
        try ask(route, nesting(large, count: 2), gets: EtcdStatus(3, etcd: "duplicate key given in txn request"))

        // A name must leave room in its key for a slash and any lease.
        try ask(.lock("Lock"), WireMessage().with(1, "name", value(bytes: 65_534 - 18)))
        try ask(.lock("Lock"), WireMessage().with(1, "name", value(bytes: 65_534 - 17)), gets: EtcdStatus(own: 3))
    }

    // MARK: Work for the worker thread

    /// A response with more than 5,000 items is built and freed on the worker thread. A listed key counts as five
    /// items, and an event as two.
    func meetItemLimits() throws {
        func key(_ number: Int) -> [UInt8] { [0x6B] + number.bigEndianBytes }
        func read(_ count: Int) -> EtcdTransaction.Step { .read(EtcdRead(EtcdRange(key(0), end: key(count)))) }
        func put(_ numbers: Range<Int>, lease: Int64 = 0) throws {
            let steps = numbers.map { EtcdTransaction.Step.put(EtcdPut(key($0), [], lease: lease)) }
            try administer(.etcd(.transaction(EtcdTransaction(then: steps))))
        }
        func expectJob(beyond limit: Int, _ what: String, _ body: (Int) throws -> Void) throws {
            let counts = try [limit, limit + 1].map { count in try countJobs { try body(count) } }
            try expect(counts[1], counts[0] + 1, "the jobs for \(what) with one item too many")
        }
        func leave(_ exchange: EtcdExchange) throws {
            try cluster.settle()
            gateway.close(exchange.link.channel)
        }
        func blockedLink() -> EtcdLink {
            let link = connect(speaksJSON: false)
            link.setWindows(isOpen: false)
            return link
        }
        try set(.etcdStepsMax, 1000)
        for first in stride(from: 0, to: 5000, by: 1000) { try put(first..<first + 1000) }
        try addLease(1)
        try put(4001..<5001, lease: 1)
        let keysOfLease = WireMessage().with(1, "ID", 1).with(2, "keys", true)
        try expectJob(beyond: 1000, "the keys of a lease") { count in
            if count > 1000 { try put(0..<1, lease: 1) }
            try ask(.lease("TimeToLive"), keysOfLease)
        }
        try expectJob(beyond: 5000, "a write") {
            try ask(.keys("Txn"), WireMessage(EtcdTransaction(then: [.put(EtcdPut([0x61], [])), read($0 - 2)])))
        }
        try expectJob(beyond: 5000, "a response in JSON") {
            try ask(.keys("Range"), WireMessage(read($0)), on: connect(speaksJSON: true))
        }
        try expectJob(beyond: 5000, "an unread response") {
            try leave(send(.keys("Txn"), [WireMessage(EtcdTransaction(then: [read($0)]))], on: blockedLink()))
        }

        let unread = try ask(.keys("Range"), WireMessage(read(1000)), on: blockedLink(), gets: nil)
        gateway.limits.responseBytesMax = 1000
        var waiting = [try ask(.lease("TimeToLive"), keysOfLease, gets: nil)]
        let freeing = try countJobs { waiting.append(try ask(.keys("Range"), WireMessage(read(1000)), gets: nil)) }
        try expect(freeing, 1, "the jobs that free a response that must wait")
        try leave(unread)
        for exchange in waiting { try settle(exchange, with: .ok) }
        gateway.limits = OverloadLimits()

        try expectJob(beyond: 2500, "unread events") { count in
            let exchange = try ask(.watch, watchRequest("k", end: "l"), on: blockedLink(), gets: nil)
            let range = EtcdRange(key(0), end: key(count == 2500 ? 2500 : 5001))
            try ask(.keys("DeleteRange"), WireMessage(range))
            try leave(exchange)
        }
    }

    /// A download must keep up a rate, and its copy of the state is freed on the worker thread however it ends.
    func readSnapshotsSlowly() throws {
        for (milliseconds, status) in [(10_000, EtcdStatus.ok), (10_200, EtcdStatus(own: 4)), (0, .canceled)] {
            mainLink.setWindows(isOpen: false)
            let exchange = try ask(.maintenance("Snapshot"), WireMessage(), gets: nil)
            try advanceClock(by: UInt64(milliseconds))
            guard status != .canceled else { return mainLink.reset(exchange) }
            mainLink.setWindows(isOpen: true)
            var waitingCount: Int?
            _ = try countByTurn { [self] in
                if exchange.status != nil { waitingCount = waitingCount ?? gateway.jobs.count }
                return 0
            }
            try settle(exchange, with: status)
            try expect(waitingCount, 1, "the jobs at the end of a download")
        }
    }

    /// A claim that is given up while the worker thread looks at it is withdrawn, unless it was held before.
    func withdrawEarly() throws {
        try addLease(1)
        let claim = WireMessage().with(1, "name", text: "l").with(2, "lease", 1)
        for heldCount in 0...UInt64(1) {
            cluster.holdsJobs = true
            mainLink.reset(try ask(.lock("Lock"), claim, gets: nil))
            try cluster.settle()
            cluster.holdsJobs = false
            try cluster.settle()
            try expect(cluster.state.etcdKeysCount, heldCount, "the claims after a call was given up")
            try ask(.lock("Lock"), claim)
        }
    }
}
