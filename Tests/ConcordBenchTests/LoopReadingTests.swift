import ConcordBench
import ConcordLoad
import Testing

@Suite struct LoopReadingTests {
    /// - Parameters:
    ///   - elapsed: the cumulative counts of turns up to 10 ms, 25 ms, 500 ms and any time.
    ///   - cpu: the same in CPU time, and the longest turn in seconds.
    private func page(term: Int = 1, elapsed: [Int] = [0, 0, 0, 99], cpu: ([Int], Double)? = nil) -> String {
        func buckets(_ name: String, _ counts: [Int]) -> [String] {
            zip(["0.01", "0.025", "0.5", "+Inf"], counts).map { "concord_loop_turn_\(name)_bucket{le=\"\($0)\"} \($1)" }
        }
        var lines = ["# TYPE concord_raft_term gauge", "concord_raft_term \(term)"]
        lines += buckets("duration_seconds", elapsed)
        if let cpu { lines += buckets("cpu_seconds", cpu.0) + ["concord_loop_turn_cpu_max_seconds \(cpu.1)"] }
        return lines.joined(separator: "\n")
    }

    private func phase(from before: [String], to after: [String]) throws -> LoopReading.Phase {
        try LoopReading(pages: after).phase("work", since: LoopReading(pages: before), seconds: 20)
    }

    @Test func `a new record of any member is the longest turn of its phase`() throws {
        let idle = page(cpu: ([5, 5, 5, 5], 0.001))
        let phase = try phase(from: [idle, idle], to: [page(term: 3, cpu: ([6, 7, 9, 9], 0.125)), idle])
        #expect(phase.longestTurnMilliseconds == 125 && !phase.isUpperBound)
        #expect(phase.longTurns == 2 && phase.elections == 2)
    }

    @Test func `an earlier record hides neither a long turn nor a calm phase`() throws {
        let before = [page(cpu: ([5, 5, 6, 6], 0.125))]
        let calm = try phase(from: before, to: [page(cpu: ([8, 8, 9, 9], 0.125))])
        #expect(calm.longestTurnMilliseconds == 10 && calm.isUpperBound && calm.longTurns == 0)
        let busy = try phase(from: before, to: [page(cpu: ([8, 8, 10, 10], 0.125))])
        #expect(busy.longestTurnMilliseconds == 125 && busy.isUpperBound && busy.longTurns == 1)
    }

    @Test(arguments: [([1, 2, 2, 2], 25.0), ([1, 1, 2, 2], 500.0), ([1, 1, 1, 2], 20_000.0)])
    func `without CPU time, the highest occupied bucket bounds the longest turn`(counts: [Int], bound: Double) throws {
        let phase = try phase(from: [], to: [page(elapsed: counts)])
        #expect(phase.longestTurnMilliseconds == bound && phase.isUpperBound)
    }

    @Test func `a member that reports no turns does not pass as calm`() {
        #expect(throws: BenchFailure.self) { try LoopReading(pages: ["concord_raft_term 1"]) }
    }
}
