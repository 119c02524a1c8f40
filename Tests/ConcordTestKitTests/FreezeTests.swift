import ConcordClient
import ConcordTestKit
import Testing

/// Checks the promise of a scope against frozen leaders, networks and clients.
@Suite struct FreezeTests {
    private enum Freeze: CaseIterable {
        /// The leader is paused. The holder can reach the next one, so it may keep its lease.
        case leader
        /// The leader is paused, and the holder reaches no other member.
        case onlyReachableLeader
        case leaderAndFollower
        case holderCutOff
        case holderCutOffWithLeader
    }

    @Test func `in 1,000 freezes, a body is cancelled at least 50 ms before its lease could end`() async throws {
        var margins: [Duration] = []
        let freezes = Sweep.size(1000, short: 15)
        for seed in 0..<freezes {
            let freeze = Freeze.allCases[seed % Freeze.allCases.count]
            let margin = try await VirtualCluster.run(seed: UInt64(seed)) { try await self.margin(after: freeze, $0) }
            #expect(margin.map { $0 >= .milliseconds(50) } ?? (freeze == .leader), "seed \(seed)")
            if let margin { margins.append(margin) }
        }
        print("\(freezes) freezes cancelled \(margins.count) bodies; the least margin was \(margins.min() ?? .zero)")
    }

    /// - Returns: `nil` if the holder kept its lock and its body ran on.
    private func margin(after freeze: Freeze, _ cluster: VirtualCluster) async throws -> Duration? {
        // The shortest TTL has the smallest margin.
        let ttl = Duration.seconds(cluster.seed % 3 == 0 ? 2 : 1)
        let holder = try cluster.holder("holder", ttl: ttl)
        try await cluster.time(of: "holds", on: holder)
        let rival = try cluster.holder("rival", ttl: .seconds(10))
        try await cluster.wait(.microseconds(cluster.seed * 104_729 % 700_000))
        let leader = try await cluster.leader()
        let follower = cluster.members[leader === cluster.members[0] ? 1 : 0]
        let (paused, cutOff): ([VirtualHost], [VirtualHost]) =
            switch freeze {
            case .leader: ([leader], [])
            case .onlyReachableLeader: ([leader], [leader, holder])
            case .leaderAndFollower: ([leader, follower], [])
            case .holderCutOff: ([], [holder])
            case .holderCutOffWithLeader: ([], [leader, holder])
            }
        for host in paused { host.pause() }
        cluster.partition(cutOff)
        try await cluster.wait(ttl * 2)
        for host in paused { host.resume() }
        cluster.heal()

        let events = cluster.trace.filter { $0.host == holder.name }
        guard let cancelled = events.first(where: { $0.text == "cancelled" })?.time else {
            let hasPassed = cluster.trace.count { $0.text == "holds" } > 1
            return hasPassed || lastRenewal(events) + ttl < cluster.now + .milliseconds(50) ? .zero : nil
        }
        let passed = try await cluster.time(of: "holds", on: rival)
        return min(passed, lastRenewal(events.filter { $0.time <= cancelled }) + ttl) - cancelled
    }

    /// Returns when the last acknowledged grant or keep-alive was sent. The lease could end one TTL later.
    private func lastRenewal(_ events: [TraceEvent]) -> Duration {
        let lines = events.map { (time: $0.time, words: $0.text.split(separator: " ")) }.filter { $0.words.count > 4 }
        let answered = Set(lines.filter { $0.words[1] == "answered" && $0.words[2].first == "2" }.map { $0.words[0] })
        let renewals = lines.filter { $0.words[3] == "POST" && $0.words[4].hasPrefix("/v1/leases") }
        return renewals.last { answered.contains($0.words[0]) }?.time ?? .zero
    }

    /// Each entry repeats one kind of call, and calls its second argument after every success.
    private static let calls: [String: @Sendable (ConcordClient, () async -> Void) async throws -> Void] = [
        "get": { client, done in while try await client.getIfPresent("/d") != nil { await done() } },
        "missing": { client, done in while try await client.getIfPresent("/none") == nil { await done() } },
        "guard": { client, done in while try await client.guardRule(of: "/none") == nil { await done() } },
        "put": { client, done in while try await client.put("/d", "x").node != nil { await done() } },
        "list": { client, done in while true { for try await _ in client.list("/d") { await done() } } },
        "watch": { client, done in for try await _ in client.watch("/d", .children, after: 0) { await done() } },
        "holders": { client, done in for try await _ in client.holders(of: "/lock") { await done() } },
        "busy lock": { client, done in while try await client.tryLock("/busy", { _ in 1 }) == nil { await done() } },
        "free lock": { client, done in while try await client.withLock("/free", { _ in true }) { await done() } },
    ]

    @Test(arguments: calls.keys.sorted())
    func `after a pause beyond the lease, no call succeeds, whenever the pause began`(name: String) async throws {
        let late = try await VirtualCluster.run(seed: 1, members: 1) { cluster in
            for number in 0..<8 { try await cluster.client.put("/d/\(number)", "x", createsParents: true) }
            try cluster.process("other").start {
                try await $0.withLock("/busy") { _ in try await cluster.wait(.seconds(3600)) }
            }
            for round in 0..<Sweep.size(60, short: 12) {
                let process = try cluster.process("holder")
                let resumption = cluster.now + .seconds(1.2)
                let scope = process.start { client in
                    try await client.withLock("/lock", ttl: .seconds(1)) { _ in
                        // An unstructured task is not cancelled with the body, so only the lease can stop its calls.
                        try await Task {
                            try await FreezeTests.calls[name]?(client) {
                                cluster.note(cluster.now < resumption ? "timely" : "late")
                                try? await cluster.wait(.microseconds(500))
                            }
                        }.value
                    }
                }
                try await cluster.wait(.microseconds(4000 + round * 731 % 4000))
                process.pause()
                try await cluster.wait(resumption - cluster.now)
                process.resume()
                try await cluster.wait(.milliseconds(50))
                process.loseLeases()
                process.kill()
                _ = await scope.result
            }
            return Set(cluster.trace.map(\.text)).intersection(["timely", "late"])
        }
        #expect(late == ["timely"])
    }
}
