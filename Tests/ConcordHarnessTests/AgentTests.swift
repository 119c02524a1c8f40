import ConcordCommandLine
import ConcordHarness
import Foundation
import Testing

@Suite struct AgentTests {
    private func parse(_ words: [String]) throws -> ParsedArguments {
        guard case .run(let parsed) = JepsenDeclaration.program.parse(words) else {
            throw UsageError(command: "run", .rule("the line was refused: \(words)"))
        }
        return parsed
    }

    /// An instance moves from port 1 to port 2, and an agent shows port 1 before and after that.
    private func check(isMarked: Bool) throws -> CheckCommand.Outcome {
        let query = #"{"agent":"a1","query":"/v1/services/s"}"#
        let calls = [
            ("register", #"{"listed":1}"#, "null"), ("agent-lookup", query, #"{"port":1,"reply":"x","stale":false}"#),
            ("register", #"{"listed":2}"#, "null"),
            ("agent-lookup", query, #"{"port":1,"reply":"x","stale":\#(isMarked)}"#),
        ]
        let lines = calls.flatMap { function, argument, result in
            [("invoke", argument), ("ok", result)].map {
                #"{"type":"\#($0)","process":0,"f":"\#(function)","key":"s/i","value":\#($1)}"#
            }
        }
        let file = FileManager.default.temporaryDirectory.appendingPathComponent("agent-\(UUID()).jsonl")
        try Data(lines.joined(separator: "\n").utf8).write(to: file)
        defer { try? FileManager.default.removeItem(at: file) }
        return CheckCommand(try parse(["check", "--workload", "service", file.path])).run()
    }

    @Test func `an agent's old answer is valid only if it is marked as stale`() throws {
        #expect(try check(isMarked: true).code == .success)
        let unmarked = try check(isMarked: false)
        #expect(unmarked.code == .failure && unmarked.output.contains("another port"))
    }

    @Test func `the faults of agents are refused where no agents run`() throws {
        let outcome = RunCommand(try parse(["run", "--workload", "mix", "--nemesis", "agent-kill"])).run()
        #expect(outcome.code == .usage && outcome.error.contains("needs the workload 'service'"))
    }
}
