import ConcordAPI
import ConcordClient
import ConcordTestKit
import Dispatch
import Synchronization
import Testing

@Suite struct EventTests {
    private final class Log: Sendable {
        private let recorded = Mutex<[ConcordEvent]>([])

        var events: [ConcordEvent] { recorded.withLock { $0 } }
        var kinds: [ConcordEvent.Kind] { events.map(\.kind) }

        var options: ConcordClient.Options {
            var options = ConcordClient.Options()
            options.onEvent = { event in self.recorded.withLock { $0.append(event) } }
            return options
        }
    }

    private let log = Log()

    @Test func `a healthy cluster causes no events`() async throws {
        try await VirtualCluster.run(seed: 1) { cluster in
            let client = try cluster.process("a", options: log.options).client
            try await client.withLock("/x") { _ in try await cluster.wait(.seconds(20)) }
            try await client.withLease { _ in _ = try await client.getIfPresent("/missing") }
            try await cluster.wait(.seconds(70))
        }
        #expect(log.events == [])
    }

    @Test func `a failover is reported as a retry and a change of member`() async throws {
        let endpoints = try await VirtualCluster.run(seed: 1) { cluster in
            let client = try cluster.process("a", options: log.options).client
            try await client.put("/k", "1")
            cluster.members[0].kill()
            try await cluster.wait(.seconds(10))
            try await client.put("/k", "2")
            return client.endpoints.map(\.description)
        }
        try #require(log.kinds == [.retry, .memberChanged])
        #expect(log.events[0].metadata["endpoint"] == endpoints[0] && log.events[0].message.hasPrefix("PUT /v1/kv/k "))
        #expect(
            log.events[1].metadata == ["event": "member_changed", "previous": endpoints[0], "endpoint": endpoints[1]])
    }

    @Test func `renewals and watches report their failover too`() async throws {
        try await VirtualCluster.run(seed: 1) { cluster in
            let process = try cluster.process("a", options: log.options)
            process.start { client in for try await _ in client.watch("/k") {} }
            try await process.client.withLock("/x", ttl: .seconds(30)) { _ in
                try await cluster.wait(.seconds(1))
                cluster.members[0].kill()
                try await cluster.wait(.seconds(15))
                #expect(log.kinds.suffix(2) == [.renewalFailed, .memberChanged])
            }
        }
        #expect(log.events.first?.message.hasPrefix("the watch of /k failed") == true)
        #expect(!log.kinds.contains(.leaseLost))
    }

    @Test(arguments: [2, 3]) func `a long outage gives a few events, which name the members`(dead: Int) async throws {
        let (events, endpoints) = try await VirtualCluster.run(seed: 1) { cluster in
            let process = try cluster.process("a", options: log.options)
            process.start { client in for try await _ in client.watch("/k") {} }
            process.start { client in for try await _ in client.instances(of: "web") {} }
            for number in 0..<20 {
                process.start { client in
                    try await client.withLock("/x\(number)", ttl: .seconds(90)) { _ in
                        try await cluster.wait(.seconds(200))
                    }
                }
            }
            try await cluster.wait(.seconds(10))
            for member in cluster.members.prefix(dead) { member.kill() }
            process.start { client in
                while !Task.isCancelled { _ = try? await client.put("/k", "1"); try await cluster.wait(.seconds(1)) }
            }
            try await cluster.wait(.seconds(40))
            #expect(log.kinds.count { $0 == .clusterUnavailable } == 1 && !log.kinds.contains(.clusterAvailable))
            for member in cluster.members.prefix(dead) { member.restart() }
            try await cluster.wait(.seconds(20))
            return (log.events, process.client.endpoints.map(\.description))
        }
        let outages = events.filter { [.clusterUnavailable, .clusterAvailable].contains($0.kind) }
        try #require(outages.map(\.kind) == [.clusterUnavailable, .clusterAvailable])
        #expect(endpoints.allSatisfy { outages[0].message.contains($0) })
        #expect(outages[1].metadata["seconds"].flatMap { Int($0) }.map((35...45).contains) == true)
        #expect(events.count <= 20, "\(events)")
        #expect(
            events.allSatisfy { event in event.metadata["endpoint"].map { event.message.contains($0) } == true })
    }

    @Test func `a client that only watches learns of the end of an outage`() async throws {
        try await VirtualCluster.run(seed: 1, members: 1) { cluster in
            try cluster.process("a", options: log.options).start { client in for try await _ in client.watch("/k") {} }
            try await cluster.wait(.seconds(5))
            cluster.members[0].kill()
            try await cluster.wait(.seconds(40))
            cluster.members[0].restart()
            try await cluster.wait(.seconds(30))
        }
        #expect(log.kinds == [.retry, .clusterUnavailable, .clusterAvailable])
    }

    @Test func `a lost lock is reported once, with its path and cause`() async throws {
        try await VirtualCluster.run(seed: 1, members: 1) { cluster in
            let client = try cluster.process("a", options: log.options).client
            _ = try? await client.withLock("/x") { _ in
                cluster.members[0].kill()
                try await cluster.wait(.seconds(60))
            }
        }
        let losses = log.events.filter { $0.kind == .leaseLost }
        try #require(losses.count == 1)
        #expect(losses[0].level == .error && losses[0].metadata["path"] == "/x")
        #expect(losses[0].message.hasPrefix("lost /x: the lease could not be renewed in time"))
    }

    @Test func `a handler that blocks delays no call, and learns how many events it has missed`() async throws {
        let mayReturn = DispatchSemaphore(value: 0)
        let isBlocking = Atomic(true)
        let hasCaughtUp = Latch()
        let seen = Mutex<[ConcordEvent]>([])
        var options = ConcordClient.Options()
        options.onEvent = { event in
            if isBlocking.exchange(false, ordering: .relaxed) { mayReturn.wait() }
            seen.withLock { $0.append(event) }
            if event.kind == .eventsDropped { hasCaughtUp.open() }
        }
        let transport = ScriptedTransport { _, index in index % 2 == 0 ? .failure(.timedOut) : .success(.node()) }
        let client = try client(transport, endpoints: ["http://10.0.0.1:1"], options: options)
        for _ in 0..<600 { _ = try await client.get("/a") }
        mayReturn.signal()
        await hasCaughtUp.wait()
        let events = seen.withLock { $0 }
        #expect(events.count == 501 && events.last?.metadata["count"] == "100")
    }

    @Suite(OneThread()) struct Registrations {
        private let log = Log()
        private let clock = ManualClock()
        private let instance = ServiceInstance(address: "h", port: 1)

        @Test func `a wrong port, an outage and their ends are reported, and can be observed`() async throws {
            let cluster = clock.member()
            let listens = Mutex(false)
            let client = try clock.client(of: cluster, options: log.options) { _, _ in listens.withLock(\.self) }
            let statuses = try await client.withRegistration(of: instance, as: "web") { registration in
                await clock.pass(.seconds(31))
                let statuses = registration.statuses
                #expect(
                    log.events.map(\.message) == [
                        "h:1 of web is not registered yet: waiting for h:1 to accept connections"
                    ])
                listens.withLock { $0 = true }
                await clock.pass(.seconds(1))
                cluster.setFault { _ in .lost }
                await clock.pass(.seconds(20))
                cluster.setFault(nil)
                await clock.pass(.seconds(20))
                return statuses
            }
            var names: [String] = []
            for await status in statuses { names.append(String("\(status)".prefix { $0 != "(" })) }
            #expect(names == ["waitingForPort", "registering", "registered", "failing", "registered", "ended"])
            let kinds = log.events.filter { $0.metadata["service"] == "web" }.map(\.kind)
            #expect(kinds == [.registrationFailing, .registered, .registrationFailing, .registered])
        }

        @Test func `a body can drain its registration, and a cancellation does not drain it again`() async throws {
            let cluster = clock.member()
            let client = try clock.client(of: cluster, options: log.options)
            let drained = Mutex<Duration?>(nil)
            let service = Task {
                try await client.withRegistration(of: instance, as: "web") { registration in
                    for await status in registration.statuses where status == .registered { break }
                    await registration.drain()
                    drained.withLock { $0 = clock.now }
                    #expect(registration.status == .draining)
                    try await workUntilCancelled()
                }
            }
            let begun = clock.now
            await eventually { cluster.instances.map(\.draining) == [true] }
            await clock.pass(.seconds(5))
            service.cancel()
            _ = await clock.pass(until: service)
            #expect(drained.withLock { $0 } == begun + .seconds(7) && clock.now < begun + .seconds(8))
            #expect(cluster.instances.isEmpty && log.kinds == [.registered, .draining])
        }

        @Test func `a local check that fails is reported with its reason`() async throws {
            let client = try clock.client(of: clock.member(), options: log.options)
            let check = ServiceCheck.local("disk") { throw CheckWarning("nearly full") }
            try await client.withRegistration(of: instance, as: "web", checks: [check]) {
                await clock.pass(.seconds(40))
            }
            let changes = log.events.filter { $0.kind == .checkChanged }
            #expect(changes.map(\.message) == ["h:1 of web is warning in its check disk: nearly full"])
        }
    }
}
