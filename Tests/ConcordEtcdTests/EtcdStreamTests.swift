import ConcordBytes
import ConcordEtcd
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import ConcordState
import Testing

@Suite struct EtcdStreamTests {
    private static let watch = (grpc: "etcdserverpb.Watch/Watch", json: "")

    private func creation(_ fields: (WireMessage) -> WireMessage = { $0 }) -> WireMessage {
        WireMessage().with(1, "", [fields(WireMessage(EtcdRange([0], end: [0])))])
    }

    private func put(_ keys: Range<UInt8>, bytes: Int, on connection: WireConnection) {
        let steps = keys.map { EtcdTransaction.Step.put(EtcdPut([$0], [UInt8](repeating: 1, count: bytes))) }
        _ = connection.call(("etcdserverpb.KV/Txn", ""), [WireMessage(EtcdTransaction(then: steps))])
    }

    @Test func `a member that does not know a new token yet does not refuse its watch`() {
        let etcd = EtcdHarness()
        _ = etcd.issueToken("old", Right(.read, etcd: EtcdRange([0], end: [0])))
        etcd.pass(100)
        etcd.unreachable = [etcd.follower]
        let token = etcd.issueToken("new", Right(.read, etcd: EtcdRange([0], end: [0])))
        let connection = etcd.dial()
        _ = connection.call(Self.watch, [creation()], metadata: [("token", token)])
        var events = etcd.exchange(connection)
        etcd.pass(1500)
        etcd.unreachable = []
        etcd.pass(1500)
        events += etcd.exchange(connection)
        #expect(messages(events).map { [$0.number(3, "created"), $0.number(4, "canceled")] } == [[1, 0]])
    }

    @Test func `an unknown method is unimplemented, and the connection goes on`() {
        let etcd = EtcdHarness()
        let connection = etcd.dial()
        _ = connection.call(("etcdserverpb.KV/Other", ""), [WireMessage()])
        _ = connection.call(("etcdserverpb.KV/Range", ""), [])
        _ = connection.call(("etcdserverpb.KV/Range", ""), [WireMessage(EtcdRange([1]))])
        #expect(ends(etcd.exchange(connection)) == [12, 13, 0])
    }

    @Test func `a put that keeps its value counts as if it carried it`() {
        let etcd = EtcdHarness()
        let connection = etcd.dial()
        put(1..<3, bytes: 30_000, on: connection)
        _ = etcd.exchange(connection)
        etcd.gateway.limits.requestBytesMax = 100_000
        func codes(keeping keys: Range<UInt8>, calls: Int) -> [Int] {
            let steps = keys.map { key in
                var put = EtcdPut([key], [])
                put.keepsValue = true
                return EtcdTransaction.Step.put(put)
            }
            let request = WireMessage(EtcdTransaction(then: steps))
            for _ in 0..<calls { _ = connection.call(("etcdserverpb.KV/Txn", ""), [request]) }
            return ends(etcd.exchange(connection)).sorted()
        }
        #expect(codes(keeping: 1..<2, calls: 5) == [0, 0, 0, 8, 8])
        etcd.gateway.limits.requestBytesMax = 40_000
        #expect(codes(keeping: 1..<3, calls: 1) == [0], "one transaction fits, however much it keeps")
    }

    @Test func `a revision is split only for a watch that allows fragments`() {
        let etcd = EtcdHarness()
        let connection = etcd.dial()
        for keys in [1..<4, 4..<7] as [Range<UInt8>] { put(keys, bytes: 400_000, on: connection) }
        for _ in 0..<10 { _ = etcd.exchange(connection) }
        let whole = creation { $0.with(6, "", true) }
        _ = connection.call(Self.watch, [whole, creation { $0.with(6, "", true).with(8, "", true) }])
        _ = etcd.exchange(connection)
        etcd.call("kv/deleterange", #"{"key":"AA==","range_end":"AA=="}"#)
        let responses = (0..<10).flatMap { _ in messages(etcd.exchange(connection)) }
        #expect(
            responses.map { [$0.number(2, "-"), Int64($0.events.count), $0.number(7, "-")] } == [
                [0, 6, 0], [1, 3, 1], [1, 3, 0],
            ])
    }

