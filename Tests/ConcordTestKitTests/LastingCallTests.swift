import ConcordClient
import ConcordTestKit
import Synchronization
import Testing

/// Views and elections in programs that run for long, and calls with short deadlines.
@Suite struct LastingCallTests {
    enum Fault: CaseIterable, Sendable {
        case outage, frozenCluster, lateToken, errorPage, wrongPage

        func set(_ isOn: Bool, _ cluster: VirtualCluster, _ process: VirtualProcess) {
            switch self {
            case .outage: cluster.members.forEach { isOn ? $0.kill() : $0.restart() }
            case .frozenCluster: cluster.members.forEach { isOn ? $0.pause() : $0.resume() }
            case .lateToken: process.refuseRequests(with: isOn ? .token : nil)
            case .errorPage: process.refuseRequests(with: isOn ? .errorPage(status: 500) : nil)
            case .wrongPage: process.refuseRequests(with: isOn ? .errorPage(status: 404) : nil)
            }
        }
    }

    /// What the loops over some sequences have been told, by their names.
    private final class Views: Sendable {
        private let told = Mutex<[String: [String]]>([:])

        func take() -> [String: [String]] { told.withLock { exchange(&$0, with: [:]) } }

        func follow(_ name: String, _ sequence: ConcordSequence<some Sendable>, in process: VirtualProcess) {
            @Sendable func note(_ text: String) { told.withLock { $0[name, default: []].append(text) } }
            process.start { _ in
                for try await _ in sequence.onStale({ note($0 ? "stale" : "current") }) { note("element") }
            }
        }
    }

    @Test(arguments: Fault.allCases)
    func `every view keeps its value through a fault, says that it is stale, and catches up`(fault: Fault) async throws
    {
        try await VirtualCluster.run(seed: 1, members: 1) { cluster in
            let (process, views) = (try cluster.process("a"), Views())
            let client = process.client
            try await cluster.client.put("/k", "old")
            try await cluster.client.publish("first", to: "news")
            try await cluster.client.addInstance(ServiceInstance(address: "10.0.0.1", port: 80), to: "web")
            let (cache, balancer) = (try await client.cache(of: "/k"), client.balancer(for: "web"))
            #expect(balancer.isStale)
            views.follow("values", client.values(of: "/k"), in: process)
            views.follow("holders", client.holders(of: "/lock"), in: process)
            views.follow("instances", client.instances(of: "web"), in: process)
            views.follow("watch", client.watch("/k"), in: process)
            views.follow("messages", client.messages(of: "news", from: .oldest), in: process)
            views.follow("snapshots", cache.snapshots, in: process)
            func expect(_ text: String, after wait: Duration) async throws {
                try await cluster.wait(wait)
                let told = views.take()
                #expect(told.count == 6 && told.values.allSatisfy { $0 == [text] }, "\(told)")
                #expect(cache.isStale == (text == "stale") && balancer.isStale == cache.isStale)
                #expect(try cache.snapshot["/k"]?.value == "old")
                #expect(try await balancer.withInstance { $0.port } == 80)
            }
            try await expect("element", after: .seconds(15))
            fault.set(true, cluster, process)
            try await expect("stale", after: .milliseconds(6100))
            try await cluster.wait(.seconds(40))
            fault.set(false, cluster, process)
            try await expect("current", after: .seconds(10))
            try await cluster.client.put("/k", "new")
            try await cluster.wait(.seconds(1))
            #expect(views.take() == ["values": ["element"], "watch": ["element"], "snapshots": ["element"]])
            client.shutdown()
            try await cluster.wait(.seconds(1))
            #expect(cache.isStale && balancer.isStale)
        }
    }

    @Test func `a view is current only after the changes that it has missed`() async throws {
        try await VirtualCluster.run(seed: 1, members: 1) { cluster in
            let (process, views) = (try cluster.process("a"), Views())
            views.follow("values", process.client.values(of: "/k"), in: process)
            views.follow("watch", process.client.watch("/k"), in: process)
            try await cluster.wait(.seconds(1))
            process.refuseRequests(with: .token)
            for value in ["1", "2"] { try await cluster.client.put("/k", ConcordValue(value)) }
            try await cluster.wait(.seconds(3))
            process.refuseRequests(with: nil)
            try await cluster.wait(.seconds(4))
            let told = views.take()
            #expect(told["values"] == ["element", "stale", "element", "current"])
            #expect(told["watch"] == ["element", "stale", "element", "element", "current"])
        }
    }

    @Test func `an idle balancer asks every two seconds, and gets no list`() async throws {
        try await VirtualCluster.run(seed: 1, members: 1) { cluster in
            let balancer = try cluster.process("a").client.balancer(for: "web")
            try await cluster.wait(.seconds(21))
            let answers = cluster.trace.filter { $0.host == "a" && $0.text.contains("answered") }
            #expect(answers.count == 11 && answers.dropFirst().allSatisfy { $0.text.contains("answered 304") })
            #expect(!balancer.isStale)
        }
    }

