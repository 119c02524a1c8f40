import ConcordModel
import ConcordState
import Testing

@Suite struct NodeHistoryTests {
    @Test func `a node's history spans its deletions, in pages, back to the floor`() {
        var machine = StateMachine.withLeases
        machine.put("/a", "1")
        machine.transact([.put("/a", "2"), .put("/ab")])
        machine.put("/ab")
        machine.delete("/a")
        machine.put("/a", "3")
        machine.delete("/a")
        func read(_ path: String = "/a", at: UInt64? = nil, limit: Int = 9, bytes: Int = 99) -> String {
            let query = HistoryQuery(key: Key(text: path), at: at.map(Revision.init), limit: limit, bytesMax: bytes)
            guard case .history(let page) = machine.answer(.history(query)) else { return "none" }
            let events = page.events.map {
                "\($0.revision.rawValue)=" + String(decoding: $0.value ?? [], as: UTF8.self)
            }
            return events.joined(separator: " ") + (page.next.map { " next \($0.rawValue)" } ?? "")
        }
        let pages = [read(limit: 5), read(limit: 3), read(at: 2), read(at: 3), read(bytes: 5), read("/x"), read(at: 7)]
        #expect(
            pages == ["6= 5=3 4= 2=2 1=1", "6= 5=3 4= next 2", "2=2 1=1", "2=2 1=1", "6= 5=3 next 4", "none", "none"])
        machine.beginEntry(epoch: .zero, clock: 0)
        machine.set(.historyRevisionsMax, 2)
        #expect([read(), read(at: 4), read("/ab")] == ["6= 5=3", "none", ""])
    }

    @Test func `a watcher of one node gets its events without a scan of the others`() {
        var machine = StateMachine.withLeases
        let others = StateMachine.scannedEventsMax + 1
        machine.put("/a", "1")
        for _ in 0..<others { machine.put("/b") }
        machine.delete("/a")
        machine.put("/a", "2")
        for _ in 0..<10 { machine.put("/b") }
        func read(_ path: String, after: Int = 0, limit: Int = .max) -> [Int] {
            let (events, through) = machine.events(
                of: .node(Key(text: path)), after: Revision(UInt64(after)), limit: limit)
            return (events.map(\.revision) + [through]).map { Int($0.rawValue) }
        }
        #expect(read("/a") == [1, others + 2, others + 3, others + 13])
        #expect(read("/a", after: 1, limit: 1) == [others + 2, others + 2])
        #expect(read("/absent") == [others + 13])
        #expect(read("/b", limit: 2) == [2, 3, 3])
    }

    @Test func `a watcher of one of etcd's keys passes only that key's events`() {
        var machine = StateMachine.withLeases
        _ = machine.apply(Command(operation: .raiseFeatureLevel(ModelLimits.featureLevel)))
        let first = machine.etcdRevision + 1
        for number in 0..<40 {
            let put = EtcdPut(number % 10 == 0 ? [1] : [2], [UInt8(number)])
            _ = machine.apply(Command(operation: .etcd(.transaction(EtcdTransaction(then: [.put(put)])))))
        }
        var cursor = EtcdEventCursor(machine, from: first + 1, through: first + 29, of: EtcdRange([1]))
        var values: [ArraySlice<UInt8>?] = []
        while cursor.revision != nil { values.append(cursor.advance()?.current.value) }
        #expect(values == [[10], [20]])
    }
}
