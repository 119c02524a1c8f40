import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState
import ConcordStorage
import Testing

/// Backup requests as seen by a client.
@Suite struct BackupReplicaTests {
    private func backup(_ harness: MemberHarness, _ id: UInt64) -> BackupSource? {
        guard case .backup(let source)? = harness.reply(to: id)?.result else { return nil }
        return source
    }

    private func value(_ source: BackupSource?, _ path: String) -> String? {
        guard case .node(let node)? = source?.state.answer(.node(NodeQuery(key: Key(text: path)))),
            let value = node.value
        else { return nil }
        return String(decoding: value, as: UTF8.self)
    }

    @Test func `a linearizable backup from any member contains all acknowledged writes`() throws {
        var harness = MemberHarness(members: 3)
        let leader = harness.elect()
        for member in 0..<3 {
            let (write, ask) = (UInt64(10 + member), UInt64(20 + member))
            harness.request(write, at: leader, harness.put("/a", "value \(member)"))
            while harness.reply(to: write) == nil { harness.pass(milliseconds: 1) }
            harness.request(ask, at: member, .backup(.linearizable, minimum: .zero))
            harness.pass(milliseconds: 100)
            let source = try #require(backup(harness, ask))
            #expect(value(source, "/a") == "value \(member)")
            #expect(source.header.base.position.index == harness.replicas[leader].appliedIndex)
            #expect(source.header.base.position.term.rawValue == source.state.epoch.rawValue)
            #expect(source.header.base.configuration.members.count == 3)
            #expect(source.header.cluster == harness.replicas[0].record.clusterID)
        }
    }

    @Test func `a backup is unaffected by later writes`() throws {
        var harness = MemberHarness(members: 1)
        let leader = harness.elect()
        harness.request(1, at: leader, harness.put("/a", "old"))
        harness.pass(milliseconds: 10)
        harness.request(2, at: leader, .backup(.linearizable, minimum: .zero))
        harness.pass(milliseconds: 10)
        let source = try #require(backup(harness, 2))
        let hash = source.state.stateHash
        harness.request(3, at: leader, harness.put("/a", "new"))
        harness.pass(milliseconds: 10)
        #expect(source.state.recomputedHash() == hash && value(source, "/a") == "old")
        #expect(harness.replicas[leader].state.stateHash != hash)
    }

    @Test func `a local backup works on an isolated member, may be stale, and honours a minimum revision`() throws {
        var harness = MemberHarness(members: 3)
        let leader = harness.elect()
        let cut = (leader + 1) % 3
        harness.request(1, at: leader, harness.put("/a", "old"))
        harness.pass(milliseconds: 200)
        harness.unreachable = [cut]
        harness.request(2, at: leader, harness.put("/a", "new"))
        harness.pass(milliseconds: 50)
        harness.request(3, at: cut, .backup(.local, minimum: .zero))
        harness.request(4, at: cut, timeout: 200, .backup(.local, minimum: Revision(2)))
        harness.request(5, at: cut, timeout: 200, .backup(.linearizable, minimum: .zero))
        harness.pass(milliseconds: 20)
        #expect(value(backup(harness, 3), "/a") == "old")
        #expect(harness.reply(to: 4) == nil && harness.reply(to: 5) == nil)
        harness.pass(milliseconds: 500)
        for id: UInt64 in [4, 5] { #expect(harness.reply(to: id)?.failure != nil) }
        harness.unreachable = []
        harness.request(6, at: cut, timeout: 5000, .backup(.local, minimum: Revision(2)))
        harness.pass(milliseconds: 3000)
        #expect(value(backup(harness, 6), "/a") == "new")
    }

    /// The surviving member's log may hold entries that only the lost leader knew were committed.
    @Test func `without a leader, a local backup includes the whole log`() throws {
        var harness = MemberHarness(members: 3)
        let leader = harness.elect()
        let last = (leader + 1) % 3
        for number in 1...5 { harness.request(UInt64(number), at: leader, harness.put("/n\(number)", "\(number)")) }
        harness.pass(milliseconds: 200)
        harness.unreachable = [leader, (leader + 2) % 3]
        for isRestarted in [false, true] {
            if isRestarted { harness.restart(last) }
            let id: UInt64 = isRestarted ? 11 : 10
            harness.request(id, at: last, timeout: 5000, .backup(.local, minimum: .zero))
            harness.pass(milliseconds: 1500)
            let reply = try #require(harness.reply(to: id))
            let source = try #require(backup(harness, id))
            for number in 1...5 { #expect(value(source, "/n\(number)") == "\(number)") }
            #expect(source.header.base.position.index == harness[last].log.lastIndex)
            #expect(reply.revision == source.state.revision && source.state.revision == Revision(5))
            #expect(source.state.recomputedHash() == source.state.stateHash)
        }
        #expect(harness.replicas[last].appliedIndex == .zero, "the backup did not advance the applied state")
        // Once there is a leader again, the backup contains only committed entries.
        harness.request(12, at: last, timeout: 5000, .backup(.local, minimum: .zero))
        harness.unreachable = []
        harness.connect()
        harness.pass(milliseconds: 1500)
        #expect(value(backup(harness, 12), "/n5") == "5")
        #expect(backup(harness, 12)?.header.base.position.index ?? .zero <= harness.replicas[last].commitIndex)
    }

    @Test func `a member that has not joined a cluster refuses a backup`() {
        var harness = MemberHarness(members: 1)
        _ = harness.elect()
        harness.addJoiner()
        harness.request(1, at: 1, .backup(.local, minimum: .zero))
        harness.settle()
        #expect(harness.reply(to: 1)?.failure == .recovering)
    }
}
