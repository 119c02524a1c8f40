import ConcordModel
import ConcordState
import Testing

@Suite struct EstimateTests {
    private static let limit = 100

    /// Returns whether a write of `key` is estimated above the limit, and whether it really evicts more than that.
    private func write(_ key: String, to machine: StateMachine) -> [Bool] {
        let command = Command(operation: .put(PutOperation(key: Key(text: key), value: [1])))
        var after = machine
        _ = after.apply(command)
        let estimate = machine.estimatedWork(of: [command], limit: Self.limit)
        return [estimate > Self.limit, after.eventsEvicted - machine.eventsEvicted > Self.limit]
    }

    @Test func `replacing a large value in a full history is long work, also after a restart`() throws {
        var machine = StateMachine(settings: [SettingValue(.historyBytesMax, 100_000)])
        machine.put("/large", String(repeating: "x", count: 50_000))
        for _ in 0..<1000 { machine.put("/small") }
        for machine in [machine, try machine.reloaded()] {
            #expect(write("/large", to: machine) + write("/small", to: machine) == [true, true, false, false])
        }
    }

    @Test func `the guess for a search counts the keys in its range, in each key space`() {
        var machine = StateMachine()
        _ = machine.apply(Command(operation: .raiseFeatureLevel(6)))
        let range = EtcdRange(prefix: [1])
        let searches: [Operation] = [
            .consul(.transaction([ConsulStep(.getTree, [1])])),
            .etcd(.transaction(EtcdTransaction(then: [.read(EtcdRead(range))]))),
        ]
        func guesses() -> [Int] { searches.map { machine.guessedSteps(of: $0, limit: 1_000_000) } }
        for key: [UInt8] in (0..<50).map({ [1, $0] }) + [[0], [2]] {
            _ = machine.apply(Command(operation: .consul(.transaction([ConsulStep(.set, key)]))))
            _ = machine.apply(Command(operation: .etcd(.transaction(EtcdTransaction(then: [.put(EtcdPut(key, []))])))))
        }
        #expect(guesses() == [50 * StateLimits.stepsPerNode, 50 * StateLimits.stepsPerNode])
    }

    @Test func `a ZooKeeper multi of many checks is long work`() {
        let steps = [ZNodeStep](repeating: .check(.root, version: -1), count: 10 * Self.limit)
        let write = SessionWrite(attachment: ZNodeClient().attachment, identities: [], requests: [steps])
        let command = Command(operation: .zooKeeper(.write(write)))
        #expect(StateMachine().estimatedWork(of: [command], limit: Self.limit) > Self.limit)
    }

    @Test(arguments: [SettingValue(.historyBytesMax, 100_000), SettingValue(.historyRevisionsMax, 300)])
    func `only the write that evicts a huge revision is long work`(_ setting: SettingValue) {
        var machine = StateMachine(settings: [setting])
        for number in 0..<250 { machine.put("/tree/\(number)", parents: true) }
        machine.delete("/tree", recursive: true)
        var verdicts: [[Bool]] = []
        for _ in 0..<1000 {
            verdicts.append(write("/small", to: machine))
            machine.put("/small", "\u{1}")
        }
        #expect(verdicts.filter { $0[1] } == [[true, true]])
        #expect(verdicts.count { $0[0] } <= 3)
    }

    @Test func `deleting one of etcd's roles among many users is long work`() {
        var machine = StateMachine()
        _ = machine.apply(Command(operation: .raiseFeatureLevel(ModelLimits.featureLevel)))
        let command = Command(operation: .etcd(.access(.deleteRole([1]))))
        #expect(machine.estimatedWork(of: [command], limit: Self.limit) <= Self.limit)
        for number in 0..<Self.limit {
            _ = machine.apply(Command(operation: .etcd(.access(.addUser(Array("u\(number)".utf8), nil)))))
        }
        #expect(machine.estimatedWork(of: [command], limit: Self.limit) > Self.limit)
    }

    @Test func `few changes of long paths are long work, and too large to list`() {
        let paths = (10..<40).map { String(repeating: "/d", count: 60) + String(repeating: "x", count: 1000) + "\($0)" }
        let commands = paths.map { Command(operation: .put(PutOperation(key: Key(text: $0), value: []))) }
        var machine = StateMachine()
        #expect(machine.estimatedWork(of: commands, limit: Self.limit) > Self.limit)
        for isListed in [true, false] {
            for path in paths { machine.put(path, parents: true) }
            #expect((machine.subjectsChanged(since: .zero) != nil) == isListed)
        }
    }
}
