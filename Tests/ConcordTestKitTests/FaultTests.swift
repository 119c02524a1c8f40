import ConcordClient
import ConcordTestKit
import Testing

@Suite struct FaultTests {
    @Test func `data survives a dead leader, a catch-up by snapshot and a restart of all members`() async throws {
        let large = ConcordValue(String(repeating: "x", count: 200_000))
        let found = try await VirtualCluster.run(seed: 1) { cluster in
            let killed = try await cluster.killLeader()
            for number in 1...6 { try await cluster.client.put("/\(number % 2)", large) }
            killed.restart()
            // The restarted member is now needed for a majority.
            try await cluster.killLeader()
            try await cluster.client.put("/small", "s")
            for member in cluster.members { member.restart() }
            return try await [cluster.client.get("/0").node.value, cluster.client.get("/small").node.value]
        }
        #expect(found == [large, "s"])
    }

    @Test func `only the majority side of a partition can write`() async throws {
        let outcomes = try await VirtualCluster.run(seed: 1) { cluster in
            var options = ConcordClient.Options()
            (options.timeout, options.attemptTimeout) = (.seconds(4), .milliseconds(200))
            let (minor, major) = try (cluster.process("a", options: options), cluster.process("b", options: options))
            cluster.partition([minor, try await cluster.leader()])
            let during = await [try? minor.client.put("/a", "1"), try? major.client.put("/b", "1")]
            cluster.heal()
            return (during + [try? await minor.client.put("/a", "1")]).map { $0 != nil }
        }
        #expect(outcomes == [false, true, true])
    }

    @Test(arguments: [
        ("kill", 2000...2100), ("pause", 2000...2100), ("partition", 2000...2100), ("lose", 100...200),
    ])
    func `a lock passes on after its TTL, or at once if its lease is ended`(
        fault: String, milliseconds: ClosedRange<Int>
    ) async throws {
        let held = try await VirtualCluster.run(seed: 1) { cluster in
            let start = cluster.now
            let first = try cluster.holder("first")
            try await cluster.wait(.milliseconds(100))
            let second = try cluster.holder("second")
            switch fault {
            case "kill": first.kill()
            case "pause": first.pause()
            case "partition": cluster.partition([first])
            default: first.loseLeases()
            }
            let passed = try await cluster.time(of: "holds", on: second)
            first.resume()
            try await cluster.time(of: "cancelled", on: first)
            return passed - start
        }
        #expect(milliseconds.contains(Int(held / .milliseconds(1))))
    }

    @Test func `one lease can be ended from inside its scope, and a started task is outside the scope`() async throws {
        let outcomes = try await VirtualCluster.run(seed: 1) { cluster in
            var inner = ""
            let outer = await outcomeText {
                try await cluster.client.withLock("/lock") { lock in
                    cluster.lose(lock.lease)
                    let rival = try cluster.process("rival").start {
                        try await $0.withLock("/lock", wait: .milliseconds(100)) { _ in }
                    }
                    inner = await outcomeText { try await rival.value }
                }
            }
            return [outer, inner]
        }
        #expect(outcomes == ["lease_expired", "ok"])
    }

    @Test func `a write whose answers are lost takes effect once`() async throws {
        let results = try await VirtualCluster.run(seed: 1) { cluster in
            let process = try cluster.process("a")
            process.loseAnswers(next: 2)
            return try await [process.client.increment("/n"), process.client.increment("/n")]
        }
        #expect(results.map { "\($0.number ?? 0) \($0.replayed)" } == ["1 true", "2 false"])
    }

    @Test(arguments: ["restart", "partition", "backlog"])
    func `a watch misses nothing`(fault: String) async throws {
        // Three unread values of this size overflow the client's buffer.
        let value = String(repeating: "x", count: fault == "backlog" ? 400_000 : 1)
        let paths = try await VirtualCluster.run(seed: 1, members: fault == "backlog" ? 1 : 3) { cluster in
            try await cluster.client.put("/d", nil)
            var updates = cluster.client.watch("/d", .children).makeAsyncIterator()
            _ = try await updates.next()
            if fault == "restart" { cluster.members[0].restart() }
            if fault == "partition" { cluster.partition([cluster.members[0]]) }
            for number in 1...4 { try await cluster.client.put("/d/\(number)", value) }
            try await cluster.wait(.milliseconds(10))
            var paths: [String] = []
            while paths.count < 4, case .changes(let changes, _) = try await updates.next() {
                paths += changes.map(\.path)
            }
            return paths
        }
        #expect(paths == ["/d/1", "/d/2", "/d/3", "/d/4"])
    }

    @Test func `a reader outside a topic's retained messages learns where to go on`() async throws {
        let offsets = try await VirtualCluster.run(seed: 1) { cluster in
            let client = cluster.client
            try await client.setRetention(TopicRetention(messages: 1), of: "news")
            for _ in 1...3 { try await client.publish("", to: "news") }
            var offsets: [UInt64?] = []
            do throws(ConcordError) {
                for try await _ in client.messages(of: "news", from: .offset(2)) { break }
            } catch { offsets.append(error.offset) }
            do throws(ConcordError) {
                _ = try await client.readMessages(of: "news", from: .offset(5))
            } catch { offsets.append(error.offset) }
            return offsets
        }
        #expect(offsets == [3, 4])
    }

    @Test func `transactions and messages take effect once and in order, despite lost answers and restarts`()
        async throws
    {
        let received = try await VirtualCluster.run(seed: 1) { cluster in
            let subscriber = try cluster.process("subscriber").start { client in
                try await client.messages(of: "news").prefix(6).reduce(into: [ConcordValue]()) { $0.append($1.value) }
            }
            try await cluster.wait(.milliseconds(10))
            let publisher = try cluster.process("publisher")
            publisher.loseAnswers(percent: 50)
            for round in 0..<6 {
                cluster.members[round % 3].restart()
                let result = try await publisher.client.transaction(if: [.absent("/stop")], then: [.increment("/n")])
                _ = try await publisher.client.publish(ConcordValue("\(result.results[0].number ?? 0)"), to: "news")
            }
            return try await subscriber.value
        }
        #expect(received == ["1", "2", "3", "4", "5", "6"])
    }

    @Test func `an instance leaves its service while it is cut off, and comes back`() async throws {
        let counts = try await VirtualCluster.run(seed: 1) { cluster in
            var lists = cluster.client.instances(of: "web").makeAsyncIterator()
            var counts = [try await lists.next()?.count]
            let web = try cluster.process("web")
            web.start { client in
                let instance = ServiceInstance(address: "web.invalid", port: 80)
                try await client.withRegistration(of: instance, as: "web", ttl: .seconds(2)) {
                    try await cluster.wait(.seconds(3600))
                }
            }
            for change in [{}, { cluster.partition([web]) }, { cluster.heal() }] {
                change()
                counts.append(try await lists.next()?.count)
            }
            return counts
        }
        #expect(counts == [0, 1, 0, 1])
    }
}
