import ConcordModel
import ConcordState
import Testing

@Suite struct EtcdSortTests {
    private let etcd = EtcdHarness()

    private func put(_ key: UInt8, _ value: [UInt8]) {
        etcd.apply(.etcd(.transaction(EtcdTransaction(then: [.put(EtcdPut([key], value))]))))
    }

    private var sortedRead: EtcdRead {
        var read = EtcdRead(EtcdRange([0], end: [0]))
        read.target = .value
        read.order = .ascending
        read.isKeysOnly = true
        return read
    }

    @Test func `sorting by value costs the bytes that it compares`() {
        func steps() -> Int {
            var budget = StepBudget()
            _ = etcd.state.answer(EtcdTransaction(then: [.read(sortedRead)]), &budget)
            return StateLimits.stepsPerAnswerMax - budget.stepsLeft
        }
        let filler = [UInt8](repeating: 0, count: 100_000)
        for key in 1...5 as ClosedRange<UInt8> { put(key, [key] + filler) }
        #expect(steps() < 200)
        for key in 1...5 as ClosedRange<UInt8> { put(key, filler + [key]) }
        #expect(steps() > 4 * 100_000 / 256)
    }

    @Test func `values sort by their bytes, and a prefix first`() {
        let long = [UInt8](repeating: 7, count: 16)
        let values: [[UInt8]] = [[], [0], [0, 0], [0, 1], [7], long, long + [0], long + [0], long + [1], [255]]
        for (position, value) in values.enumerated().reversed() { put(UInt8(100 - position), value) }
        var (read, budget) = (sortedRead, StepBudget())
        read.isKeysOnly = false
        guard
            case .success(.transaction(_, let steps)) = etcd.state.answer(
                EtcdTransaction(then: [.read(read)]), &budget),
            case .read(_, let entries, _, _) = steps[0]
        else { return _ = Issue.record("the read has failed") }
        #expect(entries.map { Array($0.value) } == values)
    }
}
