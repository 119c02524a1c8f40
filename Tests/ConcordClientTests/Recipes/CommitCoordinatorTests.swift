import ConcordClient
import ConcordTestKit
import Testing

@Suite struct CommitCoordinatorTests {
    /// Notes each call when it ends. The call named by `slow` takes 40 s.
    private struct Participant: CommitParticipant {
        let name: String
        let slow: String
        let run: RecipeScenario

        func prepare(_ id: String, _ payload: ConcordValue) async throws -> Bool {
            try await handle("prepare")
            return payload == "yes"
        }

        func commit(_ id: String) async throws { try await handle("commit") }
        func abort(_ id: String) async throws { try await handle("abort") }

        private func handle(_ call: String) async throws {
            try await run.wait(slow == "\(call) \(name)" ? 40 : name == "a" ? 0.01 : 0.02)
            run.note("\(call) \(name)")
        }
    }

    private func coordinator(_ client: ConcordClient, _ run: RecipeScenario, slow: String = "") -> CommitCoordinator {
        let (a, b) = (Participant(name: "a", slow: slow, run: run), Participant(name: "b", slow: slow, run: run))
        return client.commitCoordinator(at: "/commits", participants: ["a": a, "b": b])
    }

    @Test(arguments: [
        ("yes", "", "prepare a, prepare b, commit a, commit b, 0, committed"),
        ("no", "", "prepare a, abort a, abort b, 0, aborted"),
        ("yes", "prepare b", "prepare a, abort a, abort b, 0, aborted"),
        ("yes", "commit a", "prepare a, prepare b, commit b, 1, commit a, committed"),
    ])
    func `all participants get the same decision, and repeating a transaction only finishes it`(
        vote: String, slow: String, expected: String
    ) async throws {
        let events = try await RecipeScenario.events { run, client in
            let first = try await coordinator(client, run, slow: slow).run("t", ["a": ConcordValue(vote), "b": "yes"])
            run.note(first.unacknowledged.count)
            run.note(try await coordinator(client, run).run("t", ["a": "yes", "b": "yes"]).decision)
        }
        #expect(events.joined(separator: ", ") == expected)
    }

    @Test(arguments: [
        ("prepare b", "prepare a, false, abort a, abort b, lease_expired, aborted, true, nil"),
        ("commit b", "prepare a, prepare b, commit a, false, commit a, commit b, lease_expired, committed, true, nil"),
    ])
    func `recovery leaves a living coordinator alone, and a replaced one cannot overrule it`(
        slow: String, expected: String
    ) async throws {
        let events = try await RecipeScenario.events { run, client in
            let first = try await run.start("first") {
                _ = try await coordinator($0, run, slow: slow).run("t", ["a": "yes", "b": "yes"])
            }
            try await run.start("second") { try await coordinator($0, run).runRecovery(every: .seconds(1)) }
            let observer = coordinator(client, run)
            try await run.wait(3)
            run.note(try await observer.forget("t"))
            first.pause()
            try await run.wait(15)
            first.resume()
            try await run.wait(5)
            run.note(try await observer.decision(of: "t"))
            run.note(try await observer.forget("t"))
            run.note(try await observer.decision(of: "t"))
        }
        #expect(events.joined(separator: ", ") == expected)
    }

    @Test func `a coordinator killed at any moment leaves no participant undecided or in disagreement`() async throws {
        var endings: Set<[String]> = []
        for milliseconds in stride(from: 0, to: 120, by: 3) {
            let events = try await RecipeScenario.events { run, client in
                let first = try run.cluster.process("first")
                _ = first.start { try await coordinator($0, run).run("t", ["a": "yes", "b": "yes"]) }
                try await run.wait(Double(milliseconds) / 1000)
                first.kill()
                try await run.wait(11)
                try await coordinator(client, run).recover()
            }
            let calls = Set(events).sorted()
            endings.insert(calls.first == "abort a" ? calls.filter { !$0.hasPrefix("prepare") } : calls)
        }
        #expect(endings == [[], ["abort a", "abort b"], ["commit a", "commit b", "prepare a", "prepare b"]])
    }

    @Test func `an invalid id or unknown participant is refused before anyone prepares`() async throws {
        let events = try await RecipeScenario.events { run, client in
            for (id, name) in [("", "b"), ("x/y", "b"), ("t", "c")] {
                await run.attempt { _ = try await coordinator(client, run).run(id, ["a": "yes", name: "yes"]) }
            }
        }
        #expect(events == Array(repeating: "invalid_argument", count: 3))
    }

    @Test func `an undecodable record does not stop the recovery of others`() async throws {
        let events = try await RecipeScenario.events { run, client in
            try await client.put("/commits/pending/a", "junk", createsParents: true)
            await run.attempt { try await coordinator(client, run).recover() }
            try await client.put("/commits/pending/b", #"{"participants":["a"]}"#)
            try await run.start("recovery") { try await coordinator($0, run).runRecovery { run.note($0.id) } }
            try await run.wait(12)
        }
        #expect(events == ["invalid_value", "abort a", "b"])
    }
}
