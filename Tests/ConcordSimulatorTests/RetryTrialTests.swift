import ConcordModel
import ConcordSimulator
import ConcordState
import Testing

@Suite struct RetryTrialTests {
    @Test(arguments: 0..<3)
    func `every retry gets an outcome that the model allows`(block: UInt64) {
        for number: UInt64 in 0..<Sweep.size(100, short: 10) {
            let seed = block * 100 + number
            var trial = RetryTrial(seed: seed)
            let problems = trial.run()
            #expect(problems.isEmpty, "seed \(seed): \(problems.joined(separator: "\n"))")
        }
    }

    @Test func `the same seed produces the same trial`() {
        func hash(_ seed: UInt64) -> UInt128 {
            var trial = RetryTrial(seed: seed)
            _ = trial.run()
            return trial.stateHash
        }
        let hashes = (1...20).map { hash($0) }
        #expect(hashes == (1...20).map { hash($0) })
        #expect(Set(hashes).count == hashes.count)
    }

    /// A trial without late duplicates, full tables or expired records would prove nothing.
    @Test(.optimized) func `trials cover replays, every refusal and every full table`() {
        var (replays, refusals, fullTables): (Int, Set<RefusalCode>, Set<Setting>) = (0, [], [])
        for seed in 1...20 as ClosedRange<UInt64> {
            var trial = RetryTrial(seed: seed)
            _ = trial.run()
            replays += trial.replaysCount
            refusals.formUnion(trial.refusals)
            fullTables.formUnion(trial.fullTables)
        }
        #expect(replays > 20 * 50)
        #expect(
            refusals == [
                .superseded, .conflict, .idempotencyConflict, .clientExpired, .overloaded, .notFound, .alreadyExists,
            ])
        #expect(fullTables == [.idempotencyKeysMax, .clientsMax, .clientOpenMax, .idempotencyBytesMax])
    }
}

/// Tests that `RetryModel` rejects fabricated outcomes that violate each guarantee.
@Suite struct RetryModelTests {
    private static let node = Key(text: "/a")
    private let increment = Operation.increment(IncrementOperation(key: node, amount: 1))
    private let delete = Operation.delete(DeleteOperation(key: node))

    /// The model, paired with a state machine that has agreed with it so far.
    private struct Fixture {
        var state = StateMachine()
        var model = RetryModel()

        mutating func begin(_ clock: UInt64) {
            state.beginEntry(epoch: Epoch(1), clock: clock)
            model.begin(clock: clock)
        }

        /// Applies the command and expects the model to accept its outcome.
        mutating func apply(_ command: Command) {
            let problem = model.check(command, state.apply(command))
            #expect(problem == nil)
        }

        /// Whether the model forbids executing the command as a new one.
        func forbidsEffect(_ command: Command) -> Bool {
            var (model, state) = (model, state)
            var fresh = command
            fresh.origin = nil
            fresh.retry = .none
            return model.check(command, state.apply(fresh)) != nil
        }

        func forbids(_ code: RefusalCode, _ setting: Setting? = nil, of command: Command) -> Bool {
            var model = model
            let refusal = Refusal(code, key: RetryModelTests.node, setting: setting)
            return model.check(command, Outcome(revision: state.revision, verdict: .refused(refusal))) != nil
        }
    }

    private func write(
        _ operation: Operation, boot: UInt64 = 1, _ sequence: UInt64, done: UInt64 = 0, by member: UInt128 = 1,
        _ retry: IdempotencyToken = .none
    ) -> Command {
        Command(
            operation: operation, origin: Origin(member: member, boot: boot, sequence: sequence, done: done),
            retry: retry)
    }

    private func call(_ sequence: UInt64, done: UInt64 = 0) -> IdempotencyToken {
        .client(ClientRequestID(client: 9, sequence: sequence, done: done))
    }

    private func key(_ text: String) -> IdempotencyToken { .key(Array(text.utf8)) }

    @Test func `a duplicate write has no second effect`() {
        var fixture = Fixture()
        fixture.apply(write(increment, 1))
        #expect(fixture.forbidsEffect(write(increment, 1)))
        #expect(fixture.forbids(.superseded, of: write(increment, 1)))
        #expect(!fixture.forbidsEffect(write(increment, 2)))
        fixture.apply(write(increment, 1))
    }

    @Test func `a write at or below the done mark never takes effect again`() {
        var fixture = Fixture()
        fixture.apply(write(increment, 1))
        fixture.apply(write(increment, 3, done: 2))
        #expect(fixture.forbidsEffect(write(increment, 1)) && fixture.forbidsEffect(write(increment, 2)))
        #expect(!fixture.forbids(.superseded, of: write(increment, 2)))
        fixture.apply(write(increment, 2))
        fixture.apply(write(increment, 4, done: 1))
        #expect(fixture.forbidsEffect(write(increment, 2)))
    }

