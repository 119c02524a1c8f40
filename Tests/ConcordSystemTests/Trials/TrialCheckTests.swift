import ConcordTrials
import Testing

/// Tests the trials' pass/fail checks on synthetic data.
@Suite struct TrialCheckTests {
    private func write(_ revision: Int64, _ token: Int64) -> TokenWrite { TokenWrite(revision: revision, token: token) }

    @Test func `a write is stale once the lock has been granted again`() {
        let good = [write(11, 10), write(12, 10), write(21, 20), write(40, 30)]
        #expect(TokenWrite.stale(good, grants: []).isEmpty)
        #expect(TokenWrite.stale(good + [write(22, 10)], grants: []) == [write(22, 10)])
        #expect(TokenWrite.stale(good, grants: [35]) == [write(40, 30)], "the holder of 35 never wrote")
        #expect(TokenWrite.stale([write(5, 10)], grants: []) == [write(5, 10)], "a write precedes its grant")
    }

    @Test func `event lines are distinguished from other watch lines`() {
        let line = #"{"type":"events","revision":72,"events":[{"type":"put","path":"/a","value":"red"}]}"#
        #expect(EventLine.revision(of: Array(line.utf8)) == 72)
        #expect(EventLine.delay(of: Array(line.utf8)) == nil)
        let part = #"{"type":"events","revision":72,"part":1,"last":false,"events":[]}"#
        #expect(EventLine.revision(of: Array(part.utf8)) == nil)
        #expect(EventLine.revision(of: Array(#"{"type":"progress","revision":75}"#.utf8)) == nil)
        #expect(EventLine.digest(Array(line.utf8)) != EventLine.digest(Array(part.utf8)))
        // This is the published FNV-1a test vector for "foobar".
        #expect(EventLine.digest(Array("foobar".utf8)) == 0x8594_4171_F739_67E8)
    }

    @Test func `a timestamped value yields its delivery delay`() throws {
        let value = EventLine.timedValue()
        let line = #"{"type":"events","revision":72,"events":[{"type":"put","path":"/a","value":"\#(value)","x":1}]}"#
        let first = try #require(EventLine.delay(of: Array(line.utf8)))
        let second = try #require(EventLine.delay(of: Array(line.utf8)))
        #expect(first <= second && second < 600_000_000)
    }

    /// Returns 200 delivery latencies whose 99th percentile is `slowest` microseconds.
    private func deliveries(_ slowest: UInt32) -> [UInt32] {
        [UInt32](repeating: 100, count: 197) + [UInt32](repeating: slowest, count: 3)
    }

    @Test func `a slowdown is reported only if it exceeds the noise`() {
        typealias Pairs = [(without: UInt32, with: UInt32)]
        func times(_ count: Int, _ without: UInt32, _ with: UInt32) -> Pairs {
            Pairs(repeating: (without, with), count: count)
        }
        let cases: [(String, [Pairs], DelayComparison.Verdict)] = [
            ("the machine slows down", [times(20, 2000, 2100), times(20, 8000, 8400)], .held),
            ("just beyond the bound", [times(20, 2000, 2240), times(20, 8000, 8960)], .broken),
            ("too few pairs", [times(19, 2000, 2000)], .open),
            ("noise", [times(10, 2000, 4000), times(10, 4000, 2000)], .open),
            ("stalls on both sides", [times(90, 2000, 2000), times(4, 90_000, 2000), times(6, 2000, 90_000)], .held),
            ("stalls on one side", [times(88, 2000, 2000), times(12, 2000, 90_000)], .broken),
        ]
        for (name, pairs, verdict) in cases {
            var comparison = DelayComparison()
            for pair in pairs.joined() {
                _ = comparison.add(without: deliveries(pair.without), with: deliveries(pair.with))
            }
            #expect(comparison.verdict == verdict, "\(name)")
        }
        var empty = DelayComparison()
        let isEnough = empty.add(without: [], with: [])
        #expect(!isEnough)
    }

    @Test func `only the sender of an established connection with a closed window counts as blocked`() {
        let table = Array(
            """
            0: 0100007F:0002 0100007F:0001 01 00000000:0001F000 00:00000000
            1: 0100007F:0001 0100007F:0002 01 00017400:00000000 04:00000014
            2: 0100007F:0001 0100007F:0003 04 00017400:00000000 04:00000014
            """.utf8)
        let queues = [(2, 1), (1, 2), (1, 3)].map { SendQueue(in: table, from: $0.0, to: $0.1) }
        #expect(queues.map { $0?.isBlocked } == [false, true, nil])
        #expect(queues[1]?.bytes == 0x17400)
    }

    @Test func `the broadcast trial detects every kind of violation`() {
        let rows: [(received: [(UInt64, Int)], String?)] = [
            ([(1, 1), (2, 2)], nil), ([(1, 1), (2, 2), (4, 3)], "gaps"), ([(1, 1), (2, 2), (3, 2)], "duplicates"),
            ([(1, 1), (2, 3)], "acknowledged messages missing"),
            ([(1, 1), (2, 2), (3, 9)], "messages that nobody published"), ([(1, 1)], "subscribers that differ"),
        ]
        let sent = rows[0].received.map(BroadcastRecord.Message.init)
        for (received, expected) in rows {
            var record = BroadcastRecord(
                acknowledged: [sent], received: [received.map(BroadcastRecord.Message.init), sent])
            record.uncertain = [3]
            #expect(record.violations.first?.what == expected)
        }
        #expect(BroadcastRecord(acknowledged: [sent.reversed()], received: [sent]).violations.count == 1)
    }
}
