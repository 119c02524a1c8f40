import ConcordAPI
import ConcordClient
import Synchronization
import Testing

@Suite(OneThread()) struct RegistrationTests {
    let clock = ManualClock()
    let cluster: MemberTransport
    let instance = ServiceInstance(address: "10.0.0.7", port: 8080)

    init() {
        cluster = clock.member()
    }

    private var registered: [String] {
        cluster.instances.filter { !$0.draining }.map(\.id)
    }

    @Test func `the default instance id is the address and port, with IPv6 in brackets`() {
        #expect(instance.id == "10.0.0.7:8080" && instance.authority == "10.0.0.7:8080")
        let next = ServiceInstance(address: "fd00::7", port: 80)
        #expect(next.id == "[fd00::7]:80" && next.authority == "[fd00::7]:80")
        #expect(ServiceInstance(address: "10.0.0.7", port: 80, id: "web-1").id == "web-1")
    }

    @Test func `a registration and a view outlast a token that comes late`() async throws {
        let client = try clock.client(of: cluster) { _, _ in true }
        try await client.put("/k", "old")
        var values = client.values(of: "/k").makeAsyncIterator()
        _ = try await values.next()
        try await client.withRegistration(of: instance, as: "web") {
            await clock.pass(.seconds(1))
            cluster.setFault { _ in .answer(.problem(401, "unauthenticated")) }
            let later = Task {
                await clock.pass(.seconds(30))
                #expect(registered.isEmpty)
                cluster.setFault(nil)
                try await client.put("/k", "new")
                await clock.pass(.seconds(10))
            }
            #expect(try await values.next()??.value == "new")
            try await later.value
            #expect(registered == ["10.0.0.7:8080"])
        }
    }

    @Test func `an instance is registered once it listens and removed when its body exits`() async throws {
        let listens = Mutex(false)
        let client = try clock.client(of: cluster) { host, port in
            #expect(host == "10.0.0.7" && port == 8080)
            return listens.withLock(\.self)
        }
        let result = try await client.withRegistration(of: instance, as: "web") {
            await clock.pass(.seconds(20))
            #expect(registered.isEmpty)
            listens.withLock { $0 = true }
            await clock.pass(.seconds(1))
            #expect(registered == ["10.0.0.7:8080"])
            await clock.pass(.seconds(60))
            #expect(registered == ["10.0.0.7:8080"])
            return 17
        }
        #expect(result == 17)
        #expect(registered.isEmpty)
        #expect(cluster.count("PUT /v1/services/web") < 4, "a registration that nobody touches is not repeated")
    }

    @Test func `a cancelled registration drains first and cancels its body after 7 s`() async throws {
        let client = try clock.client(of: cluster)
        let stopped = Mutex(Duration.zero)
        let service = Task {
            try await client.withRegistration(of: instance, as: "web") {
                defer { stopped.withLock { $0 = clock.now } }
                try await workUntilCancelled()
            }
        }
        await eventually { registered.count == 1 }
        let begun = clock.now
        service.cancel()
        await eventually { registered.isEmpty }
        #expect(cluster.instances.count == 1, "a draining instance stays registered")
        let result = await clock.pass(until: service)
        #expect(throws: CancellationError.self) { try result.get() }
        #expect((Duration.seconds(7)..<Duration.seconds(8)).contains(stopped.withLock(\.self) - begun))
        #expect(cluster.instances.isEmpty)
    }

    @Test func `an instance cancelled while registering does not stay listed`() async throws {
        let client = try clock.client(of: cluster)
        cluster.setFault { $0.method == "PUT" ? .lost : nil }
        let latch = Latch()
        let service = Task {
            try await client.withRegistration(of: instance, as: "web") { await latch.wait() }
        }
        await eventually { cluster.count("PUT /v1/services/web") == 1 }
        service.cancel()
        cluster.setFault(nil)
        await clock.pass(.seconds(10))
        #expect(cluster.instances.map(\.draining) == [true])
        latch.open()
        try await service.value
        #expect(cluster.instances.isEmpty)
    }

    @Test func `an instance that is listed before its reply arrives is drained all the same`() async throws {
        let client = try clock.client(of: cluster)
        cluster.setFault { $0.method == "PUT" ? .answerLost : nil }
        let service = Task {
            try await client.withRegistration(of: instance, as: "web") { try await workUntilCancelled() }
        }
        await eventually { registered.count == 1 }
        cluster.setFault(nil)
        service.cancel()
        await clock.pass(.seconds(6))
        #expect(cluster.instances.map(\.draining) == [true])
        _ = await clock.pass(until: service)
        #expect(cluster.instances.isEmpty)
    }

    @Test func `an instance is re-registered after a lost lease while its body keeps running`() async throws {
        let client = try clock.client(of: cluster)
        try await client.withRegistration(of: instance, as: "web") {
            await eventually { registered.count == 1 }
            cluster.setFault { _ in .lost }
            await clock.pass(.seconds(40))
            #expect(registered.isEmpty)
            cluster.setFault(nil)
            await clock.pass(.seconds(40))
            #expect(registered == ["10.0.0.7:8080"])
        }
    }

    @Test func `after an outage an instance is re-registered only if its address accepts connections`() async throws {
        let listens = Mutex(true)
        let client = try clock.client(of: cluster) { _, _ in listens.withLock(\.self) }
        try await client.withRegistration(of: instance, as: "web") {
            await eventually { registered.count == 1 }
            cluster.setFault { _ in .lost }
            await clock.pass(.seconds(40))
            listens.withLock { $0 = false }
            cluster.setFault(nil)
            await clock.pass(.seconds(40))
            #expect(registered.isEmpty)
            listens.withLock { $0 = true }
            await clock.pass(.seconds(5))
            #expect(registered == ["10.0.0.7:8080"])
        }
    }

    @Test func `a port that stays closed and an outage are each told once, and so is their end`() async throws {
        let listens = Mutex(false)
        let notices = Mutex<[String]>([])
        let client = try clock.client(of: cluster) { _, _ in listens.withLock(\.self) }
        func pass(_ seconds: Int) async {
            await clock.pass(.seconds(seconds))
            notices.withLock { $0.append("\(seconds) s") }
        }
        try await client.withRegistration(
            of: ServiceInstance(address: "h", port: 1), as: "web", checks: [], ttl: .seconds(15), drain: .zero,
            waitsForPort: true, notify: { text in notices.withLock { $0.append(String(text.prefix { $0 != "," })) } }
        ) {
            await pass(29)
            await pass(35)
            listens.withLock { $0 = true }
            await pass(5)
            cluster.setFault { _ in .lost }
            await pass(40)
            cluster.setFault(nil)
            await pass(20)
        }
        let expected = [
            "29 s", "not registered yet: waiting for h:1 to accept connections", "35 s", "h:1 is registered", "5 s",
            "cannot keep h:1 registered", "40 s", "h:1 is registered", "20 s",
        ]
        #expect(notices.withLock(\.self) == expected)
    }

    @Test func `a process that takes over an instance keeps it`() async throws {
        let client = try clock.client(of: cluster)
        let successor = try clock.client(of: cluster)
        let first = Task {
            try await client.withRegistration(of: instance, as: "web") { try await workUntilCancelled() }
        }
        await eventually { registered.count == 1 }
        let begun = Latch()
        let latch = Latch()
        let second = Task {
            try await successor.withRegistration(of: instance, as: "web") {
                begun.open()
                await latch.wait()
            }
        }
        await begun.wait()
        #expect(code(await clock.pass(until: first)) == .conflict)
        #expect(registered.count == 1)
        latch.open()
        try await second.value
    }

    @Test func `a process that was disconnected does not displace its successor`() async throws {
        let client = try clock.client(of: cluster)
        let successor = try clock.client(of: cluster)
        let first = Task {
            try await client.withRegistration(of: instance, as: "web") { try await workUntilCancelled() }
        }
        await eventually { registered.count == 1 }
        let lease = try #require(cluster.instances.first?.lease)
        cluster.setFault { $0.path.contains(lease) ? .lost : nil }
        clock.advance(.seconds(16))
        let latch = Latch()
        let second = Task {
            try await successor.withRegistration(of: instance, as: "web") { await latch.wait() }
        }
        #expect(code(await clock.pass(until: first)) == .conflict)
        latch.open()
        try await second.value
    }

    @Test func `a registration whose reply was lost is not mistaken for a successor's`() async throws {
        let client = try clock.client(of: cluster)
        try await client.withRegistration(of: instance, as: "web") {
            await eventually { registered.count == 1 }
            cluster.setFault { _ in .lost }
            await clock.pass(.seconds(40))
            #expect(registered.isEmpty)
            cluster.setFault { $0.method == "DELETE" ? .lost : $0.method == "PUT" ? .answerLost : nil }
            await clock.pass(.seconds(60))
            cluster.setFault(nil)
            await clock.pass(.seconds(40))
            #expect(registered == ["10.0.0.7:8080"])
        }
    }

    @Test func `a process whose registration was never acknowledged does not displace its successor`() async throws {
        let client = try clock.client(of: cluster)
        let successor = try clock.client(of: cluster)
        cluster.setFault { $0.method == "PUT" ? .lost : nil }
        let first = Task {
            try await client.withRegistration(of: instance, as: "web") { try await workUntilCancelled() }
        }
        await eventually { cluster.count("PUT /v1/services/web") == 1 }
        let lease = try #require(cluster.leases.first)
        cluster.setFault { request in
            let isFirst = String(decoding: request.sent.body ?? [], as: UTF8.self).contains(lease)
            return isFirst && request.method == "PUT" ? .lost : nil
        }
        let latch = Latch()
        let second = Task {
            try await successor.withRegistration(of: instance, as: "web") { await latch.wait() }
        }
        await eventually { registered.count == 1 }
        #expect(code(await clock.pass(until: first)) == .conflict)
        latch.open()
        try await second.value
    }

    @Test func `an invalid instance is rejected before the body runs`() async throws {
        let client = try clock.client(of: cluster)
        for wrong in [("", 80), ("a", 0), ("[fd00::7]", 80)].map({ ServiceInstance(address: $0.0, port: $0.1) }) {
            await #expect(throws: ConcordError.self) {
                try await client.withRegistration(of: wrong, as: "web") { Issue.record("the body ran") }
            }
        }
        await #expect(throws: ConcordError.self) {
            try await client.withRegistration(of: instance, as: "a/b") { Issue.record("the body ran") }
        }
    }
}
