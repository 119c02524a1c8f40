import ConcordModel
import ConcordState
import Testing

@Suite struct MemberGoldenTests {
    @Test func `an image with an observer, a priority and a promotion matches its golden bytes`() throws {
        var machine = StateMachine()
        machine.configure([
            ClusterMember(id: 1, name: "a", peerAddress: "a:1"),
            ClusterMember(id: 2, name: "b", peerAddress: "b:1", role: .observer),
        ])
        _ = machine.apply(Command(operation: .raiseFeatureLevel(6)))
        for assignments in [MemberAssignments(priorities: [.init(of: 1, 0)]), MemberAssignments(voters: [2])] {
            _ = machine.apply(Command(operation: .changeMembers(.init(assignments: assignments))))
        }
        #expect(machine.members.members.map(\.priority) == [0, 50] && machine.members.change?.number == 2)
        try GoldenFile("members-image").verify(imageOf: machine, named: "roles")
    }
}
