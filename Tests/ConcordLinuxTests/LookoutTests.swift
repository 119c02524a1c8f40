import ConcordLinux
import Testing

@Suite struct LookoutTests {
    private static let gap = Lookout.gapNanosecondsMax

    /// Counts the looks of a thread that finds nothing, if each takes `step`.
    private func looks(afterWorkAt times: [UInt64], from start: UInt64, step: UInt64 = Lookout.lookNanoseconds / 3)
        -> Int
    {
        var (lookout, now, count) = (Lookout(), start, 0)
        for time in times { lookout.noteWork(at: time) }
        let hasFound = lookout.look(clock: { now }) {
            now += step
            count += 1
            return false
        }
        #expect(!hasFound)
        return count
    }

    @Test func `a thread sleeps at once unless work keeps arriving`() {
        #expect(looks(afterWorkAt: [], from: 0) == 0)
        #expect(looks(afterWorkAt: [0], from: 0) == 0)
        #expect(looks(afterWorkAt: [0, Self.gap], from: Self.gap) == 0)
        #expect(looks(afterWorkAt: [0, 1], from: 1 + Self.gap) == 0)
    }

    @Test func `a thread does not look for a while after a large batch`() {
        var lookout = Lookout()
        lookout.noteWork(at: 0)
        let end = 2 + Lookout.batchNanoseconds
        let steps: [(UInt64, Int, Bool)] = [
            (1, 0, true), (2, Lookout.batchBytes, false), (end - 1, 0, false), (end, 0, true),
        ]
        for (time, bytes, looks) in steps {
            lookout.noteWork(at: time, bytes: bytes)
            let hasLooked = lookout.look(clock: { time }) { true }
            #expect(hasLooked == looks)
        }
    }

    @Test func `a thread whose looks find nothing looks rarely, until they pay again`() {
        var (lookout, now) = (Lookout(), UInt64(1))
        func rounds(findingAt success: Int) -> Int {
            (0..<4 * Lookout.trialGap).count { _ in
                for _ in 0..<2 { lookout.noteWork(at: now) }
                var count = 0
                _ = lookout.look(clock: { now }) {
                    now += Lookout.lookNanoseconds / 3
                    count += 1
                    return count == success
                }
                return count > 0
            }
        }
        #expect(rounds(findingAt: 9) == 5)
        #expect(rounds(findingAt: 2) == 4)
        _ = rounds(findingAt: 2)
        #expect(rounds(findingAt: 2) == 4 * Lookout.trialGap)
    }

    @Test func `a thread looks only briefly, even if the clock stands still`() {
        #expect(looks(afterWorkAt: [0, 1], from: 1) == 3)
        #expect(looks(afterWorkAt: [0, 1], from: 1, step: 0) == Lookout.looksMax)
    }
}
