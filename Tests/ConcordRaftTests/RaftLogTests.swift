import ConcordBytes
import ConcordRaft
import Testing

/// Tests the in-memory log, with and without a compacted prefix.
struct RaftLogTests {
    private func released(_ index: UInt64, term: UInt64, _ terms: [UInt64]) -> RaftLog {
        var log = RaftLog(
            base: SnapshotMetadata(
                position: LogPosition(index: LogIndex(index), term: Term(term), clock: 0), configuration: voters(3)))
        for entry in entries(terms, from: index + 1) { log.append(entry) }
        return log
    }

    @Test func `a compacted prefix keeps the term of its last entry only`() {
        let log = released(10, term: 3, [3, 4])
        #expect(log.firstIndex == LogIndex(11) && log.lastIndex == LogIndex(12) && log.lastTerm == Term(4))
        #expect(log.term(at: LogIndex(9)) == nil && log.term(at: .zero) == nil)
        #expect(log.term(at: LogIndex(10)) == Term(3) && log.term(at: LogIndex(12)) == Term(4))
        #expect(log.term(at: LogIndex(13)) == nil)
        let empty = released(10, term: 3, [])
        #expect(empty.lastIndex == LogIndex(10) && empty.lastTerm == Term(3))
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `evicted entries keep their position, kind and size, and get their payloads back`(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        var (log, model) = (released(10, term: 1, []), [Entry]())
        for _ in 0..<40 {
            let term = Term(log.lastTerm.rawValue + random.below(2))
            for number in 0...(random.chance(percent: 5) ? 1500 : random.below(30)) {
                let isFirst = term != log.lastTerm
                let clock = log.lastClock + (number == 7 ? 1 << 32 : random.below(3))
                let payload = [UInt8](repeating: UInt8(number % 256), count: isFirst ? 0 : 1 + Int(random.below(9)))
                model.append(
                    Entry(
                        index: log.lastIndex.next, term: term, clock: clock, kind: isFirst ? .noop : .commands,
                        payload: payload))
                log.append(model[model.count - 1])
            }
            log.evict(upTo: log.lastIndex, keeping: Int(random.below(50)))
            let offset = Int(random.below(UInt64(model.count)))
            let read = Array(model[offset...].prefix(20))
            log.reload(read)
            #expect(log.batch(from: read[0].index).starts(with: read))
            switch random.below(4) {
            case 0:
                log.release(upTo: read[0].index)
                model.removeFirst(offset + 1)
            case 1:
                log.truncate(from: read[0].index)
                model.removeSubrange(offset...)
            default: log.evictReloaded(except: [])
            }
            let found = log.firstIndex > log.lastIndex ? [] : Array(log.entries(in: log.firstIndex...log.lastIndex))
            var expected = model
            for offset in expected.indices where log.isEvicted(expected[offset].index) { expected[offset].evict() }
            #expect(found == expected && log.cachedBytes == found.reduce(0) { $0 + $1.payload.count })
        }
    }

    @Test func `a conflict hint never points into the compacted prefix`() {
        let log = released(10, term: 3, [3, 4])
        #expect(log.lastIndex(atOrBelow: LogIndex(50), termAtMost: Term(9)) == LogIndex(12))
        #expect(log.lastIndex(atOrBelow: LogIndex(50), termAtMost: Term(3)) == LogIndex(11))
        #expect(log.lastIndex(atOrBelow: LogIndex(50), termAtMost: Term(1)) == LogIndex(10))
        #expect(log.lastIndex(atOrBelow: LogIndex(4), termAtMost: Term(9)) == LogIndex(10))
        #expect(released(10, term: 3, []).lastIndex(atOrBelow: LogIndex(50), termAtMost: Term(9)) == LogIndex(10))
        #expect(released(0, term: 0, []).lastIndex(atOrBelow: LogIndex(50), termAtMost: Term(9)) == .zero)
    }

    @Test func `a conflict hint matches the result of a linear search`() {
        for seed in UInt64(0)..<300 {
            var random = SeededRandom(seed: seed)
            let terms = (0..<random.below(12)).map { _ in random.below(5) + 1 }.sorted()
            let log = released(0, term: 0, terms)
            for bound in UInt64(0)...14 {
                for term in UInt64(0)...6 {
                    let plain = terms.indices.last { UInt64($0) < bound && terms[$0] <= term }.map { UInt64($0 + 1) }
                    let found = log.lastIndex(atOrBelow: LogIndex(bound), termAtMost: Term(term))
                    #expect(found == LogIndex(plain ?? 0), "seed \(seed), bound \(bound), term \(term)")
                }
            }
        }
    }

    /// Compares random appends, including conflicting ones, with a literal model of dissertation figure 3.1.
    @Test func `a follower's log matches the dissertation's rules for random sequences of appends`() {
        for seed in UInt64(0)..<300 {
            var random = SeededRandom(seed: seed)
            let truth = (0..<30).map { _ in random.below(6) + 1 }.sorted()
            var node = TestNode(1, seed: seed)
            var book: [UInt64] = []
            var term: UInt64 = 6
            for step in 0..<60 {
                var sent = truth
                if random.chance(percent: 20) {
                    // Simulate a leader of a newer term whose log diverges at a random index.
                    term += 1
                    sent = Array(truth.prefix(Int(random.below(30)))) + [term, term]
                }
                let previous = Int(random.below(UInt64(sent.count)))
                let end = previous + Int(random.below(UInt64(sent.count - previous) + 1))
                let previousTerm = previous == 0 ? 0 : sent[previous - 1]
                let piece = Array(sent[previous..<end])
                if random.chance(percent: 50) { term += 1 }
                node.receive(message(2, 1, term, append(after: UInt64(previous), previousTerm, piece)))
                if previous == 0 || (previous <= book.count && book[previous - 1] == previousTerm) {
                    for (offset, entryTerm) in piece.enumerated() {
                        let position = previous + offset
                        if position < book.count, book[position] != entryTerm { book.removeSubrange(position...) }
                        if position == book.count { book.append(entryTerm) }
                    }
                }
                #expect(node.terms == book, "seed \(seed), step \(step)")
            }
        }
    }

    @Test func `a batch stops at the entry limit of a message or at the end of the log`() {
        var log = RaftLog(base: SnapshotMetadata(position: .start, configuration: voters(3)))
        for index in UInt64(1)...5000 {
            log.append(Entry(index: LogIndex(index), term: Term(1), clock: 0, kind: .commands, payload: []))
        }
        #expect(log.batch(from: LogIndex(1)).count == RaftLimits.appendEntriesMax)
        #expect(log.batch(from: LogIndex(4999)).map(\.index.rawValue) == [4999, 5000])
        #expect(log.batch(from: LogIndex(5001)).isEmpty)
    }
}
