import ConcordClient
import ConcordHarness

/// Freezes the leader or the network under a lock's holder, and measures how early its body is cancelled.
struct FreezesTrial {
    private enum Freeze: CaseIterable {
        case network
        /// The holder knows only the leader. Otherwise it would keep its lease through the next one.
        case leader
        case leaderAndFollower
    }

    /// How long before each event the body was cancelled.
    private struct Margins {
        var leaseCouldEnd: Duration
        var lockPassed: Duration
    }

    private static let marginMin = Duration.milliseconds(50)

    let rounds: Int
    let ttl: Duration

    func run(on cluster: TrialCluster, _ random: RunRandom, _ report: inout TrialReport) async throws {
        var random = random
        let proxy = try ClientProxy(to: cluster.ports, random)
        defer { proxy.stop() }
        var margins: [Margins] = []
        for round in 0..<rounds {
            let freeze = Freeze.allCases[round % Freeze.allCases.count]
            let delay = ttl * Double.random(in: 0..<0.7, using: &random)
            margins.append(try await run(freeze, after: delay, at: "/freezes/\(round)", cluster, proxy))
            try cluster.waitUntilReady()
        }
        report.add("freezes", "\(rounds) of the network, the leader or a majority, with a TTL of \(ttl.secondsText)")
        for (event, margin) in [("the lease could end", \Margins.leaseCouldEnd), ("the lock passed", \.lockPassed)] {
            let least = margins.map { $0[keyPath: margin] }.min() ?? .zero
            report.add("cancelled", "at least \(Int(least / .milliseconds(1))) ms before \(event)")
            if least < Self.marginMin { report.addViolation("a body still ran 50 ms before \(event)") }
        }
    }

    private func run(
        _ freeze: Freeze, after delay: Duration, at path: String, _ cluster: TrialCluster, _ proxy: ClientProxy
    ) async throws -> Margins {
        let leader = try cluster.leader()
        let (follower, bystander) = ((leader + 1) % 3, (leader + 2) % 3)
        let (ports, paused): ([UInt16], [Int]) =
            switch freeze {
            case .network: (proxy.ports, [])
            case .leader: ([cluster.ports[leader]], [leader])
            case .leaderAndFollower: (cluster.ports, [leader, follower])
            }
        let transport = try ObservedTransport()
        let holder = try ConcordClient(endpoints: ports.loopbackURLs, transport: transport)
        let rival = try ConcordClient(endpoints: [cluster.ports[bystander]].loopbackURLs)
        defer { for client in [holder, rival] { client.shutdown() } }

        var passing: Task<Duration, any Error>?
        var end: (cancelled: Duration, lease: Duration)?
        do {
            try await holder.withLock(path, ttl: ttl) { _ in
                passing = Task.detached {
                    try await rival.withLock(path, wait: TrialCluster.recoveryTime) { _ in ObservedTransport.now }
                }
                try await Task.sleep(for: delay)
                if freeze == .network { proxy.cut() }
                for member in paused { cluster.members.pause(member) }
                // A body that is not cancelled wakes up too late, which gives a negative margin.
                try? await Task.sleep(for: ttl * 2)
                end = (ObservedTransport.now, transport.times.renewalSent + ttl)
                // Otherwise the scope would revoke its lease, and the lock would pass on before the expiry.
                holder.shutdown()
            }
            throw GuaranteeViolation("the scope of \(path) succeeded without a reachable leader")
        } catch let error as ConcordError where error.code == .leaseExpired {
            // The lock can pass only with a majority. Everything else stays frozen until it has.
            cluster.members.resume(follower)
        }
        guard let end, let passed = try await passing?.value else {
            throw RunError("the lease was lost before the freeze; this machine needs a longer --ttl")
        }
        if freeze == .network { proxy.mend() }
        cluster.members.resume(leader)
        return Margins(leaseCouldEnd: end.lease - end.cancelled, lockPassed: passed - end.cancelled)
    }
}
