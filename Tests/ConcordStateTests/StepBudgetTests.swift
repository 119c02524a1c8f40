import ConcordBytes
import ConcordModel
import ConcordState
import Testing

@Suite struct StepBudgetTests {
    private func steps(_ work: (inout StepBudget) throws -> Void) -> Int {
        StepBudget.without { budget in
            try work(&budget)
            return StepBudget.unlimited - budget.turnStepsLeft
        }
    }

    @Test func `a search finds what a plain comparison at every position finds`() throws {
        var random = SeededRandom(seed: 1)
        func draw(_ countMax: UInt64) -> [UInt8] { (0..<random.below(countMax)).map { _ in UInt8(random.below(2)) } }
        for _ in 0..<3000 {
            let (part, bytes) = (draw(7), draw(24).dropFirst(2))
            let expected = (bytes.startIndex...bytes.endIndex).first { bytes[$0...].starts(with: part) }
            var budget = StepBudget()
            #expect(try budget.firstIndex(of: part, in: bytes) == expected, "\(part) in \(bytes)")
        }
    }

    @Test func `a sort keeps the order of ties, and ends when its budget does`() throws {
        let keys: [[UInt8]] = [[2], [1, 0], [], [1], [2], [255], [1]]
        var budget = StepBudget()
        #expect(try budget.sorted(keys.indices) { keys[$0] } == [2, 3, 6, 1, 0, 4, 5])
        let long = (0..<100).map { [UInt8](repeating: 0, count: 2560) + [UInt8($0 * 37 % 100)] }
        let needed = steps { _ = try $0.sorted(long) { $0 } }
        #expect(needed > 100 * 320 + 400 * 10)
        budget = StepBudget(turnSteps: needed - 1000)
        #expect(throws: StepBudgetExceeded.self) { try budget.sorted(long) { $0 } }
        #expect((-11..<0).contains(budget.turnStepsLeft))
    }

    @Test func `a listing of large instances outgrows a turn that many small ones fit`() {
        func outgrowsTurn(instancesCount: Int, bytes: Int) -> Bool {
            var machine = StateMachine.withHealth
            for number in 0..<instancesCount {
                machine.register("i\(number)", document: .init(repeating: 1, count: bytes))
            }
            var budget = StepBudget(turnSteps: 2500)
            _ = machine.answer(.coordination(.registry), &budget)
            return budget.isTurnOver
        }
        #expect(!outgrowsTurn(instancesCount: 50, bytes: 100))
        #expect(outgrowsTurn(instancesCount: 12, bytes: 60_000))
    }

    @Test func `the work of a turn does not count towards the limit of a request`() {
        var machine = StateMachine()
        for number in 0..<20 { machine.put("/" + String(repeating: "x", count: 4000) + "\(number)") }
        var budget = StepBudget(steps: 11 * 20 + 1)
        let query = ListQuery(key: .root, scope: .children, detail: .names, nodesMax: 100, bytesMax: .max)
        #expect(machine.answer(.list(query), &budget) == machine.answer(.list(query)))
        #expect(StepBudget.unlimited - budget.turnStepsLeft > 20 * 25)
    }

    @Test func `long keys and large documents count towards what an entry writes`() {
        func work(_ operation: Operation, _ machine: StateMachine) -> Int {
            machine.estimatedWork(of: [Command(operation: operation)], limit: 5000)
        }
        var machine = StateMachine.withHealth
        for number: UInt8 in 0..<10 {
            let put = EtcdPut([UInt8](repeating: 1, count: 60_000) + [number], [])
            _ = machine.apply(Command(operation: .etcd(.transaction(EtcdTransaction(then: [.put(put)])))))
        }
        let deletion = EtcdTransaction(then: [.delete(EtcdRange(prefix: [1]), returnsPrevious: false)])
        #expect(work(.etcd(.transaction(deletion)), machine) > 10 * 58)
        machine.register("large", [.reported()], document: .init(repeating: 1, count: 60_000))
        #expect(work(.service(.report(.init("large"), CheckReport(check: "r", status: .passing))), machine) > 58)
        let comparisons = [Transaction.Comparison](repeating: .init(.root, .equal, .exists(true)), count: 1000)
        #expect(work(.transaction(Transaction(comparisons: comparisons)), machine) == 250)
    }
}
