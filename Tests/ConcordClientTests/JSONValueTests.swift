import ConcordClient
import ConcordTestKit
import Testing

@Suite struct JSONValueTests {
    @Test func `concurrent updates all take effect once, even if answers are lost`() async throws {
        let events = try await RecipeScenario.events { run, client in
            let writers = try (0..<4).map { index in
                let process = try run.cluster.process("writer\(index)")
                process.loseAnswers(percent: 20)
                return process.start { client in
                    for _ in 0..<10 { try await client.updateJSON("/a/n", default: 0) { $0 += 1 } }
                }
            }
            for writer in writers { try await writer.value }
            try await client.updateJSON("/a/n", default: 0) { run.note($0) }
            run.note(try await client.get("/a/n").node.version)
        }
        #expect(events == ["40", "40"])
    }

    @Test func `a value of another type is an error and is never overwritten`() async throws {
        let events = try await RecipeScenario.events { run, client in
            run.note(try await client.getJSON("/k", as: Int.self))
            try await client.putJSON("/k", ["b": "/", "a": "é"])
            await run.attempt { try await client.updateJSON("/k", default: 0) { $0 += 1 } }
            await run.attempt { try await client.putJSON("/k", Double.nan) }
            run.note(try await client.get("/k").node.value)
            run.note(try ConcordValue("\u{FEFF}[1,\r\n2]\r\n").decodeJSON([Int].self))
        }
        #expect(events == ["nil", "invalid_value", "invalid_argument", #"{"a":"é","b":"/"}"#, "[1, 2]"])
    }
}
