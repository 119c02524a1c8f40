import ConcordBytes
import ConcordModel
import ConcordState
import Testing

/// State images round-trip, and invalid images are rejected. `ModelTests` and `StateHashTests` check that a reloaded
/// state behaves like the original under random commands.
@Suite struct StateImageTests {
    /// A varied state: nodes with and without values, recreated keys, uncounted nodes, sequential names, a compacted
    /// history, clients, idempotency keys and origins.
    private static var scenario: StateMachine {
        var machine = StateMachine(settings: [SettingValue(.historyRevisionsMax, 12)])
        machine.beginEntry(epoch: Epoch(3), clock: 500)
        for round in 0..<4 {
            machine.put("/a/b/c", "value \(round)", parents: true)
            machine.put("/a/b/none", nil)
            machine.sequential("/a", "job-")
            machine.put("flat/x", "uncounted", needsParent: false)
            machine.increment("/n", by: 5)
            machine.delete("/a/b", recursive: true)
        }
        machine.put("/a/b/c", "last", parents: true)
        let origin = Origin(member: 9, boot: 2, sequence: 4, done: 3)
        for (retry, key) in [
            (IdempotencyToken.client(ClientRequestID(client: 77, sequence: 1, done: 0)), "/by-client"),
            (.key([0x6B, 0x65, 0x79]), "/by-key"), (.none, "/n"),
        ] {
            let put = PutOperation(key: Key(text: key), value: [1], condition: .absent)
            let isLast = retry == .none
            _ = machine.apply(Command(operation: .put(put), origin: isLast ? origin : nil, retry: retry))
        }
        return machine
    }

    @Test func `a state round-trips through its image at any piece size`() throws {
        let machine = StateImageTests.scenario
        let whole = machine.image(pieceBytes: 1 << 20)
        #expect(whole.count == 1)
        for pieceBytes in [1, 100, 1000] {
            let pieces = machine.image(pieceBytes: pieceBytes)
            #expect(pieces.flatMap(\.self) == whole[0])
            #expect(pieceBytes > 1 || pieces.count > 30)
            let copy = try StateMachine.read(pieces)
            expectSame(copy, machine)
            #expect(copy.image(pieceBytes: 1 << 20) == whole)
        }
    }

