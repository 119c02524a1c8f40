import ConcordAgentCore
import Testing

@Suite final class SharedWaitTests {
    private var wait = SharedWait<String>(milliseconds: 60_000)

    private func beginRound(now: UInt64) -> UInt64? { wait.beginRound(now: now) }

    private func takers(at now: UInt64) -> [String] { wait.endRound(now: now).map(\.caller) }

    @Test func `a caller takes no answer to a request that was sent before it came`() {
        wait.add("first", now: 0)
        #expect(beginRound(now: 0) == 60_000)
        wait.add("second", now: 0)
        wait.add("third", now: 1000)
        #expect(takers(at: 5000) == ["first"])
        #expect(beginRound(now: 5000) == 55_000)
        wait.add("fourth", now: 5001)
        #expect(takers(at: 5002) == ["second", "third"])
        #expect(beginRound(now: 5002) == 59_999)
        #expect(takers(at: 5003) == ["fourth"])
        #expect(beginRound(now: 5003) == nil)
    }

    @Test func `each caller waits for its own time, also if the member's clock is fast`() {
        wait.add("first", now: 0)
        wait.add("second", now: 20_000)
        wait.add("third", now: 21_000)
        #expect(beginRound(now: 21_000) == 39_000)
        #expect(takers(at: 59_700) == ["first"])
        #expect(beginRound(now: 59_700) == 20_300)
        #expect(takers(at: 81_000) == ["second", "third"])
    }

    @Test func `a caller whose time has passed in another's round still gets a read of its own`() {
        wait.add("first", now: 0)
        _ = wait.beginRound(now: 0)
        wait.add("second", now: 10)
        #expect(takers(at: 63_000) == ["first"])
        #expect(beginRound(now: 63_000) == 1)
        #expect(takers(at: 63_001) == ["second"])
    }

    @Test func `a wait outlasts the caller that began it`() {
        wait.add("first", now: 0)
        _ = wait.beginRound(now: 0)
        wait.add("second", now: 10)
        let gone = wait.remove { $0 == "first" }
        #expect(gone == ["first"])
        #expect(takers(at: 100).isEmpty)
        #expect(beginRound(now: 100) == 59_910)
    }
}
