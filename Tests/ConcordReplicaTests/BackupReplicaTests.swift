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
        let harness = MemberHarness(members: 3)
        let leader = harness.elect()
        for member in 0..<3 {
            let (write, ask) = (UInt64(10 + member), UInt64(20 + member))
            harness.request(write, at: leader, harness.put("/a", "value \(member)"))
            while harness.reply(to: write) == nil { harness.pass(1) }
            harness.request(ask, at: member, .backup(.linearizable, minimum: .zero))
            harness.pass(100)
            let source = try #require(backup(harness, ask))
            #expect(value(source, "/a") == "value \(member)")
            #expect(source.header.base.position.index == harness.replicas[leader].appliedIndex)
            #expect(source.header.base.position.term.rawValue == source.state.epoch.rawValue)
            #expect(source.header.base.configuration.members.count == 3)
            #expect(source.header.cluster == harness.replicas[0].record.clusterID)
        }
    }

    @Test func `a local backup works on an isolated member, may be stale, and honours a minimum revision`() throws {
        let harness = MemberHarness(members: 3)
        let leader = harness.elect()
        let cut = (leader + 1) % 3
        harness.request(1, at: leader, harness.put("/a", "old"))
        harness.pass(200)
        harness.unreachable = [cut]
        harness.request(2, at: leader, harness.put("/a", "new"))
        harness.pass(50)
        harness.request(3, at: cut, .backup(.local, minimum: .zero))
        harness.request(4, at: cut, timeout: 200, .backup(.local, minimum: Revision(2)))
        harness.request(5, at: cut, timeout: 200, .backup(.linearizable, minimum: .zero))
        harness.pass(20)
        #expect(value(backup(harness, 3), "/a") == "old")
        #expect(harness.reply(to: 4) == nil && harness.reply(to: 5) == nil)
        harness.pass(500)
        for id: UInt64 in [4, 5] { #expect(harness.reply(to: id)?.failure != nil) }
        harness.unreachable = []
        harness.request(6, at: cut, timeout: 5000, .backup(.local, minimum: Revision(2)))
        harness.pass(3000)
        #expect(value(backup(harness, 6), "/a") == "new")
    }
}
