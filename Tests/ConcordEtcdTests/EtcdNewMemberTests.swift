import ConcordBytes
import ConcordEtcd
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import Testing

/// What etcd's clients meet at a member that has just started, and in a cluster that was built anew.
@Suite struct EtcdNewMemberTests {
    @Test(arguments: [true, false])
    func `a gRPC connection gets no answer before the member has been ready`(becomesReady: Bool) throws {
        let cluster = EtcdHarness()
        cluster.unreachable = [cluster.follower]
        try cluster.members[cluster.follower].restart(now: cluster.scripted.now)
        let port = cluster.port
        port.serveEtcd(budgets: EtcdBudgets())
        let connection = WireConnection(port.connect(), speaksJSON: false)
        _ = connection.call((grpc: "etcdserverpb.Maintenance/Status", json: "maintenance/status"), [])
        port.receive(connection.inFlight.take(connection.inFlight.count), on: connection.channel)
        cluster.pass(3000)
        #expect(connection.channel.output.isEmpty && connection.channel.stage == .open)
        if becomesReady { cluster.unreachable = [] }
        cluster.pass(becomesReady ? 200 : 9000)
        #expect(becomesReady ? !connection.channel.output.isEmpty : connection.channel.stage == .closed)
    }

    @Test func `two clusters choose different ids for their first leases`() {
        let ids = ([0, 1] as [UInt64]).map { wait in
            let harness = EtcdHarness()
            harness.pass(wait)
            return harness.call("lease/grant", #"{"TTL":60}"#).firstMatch(of: /"ID":"(\d+)"/).map {
                String($0.output.1)
            }
        }
        #expect(ids[0] != nil && ids[1] != nil && ids[0] != ids[1])
    }
}
