import ConcordScenarios
import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordState
import ConcordZooKeeper
import Testing

/// The watches of ZooKeeper clients. Event types: 1 created, 2 deleted, 3 data changed, 4 children changed.
@Suite struct ZooKeeperNotificationTests {
    let harness = ZooKeeperHarness()

    private func put(_ path: String) {
        harness.apply(.put(PutOperation(key: Key(text: path), value: [], createsParents: true)))
    }

    @Test func `a one-shot watch fires once, also for a write over HTTP`() {
        let client = harness.connect(at: harness.follower)
        #expect(harness.call(client, .read(.exists, "/a", watches: true))?.error == -101)
        put("/a")
        put("/a")
        #expect(client.takePackets().map(\.summary) == ["event 1 /a"])
        #expect(harness.frontEnds[harness.follower].watchesCount == 0)
    }

    @Test func `a list that is kept for other clients follows every change of the children`() {
        let client = harness.connect(at: harness.follower)
        func listing() -> [UInt8] { harness.call(client, .read(.getChildren, "/a"))?.body ?? [] }
        func has(_ name: String) -> Bool { listing().contains(Array(name.utf8)) }
        for number in 0..<20 { put("/a/child-\(number)") }
        #expect(has("child-7") && has("child-7"))
        harness.apply(.delete(DeleteOperation(key: Key(text: "/a/child-7"))))
        put("/a/other-7")
        #expect(!has("child-7") && has("other-7"))
    }

    @Test func `many notifications are copied into the buffer only after a send, and still precede the next reply`() {
        let client = harness.connect(at: harness.leader)
        _ = harness.call(client, .path(.addWatch, "/", 1))
        let paths = (10..<60).map { "/" + String(repeating: "x", count: 1000) + "\($0)" }
        let steps = paths.map { Transaction.Step.write(.put(PutOperation(key: Key(text: $0), value: []))) }
        var offered: [Int] = []
        harness.members[harness.leader].port.send = {
            if !$0.output.isEmpty { offered.append($0.output.count) }
        }
        harness.apply(.transaction(Transaction(success: steps)))
        #expect(client.channel.unsentBytes > 50_000 && offered.first ?? .max < OverloadLimits.broadcastBytes + 1100)
        client.send(.read(.exists, "/"))
        harness.pass(10)
        let packets = client.takePackets()
        #expect(packets.dropLast().map(\.summary) == paths.map { "event 1 \($0)" } && packets.last?.xid != -1)
    }

