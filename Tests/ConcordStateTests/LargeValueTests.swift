import ConcordModel
import ConcordState
import Testing

@Suite struct LargeValueTests {
    private static let large = String(repeating: "0123456789", count: 110)

    /// Creates, replaces and deletes large and small values at one level, and then raises the level.
    private func machine(writtenAt level: UInt16, raisedTo raised: UInt16 = 6) -> StateMachine {
        var machine = StateMachine()
        _ = machine.perform(.raiseFeatureLevel(level))
        for value in [Self.large, Self.large + "a", "small", Self.large] {
            for key in ["/a", "/b"] { machine.put(key, value) }
        }
        machine.delete("/b")
        _ = machine.perform(.raiseFeatureLevel(raised))
        return machine
    }

    private func writesSoundImage(_ machine: StateMachine) -> Bool {
        var writer = StateImageWriter(machine)
        while writer.next(bytes: 4096) != nil {}
        return writer.isSound
    }

    private func passesScrub(_ machine: StateMachine) -> Bool {
        var scrub = StateScrub(machine)
        return scrub.advance(in: machine, records: .max, bytes: .max) == true
    }

    @Test func `only a version that is written at level 6 is condensed`() {
        let first = machine(writtenAt: 1, raisedTo: 1).nodesDigest
        #expect(machine(writtenAt: 5, raisedTo: 5).nodesDigest == first)
        #expect(machine(writtenAt: 5).nodesDigest == first)
        #expect(machine(writtenAt: 6).nodesDigest != first)
    }

    @Test(arguments: [5, 6] as [UInt16])
    func `versions of both forms keep their digests through images and further writes`(level: UInt16) throws {
        var original = machine(writtenAt: level)
        var copy = try original.reloaded()
        for key in ["/b", "/a", "/a"] {
            original.put(key, Self.large)
            copy.put(key, Self.large)
            copy = try copy.reloaded()
            #expect(copy.stateHash == original.stateHash)
            for machine in [original, copy] {
                expectConsistent(machine)
                #expect(writesSoundImage(machine) && passesScrub(machine))
            }
        }
    }

    @Test(arguments: [5, 6] as [UInt16])
    func `the image writer and the scrub detect damage to large versions and their events`(level: UInt16) {
        let intact = machine(writtenAt: level)
        for offset in [1, 2, 600, 1025, 1026, 1090, 1101] {
            var damaged = intact
            #expect(damaged.damageStoredNode(Key(text: "/a"), byte: offset) == true)
            #expect(!writesSoundImage(damaged) && !passesScrub(damaged), "byte \(offset)")
        }
        for position: UInt64 in 0..<4 {
            var (time, key, value) = (intact, intact, intact)
            _ = time.damageHistory(at: position, isConsistent: false)
            key.damageWrittenVersion(at: position, byte: 1)
            value.damageWrittenVersion(at: position, byte: 600)
            #expect(!writesSoundImage(time) && !writesSoundImage(key), "event \(position)")
            // An image does not take a value from the event that wrote it.
            #expect(value.image(pieceBytes: 4096) == intact.image(pieceBytes: 4096))
            #expect(!passesScrub(value), "event \(position)")
        }
    }
}
