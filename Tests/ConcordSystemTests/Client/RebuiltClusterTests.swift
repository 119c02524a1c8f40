import ConcordClient
import Foundation
import Testing

/// What a library client does when an empty cluster replaces the one that it knows. The new cluster repeats the old
/// one's lease ids, tokens and revisions.
@Suite(.serialized) struct RebuiltClusterTests {
    private let servers: ServerCluster
    private let client: ConcordClient

    init() throws {
        servers = try ServerCluster(1)
        try servers.waitUntilReady()
        client = try ConcordClient(endpoints: ["http://127.0.0.1:\(servers.slots[0].clientPort)"])
    }

    /// - Returns: a client that has never seen the old cluster.
    private func rebuild() throws -> ConcordClient {
        servers.kill(0)
        try FileManager.default.removeItem(atPath: servers.dataPath(0))
        try servers.start(0)
        try servers.waitUntilReady()
        return try ConcordClient(endpoints: client.endpoints.map(\.description))
    }

    private func code(_ body: () async throws -> Void) async -> ConcordError.Code? {
        do { try await body() } catch { return (error as? ConcordError)?.code }
        return nil
    }

    @Test(arguments: [false, true])
    func `an old holder neither writes under the new holder's token nor ends its lease`(writes: Bool) async throws {
        var successor: Task<Void, any Error>?
        let (started, finish) = (AsyncStream<ConcordLock>.makeStream(), AsyncStream<Void>.makeStream())
        let outcome = await code {
            // No renewal is due during the test, so it is the write or the release that meets the new cluster.
            try await client.withLock("/x", ttl: .seconds(3600)) { old in
                let other = try rebuild()
                successor = Task.detached {
                    try await other.withLock("/x") { lock in
                        started.continuation.yield(lock)
                        for await _ in finish.stream {}
                        let data = try await other.getIfPresent("/data")
                        #expect(data == nil)
                    }
                }
                let new = try #require(await started.stream.first { _ in true })
                #expect(
                    new.token == old.token && new.lease.id == old.lease.id && new.lease.cluster != old.lease.cluster)
                if writes { #expect(await code { try await client.put("/data", "late") } == .leaseExpired) }
            }
        }
        #expect(outcome == .leaseExpired)
        await client.endUnusedLeases(within: .seconds(5))
        finish.continuation.finish()
        try await successor?.value
        try await client.withLock("/x") { _ in _ = try await client.put("/data", "carries on") }
    }

    @Test func `a scope does not fail because its idle lease was of the old cluster`() async throws {
        try await client.withLock("/x", ttl: .seconds(3600)) { _ in }
        _ = try rebuild()
        #expect(try await client.withPermit("/s", limit: 1, ttl: .seconds(3600)) { _ in "ran" } == "ran")
    }

    @Test func `watches deliver the full state or throw, and subscriptions throw`() async throws {
        let revision = try await client.put("/a", "old").position.revision
        try await client.publish("old", to: "t")
        var states = client.watch("/a").makeAsyncIterator()
        var changes = client.watch("/a", after: revision).makeAsyncIterator()
        var values = client.values(of: "/a").makeAsyncIterator()
        var messages = client.messages(of: "t", from: .oldest).makeAsyncIterator()
        _ = (try await states.next(), try await values.next(), try await messages.next())
        let other = try rebuild()
        try await other.put("/a", "new")
        for text in ["1", "2", "3"] { try await other.publish(ConcordValue(text), to: "t") }

        guard case .state(let nodes, _) = try await states.next() else { throw CancellationError() }
        #expect(nodes.map(\.value) == ["new"])
        #expect(await code { _ = try await changes.next() } == .compacted)
        let begun = ContinuousClock.now
        #expect(try await values.next()??.value == "new")
        #expect(ContinuousClock.now - begun < .seconds(25), "the long poll has run out")
        #expect(await code { _ = try await messages.next() } == .compacted)
        #expect(try await client.messages(of: "t", from: .offset(1)).first { _ in true }?.value == "1")
    }
}
