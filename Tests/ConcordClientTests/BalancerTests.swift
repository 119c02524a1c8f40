import ConcordAPI
import ConcordClient
import Synchronization
import Testing

@Suite struct BalancerTests {
    private static func reply(_ instances: [InstanceDocument], revision: UInt64) -> TransportReply {
        TransportReply(
            status: 200, headers: [(name: "Concord-Revision", value: "\(revision)")],
            body: JSONDocument.encode(ServiceDocument(service: "web", revision: revision, instances: instances)))
    }

    private static func instance(_ id: String, zone: String? = nil, weight: UInt64 = 1) -> InstanceDocument {
        InstanceDocument(
            id: id, address: "10.0.0.1", port: 80, zone: zone, weight: weight, lease: "0f", revision: 5)
    }

    /// Answers the first request with `instances`, and the following long poll with `later` once `latch` opens.
    private func balancer(
        _ instances: [InstanceDocument], by policy: BalancingPolicy = .leastBusy, latch: Latch = Latch(),
        later: [InstanceDocument] = []
    ) throws -> (ServiceBalancer, ScriptedTransport) {
        let transport = ScriptedTransport { _, index in
            if index == 0 { return .success(BalancerTests.reply(instances, revision: 5)) }
            if index > 1 { await Latch().wait() }
            await latch.wait()
            return .success(BalancerTests.reply(later, revision: 6))
        }
        return (try client(transport, waitsPass: false).balancer(for: "web", by: policy), transport)
    }

    private func ids(_ count: Int, _ balancer: ServiceBalancer) async throws -> [String] {
        var ids: [String] = []
        for _ in 0..<count { ids.append(try await balancer.withInstance { $0.id }) }
        return ids
    }

    @Test func `resolve returns the instances or throws if it cannot read them`() async throws {
        let list = BalancerTests.reply([BalancerTests.instance("a", zone: "z", weight: 2)], revision: 5)
        let transport = ScriptedTransport([.success(list)])
        let found = try await client(transport).resolve("web", tag: "blue green", zone: "z")
        #expect(found.map(\.id) == ["a"] && found[0].weight == 2 && found[0].zone == "z")
        #expect(transport.sent[0].request.target.hasPrefix("/v1/services/web?tag=blue%20green&zone=z&timeout="))
        let away = try client(ScriptedTransport([.success(.problem(503, "no_leader", retryable: true))]))
        let error = try await failure { () throws(ConcordError) in _ = try await away.resolve("web") }
        #expect(error.code == .noLeader)
    }

    @Test func `the least busy instance relative to its weight is selected`() async throws {
        let (balancer, _) = try balancer([BalancerTests.instance("a", weight: 2), BalancerTests.instance("b")])
        let ids = try await balancer.withInstance { first in
            try await balancer.withInstance { second in
                try await balancer.withInstance { third in [first.id, second.id, third.id] }
            }
        }
        #expect(ids.sorted() == ["a", "a", "b"])
    }

    @Test func `round robin selects instances in proportion to their weights`() async throws {
        let (balancer, _) = try balancer(
            [BalancerTests.instance("a", weight: 2), BalancerTests.instance("b")], by: .roundRobin)
        let seen = try await ids(6, balancer)
        #expect(seen.count { $0 == "a" } == 4 && seen[0..<3].sorted() == ["a", "a", "b"])
    }

    @Test func `instances in the same zone are preferred, with other zones as a fallback`() async throws {
        let list = [BalancerTests.instance("a", zone: "x"), BalancerTests.instance("b", zone: "y")]
        let (near, _) = try balancer(list, by: .sameZone("y"))
        #expect(try await ids(3, near) == ["b", "b", "b"])
        let (far, _) = try balancer(list, by: .sameZone("z"))
        #expect(Set(try await ids(4, far)) == ["a", "b"])
    }

    @Test func `an instance is avoided after a failed call and the next one is tried`() async throws {
        let (balancer, _) = try balancer([BalancerTests.instance("a"), BalancerTests.instance("b")])
        let tried = Mutex<[String]>([])
        let served = try await balancer.withInstance(attempts: 2) { instance in
            tried.withLock { $0.append(instance.id) }
            if tried.withLock({ $0.count }) == 1 { throw DiskFull() }
            return instance.id
        }
        #expect(Set(tried.withLock(\.self)) == ["a", "b"])
        #expect(try await ids(5, balancer) == [String](repeating: served, count: 5))
        await #expect(throws: DiskFull.self) { try await balancer.withInstance { _ in throw DiskFull() } }
        #expect(try await ids(1, balancer).count == 1, "failed instances are used as a last resort")
    }

    @Test func `the last instance is not called once it has left the list`() async throws {
        let latch = Latch()
        let (balancer, transport) = try balancer([BalancerTests.instance("a")], latch: latch)
        #expect(try await ids(1, balancer) == ["a"])
        latch.open()
        await eventually { transport.sent.count == 3 }
        let error = await #expect(throws: ConcordError.self) { try await balancer.withInstance { $0.id } }
        #expect(error?.code == .notFound)
    }

    @Test func `a balancer throws closed after a shutdown`() async throws {
        let list = BalancerTests.reply([BalancerTests.instance("a")], revision: 5)
        for hasList in [true, false] {
            let transport = ScriptedTransport { _, index in
                if index > 0 { await Latch().wait() }
                return hasList ? .success(list) : .failure(.closed)
            }
            let client = try client(transport, waitsPass: !hasList)
            let balancer = client.balancer(for: "web")
            if hasList { #expect(try await ids(1, balancer) == ["a"]) }
            client.shutdown()
            let error = await #expect(throws: ConcordError.self) { try await balancer.withInstance { $0.id } }
            #expect(error?.code == .closed)
        }
    }

    @Test func `a service without instances is an error`() async throws {
        let (balancer, _) = try balancer([])
        do {
            _ = try await balancer.withInstance { $0.id }
            Issue.record("there is no instance")
        } catch let error as ConcordError {
            #expect(error.code == .notFound)
        }
    }
}
