import ConcordAPI
import ConcordClient
import ConcordTestKit
import Foundation
import Synchronization
import Testing

private let web = ServiceInstance(address: "10.0.0.7", port: 80, id: "a")

private struct Broken: Error, CustomStringConvertible {
    var description = "broken"
}

extension RecipeScenario {
    /// Describes all instances of `web`, such as `a failing hidden broken`.
    fileprivate func health() async throws -> String {
        try await cluster.client.registrations(of: "web").map { one in
            let marks = [
                one.isListed ? "" : "hidden", one.isDraining ? "draining" : "", one.isInPanic ? "panic" : "",
                one.isPermanent ? "permanent" : "",
            ]
            let words = [one.instance.id, one.status.rawValue] + marks + one.checks.map(\.reason)
            return words.filter { !$0.isEmpty }.joined(separator: " ")
        }.joined(separator: ", ")
    }

    fileprivate func noteHealth(after seconds: Double = 0) async throws {
        try await wait(seconds)
        note(try await health())
    }

    @discardableResult
    fileprivate func serve(_ checks: ServiceCheck...) async throws -> VirtualProcess {
        try await start("server") { client in
            try await client.withRegistration(of: web, as: "web", checks: checks, ttl: .seconds(60)) {
                try await self.wait(500)
            }
        }
    }
}

@Suite struct HealthCheckTests {
    /// A letter is the result of a round, and then the status after it: passing, warning or failing.
    @Test(arguments: [
        ("fpp", "ffp"), ("pffpffpfff", "pppppppppf"), ("pwwwpp", "pppwwp"), ("pwwfwffw", "pppppppp"),
        ("fpfww", "ffffw"), ("pfffppfffpppp", "pppffpppffffp"),
    ])
    func `a local check's first result counts at once, and later ones only in a row`(rounds: String, statuses: String)
        async throws
    {
        let events = try await RecipeScenario.events { scenario, _ in
            let left = Mutex(rounds[...])
            try await scenario.serve(
                .local("x", interval: .seconds(1)) {
                    let round = left.withLock { $0.popFirst() }
                    if round == "w" { throw CheckWarning("slow") }
                    if round == "f" { throw Broken() }
                })
            for _ in rounds {
                scenario.note(try await scenario.health().dropFirst(2).first)
                try await scenario.wait(1)
            }
        }
        #expect(events.joined() == statuses)
    }

    @Test func `a closure that hangs fails its check and is not called beside itself`() async throws {
        let events = try await RecipeScenario.events { scenario, _ in
            let calls = Mutex(0)
            try await scenario.serve(
                .local("x", interval: .seconds(1), timeout: .milliseconds(500)) {
                    guard
                        calls.withLock({
                            $0 += 1; return $0
                        }) == 2
                    else { return }
                    // A task of its own does not see the cancellation.
                    try await Task { try await scenario.wait(10) }.value
                })
            try await scenario.noteHealth(after: 9)
            scenario.note(calls.withLock { $0 })
            try await scenario.noteHealth(after: 5)
        }
        #expect(events == ["a failing hidden no result within 500 ms", "2", "a passing"])
    }

    @Test func `a status is reported again after a lost lease, and after another client has changed it`() async throws {
        let events = try await RecipeScenario.events { scenario, client in
            let server = try await scenario.serve(.local("x", interval: .seconds(3600)) { throw CheckWarning("slow") })
            server.loseLeases()
            try await scenario.noteHealth(after: 2)
            try await client.report(.failing, check: "x", instance: "a", of: "web")
            try await scenario.noteHealth(after: 30)
        }
        #expect(events == ["a warning slow", "a warning slow"])
    }

    @Test func `a healthy instance stays listed through an outage that outlasts its lease`() async throws {
        let events = try await RecipeScenario.events { scenario, client in
            try await scenario.serve(.local("x") {})
            try await scenario.wait(1)
            let before = try await client.allInstances(of: "web", tag: nil, zone: nil)
            scenario.cluster.members[0].kill()
            try await scenario.wait(100)
            scenario.cluster.members[0].restart()
            try await scenario.noteHealth(after: 10)
            let request = TransportRequest(method: "GET", target: "/v1/services/web?changes")
            let changes = String(decoding: try await client.send(request).body, as: UTF8.self)
            scenario.note(changes.contains("removed") || changes.contains("failing"))
            scenario.note(changes.components(separatedBy: "passing").count <= 2)
            scenario.note(try await client.registrations(of: "web").first?.lease == before.instances.first?.lease)
        }
        #expect(events == ["a passing", "false", "true", "false"])
    }

