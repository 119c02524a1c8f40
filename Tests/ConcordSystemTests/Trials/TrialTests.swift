import ConcordCommandLine
import ConcordHarness
import ConcordTrials
import Testing

/// Runs each trial at a small scale against real members. Results that depend on machine speed are not checked.
@Suite(.serialized) struct TrialTests {
    private func run(_ line: String) async throws -> CheckCommand.Outcome {
        let words = ["trial"] + line.split(separator: " ").map { String($0) } + ["--seed", "1"]
        guard case .run(let parsed) = JepsenDeclaration.program.parse(words) else {
            throw UsageError(command: "trial", .rule("the line was refused: \(line)"))
        }
        return await TrialCommand(parsed).run()
    }

    private func expect(_ outcome: CheckCommand.Outcome, shows text: String) {
        #expect(outcome.code == .success, "\(outcome.output)\(outcome.error)")
        #expect(outcome.output.contains(text), "\(outcome.output)")
    }

    @Test func `a frozen lock holder's late writes fail with stale_token`() async throws {
        expect(
            try await run("frozen-holder --rounds 5"),
            shows: "0 late writes got through, refused: 5 × stale_token")
    }

    @Test func `a frozen lock holder's late writes succeed without a guard`() async throws {
        // In this mode, the trial passes only if some late writes succeeded.
        expect(try await run("frozen-holder --rounds 2 --without-guard"), shows: "refused: none")
    }

    @Test(arguments: [
        ("lost-answers --increments 500", "counter       500"),
        ("freezes --rounds 1 --ttl 3s", "ms before the lease could end"),
        ("frozen-client --rounds 1 --ttl 2s", "no call succeeded"),
    ])
    func `the library keeps its promises under lost answers and freezes`(line: String, text: String) async throws {
        expect(try await run(line), shows: text)
    }

    @Test func `a contended lock stays exclusive while clients and leaders crash`() async throws {
        expect(try await run("crowd --clients 10 --time 4s"), shows: "0 by somebody who did not hold the lock")
    }

    @Test func `leases survive a leader crash, and their nodes are deleted on expiry`() async throws {
        expect(try await run("leases --leases 200 --ttl 4s --late 60s --kills 1"), shows: "200 nodes gone")
    }

    @Test func `all watchers see the same history`() async throws {
        expect(
            try await run("watchers --watchers 9 --writes 500 --kills 1 --pairs 0"), shows: "mismatches at 0 of 9")
    }
}
