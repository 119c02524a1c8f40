import ConcordModel
import ConcordState
import Testing

@Suite struct EtcdEnableTests {
    private func enables(at level: UInt16, after operation: Operation) -> Bool {
        var machine = StateMachine()
        _ = machine.apply(Command(operation: .raiseFeatureLevel(level)))
        let root = EtcdAccessChange.root
        let setUp: [EtcdAccessChange] = [.addUser(root, nil), .grantRole(user: root, role: root)]
        for step in [operation] + setUp.map({ .etcd(.access($0)) }) { #expect(machine.perform(step).code == nil) }
        _ = machine.perform(.etcd(.access(.enable)))
        return machine.isAccessEnabled
    }

    @Test func `from level 7, auth enable is refused while another protocol has a node or a lease`() {
        let others: [Operation] = [
            .put(PutOperation(key: Key(text: "/a"), value: [])), .lease(.grant(ttlMilliseconds: 1000)),
        ]
        for other in others { #expect(enables(at: 6, after: other) && !enables(at: 7, after: other)) }
        #expect(enables(at: 7, after: .etcd(.grant(id: 1, seconds: 60))))
    }
}
