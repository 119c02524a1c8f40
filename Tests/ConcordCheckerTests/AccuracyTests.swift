import ConcordChecker
import Testing

/// The checkers report no false positives and no false negatives.
@Suite struct AccuracyTests {
    /// The number of valid histories per subject and per stream checker.
    static let goodHistoriesFull = 800
    static let goodHistories = Sweep.size(goodHistoriesFull, short: 60)

    @Test func `at least 10,000 correct histories are checked`() {
        #expect((Subject.allCases.count + 4) * AccuracyTests.goodHistoriesFull >= 10_000)
    }

    @Test(arguments: Subject.allCases) func `correct histories are valid`(_ subject: Subject) {
        for seed in 0..<AccuracyTests.goodHistories {
            var dice = StoryDice(seed)
            let clients = ConcurrentClients(
                clients: 1 + seed % 10, operationsMax: 4 + dice.below(subject.operationsMax - 3), lost: seed % 3 * 3,
                failed: seed % 4 * 3)
            let history = subject.history(of: clients, &dice)
            let verdict = subject.verdict(history.operations)
            // Sets and lists get the verdict unknown if no operation was answered.
            let isSilent = !history.operations.contains { $0.outcome == .ok }
            guard verdict != .valid, !(isSilent && verdict.isUnknown) else { continue }
            Issue.record("\(subject.rawValue), seed \(seed): \(verdict)")
            return
        }
    }
}

/// The checkers for watches, leases, topics and locks.
extension AccuracyTests {
    @Test func `correct watch histories are valid`() {
        for seed in 0..<AccuracyTests.goodHistories {
            var dice = StoryDice(seed)
            let operations = WatchedTree(&dice).operations
            #expect(WatchChecker.check(operations) == .valid, "seed \(seed)")
            // Without the watches, the history must also satisfy the tree model.
            let ofTheTree = operations.filter { !["watch", "event"].contains($0.function) }
            #expect(Checker.check(ofTheTree, model: .tree) == .valid, "seed \(seed)")
        }
    }

    @Test func `correct lease histories are valid`() {
        for seed in 0..<AccuracyTests.goodHistories {
            var dice = StoryDice(seed)
            let operations = TimedLeases.history(of: 1 + seed % 6, lying: nil, &dice)
            #expect(LeaseChecker.check(operations, bounds: TimedLeases.bounds) == .valid, "seed \(seed)")
        }
    }

    @Test func `correct topic histories are valid`() {
        for seed in 0..<AccuracyTests.goodHistories {
            var dice = StoryDice(seed)
            #expect(TopicChecker.check(TimedTopic.history(lying: nil, &dice)) == .valid, "seed \(seed)")
        }
    }

    @Test func `correct fenced-lock histories are valid`() {
        for seed in 0..<AccuracyTests.goodHistories {
            var dice = StoryDice(seed)
            #expect(LockChecker.check(FencedLock.history(lying: nil, &dice)) == .valid, "seed \(seed)")
        }
    }
}

/// Compares the checkers with brute-force oracles.
extension AccuracyTests {
    static let subjectsWithOracle = Subject.allCases.filter { $0 != .set }

    /// The number of invalid histories to compare per subject.
    static let badHistories = Sweep.size(1_000, short: 100)

    @Test(arguments: subjectsWithOracle) func `the checker and brute force agree`(_ subject: Subject) {
        var (valid, invalid, seed) = (0, 0, 0)
        while invalid < AccuracyTests.badHistories, seed < 100_000 {
            seed += 1
            var dice = StoryDice(seed)
            let clients = ConcurrentClients(
                clients: 1 + dice.below(4), operationsMax: 3 + dice.below(5), lost: seed % 3 * 5, failed: 4)
            var operations = subject.history(of: clients, &dice).operations
            Mutation.mutate(&operations, &dice)
            guard operations.count <= 8, let isValid = subject.isValid(operations) else { continue }
            if isValid { valid += 1 } else { invalid += 1 }
            let verdict = subject.verdict(operations)
            guard isValid ? verdict != .valid : !verdict.isViolation else { continue }
            Issue.record("\(subject.rawValue), seed \(seed), is \(isValid ? "valid" : "invalid"): \(verdict)")
            return
        }
        let validFloor = Sweep.size(300, short: 0)
        #expect(invalid == AccuracyTests.badHistories && valid > validFloor, "\(valid) were valid, \(invalid) were not")
    }
}
