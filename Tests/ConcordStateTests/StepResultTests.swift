import ConcordModel
import ConcordState
import Testing

/// Commands with several results in the idempotency tables.
@Suite struct StepResultTests {
    private static let tokens: [IdempotencyToken] = [
        .key([1]), .client(ClientRequestID(client: 7, sequence: 1, done: 0)),
    ]

    /// The first step is skipped, like the branch of a transaction that is not taken.
    private let steps: [Operation] = [
        .put(PutOperation(key: Key(text: "/skipped"), value: [])),
        .put(PutOperation(key: Key(text: "/a"), value: [])),
        .createSequential(CreateSequentialOperation(parent: .root, prefix: [], value: [], width: 3)),
        .increment(IncrementOperation(key: Key(text: "/n"), amount: -5)),
    ]

    private func command(member: UInt128 = 1, _ retry: IdempotencyToken = .none) -> Command {
        Command(
            operation: .changeSettings([]), origin: Origin(member: member, boot: 1, sequence: 1, done: 0), retry: retry)
    }

    private func apply(_ command: Command, to machine: inout StateMachine) -> Outcome {
        machine.apply(command, steps: steps) { machine in
            var results = [OperationResult(status: .settingsChanged, key: .root, node: nil)]
            for position in 1..<steps.count {
                guard var result = machine.perform(steps[position]).result else { continue }
                result.step = UInt16(position)
                results.append(result)
            }
            #expect(results.count == 4)
            return Outcome(revision: machine.revision, verdict: .applied(results))
        }
    }

    @Test(arguments: tokens)
    func `resends and retries replay every result, also from an image`(_ token: IdempotencyToken) throws {
        var machine = StateMachine.withLeases
        var expected = apply(command(token), to: &machine)
        machine.increment("/n")
        machine = try machine.reloaded()
        #expect(machine.storedOutcome(command(token), steps: steps) == expected)
        expected.replayed = true
        for member: UInt128 in [1, 2, 2] {
            let again = apply(command(member: member, token), to: &machine)
            #expect(again == expected)
        }
        #expect(machine.value("/n") == "-4")
        expectConsistent(machine)
    }

    @Test func `keys and numbers are replayed after their nodes are compacted`() {
        var machine = StateMachine.withLeases
        guard case .applied(var results) = apply(command(), to: &machine).verdict else {
            Issue.record("the command was refused")
            return
        }
        machine.put("/later")
        machine.beginEntry(epoch: .zero, clock: 0)
        machine.set(.historyRevisionsMax, 0)
        for position in results.indices { results[position].node = nil }
        let again = apply(command(), to: &machine)
        #expect(again.valuesOmitted && again.verdict == .applied(results))
        #expect(machine.storedOutcome(command()) != nil, "a result for a step that does not exist is no trap")
    }

    @Test(arguments: zip(tokens, [129, 256] as [UInt64]))
    func `step results count towards the size limit until they expire`(_ token: IdempotencyToken, base: UInt64) throws {
        func expectUsage(_ bytes: UInt64, _ machine: StateMachine) {
            // Another key of one byte needs 129 bytes.
            for free: UInt64 in [128, 129] {
                var copy = machine
                copy.set(.idempotencyBytesMax, bytes + free)
                let isFull = copy.apply(command(member: 9, .key([9]))).code == .overloaded
                #expect(isFull == (free == 128), "\(bytes) bytes")
            }
        }
        var machine = StateMachine.withLeases
        machine.set(.idempotencyBytesMax, base + 63)
        let refused = apply(command(token), to: &machine)
        #expect(refused.code == .overloaded && machine.revision == .zero)
        machine.set(.idempotencyBytesMax, base + 64)
        _ = apply(command(member: 2, token), to: &machine)
        expectUsage(base + 48, machine)
        expectUsage(base + 48, try machine.reloaded())
        machine.beginEntry(epoch: .zero, clock: 600_001)
        expectUsage(0, machine)
    }

    @Test func `step results have a fixed layout in which every changed bit is detected`() {
        var machine = StateMachine.withLeases
        _ = apply(command(), to: &machine)
        let image = machine.image(pieceBytes: 1 << 20)[0]
        let layout: [UInt8] = [
            3, 0, 0, 0,
            1, 0, 1, 0,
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

    @Test func `an image below feature level 3 cannot hold step results`() {
        var machine = StateMachine()
        _ = apply(command(), to: &machine)
        #expect(throws: StateImageError.self) { try machine.reloaded() }
    }
}
