import ConcordRaft
import Testing

/// Tests a log whose older payloads are only on disk.
struct EvictionTests {
    private static let uncached = RaftSettings(cachedLogBytes: 0)

    /// Returns a leader that has committed and evicted entries 2 to 4 with member 2. Member 3 has only entry 1.
    private func leaderWithEvictedLog() -> (node: TestNode, written: [Entry]) {
        var node = TestNode(1, settings: Self.uncached)
        node.win(by: 2)
        for byte: UInt8 in 2...4 { node.turn { _ = $0.propose([byte]) } }
        node.receive(message(2, 1, 1, matched(4)))
        node.raft.evictEntries()
        return (node, Array(node.allWrites.flatMap(\.entries).dropFirst()))
    }

    @Test func `an entry is evicted only once it is both durable and delivered`() {
        var node = TestNode(2, settings: Self.uncached)
        node.diskIsHeld = true
        node.receive(message(1, 2, 1, append(after: 0, 0, [1, 1, 1], commit: 2)))
        node.raft.evictEntries()
        #expect(node.committed.count == 2 && node.raft.cachedLogBytes == 6)
        _ = node.finishWrites()
        node.raft.evictEntries()
        #expect(node.raft.entries(in: LogIndex(1)...LogIndex(3)).map(\.isEvicted) == [true, true, false])
    }

    @Test func `a lagging follower gets evicted entries after one read, and they are evicted again`() {
        var (node, written) = leaderWithEvictedLog()
        #expect(node.receive(message(3, 1, 1, matched(1))).appends.allSatisfy { $0.entries.isEmpty })
        #expect(node.raft.takeLogReads() == [LogIndex(2)])
        node.turn(at: node.now + 50)
        #expect(node.raft.takeLogReads().isEmpty, "the read is still pending")
        let sent = node.turn { $0.entriesRead(from: LogIndex(2), written) }
        #expect(sent.to(3).appends.flatMap(\.entries) == written)
        node.receive(message(3, 1, 1, matched(4)))
        node.raft.evictEntries()
        #expect(node.raft.cachedLogBytes == 0)
    }

    /// With a read for each lost append, a leader with a slow disk committed nothing for seconds (seed 4258636339).
    @Test func `entries that were read back are sent again without another read`() {
        var (node, written) = leaderWithEvictedLog()
        node.receive(message(3, 1, 1, matched(1)))
        #expect(node.raft.takeLogReads() == [LogIndex(2)])
        node.turn { $0.entriesRead(from: LogIndex(2), written) }
        node.raft.evictEntries()
        let loss = Message.AppendResponse(
            result: .conflict(previousIndex: LogIndex(4), hintIndex: LogIndex(1), hintTerm: Term(1)), round: 1)
        let again = node.receive(message(3, 1, 1, .appendResponse(loss)))
        #expect(again.to(3).appends.flatMap(\.entries) == written)
    }

    @Test func `delivery pauses at an evicted entry, and ignores a read of another term`() {
        let whole = entries([1, 1, 2, 2])
        var log = whole
        log[2].evict()
        var node = TestNode(2, term: 2, log: log)
        node.receive(message(1, 2, 2, append(after: 4, 2, commit: 4)))
        for read in [entries([1], from: 3), [whole[2]]] {
            #expect(node.committed == Array(whole[..<2]))
            node.raft.readUndeliveredEntries()
            #expect(node.raft.takeLogReads() == [LogIndex(3)])
            node.turn { $0.entriesRead(from: LogIndex(3), read) }
        }
        #expect(node.committed == whole)
    }

    @Test func `an entry that replaces a reloaded one stays in memory until it is durable`() {
        let whole = entries([1, 1])
        var log = whole
        log[1].evict()
        var node = TestNode(2, term: 1, log: log, settings: Self.uncached)
        node.raft.entriesRead(from: LogIndex(2), [whole[1]])
        node.diskIsHeld = true
        node.receive(message(1, 2, 2, append(after: 1, 1, [2])))
        node.raft.evictEntries()
        #expect(node.raft.entries(in: LogIndex(2)...LogIndex(2)) == entries([2], from: 2))
    }

    @Test func `a leader steps down if a voter waits for a read that hangs, and does not campaign before it ends`() {
        var (node, written) = leaderWithEvictedLog()
        node.receive(message(3, 1, 1, matched(1)))
        let start = node.now
        while node.role == .leader, node.now < start + 5000 {
            let round = node.turn(at: node.now + 50).to(3).newestRound
            node.receive(message(3, 1, 1, matched(1, round: round)))
        }
        #expect(node.hungWrites == [2000])
        node.passDeadline()
        #expect(node.role == .follower)
        node.raft.entriesRead(from: LogIndex(2), written)
        node.passDeadline()
        #expect(node.role == .preCandidate)
    }

    @Test func `a leader stays if the voter that waits for a hung read has gone`() {
        var node = leaderWithEvictedLog().node
        node.receive(message(3, 1, 1, matched(1)))
        for _ in 0..<100 {
            let round = node.turn(at: node.now + 50).to(2).newestRound
            node.receive(message(2, 1, 1, matched(4, round: round)))
        }
        #expect(node.role == .leader)
    }
}
