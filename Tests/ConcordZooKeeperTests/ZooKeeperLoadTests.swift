import ConcordScenarios
import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordState
import ConcordZooKeeper
import Testing

/// ZooKeeper clients under overload, and with work that is too large for a turn.
@Suite struct ZooKeeperLoadTests {
    let harness = ZooKeeperHarness()

    /// Creates `/d/0` and so on.
    private func createChildren(_ count: Int) {
        for start in stride(from: 0, to: count, by: 1000) {
            let puts = (start..<min(count, start + 1000)).map {
                PutOperation(key: Key(text: "/d/\($0)"), value: nil, createsParents: true)
            }
            harness.apply(.transaction(Transaction(success: puts.map { .write(.put($0)) })))
        }
    }

    private func refusals(at member: Int) -> Int? {
        var page = MetricsText()
        harness.gateways[member].metrics.write(to: &page)
        let line = page.text.split(separator: "\n").first {
            $0.hasPrefix(#"concord_overload_refusals_total{reason="queue"}"#)
        }
        return line?.split(separator: " ").last.flatMap { Int($0) }
    }

    @Test func `a write that is not admitted waits without an error, and its session is still renewed`() {
        let client = harness.connect(at: 0, timeout: 1500)
        harness.gateways[0].limits.admittedRequestsMax = 0
        client.send(.create("/a"), .create("/a/b"))
        for _ in 0..<5 {
            client.send(.ping)
            harness.pass(500)
        }
        #expect(client.takePackets().isEmpty && !harness.exists("/a") && refusals(at: 0) ?? 0 > 0)
        harness.gateways[0].limits = OverloadLimits()
        harness.pass(20)
        #expect(client.takePackets().map(\.error) == [Int32](repeating: 0, count: 7) && harness.exists("/a/b"))
    }

    @Test func `the writes of a command all count towards admission`() {
        let clients = (0..<3).map { _ in harness.connect(at: 0) }
        harness.gateways[0].limits.admittedRequestsMax = 10
        for client in clients { for _ in 0..<10 { client.send(.set("/", "")) } }
        harness.gateways[0].prepare(harness.members[0].replica.state)
        #expect(harness.gateways[0].queuedCount == 2)
        harness.pass(20)
        #expect(clients.map { $0.takePackets().count } == [10, 10, 10])
    }

    @Test func `a state that is ahead of the delivered replies fires no watch yet`() {
        let client = harness.connect(at: 0)
        _ = harness.call(client, .read(.exists, "/a", watches: true))
        var state = harness.members[0].replica.state
        _ = state.apply(Command(operation: .put(PutOperation(key: Key(text: "/a"), value: nil))))
        harness.gateways[0].prepare(state)
        #expect(client.takePackets().isEmpty)
        harness.gateways[0].advance(state)
        #expect(client.takePackets().map(\.summary) == ["event 1 /a"])
    }

    /// An I/O thread can send a channel's output in one turn, and the port get to the channel only in the next.
    @Test func `a reply does not overtake the rest of a large one`() {
        let client = harness.connect(at: 0)
        let large = [UInt8](repeating: 1, count: 2 * OverloadLimits.outputBytesMax)
        client.channel.append(large)
        var received = client.channel.output.take(client.channel.output.count)
        client.send(.ping)
        harness.gateways[0].advance(harness.members[0].replica.state)
        harness.pass(1)
        received += client.takeOutput()
        harness.pass(1)
        let isWhole = received == large
        #expect(isWhole && client.takePackets().map(\.summary) == ["reply 1"])
    }

    @Test func `thousands of watches fire for one deletion, before any later change or reply`() {
        createChildren(3000)
        let client = harness.connect(at: 0, timeout: 1000)
        for number in 0..<3000 { client.send(.read(.exists, "/d/\(number)", watches: true)) }
        client.send(.read(.exists, "/later", watches: true))
        harness.pass(30)
        #expect(client.takePackets().count == 3001 && harness.frontEnds[0].watchesCount == 3001)
        harness.holdsJobs = true
        harness.apply(.delete(DeleteOperation(key: Key(text: "/d"), recursive: true)))
        harness.apply(.put(PutOperation(key: Key(text: "/later"), value: nil)))
        // The session outlives its timeout, although no ping is answered.
        for _ in 0..<4 {
            client.send(.ping)
            harness.pass(400)
        }
        #expect(client.takePackets().isEmpty)
        harness.holdsJobs = false
        harness.pass(5)
        let summaries = client.takePackets().map(\.summary)
        #expect(Set(summaries.prefix(3000)) == Set((0..<3000).map { "event 2 /d/\($0)" }))
        #expect(
            summaries.dropFirst(3000) == ["event 1 /later", "reply 3002", "reply 3003", "reply 3004", "reply 3005"])
        #expect(harness.frontEnds[0].watchesCount == 0)
    }

    @Test func `a long setWatches takes several steps, and misses no change in between`() {
        let client = harness.connect(at: harness.leader)
        let paths = Jute.list((0..<20_000).map { Jute.text("/\($0)") })
        client.send(.init(code: .setWatches, body: Jute.join(Jute.long(0), Jute.list([]), paths, Jute.list([]))))
        harness.step(atMost: 20) { harness.frontEnds[harness.leader].watchesCount > 0 }
        #expect((1..<20_000).contains(harness.frontEnds[harness.leader].watchesCount))
        let puts = ["/0", "/19999"].map { Transaction.Step.write(.put(PutOperation(key: Key(text: $0), value: nil))) }
        harness.apply(.transaction(Transaction(success: puts)))
        harness.pass(10)
        #expect(client.takePackets().map(\.summary) == ["event 1 /0", "event 1 /19999", "reply 1"])
        client.disconnect()
        harness.pass(20)
        #expect(harness.frontEnds[harness.leader].watchesCount == 0)
    }
}
