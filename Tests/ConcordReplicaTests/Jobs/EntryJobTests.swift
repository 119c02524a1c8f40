import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState
import Testing

/// Entries that jobs apply, and the freeing of replaced states.
@Suite struct EntryJobTests {
    private func takesJob(_ operation: Operation, _ cluster: LeaseHarness) -> Bool {
        let before = cluster.finished(\.jobs)
        let request = cluster.write(operation)
        #expect(cluster.reply(to: request)?.isApplied == true)
        return cluster.finished(\.jobs) > before
    }

    @Test func `later entries and linearizable reads wait for a job, while heartbeats and local reads go on`() {
        let cluster = LeaseHarness.withJobs()
        #expect(cluster.finished(\.jobs) == 0)
        let term = cluster.replicas[cluster.leader].raftTerm
        let delete = cluster.beginLongDelete()
        let later = cluster.write(.putting("/big/again"))
        let read = cluster.read(.listing("/big"))
        let local = cluster.request(cluster.get("/big/0", .local), at: cluster.leader)
        cluster.pass(1500)
        #expect([delete, later, read].allSatisfy { cluster.reply(to: $0) == nil })
        #expect(cluster.reply(to: local)?.value != nil)
        #expect(cluster.replicas.allSatisfy { $0.raftTerm == term })
        #expect(cluster.replicas[cluster.leader].nextDeadline > cluster.now)
        cluster.finishJobs()
        #expect(cluster.result(delete)?.number == 31)
        #expect(cluster.page(read)?.nodes.map(\.key.text) == ["/big/again"])
        #expect(cluster.replicas.allSatisfy { $0.state.stateHash == cluster.state.recomputedHash() })
    }

    @Test func `a write that evicts a huge revision takes a job, and the writes around it do not`() {
        let cluster = LeaseHarness.withJobs(members: 1)
        cluster.write(.deleting("/big"))
        cluster.write(.changeSettings([SettingValue(.historyRevisionsMax, 31)]))
        var evictedByJobs: [Int] = []
        var evictedInTurns: [Int] = []
        for number in 0..<40 {
            let before = Int(cluster.state.retainedEventsCount)
            let isJob = takesJob(.putting("/\(number)"), cluster)
            let evicted = before + 1 - Int(cluster.state.retainedEventsCount)
            if isJob { evictedByJobs.append(evicted) } else { evictedInTurns.append(evicted) }
        }
        #expect(evictedByJobs == [31])
        #expect(evictedInTurns.allSatisfy { $0 <= 2 })
    }

    @Test func `replacing a large value takes a job if it pushes many events out of the history`() {
        let cluster = LeaseHarness.withJobs(members: 1)
        #expect(!takesJob(.putting("/large", bytes: 9000), cluster))
        #expect(!takesJob(.changeSettings([SettingValue(.historyBytesMax, 10_000)]), cluster))
        #expect(!takesJob(.putting("/small"), cluster))
        #expect(takesJob(.putting("/large"), cluster))
        #expect(cluster.state.retainedEventsCount < 10)
        #expect(!takesJob(.putting("/small"), cluster))
    }

    @Test func `large transactions, leases and topics take jobs, and a small batch of a large delete does not`() {
        let cluster = LeaseHarness.withJobs(members: 1)
        let lease = cluster.grant()
        let topic = Key(text: "/topic")
        for number in 0..<30 {
            #expect(!takesJob(.putting("/own/\(number)", lease: lease), cluster))
            #expect(!takesJob(.topic(.publish(topic, [1])), cluster))
        }
        #expect(!takesJob(.delete(DeleteOperation(key: Key(text: "/big"), recursive: true, batch: 2)), cluster))
        #expect(takesJob(.transaction(Transaction(success: [.write(.deleting("/big"))])), cluster))
        #expect(takesJob(.lease(.revoke(lease)), cluster))
        #expect(takesJob(.topic(.delete(topic)), cluster))
    }

    @Test func `an installed snapshot discards the result of a job, which another job frees`() throws {
        let cluster = LeaseHarness.withJobs(snapshots: SnapshotSettings(logBytes: 2000))
        let behind = (cluster.leader + 1) % 3
        cluster.members[behind].held = [.jobs]
        cluster.write(.deleting("/big"))
        let job = try #require(exchange(&cluster.members[behind].jobs, with: []).last)
        cluster.unreachable = [behind]
        for number in 0..<100 { cluster.write(.putting("/big/\(number % 30)")) }
        cluster.unreachable = []
        cluster.pass(3000)
        #expect(cluster.notices.contains { if case .snapshotInstalled = $0 { true } else { false } })
        // The late result must not pass for that of this newer job.
        cluster.write(.deleting("/big"))
        let applied = cluster.replicas[behind].appliedIndex
        cluster.replicas[behind].step(.jobFinished(try #require(job.run())))
        #expect(cluster.replicas[behind].appliedIndex == applied)
        let freeing = cluster.replicas[behind].takeEffects().jobs
        #expect(freeing.map { $0.run() == nil } == [true])
        cluster.finishJobs()
        #expect(cluster.replicas[behind].state.stateHash == cluster.state.stateHash)
    }

    @Test func `a job frees the state that a result replaces, and pauses between its pieces`() throws {
        let cluster = LeaseHarness.withJobs(members: 1)
        cluster.beginLongDelete()
        let result = try #require(cluster.members[0].jobs.last?.run())
        cluster.replicas[0].step(.jobFinished(result))
        #expect(cluster.state.nodesCount == 0)
        var pausesCount = 0
        let results = cluster.replicas[0].takeEffects().jobs.map { $0.run { pausesCount += 1 } }
        #expect(results.map { $0 == nil } == [true])
        #expect(pausesCount > StateMachine().pieces.count)
    }

    @Test func `a job that has run holds nothing, though copies of it remain`() {
        final class Large: Sendable {}
        weak var observed: Large?
        func makeJob() -> ReplicaJob {
            let large = Large()
            observed = large
            return ReplicaJob(releasing: large)
        }
        let copies = Array(repeating: makeJob(), count: 2)
        #expect(observed != nil)
        #expect(copies[0].run() == nil)
        #expect(observed == nil)
        #expect(copies[1].run() == nil)
    }
}
