import ConcordModel
import ConcordReplica
import ConcordState
import Testing

@Suite struct AgentRenewalTests {
    private let harness = LeaseHarness()

    private func attach(_ name: String) throws -> LeaseID {
        let machine = Machine(name: Array(name.utf8), address: Array("h".utf8), secret: 1, ttlMilliseconds: 10_000)
        _ = harness.request(.write(.service(.machine(.attach(machine))), .none), at: harness.leader)
        harness.pass(5)
        return try #require(harness.state.machine(named: machine.name)?.lease)
    }

    private func areRenewed(_ requests: UInt64...) -> [Bool] {
        requests.map { harness.renewal($0)?.status.isRenewed == true }
    }

    @Test(arguments: [true, false]) func `renewals that follow closely share a later round`(atLeader: Bool)
        throws
    {
        let leases = [try attach("a"), try attach("b"), try attach("c")]
        let member = try #require(atLeader ? harness.leader : harness.followers.min())
        let began = harness.now
        var requests: [UInt64] = []
        for lease in leases {
            requests.append(harness.keepAlive(lease, at: member))
            harness.pass(10)
        }
        harness.pass(until: began + ReplicaLimits.gatheringMilliseconds - 1)
        #expect(areRenewed(requests[0], requests[1], requests[2]) == [true, false, false])
        harness.pass(4)
        #expect(areRenewed(requests[1], requests[2]) == [true, true])
    }

    @Test func `another client's renewal never waits, and takes those of agents along`() throws {
        let (machine, other) = (try attach("a"), harness.grant())
        _ = harness.keepAlive(other, at: harness.leader)
        harness.pass(2)
        let patient = harness.keepAlive(machine, at: harness.leader)
        harness.pass(2)
        #expect(areRenewed(patient) == [false])
        let urgent = harness.keepAlive(other, at: harness.leader)
        harness.pass(2)
        #expect(areRenewed(patient, urgent) == [true, true])
    }
}