    private func expectSame(_ copy: StateMachine, _ machine: StateMachine) {
        #expect(copy.stateHash == machine.stateHash && copy.recomputedHash() == machine.stateHash)
        #expect(copy.revision == machine.revision && copy.epoch == machine.epoch && copy.clock == machine.clock)
        #expect(copy.historyFloor == machine.historyFloor && copy.nodesCount == machine.nodesCount)
        let first = machine.historyFloor.rawValue
        for revision in first...machine.revision.rawValue {
            for key in ["/a", "/a/b", "/a/b/c", "/a/b/none", "flat/x", "/n", "/by-key"] {
                #expect(copy.node(key, at: revision) == machine.node(key, at: revision))
            }
            #expect(copy.names("/a", at: revision) == machine.names("/a", at: revision))
        }
        #expect(
            copy.events(after: Revision(first - 1), limit: 100)
                == machine.events(after: Revision(first - 1), limit: 100))
    }

    @Test func `an empty state round-trips through its image`() throws {
        let machine = StateMachine()
        let copy = try machine.reloaded()
        #expect(copy.stateHash == machine.stateHash)
    }

    /// The original keeps applying writes and compacting its history while the image is written.
    @Test func `an image is unaffected by changes made while it is being written`() throws {
        var machine = StateImageTests.scenario
        let hash = machine.stateHash
        var writer = StateImageWriter(machine)
        var reader = StateImageReader()
        while let piece = writer.next(bytes: 64) {
            machine.put("/later", "\(machine.revision.rawValue)")
            machine.set(.historyRevisionsMax, 1)
            try reader.read(piece)
        }
        #expect(try reader.finish().stateHash == hash)
    }

    /// Every byte is covered by either the state hash or a validation rule.
    @Test func `a flipped bit anywhere in an image is an error`() throws {
        let image = StateImageTests.scenario.image(pieceBytes: 1 << 20)[0]
        for position in Sweep.sample(image.indices) {
            for bit in [UInt8(1), 128] {
                var damaged = image
                damaged[position] ^= bit
                #expect(throws: StateImageError.self, "byte \(position), bit \(bit)") {
                    try StateMachine.read([damaged])
                }
            }
        }
    }

    @Test func `an image with truncated, extra, missing or reordered records is refused`() throws {
        let image = StateImageTests.scenario.image(pieceBytes: 1 << 20)[0]
        for end in 0..<image.count {
            #expect(throws: StateImageError.self) { try StateMachine.read([Array(image[..<end])]) }
        }
        #expect(throws: StateImageError.self) { try StateMachine.read([image, image]) }
        let records = StateImageTests.scenario.image(pieceBytes: 1)
        for missing in records.indices {
            var rest = records
            rest.remove(at: missing)
            #expect(throws: StateImageError.self) { try StateMachine.read(rest) }
            // Swapping two events of the same revision is undetectable, because the hash is order-independent.
            guard missing > 0,
                StateImageTests.revisionOfEvent(records[missing]) == nil
                    || StateImageTests.revisionOfEvent(records[missing])
                        != StateImageTests.revisionOfEvent(records[missing - 1])
            else { continue }
            rest.insert(records[missing], at: missing - 1)
            #expect(throws: StateImageError.self) { try StateMachine.read(rest) }
        }
    }

    private static func revisionOfEvent(_ record: [UInt8]) -> ArraySlice<UInt8>? {
        record[0] == 4 ? record[3..<11] : nil
    }

    @Test func `an image in a newer format is reported as newerVersion`() {
        var image = StateImageTests.scenario.image(pieceBytes: 1 << 20)[0]
        image[1] = 7
        #expect(throws: StateImageError.newerVersion(7)) { try StateMachine.read([image]) }
    }

    /// Reads an image after patching its state hash to match its contents.
    private static func readForged(_ records: [[UInt8]]) -> StateMachine? {
        do throws(StateImageError) { return try StateMachine.read(records) } catch {
            guard case .otherHash(let hash) = error else { return nil }
            var writer = ByteWriter()
            writer.write(hash)
            var forged = records
            forged[0].replaceSubrange(StateImage.hashBytes, with: writer.bytes)
            return try? StateMachine.read(forged)
        }
    }

    /// Mutates an image randomly and patches its hash. Any state that still loads must handle further commands without
    /// trapping.
    @Test(arguments: 0..<UInt64(Sweep.size(40, debug: 2))) func `a forged image is either refused or safe to use`(
        seed: UInt64
    ) {
        var random = SeededRandom(seed: seed)
        let records = StateImageTests.scenario.image(pieceBytes: 1)
        var taken = 0
        for _ in 0..<300 {
            var forged = records
            for _ in 0...random.below(2) {
                let record = Int(random.below(UInt64(forged.count)))
                let byte = Int(random.below(UInt64(forged[record].count)))
                forged[record][byte] = random.chance(percent: 50) ? UInt8(random.below(4)) : UInt8(random.below(256))
            }
            guard var machine = StateImageTests.readForged(forged) else { continue }
            taken += 1
            for round in 0..<3 {
                machine.beginEntry(epoch: Epoch(9), clock: machine.clock + 700_000 * UInt64(round))
                machine.put("/a/b/c", "new", parents: true)
                machine.sequential("/a", "job-")
                machine.delete("/a", recursive: true)
                machine.delete("flat/x")
                machine.put("/a/b", nil, parents: true)
                let origin = Origin(member: 9, boot: 3, sequence: UInt64(round) + 1, done: UInt64(round))
                let call = ClientRequestID(client: 77, sequence: UInt64(round) + 2, done: UInt64(round) + 1)
                let put = PutOperation(key: Key(text: "/q"), value: [UInt8(round)])
                _ = machine.apply(Command(operation: .put(put), origin: origin, retry: .client(call)))
                machine.set(.historyRevisionsMax, 1)
            }
            #expect(machine.recomputedHash() == machine.stateHash)
        }
        #expect(taken > 0)
    }
}
