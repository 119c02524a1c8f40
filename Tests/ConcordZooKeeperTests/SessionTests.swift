import ConcordScripted
import ConcordScenarios
import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordZooKeeper
import Testing

/// The life of ZooKeeper sessions, and the order of their requests.
@Suite struct ZooKeeperSessionTests {
    let harness = ZooKeeperHarness()

    @Test func `a session moves with its nodes, and its old connection is closed`() {
        let first = harness.connect(at: 0)
        #expect(harness.call(first, .create("/e", flags: 1))?.text == "/e")
        let second = harness.connect(at: 1, resuming: first)
        harness.pass(110)
        #expect(second.session == first.session && second.isOpen && !first.isOpen && harness.exists("/e"))
        #expect(harness.call(second, .init(code: .closeSession))?.error == 0)
        #expect(!harness.exists("/e") && harness.connect(at: 2, resuming: second).timeout == 0)
    }

    @Test func `a session that pings survives the loss of the leader on one connection`() {
        let client = harness.connect(at: harness.follower, timeout: 6000)
        client.send(.create("/e", flags: 1))
        harness.pass(10)
        harness.unreachable = [harness.leader]
        for _ in 0..<5 {
            client.send(.ping)
            harness.pass(2000)
        }
        #expect(client.takePackets().map(\.error) == [0, 0, 0, 0, 0, 0] && client.isOpen)
        #expect(harness.call(client, .read(.exists, "/e"))?.error == 0)
    }

    @Test func `a member that is cut off answers no read, and no ping once the session may be ending`() {
        let (reader, pinger) = (harness.connect(at: harness.follower), harness.connect(at: harness.follower))
        harness.unreachable = [harness.follower]
        reader.send(.read(.exists, "/"))
        harness.pass(1000)
        pinger.send(.ping)
        harness.pass(1500)
        #expect(reader.takePackets().isEmpty && pinger.takePackets().isEmpty)
    }

    @Test func `a client from another cluster is told that its session has expired`() {
        let (fresh, moved) = (harness.open(at: 0), harness.open(at: 0))
        fresh.greet(zxid: 1 << 40)
        moved.greet(session: 1 << 56, password: [1], zxid: 1 << 40)
        harness.pass(10)
        moved.readGreeting()
        #expect(!fresh.isOpen && fresh.takeOutput().isEmpty && moved.timeout == 0)
    }

    @Test(arguments: UInt64(1)...4) func `pipelined requests keep their order when forwards are lost`(seed: UInt64) {
        let client = harness.connect(at: harness.follower, timeout: 40_000)
        var random = SeededRandom(seed: seed)
        var lost = 0
        harness.scripted.filter = { sent in
            guard case .forward = sent.message, lost == 0 || random.chance(percent: 20) else { return true }
            lost += 1
            return false
        }
        var packets: [ZooKeeperClient.Packet] = []
        for number in 0..<40 {
            client.send(.create("/n", flags: 2))
            if number % 10 == 9 { client.send(.read(.getAllChildrenNumber, "/")) }
            harness.pass(1)
        }
        while packets.count < 44, harness.scripted.now < 40_000 {
            harness.pass(100)
            packets += client.takePackets()
        }
        #expect(packets.map(\.xid) == Array(1...44))
        #expect(packets.filter { $0.body.count > 4 }.map { Int($0.text.dropFirst(2)) } == Array(0..<40))
        #expect(packets.filter { $0.body.count == 4 }.map { $0.body[3] } == [13, 23, 33, 43])
    }

    @Test func `consecutive writes share a log entry, and each has its own result and revision`() {
        let client = harness.connect(at: harness.leader)
        let index = harness.lastIndex
        client.send(.create("/a"), .create("/a"), .set("/a", "v"))
        harness.pass(10)
        let packets = client.takePackets()
        #expect(packets.map(\.error) == [0, -110, 0] && packets.map { $0.zxid - client.session } == [1, 1, 2])
        #expect(harness.lastIndex == index + 1)
    }

    @Test func `a read on a lagging member waits for the writes that came before`() {
        let (client, lagging) = (harness.connect(at: harness.follower), harness.follower)
        harness.unreachable = [lagging]
        harness.apply(.put(PutOperation(key: Key(text: "/a"), value: [0x76])))
        client.send(.read(.getData, "/a"))
        harness.pass(20)
        #expect(client.takePackets().isEmpty)
        harness.unreachable = []
        harness.pass(1500)
        #expect(client.takePackets().map(\.text) == ["v"])
    }
}