    @Test func `a report that times out is repeated under the same lease, and a long reason is cut`() async throws {
        let events = try await RecipeScenario.events { scenario, client in
            let isBroken = Mutex(false)
            try await scenario.serve(
                .local("x", interval: .seconds(1)) {
                    if isBroken.withLock({ $0 }) { throw Broken(description: String(repeating: "€", count: 100)) }
                })
            let lease = try await client.registrations(of: "web").first?.lease
            scenario.cluster.members[0].kill()
            isBroken.withLock { $0 = true }
            try await scenario.wait(20)
            scenario.cluster.members[0].restart()
            try await scenario.wait(5)
            let now = try await client.registrations(of: "web").first
            scenario.note(now?.checks.first?.reason.count)
            scenario.note(now?.lease == lease)
        }
        #expect(events == ["85", "true"])
    }

    @Test func `a process does not displace a successor whose check is failing`() async throws {
        let events = try await RecipeScenario.events { scenario, _ in
            let first = try await scenario.serve(.local("x") {})
            try await scenario.serve(.local("x") { throw Broken() })
            first.loseLeases()
            try await scenario.noteHealth(after: 2)
        }
        #expect(events == ["conflict", "a failing hidden broken"])
    }

    @Test func `a permanent instance is reported, drained and removed, and a leased one only drained`() async throws {
        let events = try await RecipeScenario.events { scenario, client in
            scenario.note(
                try await client.addInstance(web, to: "web", checks: [.reported("x", ttl: .seconds(5))]).isListed)
            for _ in 0..<2 {
                try await client.report(.passing, check: "x", instance: "a", of: "web")
                try await scenario.noteHealth(after: 4)
            }
            try await client.setDraining(true, instance: "a", of: "web")
            try await scenario.noteHealth()
            try await client.setDraining(false, instance: "a", of: "web")
            scenario.note(try await client.resolve("web").count)
            try await scenario.wait(3)
            scenario.note(try await client.resolve("web").count)
            try await client.removeInstance("a", from: "web")
            await scenario.attempt { try await client.setDraining(true, instance: "a", of: "web") }
            await scenario.attempt { try await client.report(.passing, check: "x", instance: "a", of: "web") }
            try await scenario.serve(.local("x") {})
            await scenario.attempt { try await client.removeInstance("a", from: "web") }
            try await client.setDraining(true, instance: "a", of: "web")
            try await scenario.noteHealth(after: 30)
        }
        let expected = [
            "false", "a passing permanent", "a passing permanent", "a passing hidden draining permanent", "1", "0",
            "not_found", "not_found", "conflict", "a passing hidden draining",
        ]
        #expect(events == expected)
    }

    @Test func `probed checks find what the test decides, and a balancer never keeps a failing instance`() async throws
    {
        let events = try await RecipeScenario.events(members: 3) { scenario, client in
            try await scenario.serve(.http("http://\(web.authority)/", interval: .seconds(1)))
            let balancer = client.balancer(for: "web")
            for status in [HealthStatus.passing, .unreachable, .failing] {
                scenario.cluster.setHealth(of: web.authority, status)
                try await scenario.noteHealth(after: status == .unreachable ? 20 : 8)
                await scenario.attempt { scenario.note(try await balancer.withInstance { $0.id }) }
            }
        }
        let expected = [
            "a passing", "a", "a unreachable hidden set by the test", "not_found", "a failing hidden set by the test",
            "not_found",
        ]
        #expect(events == expected)
    }

    @Test func `invalid checks are refused before the body runs`() async throws {
        let events = try await RecipeScenario.events { scenario, client in
            let invalid: [[ServiceCheck]] = [
                (1...9).map { .reported("c\($0)") }, [.reported("x"), .local("x") {}], [.local("a/b") {}],
                [.local("x", interval: .zero) {}], [.local("x", timeout: .seconds(-1)) {}], [.tcp("no-port")],
            ]
            for checks in invalid {
                await scenario.attempt {
                    try await client.withRegistration(of: web, as: "web", checks: checks) { scenario.note("ran") }
                }
            }
            await scenario.attempt { try await client.addInstance(web, to: "web", checks: [.local("x") {}]) }
            await scenario.attempt { try await client.report(.unreachable, check: "x", instance: "a", of: "web") }
        }
        #expect(events == Array(repeating: "invalid_argument", count: 8))
    }
}
