import ConcordBytes
import ConcordModel
import ConcordState
import Testing

/// A watcher that is far behind follows the keys of its range instead of reading the whole history.
@Suite struct CatchUpTests {
    private static let names = ["/a", "/a/1", "/a/1/x", "/a/2", "/a-b", "/a0", "/b/1"]

    @Test(arguments: 0..<UInt64(3))
    func `the events of a subtree are those of the whole history that concern it`(seed: UInt64) {
        var (state, random) = (StateMachine(), SeededRandom(seed: seed))
        for _ in 0..<900 {
            let key = Key(text: random.chance(percent: 92) ? "/other" : Self.names[Int(random.below(7))])
            let put = Operation.put(PutOperation(key: key, value: [1], createsParents: true))
            _ = state.apply(Command(operation: random.chance(percent: 70) ? put : .delete(DeleteOperation(key: key))))
        }
        let all = state.events(of: .node(Key(text: "/a")), after: .zero, limit: .max).0
        #expect(!all.isEmpty)
        for subject in [WatchSubject.subtree(Key(text: "/a")), .children(Key(text: "/a"))] {
            let expected = Self.names.map { Key(text: $0) }.filter(subject.contains)
                .flatMap { state.events(of: .node($0), after: .zero, limit: .max).0 }
                .sorted { ($0.revision, $0.key) < ($1.revision, $1.key) }
            let (first, through) = state.events(of: subject, after: .zero, limit: 5)
            let (rest, end) = state.events(of: subject, after: through, limit: .max)
            #expect(first + rest == expected && first.count < 8 && end == state.revision)
        }
    }

    @Test func `etcd's cursor of a range passes only the events of its keys`() {
        var state = StateMachine()
        _ = state.apply(Command(operation: .raiseFeatureLevel(ModelLimits.featureLevel)))
        func run(_ step: EtcdTransaction.Step) {
            let operation = Operation.etcd(.transaction(EtcdTransaction(then: [step])))
            _ = state.apply(Command(operation: operation, featureLevel: ModelLimits.featureLevel))
        }
        var expected: [UInt64] = []
        for number in 0..<1000 {
            let key = Array((number % 100 < 3 ? "a/\(number % 200 / 100)" : "b/\(number % 7)").utf8)
            run(number % 100 == 1 ? .delete(EtcdRange(key), returnsPrevious: false) : .put(EtcdPut(key, [1])))
            if number % 100 < 3 { expected.append(state.etcdRevision) }
        }
        var cursor = EtcdEventCursor(
            state, from: 1, through: state.etcdRevision, of: EtcdRange(prefix: Array("a/".utf8)))
        var passed: [UInt64] = []
        while cursor.revision != nil, let event = cursor.advance() { passed.append(event.current.modified) }
        #expect(passed == expected)
    }
}