    @Test(arguments: UInt64(1)...3)
    func `150 followed keys share two connections, also after a failover`(seed: UInt64) async throws {
        try await VirtualCluster.run(seed: seed) { cluster in
            let process = try cluster.process("a")
            let seen = Mutex<[Int: String]>([:])
            /// The number of open requests after each one that has begun or ended.
            func openCounts() -> [Int] {
                cluster.trace.filter { $0.host == "a" && $0.text.hasPrefix("#") }.reduce(into: [0]) {
                    $0.append($0[$0.count - 1] + ($1.text.contains(" to member-") ? 1 : -1))
                }
            }
            let loops = (0..<150).map { number in
                process.start { client in
                    for try await node in client.values(of: "/k\(number)") {
                        seen.withLock { $0[number] = node?.value?.string }
                    }
                }
            }
            try await cluster.wait(.seconds(1))
            #expect(openCounts().last == 2 && openCounts().allSatisfy { $0 <= 6 })
            for number in [0, 70, 149] { try await cluster.client.put("/k\(number)", "a") }
            try await cluster.wait(.milliseconds(50))
            #expect(seen.withLock { $0 } == [0: "a", 70: "a", 149: "a"])
            cluster.members[0].pause()
            try await cluster.client.put("/k0", "b")
            try await cluster.client.delete("/k70")
            try await cluster.wait(.seconds(7))
            #expect(seen.withLock { $0 } == [0: "b", 149: "a"])
            #expect(openCounts().last == 2)
            try await cluster.client.delete("/k0")
            try await cluster.wait(.milliseconds(50))
            #expect(seen.withLock { $0 } == [149: "a"])
            for loop in loops { loop.cancel() }
            try await cluster.wait(.seconds(1))
            #expect(openCounts().last == 0)
        }
    }

    @Test func `a loop that leaves its key closes the stream`() async throws {
        try await VirtualCluster.run(seed: 1, members: 1) { cluster in
            let loop = try cluster.process("a").start { client in
                for try await node in client.values(of: "/k") where node != nil { break }
            }
            try await cluster.wait(.seconds(1))
            try await cluster.client.put("/k", "1")
            try await loop.value
            try await cluster.wait(.seconds(1))
            #expect(cluster.trace.last { $0.host == "a" }?.text.hasSuffix("failed: cancelled") == true)
        }
    }

    @Test func `a frozen member is not asked first again after a call with a short deadline`() async throws {
        try await VirtualCluster.run(seed: 1) { cluster in
            try await cluster.client.moveLeadership(to: "member-2")
            try await cluster.client.put("/k", "1")
            let process = try cluster.process("a")
            cluster.members[0].pause()
            var outcomes: [String] = []
            for _ in 0..<3 {
                let call = process.start { try await $0.get("/k") }
                try await cluster.wait(.milliseconds(500))
                call.cancel()
                outcomes.append(await outcomeText { try await call.value })
            }
            #expect(outcomes == ["cancelled", "ok", "ok"])
        }
    }

    @Test func `a stop ends a standby at once, and leaves the leader to finish`() async throws {
        try await VirtualCluster.run(seed: 1, members: 1) { cluster in
            let stop = ConcordStop()
            var candidates: [Task<String?, any Error>] = []
            for name in ["leader", "standby"] {
                let process = try cluster.process(name)
                candidates.append(
                    process.start { client in
                        defer { client.shutdown() }
                        return try await client.withLeadership(of: "/e", as: ConcordValue(name), stop: stop) { _ in
                            await stop.wait()
                            try await cluster.wait(.seconds(2))
                            try await client.put("/last", "word")
                            return name
                        }
                    })
                try await cluster.wait(.seconds(1))
            }
            let stopped = cluster.now
            stop.request()
            #expect(try await candidates[1].value == nil && cluster.now - stopped < .milliseconds(100))
            #expect(try await candidates[0].value == "leader")
            #expect(try await cluster.client.tryLock("/e") { _ in true } == true)
            #expect(try await cluster.client.withLeadership(of: "/e", as: "late", stop: stop) { _ in 1 } == nil)
        }
    }

    @Test(arguments: [Fault.lateToken, .errorPage], [3, 20])
    func `a leader, a standby and a registration outlast a refusal`(fault: Fault, seconds: Int) async throws {
        try await VirtualCluster.run(seed: 1, members: 1) { cluster in
            let process = try cluster.process("a")
            let endedCount = Mutex(0)
            for _ in 0..<2 {
                process.start { client in
                    defer { endedCount.withLock { $0 += 1 } }
                    try await client.withLeadership(of: "/e", as: "a") { _ in
                        while true {
                            try await client.put("/beat", "1")
                            try await cluster.wait(.milliseconds(500))
                        }
                    }
                }
            }
            process.start { client in
                try await client.withRegistration(of: ServiceInstance(address: "10.0.0.1", port: 80), as: "web") { _ in
                    try await cluster.wait(.seconds(300))
                }
            }
            try await cluster.wait(.seconds(1))
            fault.set(true, cluster, process)
            try await cluster.wait(.seconds(seconds))
            fault.set(false, cluster, process)
            try await cluster.client.put("/beat", "0")
            try await cluster.wait(.seconds(10))
            #expect(endedCount.withLock { $0 } == 0)
            #expect(try await cluster.client.get("/beat").node.value == "1")
            #expect(try await cluster.client.resolve("web").count == 1)
        }
    }
}