    @Test func `a write from an earlier boot has no effect`() {
        var fixture = Fixture()
        fixture.apply(write(increment, 1))
        fixture.apply(write(increment, boot: 2, 1))
        #expect(fixture.forbidsEffect(write(increment, 7)) && fixture.forbidsEffect(write(increment, 1)))
        #expect(fixture.forbidsEffect(write(increment, boot: 2, 1)))
        #expect(!fixture.forbidsEffect(write(increment, boot: 2, 2)))
    }

    @Test func `a duplicate of a refused write is refused again`() {
        var fixture = Fixture()
        fixture.apply(write(delete, 1))
        fixture.apply(write(increment, 2))
        #expect(fixture.forbidsEffect(write(delete, 1)))
        fixture.apply(write(delete, 1))
    }

    @Test func `a call takes effect once, whichever member forwards it`() {
        var fixture = Fixture()
        fixture.apply(write(increment, 1, call(1)))
        #expect(fixture.forbidsEffect(write(increment, 1, by: 2, call(1))))
        fixture.apply(write(increment, 2, call(2, done: 1)))
        #expect(fixture.forbidsEffect(write(increment, 1, by: 2, call(1))))
        #expect(fixture.forbids(.clientExpired, of: write(increment, 1, by: 2, call(2))))
        #expect(!fixture.forbids(.conflict, of: write(increment, 1, by: 2, call(1))))
    }

    @Test func `a client is retained for ten minutes after its latest call`() {
        var fixture = Fixture()
        for (sequence, clock) in [(1, 0), (2, 500_000), (3, 1_000_000)] as [(UInt64, UInt64)] {
            fixture.begin(clock)
            fixture.apply(write(increment, sequence, call(sequence)))
        }
        fixture.begin(1_600_000)
        #expect(fixture.forbids(.clientExpired, of: write(increment, 4, call(4))))
        #expect(fixture.forbidsEffect(write(increment, 4, call(1))))
        fixture.begin(1_600_001)
        #expect(!fixture.forbids(.clientExpired, of: write(increment, 4, call(4))))
        #expect(!fixture.forbidsEffect(write(increment, 4, call(1))))
        #expect(fixture.forbidsEffect(write(increment, 4, call(4))))
    }

    @Test func `an idempotency key stays bound to its operation until it expires`() {
        var fixture = Fixture()
        fixture.apply(write(increment, 1, key("k")))
        for clock in [600, 600_000] as [UInt64] {
            fixture.begin(clock)
            #expect(fixture.forbidsEffect(write(increment, 2, key("k"))))
            #expect(fixture.forbidsEffect(write(delete, 2, key("k"))))
            #expect(!fixture.forbids(.idempotencyConflict, of: write(delete, 2, key("k"))))
        }
        fixture.begin(600_001)
        #expect(!fixture.forbidsEffect(write(increment, 2, key("k"))))
        fixture.apply(write(increment, 2, key("k")))
    }

    @Test func `a raised retention applies to records that have not expired`() {
        var fixture = Fixture()
        fixture.apply(write(.changeSettings([SettingValue(.idempotencyKeptMilliseconds, 900_000)]), 1))
        fixture.apply(write(increment, 2, key("k")))
        fixture.begin(900_000)
        #expect(fixture.forbidsEffect(write(increment, 3, key("k"))))
        // An expired record may be gone, even if the retention is raised afterwards.
        fixture.begin(900_001)
        fixture.apply(write(.changeSettings([SettingValue(.idempotencyKeptMilliseconds, 3_600_000)]), 3))
        #expect(!fixture.forbidsEffect(write(increment, 4, key("k"))))
    }

    @Test func `a full table refuses new keys until a record expires`() {
        var fixture = Fixture()
        fixture.apply(write(.changeSettings([SettingValue(.idempotencyKeysMax, 1)]), 1))
        #expect(fixture.forbids(.overloaded, .idempotencyKeysMax, of: write(increment, 2, key("a"))))
        fixture.apply(write(increment, 2, key("a")))
        #expect(fixture.forbidsEffect(write(increment, 3, key("b"))))
        #expect(fixture.forbids(.overloaded, .clientsMax, of: write(increment, 3, key("b"))))
        #expect(!fixture.forbids(.overloaded, .idempotencyKeysMax, of: write(increment, 3, key("b"))))
        fixture.begin(600_001)
        #expect(fixture.forbids(.overloaded, .idempotencyKeysMax, of: write(increment, 3, key("b"))))
    }

    @Test func `a state that differs from the model is detected`() {
        var fixture = Fixture()
        fixture.apply(write(increment, 1))
        #expect(fixture.model.check(fixture.state) == nil)
        _ = fixture.state.apply(Command(operation: increment))
        #expect(fixture.model.check(fixture.state) != nil)
    }
}
