import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordState
import Testing

@Suite struct ScheduleClockTests {
    @Test(arguments: 0..<3)
    func `a run starts by the clock of the leader, whichever member is asked`(member: Int) throws {
        let cluster = LeaseHarness()
        let hour: UInt64 = 3_600_000
        for number in 0..<3 {
            cluster.members[number].interference.wallOffset = (number == cluster.leader ? 5 : 9) * hour
        }
        let schedule = try #require(Schedule(.fixed(milliseconds: Int64(hour))))
        let start = RunStart(lock: Key(text: "/job"), lease: cluster.grant(), schedule: schedule)
        let request = cluster.request(.write(.lock(.schedule(.start(start))), .none), at: member)
        cluster.pass(60)
        #expect(cluster.result(request)?.status == .runStarted)
        for replica in cluster.replicas {
            #expect(replica.state.schedule(of: start.lock)?.runs.map(\.periodStart) == [5 * Int64(hour)])
        }
    }
}
