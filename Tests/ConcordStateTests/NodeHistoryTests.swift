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
}