    /// The sizes move the end of a frame through the next message's prefix.
    @Test func `watches that share the encoding of their events each get their own`() {
        let etcd = EtcdHarness()
        let connection = etcd.dial()
        let withPrevious = creation { $0.with(6, "", true) }
        let ofOneKey = ([1, 2] as [UInt8]).map { WireMessage().with(1, "", [WireMessage(EtcdRange([$0]))]) }
        _ = connection.call(Self.watch, [creation(), creation(), withPrevious, withPrevious] + ofOneKey)
        _ = etcd.exchange(connection)
        let sizes = Sweep.sample(8140...8180)
        for (bytes, previous) in zip(sizes, [nil] + sizes as [Int?]) {
            put(1..<3, bytes: bytes, on: connection)
            let responses = (0..<4).flatMap { _ in messages(etcd.exchange(connection)) }.filter { !$0.events.isEmpty }
            let events = responses.sorted { $0.number(2, "-") < $1.number(2, "-") }.map(\.events)
            #expect(events.map { $0.flatMap(\.current.key) } == [[1, 2], [1, 2], [1, 2], [1, 2], [1], [2]])
            #expect(events.joined().allSatisfy { $0.current.value.elementsEqual(repeatElement(1, count: bytes)) })
            #expect(events.map { $0[0].previous?.value.count } == [nil, nil, previous, previous, nil, nil])
        }
    }

