import ConcordChecker
import Testing

@Suite struct RevisionReplayTests {
    @Test func `a correct tree history is valid`() {
        for seed in 0..<Sweep.size(1000, short: 50) {
            let history = TreeHistories().make(seed: UInt64(seed))
            #expect(Checker.checkTree(history.operations) == .valid, "seed \(seed)")
        }
    }

    /// With nearly half of the outcomes unknown, the checker may occasionally give up but must not report a violation.
    @Test func `a correct tree history with many unknown outcomes is never a violation`() {
        var valid = 0
        for seed in 0..<Sweep.size(100, short: 10) {
            let history = TreeHistories(operationsMax: Sweep.size(200, debug: 60), unknown: 25).make(seed: UInt64(seed))
            let verdict = Checker.checkTree(history.operations)
            #expect(!verdict.isViolation, "seed \(seed)")
            if verdict == .valid { valid += 1 }
        }
        #expect(valid >= Sweep.size(85, short: 1))
    }

    @Test func `a correct tree history is valid when checked against its log`() {
        for seed in 0..<Sweep.size(200, short: 20) {
            let history = TreeHistories(unknown: 40).make(seed: UInt64(seed))
            #expect(Checker.checkTree(history.operations, committed: history.committed) == .valid, "seed \(seed)")
        }
    }

    @Test func `a correct tree history is valid without node revisions`() {
        for seed in 0..<Sweep.size(200, short: 20) {
            let history = TreeHistories(hasNodeRevisions: false).make(seed: UInt64(seed))
            #expect(Checker.checkTree(history.operations) == .valid, "seed \(seed)")
        }
    }

    // MARK: - Registers

    private func register(_ events: [(String, Int64?, Int64?)]) -> [RecordedOperation] {
        events.enumerated().map { place, event in
            RecordedOperation(
                process: .int(Int64(place)), function: event.0, key: .text("k"),
                argument: event.0 == "write" ? .int(event.1 ?? 0) : .null,
                result: event.0 == "read" ? event.1.map { .int($0) } ?? .null : .null,
                outcome: event.2 == nil ? .unknown : .ok, invoked: 2 * place,
                returned: event.2 == nil ? .max : 2 * place + 1, revision: event.2)
        }
    }

    @Test func `register revisions may have gaps left by other writers`() {
        let history = register([("write", 1, 5), ("read", 1, 9), ("write", 2, nil), ("read", 2, 12), ("write", 3, 20)])
        #expect(Checker.check(history, model: .register) == .valid)
    }

    @Test func `inconsistent register revisions are detected`() {
        // Each of these histories would be valid without its revisions.
        let back = register([("write", 1, 5), ("read", 1, 4)])
        #expect(Checker.check(back, model: .register).isViolation)
        let twice = register([("write", 1, 5), ("write", 2, 5)])
        #expect(Checker.check(twice, model: .register).isViolation)
        let full = register([("write", 1, 5), ("write", 2, nil), ("read", 2, 5)])
        #expect(Checker.check(full, model: .register).isViolation)
    }
}
