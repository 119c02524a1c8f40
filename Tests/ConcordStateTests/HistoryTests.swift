import ConcordModel
import ConcordState
import Testing

@Suite struct HistoryTests {
    @Test func `a node can be read at every past revision, across deletion and recreation`() {
        var machine = StateMachine()
        machine.put("/a", "one")
        machine.put("/a", "two")
        machine.delete("/a")
        machine.put("/b")
        machine.put("/a", "three")
        #expect((0...5).map { machine.value("/a", at: $0) } == [nil, "one", "two", nil, nil, "three"])
        #expect(machine.node("/a", at: 2)?.version == 2 && machine.node("/a", at: 2)?.modifyRevision == Revision(2))
        #expect(machine.node("/a", at: 5)?.version == 1)
        #expect(machine.answer(.node(NodeQuery(key: .root, at: Revision(6)))) == .futureRevision(current: Revision(5)))
    }

    @Test func `child counters can be read at past revisions, across deletion and recreation`() {
        var machine = StateMachine()
        machine.put("/a")
        machine.put("/a/x")
        machine.put("/a/y")
        machine.delete("/a/x")
        machine.delete("/a", recursive: true)
        machine.put("/a")
        machine.put("/a/z")
        let counts = (1...7).map { machine.node("/a", at: $0)?.childrenCount }
        #expect(counts == [0, 1, 2, 1, nil, 0, 1])
        #expect((1...7).map { machine.node("/a", at: $0)?.childVersion } == [0, 1, 2, 3, nil, 0, 1])
        let revisions = (1...7).map { machine.node("/a", at: $0)?.childRevision.rawValue }
        #expect(revisions == [1, 2, 3, 4, nil, 6, 7])
    }

    @Test func `the history keeps at most historyRevisionsMax revisions`() {
        var machine = StateMachine(settings: [SettingValue(.historyRevisionsMax, 3)])
        for number in 1...10 { machine.put("/a", "\(number)") }
        #expect(machine.historyFloor == Revision(8))
        #expect(machine.value("/a", at: 8) == "8" && machine.value("/a", at: 9) == "9")
        let below = NodeQuery(key: Key(text: "/a"), at: Revision(7))
        #expect(machine.answer(.node(below)) == .compacted(firstAvailable: Revision(8)))
        let list = ListQuery(
            key: .root, scope: .children, detail: .names, at: Revision(7), nodesMax: 1, bytesMax: 1)
        #expect(machine.answer(.list(list)) == .compacted(firstAvailable: Revision(8)))
        #expect(machine.events(after: Revision(7), limit: 9).map(\.revision.rawValue) == [8, 9, 10])
        // A refused write does not move the floor.
        machine.put("/a", condition: .absent)
        #expect(machine.historyFloor == Revision(8))
        expectConsistent(machine)
    }

    @Test func `replaced values count towards historyBytesMax`() {
        let event = StateLimits.eventBytes
        var machine = StateMachine(settings: [SettingValue(.historyBytesMax, 2 * (event + 2 + 100))])
        let value = String(repeating: "x", count: 100)
        for _ in 1...4 { machine.put("/a", value) }
        // The creation replaced nothing; each later put replaced 100 bytes.
        #expect(machine.historyFloor == Revision(3))
        machine.put("/a", value + "x")
        #expect(machine.historyFloor == Revision(4))
        machine.put("/a", value)
        #expect(machine.historyFloor == Revision(6))
        expectConsistent(machine)
    }

    @Test func `with the history disabled, only the current revision is readable`() {
        var machine = StateMachine(settings: [SettingValue(.historyBytesMax, 0)])
        machine.put("/a/b", "x", parents: true)
        machine.put("/a/b", "y")
        machine.delete("/a/b")
        #expect(machine.historyFloor == Revision(4) && machine.revision == Revision(3))
        #expect(machine.names("/a", at: 3) == [] && machine.events(after: .zero, limit: 9).isEmpty)
        let below = NodeQuery(key: Key(text: "/a"), at: Revision(2))
        #expect(machine.answer(.node(below)) == .compacted(firstAvailable: Revision(3)))
        machine.delete("/a")
        machine.put("/a")
        #expect(machine.node("/a")?.childVersion == 0)
        expectConsistent(machine)
    }

    @Test func `the history evicts only whole revisions`() {
        var machine = StateMachine(settings: [SettingValue(.historyBytesMax, 10 * (StateLimits.eventBytes + 10))])
        machine.put("/a/b/c/d/e/f", parents: true)
        #expect(machine.historyFloor == .zero)
        for _ in 0..<5 { machine.put("/x") }
        #expect(machine.historyFloor == Revision(2))
        #expect(machine.events(after: .zero, limit: 1).first?.revision == Revision(2))
    }

    @Test(.optimized) func `a lowered history limit is enforced gradually over several commands`() {
        var machine = StateMachine()
        for number in 0..<100_000 { machine.put("/n\(number % 100)") }
        machine.set(.historyRevisionsMax, 10)
        #expect(machine.historyFloor == Revision(StateLimits.eventsDroppedMax + 1))
        for _ in 0..<4 { machine.put("/a") }
        #expect(machine.historyFloor == Revision(99_995) && machine.revision == Revision(100_004))
        expectConsistent(machine)
    }

    @Test func `a page of events never splits a revision`() {
        var machine = StateMachine()
        machine.put("/a/b", "v", parents: true)
        machine.put("/a/b", "w")
        machine.delete("/a", recursive: true)
        #expect(machine.events(after: .zero, limit: 0).map(\.key.text) == ["/a", "/a/b"])
        #expect(machine.events(after: .zero, limit: 2).count == 2)
        #expect(machine.events(after: .zero, limit: 3).count == 3)
        #expect(machine.events(after: .zero, limit: 4).count == 3)
        #expect(machine.events(after: .zero, limit: 5).count == 5)
        let last = machine.events(after: Revision(2), limit: 1)
        #expect(last.map(\.kind) == [.delete, .delete] && last.map(\.value) == [nil, nil])
        #expect(last.map(\.previousRevision) == [Revision(2), Revision(1)] && last[0].version == 2)
        #expect(last.allSatisfy { $0.cause == .client && $0.lease == nil })
        #expect(machine.events(after: Revision(3), limit: 5).isEmpty)
    }

    @Test func `an event carries the wall time of its command`() {
        var machine = StateMachine()
        let put = Operation.put(PutOperation(key: Key(text: "/a"), value: nil))
        _ = machine.apply(Command(operation: put, wallMilliseconds: 1_700_000_000_123))
        #expect(machine.events(after: .zero, limit: 1).first?.wallMilliseconds == 1_700_000_000_123)
    }

    /// This test would take hours if listings scanned deleted children.
    @Test func `listing a directory stays fast after 50,000 children were created and deleted`() {
        var machine = StateMachine()
        machine.put("/q")
        for _ in 0..<Sweep.size(50_000, debug: 500) {
            machine.sequential("/q", "i-")
            guard let name = machine.page("/q", nodesMax: 1)?.nodes.first?.key.text else {
                Issue.record("the queue is empty")
                return
            }
            machine.delete(name)
            #expect(machine.page("/q", .children, .count)?.count == 0)
        }
        #expect(machine.names("/q") == [])
        let present = machine.revision.rawValue
        // The cost of a historical listing is proportional to the changes since that revision.
        for back in 0..<Sweep.scaled(UInt64(1000)) {
            #expect(machine.names("/q", at: present - back)?.count == Int(back % 2))
        }
    }
}
