import ConcordBytes
import ConcordModel
import ConcordState
import Testing

@Suite struct StateScrubTests {
    /// Returns a state with many nodes, events and idempotency records.
    private func machine() -> StateMachine {
        var machine = StateMachine()
        machine.beginEntry(epoch: Epoch(2), clock: 17)
        for number in 0..<300 {
            let key = Key(text: "/d\(number % 9)/n\(number)")
            let put = PutOperation(key: key, value: [1, 2, 3], createsParents: true)
            let retry: IdempotencyToken =
                number % 3 == 0
                ? .key([UInt8(number % 251), 7, UInt8(number / 251)])
                : .client(ClientRequestID(client: UInt128(number), sequence: 1, done: 0))
            _ = machine.apply(
                Command(
                    operation: .put(put),
                    origin: Origin(member: UInt128(number % 4), boot: 1, sequence: UInt64(number) + 1, done: 0),
                    retry: retry))
        }
        machine.delete("/d3", recursive: true)
        return machine
    }

    /// Runs a full pass and returns whether the state is intact and how many steps it took.
    private func scrub(_ machine: StateMachine, records: Int = 7, bytes: Int = 1 << 20) -> (Bool, steps: Int) {
        var scrub = StateScrub(machine)
        var steps = 1
        while true {
            if let isSound = scrub.advance(in: machine, records: records, bytes: bytes) { return (isSound, steps) }
            steps += 1
        }
    }

    @Test func `a scrub pass reads every record once, in bounded steps`() {
        let machine = machine()
        expectConsistent(machine)
        let count = Int(StateScrub(machine).recordsCount)
        #expect(count > 1000)
        let (isSound, steps) = scrub(machine)
        #expect(isSound)
        // Each page of stored digests counts as one more record.
        #expect((count / 7 + 1...(count + count / 16) / 7).contains(steps))
        #expect(scrub(machine, records: .max) == (true, 1))
        // The byte limit also bounds a step, but each step reads at least one record.
        #expect(scrub(machine, records: .max, bytes: 1).steps > count - 4)
    }

    @Test func `a scrub detects corruption in nodes, events and outcomes`() {
        let machine = machine()
        for offset in 0..<9 {
            var damaged = machine
            #expect(damaged.damageStoredNode(Key(text: "/d5/n5"), byte: offset) == true)
            #expect(damaged.stateHash == machine.stateHash && !scrub(damaged).0, "byte \(offset)")
        }
        for position in [0, 150, machine.retainedEventsCount - 1] {
            var damaged = machine
            #expect(damaged.damageHistory(at: position, isConsistent: false) == true)
            #expect(damaged.stateHash == machine.stateHash && !scrub(damaged).0, "event \(position)")
        }
        var damaged = machine
        #expect(damaged.damageFirstOutcome() == true)
        #expect(damaged.stateHash == machine.stateHash && !scrub(damaged).0)
    }

    @Test func `a self-consistent divergence passes the scrub but changes the state hash`() {
        let machine = machine()
        var other = machine
        #expect(other.damageHistory(at: 9, isConsistent: true) == true)
        #expect(other.stateHash != machine.stateHash && scrub(other).0)
        #expect(other.damageHistory(at: other.retainedEventsCount, isConsistent: true) == false)
    }

    @Test func `a scrub pass is unaffected by concurrent writes`() {
        var machine = machine()
        var scrub = StateScrub(machine)
        var isSound: Bool?
        var number = 0
        while isSound == nil {
            isSound = scrub.advance(in: machine, records: 20, bytes: 1 << 20)
            machine.put("/d1/n\(number % 50)", "changed \(number)")
            machine.delete("/d2/n\(2 + number % 30 * 9)")
            number += 1
        }
        #expect(isSound == true)
        expectConsistent(machine)
    }

    @Test func `a pass checks the live nodes and events, and keeps no old version of them`() {
        for damagesNode in [true, false] {
            var machine = machine()
            var scrub = StateScrub(machine)
            #expect(scrub.advance(in: machine, records: 20, bytes: .max) == nil)
            let isDamaged =
                damagesNode
                ? machine.damageStoredNode(Key(text: "/d5/n5"), byte: 8)
                : machine.damageHistory(at: 150, isConsistent: false)
            #expect(isDamaged && scrub.advance(in: machine, records: .max, bytes: .max) == false)
        }
    }

    @Test func `a pass ends although nodes are created ahead of it faster than it rehashes`() {
        var machine = machine()
        var scrub = StateScrub(machine)
        var isSound: Bool?
        for step in 0..<400 where isSound == nil {
            isSound = scrub.advance(in: machine, records: 10, bytes: .max)
            for number in 0..<30 { machine.put("/d4/z\(100_000 + step * 30 + number)", "new") }
        }
        #expect(isSound == true)
    }

    @Test func `a pass ends although the history that it has yet to check is evicted`() {
        var machine = machine()
        var scrub = StateScrub(machine)
        #expect(scrub.advance(in: machine, records: Int(scrub.recordsCount) - 100, bytes: .max) == nil)
        machine.resetForNewCluster(revision: Revision(1000), epoch: Epoch(9), members: [])
        #expect(machine.retainedEventsCount == 0 && scrub.advance(in: machine, records: 1, bytes: .max) == true)
    }

    @Test func `the image writer detects corrupt memory`() {
        func isSound(_ machine: StateMachine) -> Bool {
            var writer = StateImageWriter(machine)
            while writer.next(bytes: 500) != nil {}
            return writer.isSound
        }
        var machine = machine()
        #expect(isSound(machine))
        let good = machine
        _ = machine.damageStoredNode(Key(text: "/d5/n5"), byte: 8)
        #expect(!isSound(machine))
        machine = good
        _ = machine.damageHistory(at: 40, isConsistent: false)
        #expect(!isSound(machine))
        machine = good
        _ = machine.damageFirstOutcome()
        #expect(!isSound(machine))
    }

    @Test func `the scrub and the image writer both detect a wrong count of records`() {
        var machine = machine()
        machine.damageNodesCount()
        #expect(!scrub(machine).0)
        var writer = StateImageWriter(machine)
        var pieces: [[UInt8]] = []
        while let piece = writer.next(bytes: 500) { pieces.append(piece) }
        #expect(!writer.isSound)
        #expect(throws: StateImageError.inconsistent("records are missing")) { try StateMachine.read(pieces) }
    }

    @Test func `a pass releases its own copy of the records, and leaves the state and other passes intact`() {
        let machine = machine()
        let image = machine.image(pieceBytes: 500)
        var first = StateScrub(machine)
        #expect(first.advance(in: machine, records: 400, bytes: .max) == nil)
        var second = first
        #expect(first.advance(in: machine, records: .max, bytes: .max) == true)
        #expect(second.advance(in: machine, records: .max, bytes: .max) == true)
        #expect(machine.image(pieceBytes: 500) == image)
    }
}