    @Test func `a progress request waits for a watch that starts in the future`() {
        let etcd = EtcdHarness()
        let watcher = etcd.begin(
            "watch", #"{"create_request":{"key":"Yg==","start_revision":3}}{"progress_request":{}}"#)
        #expect(etcd.documents(on: watcher) == [#"{"result":{"revision":"1","created":true}}"#])
        etcd.call("kv/put", #"{"key":"YQ=="}"#)
        #expect(etcd.documents(on: watcher) == [#"{"result":{"revision":"2","watch_id":"-1"}}"#])
    }

    @Test func `a watch below the compaction is created and then canceled, and one at it works`() {
        let etcd = EtcdHarness()
        etcd.call("kv/put", #"{"key":"YQ=="}"#)
        etcd.call("kv/deleterange", #"{"key":"YQ=="}"#)
        etcd.call("kv/compaction", #"{"revision":3}"#)
        let watchers = [2, 3].map { etcd.begin("watch", #"{"create_request":{"key":"YQ==","start_revision":\#($0)}}"#) }
        #expect(
            etcd.documents(on: watchers[0]).last
                == #"{"result":{"revision":"0","canceled":true,"compact_revision":"3"}}"#)
        #expect(etcd.documents(on: watchers[1]).last?.contains("DELETE") == true)
    }

    @Test(.optimized) func `a transaction that scans the keys again and again is refused before it writes`() {
        let etcd = EtcdHarness()
        let connection = etcd.dial()
        let txn = (grpc: "etcdserverpb.KV/Txn", json: "")
        for first in 1...8 as ClosedRange<UInt8> {
            let puts = (0..<125).map { EtcdTransaction.Step.put(EtcdPut([first, $0], [])) }
            _ = connection.call(txn, [WireMessage(EtcdTransaction(then: puts))])
        }
        #expect(ends(etcd.exchange(connection)) == [Int](repeating: 0, count: 8))
        let scan = EtcdTransaction(
            if: Array(repeating: EtcdComparison(EtcdRange([0], end: [0]), .version, .greater), count: 60))
        func codes(scans: Int, writes: Bool) -> [Int] {
            let steps =
                Array(repeating: .nested(scan), count: scans)
                + (writes ? [EtcdTransaction.Step.put(EtcdPut([9], []))] : [])
            _ = connection.call(txn, [WireMessage(EtcdTransaction(then: steps))])
            return ends(etcd.exchange(connection) + etcd.exchange(connection))
        }
        #expect(codes(scans: 20, writes: false) == [8] && codes(scans: 20, writes: true) == [3])
        #expect(etcd.call("kv/range", #"{"key":"CQ=="}"#) == #"{"revision":"9"}"#)
        #expect(codes(scans: 10, writes: false) == [0] && codes(scans: 10, writes: true) == [0])
    }

    /// gRPC takes such a call for refused, and sends it to another member.
    @Test func `a call that arrives after GOAWAY was queued has no effect, and an earlier one is answered`() {
        let etcd = EtcdHarness()
        let connection = etcd.dial()
        _ = etcd.exchange(connection)
        let port = etcd.port
        put(1..<2, bytes: 1, on: connection)
        port.receive(connection.inFlight.take(connection.inFlight.count), on: connection.channel)
        etcd.step()
        port.gateway.stop(.draining)
        put(2..<3, bytes: 1, on: connection)
        #expect(ends(etcd.exchange(connection)).sorted() == [0, 14])
        #expect(connection.channel.stage == .closed)
        let range = etcd.begin("kv/range", #"{"key":"AA==","range_end":"AA=="}"#, at: etcd.leader)
        let keys = etcd.documents(on: range).joined().matches(of: /"key":"([^"]*)"/).map(\.output.1)
        #expect(keys == ["AQ=="])
    }

    @Test(arguments: [false, true])
    func `calls that are due to end together end over several turns`(isStopping: Bool) {
        let etcd = EtcdHarness()
        let count = Sweep.size(9000, debug: 2100)
        let (connection, port) = (etcd.dial(), etcd.port)
        func endedCount() -> Int {
            port.metrics.split(separator: "\n").filter { $0.hasPrefix("concord_etcd_requests_total") }
                .compactMap { Int($0.split(separator: " ")[1]) }.reduce(0, +)
        }
        // The client learns from the first frames how many streams it may open.
        _ = etcd.exchange(connection)
        for _ in 0..<count { _ = connection.call(Self.watch, [], metadata: [("hasleader", "true")]) }
        _ = etcd.exchange(connection)
        #expect(port.metrics.contains("concord_etcd_calls \(count)\n"))
        if isStopping {
            port.gateway.stop(.draining)
        } else {
            etcd.unreachable = [etcd.follower]
            etcd.pass(2900)
        }
        var counts = [0, endedCount()]
        while counts.last != count, counts.count < 3000 {
            etcd.step()
            counts.append(endedCount())
        }
        #expect(counts.last == count)
        #expect(zip(counts.dropFirst(), counts).map(-).max() ?? 0 <= 2000)
    }

    @Test(arguments: [0, 4, 8, 12])
    func `a watch that starts while its first revision is being scanned gets all of it`(turnsLater: Int) {
        var budgets = EtcdBudgets()
        budgets.scanStride = 2
        let etcd = EtcdHarness(budgets: budgets)
        let (early, late) = (etcd.dial(), etcd.dial())
        _ = early.call(Self.watch, [creation()])
        _ = etcd.exchange(early) + etcd.exchange(late)
        let revision = Int64(etcd.state.etcdRevision + 1)
        etcd.workClock.nanosecondsPerLook = 2 * OverloadLimits.turnNanoseconds
        let steps = (1...100).map { EtcdTransaction.Step.put(EtcdPut([$0], [])) }
        etcd.scripted.send(
            .write(.etcd(.transaction(EtcdTransaction(then: steps))), .none), to: etcd.members[etcd.leader])
        etcd.step(atMost: turnsLater)
        _ = late.call(Self.watch, [creation { $0.with(3, "", revision) }])
        #expect(messages(etcd.exchange(late)).flatMap(\.events).count == 100)
    }

    @Test func `watches that the history overtakes fall behind over many turns, and later ones go on`() {
        var budgets = EtcdBudgets()
        budgets.scanStride = 2
        let etcd = EtcdHarness(budgets: budgets)
        etcd.apply(.changeSettings([SettingValue(.historyRevisionsMax, 1)]))
        let connection = etcd.dial()
        let future = Int64(etcd.state.etcdRevision + 7)
        _ = connection.call(Self.watch, (0..<40).map { $0 < 10 ? creation { $0.with(3, "", future) } : creation() })
        _ = etcd.exchange(connection)
        etcd.workClock.nanosecondsPerLook = 2 * OverloadLimits.turnNanoseconds
        let put = Operation.etcd(.transaction(EtcdTransaction(then: [.put(EtcdPut([1], []))])))
        // The history moves on while the first event is being sent.
        for _ in 0..<6 {
            etcd.scripted.send(.write(put, .none), to: etcd.members[etcd.leader])
            etcd.step(atMost: 4)
        }
        var count = 0
        while count < 30, etcd.scripted.now < 2000 {
            etcd.step()
            count += messages(connection.read()).count
        }
        etcd.step(atMost: 15)
        #expect(connection.read().isEmpty)
        #expect(messages(etcd.exchange(connection)).count { $0.number(5, "compact_revision") > 0 } == 30)
        etcd.apply(put)
        #expect(messages(etcd.exchange(connection)).map(\.events.count) == Array(repeating: 1, count: 10))
    }
}