    @Test func `persistent and recursive watches stay until they are removed`() {
        let (persistent, recursive) = (harness.connect(at: 0), harness.connect(at: 1))
        _ = (harness.call(persistent, .path(.addWatch, "/a", 0)), harness.call(recursive, .path(.addWatch, "/a", 1)))
        put("/a/b/c")
        put("/ab")
        put("/a")
        #expect(persistent.takePackets().map(\.summary) == ["event 1 /a", "event 4 /a", "event 3 /a"])
        #expect(
            recursive.takePackets().map(\.summary) == ["event 1 /a", "event 1 /a/b", "event 1 /a/b/c", "event 3 /a"])
        #expect([4, 5, 5].map { harness.call(recursive, .path(.removeWatches, "/a", $0))?.error } == [-121, 0, -121])
        put("/a")
        #expect(recursive.takePackets().isEmpty)
    }

    @Test func `several watches of a connection on one node give one notification, and only one-shots are used up`() {
        let client = harness.connect(at: 0)
        put("/a")
        client.send(
            .read(.getData, "/a", watches: true), .read(.getChildren, "/a", watches: true), .path(.addWatch, "/a", 0))
        harness.pass(10)
        harness.apply(.delete(DeleteOperation(key: Key(text: "/a"))))
        #expect(client.takePackets().map(\.summary) == ["reply 1", "reply 2", "reply 3", "event 2 /a"])
        #expect(harness.frontEnds[0].watchesCount == 1)
    }

    /// The member learns of both writes in one turn.
    @Test(arguments: [true, false], ["/", "/p"])
    func `the parent's ACL at the time decides who hears of a child`(wasReadable: Bool, parent: String) {
        func setACL(isReadable: Bool) -> ZooKeeperWrite {
            ZooKeeperWrite(.setACL, parent, acl: [(isReadable ? 31 : 30, "world", "anyone")])
        }
        put("/p")
        let (watcher, writer) = (harness.connect(at: harness.follower), harness.connect(at: harness.leader))
        _ = harness.call(watcher, .read(.getChildren, parent, watches: true))
        _ = harness.call(writer, .write(setACL(isReadable: wasReadable)))
        writer.send(.create(parent == "/" ? "/a" : "/p/a"), .write(setACL(isReadable: !wasReadable)))
        harness.pass(10)
        #expect(writer.takePackets().map(\.error) == [0, 0])
        #expect(watcher.takePackets().map(\.summary) == (wasReadable ? ["event 4 \(parent)"] : []))
    }

    @Test func `a watcher misses nothing when the history keeps no events`() {
        harness.apply(.changeSettings([SettingValue(.historyBytesMax, 0)]))
        let (watcher, writer) = (harness.connect(at: 0), harness.connect(at: 1))
        _ = harness.call(watcher, .path(.addWatch, "/", 1))
        for number in 0..<20 {
            writer.send(.create("/\(number)"))
            if number % 3 == 0 { harness.pass(3) }
        }
        harness.pass(10)
        #expect(watcher.takePackets().map(\.text) == (0..<20).map { "/\($0)" })
    }

    @Test(.optimized) func `a snapshot that skips changes drops the member's clients, but not those that come next`() {
        let harness = ZooKeeperHarness(snapshots: SnapshotSettings(logBytes: 2000))
        let member = harness.follower
        let watcher = harness.connect(at: member, timeout: 40_000)
        for number in 0..<50_000 { watcher.send(.read(.exists, "/watched-\(number)", watches: true)) }
        for _ in 0..<500 {
            harness.pass(1)
            _ = watcher.takeOutput()
        }
        harness.apply(.changeSettings([SettingValue(.historyBytesMax, 0)]))
        harness.unreachable = [member]
        for _ in 0..<100 { harness.apply(.put(PutOperation(key: Key(text: "/a"), value: Array(0..<200)))) }
        harness.unreachable = []
        harness.step(atMost: 2000) { !watcher.isOpen }
        let next = harness.open(at: member)
        next.greet(timeout: 3000, session: 0, password: [])
        harness.step(atMost: 20) { !next.channel.output.isEmpty }
        #expect(harness.frontEnds[member].watchesCount > 0, "the dropped client's watches are still being removed")
        harness.pass(10)
        #expect(next.isOpen && harness.reports == ["this member's watches have fallen too far behind"])
    }

    @Test func `a crowd on one node is notified over several turns, and each before its next reply`() {
        let clients = (0..<300).map { _ in harness.connect(at: harness.leader, timeout: 40_000) }
        for client in clients { client.send(.read(.exists, "/a", watches: true)) }
        harness.pass(10)
        for client in clients { _ = client.takePackets() }
        let frontEnd = harness.frontEnds[harness.leader]
        var counts = [frontEnd.counters.notifications]
        harness.scripted.afterTurn = { _, _ in
            guard frontEnd.counters.notifications != counts.last else { return }
            counts.append(frontEnd.counters.notifications)
            if counts.count == 2 { clients[299].send(.ping) }
            if counts.last == 300 { harness.workClock.nanosecondsPerLook = 0 }
        }
        harness.workClock.nanosecondsPerLook = 2_000_000
        put("/a")
        harness.pass(10)
        #expect(counts.count > 2 && counts.last == 300)
        let packets = clients.map { $0.takePackets().map(\.summary) }
        #expect(Set(packets.dropLast()) == [["event 1 /a"]])
        #expect(packets[299] == ["event 1 /a", "reply 2"])
    }
}
