import ConcordModel
import ConcordState
import Testing

/// Commands with several results in the idempotency tables.
@Suite struct StepResultTests {
    private static let tokens: [IdempotencyToken] = [
        .key([1]), .client(ClientRequestID(client: 7, sequence: 1, done: 0)),
    ]

    /// The first step is in the branch that is not taken.
    private let transaction = Transaction(
        comparisons: [.init(.root, .equal, .exists(false))],
        success: [.write(.put(PutOperation(key: Key(text: "/skipped"), value: [])))],
        failure: [
            .get(Key(text: "/n")),
            .write(.createSequential(CreateSequentialOperation(parent: .root, prefix: [], value: [], width: 3))),
            .write(.increment(IncrementOperation(key: Key(text: "/n"), amount: -5))),
        ])

    private func command(member: UInt128 = 1, _ retry: IdempotencyToken = .none) -> Command {
        Command(
            operation: .transaction(transaction), origin: Origin(member: member, boot: 1, sequence: 1, done: 0),
            retry: retry)
    }

    @Test(arguments: tokens)
    func `resends and retries replay every result, also from an image`(_ token: IdempotencyToken) throws {
        var machine = StateMachine.withLeases
        var expected = machine.apply(command(token))
        machine.increment("/n")
        machine = try machine.reloaded()
        #expect(machine.storedOutcome(command(token)) == expected)
        expected.replayed = true
        for member: UInt128 in [1, 2, 2] {
            let again = machine.apply(command(member: member, token))
            #expect(again == expected)
        }
        #expect(machine.value("/n") == "-4")
        expectConsistent(machine)
    }

    @Test func `keys and numbers are replayed after their nodes are compacted`() {
        var machine = StateMachine.withLeases
        guard case .applied(var results) = machine.apply(command()).verdict else {
            Issue.record("the command was refused")
            return
        }
        machine.put("/later")
        machine.beginEntry(epoch: .zero, clock: 0)
        machine.set(.historyRevisionsMax, 0)
        for position in results.indices { results[position].node = nil }
        let again = machine.apply(command())
        #expect(again.valuesOmitted && again.verdict == .applied(results))
        let shorter = Command(operation: .transaction(Transaction()), origin: command().origin)
        #expect(machine.storedOutcome(shorter) != nil, "a result for a step that does not exist is no trap")
    }

    @Test(arguments: zip(tokens, [129, 256] as [UInt64]))
    func `step results count towards the size limit until they expire`(_ token: IdempotencyToken, base: UInt64) throws {
        func expectUsage(_ bytes: UInt64, _ machine: StateMachine) {
            // Another key of one byte needs 129 bytes.
            for free: UInt64 in [128, 129] {
                var copy = machine
                copy.set(.idempotencyBytesMax, bytes + free)
                let isFull = copy.apply(Command(operation: .changeSettings([]), retry: .key([9]))).code == .overloaded
                #expect(isFull == (free == 128), "\(bytes) bytes")
            }
        }
        var machine = StateMachine.withLeases
        machine.set(.idempotencyBytesMax, base + 63)
        let refused = machine.apply(command(token))
        #expect(refused.code == .overloaded && machine.revision == .zero)
        machine.set(.idempotencyBytesMax, base + 64)
        _ = machine.apply(command(member: 2, token))
        expectUsage(base + 48, machine)
        expectUsage(base + 48, try machine.reloaded())
        machine.beginEntry(epoch: .zero, clock: 600_001)
        expectUsage(0, machine)
    }

    @Test func `step results have a fixed layout in which every changed bit is detected`() {
        var machine = StateMachine.withLeases
        _ = machine.apply(command())
        let image = machine.image(pieceBytes: 1 << 20)[0]
        let layout: [UInt8] = [
            3, 0, 0, 0,
            1, 0, 17, 0,
            2, 0, 1, 1, 1, 0, 0, 0, 0, 0, 0, 0,
            3, 0, 1, 1, 251, 255, 255, 255, 255, 255, 255, 255,
        ]
        #expect(Array(image.suffix(layout.count)) == layout)
        for bit in 0..<8 * layout.count {
            var damaged = image
            damaged[image.count - 1 - bit / 8] ^= 1 << (bit % 8)
            #expect(throws: StateImageError.self) { try StateMachine.read([damaged]) }
        }
    }

    @Test func `below feature level 3 a transaction is refused and stores no step results`() throws {
        var machine = StateMachine()
        let outcome = machine.apply(command())
        #expect(try outcome.code == .featureLevelTooLow && machine.reloaded().stateHash == machine.stateHash)
    }

    @Test func `an image below feature level 3 cannot hold step results`() {
        var (old, new) = (StateMachine(), StateMachine.withLeases)
        _ = (old.apply(command()), new.apply(command()))
        // The last record of each image is the command's outcome.
        let pieces = Array(old.image(pieceBytes: 1).dropLast() + new.image(pieceBytes: 1).suffix(1))
        #expect(throws: StateImageError.inconsistent("an outcome that needs a higher feature level")) {
            try StateMachine.read(pieces)
        }
    }
}
