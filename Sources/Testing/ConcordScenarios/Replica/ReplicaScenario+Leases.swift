import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState

// When leases, nodes with a TTL and lock claims end.

extension ReplicaScenario {
    var leaseEpisodes: [Episode] {
        [
            Episode("a lease expires 3% after its TTL and no earlier", expireLease),
            Episode("many leases that expire together take several entries", expireManyLeases),
            Episode("leases and nodes expire in the order of their deadlines", expireInOrder),
            Episode("a renewal holds an expiry back, or waits for one that is proposed", renewLate),
            Episode("a stalled leader does not count the stall against leases", pauseLease),
            Episode(also: "a new leader does not start an evicted lease again", evictBeforeHandOver),
        ]
    }

    private func evictBeforeHandOver() throws {
        let (leader, followers) = try form()
        let (granted, left) = (pick(2000, 60_000) as UInt64, 1000 + 100 * random.below(5))
        let lease = try grant(granted, at: leader)
        if rotate(true, false) { try expect(cluster.send(renewal(lease), to: leader), "answer") }
        try cluster.pass(300)
        try apply(.lease(.evict(lease, ttlMilliseconds: left)), at: leader)
        try cluster.pass(400)
        // This round tells the followers the cluster clock, which would otherwise be up to a heartbeat old.
        try expect(cluster.send(read("/none"), to: leader), "notFound")
        try makeLeader(followers[0])
        let end = left + left * 3 / 100 + 1 - 400
        try expect("the expiry", in: end...end + 2) { followers[0].replica.state.leasesCount == 0 }
    }

    private func expireLease() throws {
        var (leader, followers) = try form()
        var ttl = 1000 + 100 * random.below(10)
        let (lease, member) = (try grant(ttl, at: leader), followers[0])
        try cluster.pass(300)
        let call = cluster.send(renewal(lease, renews: false), to: member)
        try expect(call, "answer")
        guard case .answer(.coordination(.lease(let view))) = call.reply?.result else { throw Violation("no lease") }
        try expect(view.remainingMilliseconds, ttl + ttl * 3 / 100 + 1 - 300, "the remaining time")
        var spent: UInt64 = 0
        switch rotate(0, 1, 2) {
        case 0: try expect(cluster.send(renewal(lease), to: member), "answer")
        case 1:
            // A lease that was never renewed keeps its logged deadline under a new leader.
            spent = 300
            try makeLeader(member)
            leader = member
        default:
            ttl = 200
            try apply(.lease(.evict(lease, ttlMilliseconds: ttl)), at: member)
        }
        // The expiry waits for two polls, which may come a millisecond apart, so that a keep-alive in a socket counts.
        let end = ttl + ttl * 3 / 100 + 1 - spent
        try expect("the expiry", in: end...end + 2) { leader.replica.state.leasesCount == 0 }
    }

    /// Only about one heartbeat interval of the leader's pause counts against a lease.
    private func pauseLease() throws {
        let (member, _) = try form(1)
        _ = try grant(1000, at: member)
        cluster.stall(200 + random.below(5000))
        try expect("the expiry", in: 950...1031) { member.replica.state.leasesCount == 0 }
    }

    /// An entry ends leases with at most 500 changes, and a new leader takes over the deadlines in parts.
    private func expireManyLeases() throws {
        let (leader, followers) = try form { $0.jobThreshold = 300 }
        let count = 1001 + Int(random.below(30))
        for _ in 0..<count { cluster.send(.write(.lease(.grant(ttlMilliseconds: 1000)), .none), to: leader) }
        let first = LeaseID(leader.status.revision.rawValue + 1)
        for number in 0..<10 { cluster.send(put("/\(number)", owner: .lease(first)), to: leader) }
        try cluster.settle()
        let next = rotate(leader, followers[0])
        try makeLeader(next)
        let (last, revision) = (next.status.lastIndex, next.status.revision.rawValue)
        try expect("the expiry", in: 1031...1034) { next.replica.state.leasesCount == 0 }
        try expect(next.status.revision.rawValue - revision, UInt64(count), "the revisions of the expiries")
        var sizes: [Int] = []
        for entry in next.log.entries where entry.index > last {
            for command in try CommandBatch.decode(entry.payload) {
                if case .lease(.expire(let leases)) = command.operation { sizes.append(leases.count) }
            }
        }
        try expect(sizes, [490, 500, count - 990], "the leases of each entry")
    }

    private func expireInOrder() throws {
        let (member, _) = try form(1)
        let ttls = (0..<15).map { 2000 + 100 * ($0 * 7 % 15) } as [UInt64]
        let start = cluster.now
        for ttl in ttls.dropFirst() { _ = try grant(ttl, at: member) }
        try apply(.etcd(.grant(id: 7, seconds: 2)), at: member)
        guard let lifetime = NodeLifetime(.ttl, milliseconds: 1000 + random.below(100)) else { return }
        try expect(cluster.send(put(owner: .lifetime(lifetime)), to: member), "applied")
        let revision = member.status.revision
        try expect("the node's end", in: lifetime.milliseconds...lifetime.milliseconds) {
            member.status.revision > revision
        }
        for (position, ttl) in ttls.sorted().enumerated() {
            let end = start + ttl + ttl * 3 / 100 + 1 - cluster.now
            try expect("expiry \(position)", in: end...end + 1) { member.replica.state.leasesCount == 14 - position }
        }
    }

    /// A renewal that waits for its barrier holds the expiry back. One that comes after the proposal waits for it.
    private func renewLate() throws {
        let (leader, followers) = try form()
        let leases = try [1000, 1000, 1000, 1050].map { try grant($0, at: leader) }
        for lease in leases { try expect(cluster.send(renewal(lease), to: leader), "answer") }
        try cluster.pass(1020)
        cluster.paused = followers
        let bodies = [renewal(leases[0]), renewal(leases[2], renews: false), renewal(leases[1])]
        let (calls, last) = (try sendSingly(bodies, to: leader), leader.status.lastNumber)
        try cluster.pass(20)
        for follower in followers { follower.held = [.logWrites] }
        cluster.paused = []
        let late = cluster.send(renewal(leases[2]), to: leader)
        let mixed = cluster.send(renewal(leases[0], leases[2]), to: leader)
        try cluster.pass(100)
        try expect([calls[0], calls[2], late, mixed].map(\.renews), [true, true, nil, nil], "the renewals")
        try expect(leader.status.lastNumber, last + 1, "the entries while one expiry is in flight")
        // The expiry is applied in another term.
        leader.inputs.append(.resign)
        for follower in followers { follower.held = [] }
        _ = try awaitLeader()
        try makeLeader(leader)
        let again = try sendSingly(leases.map { renewal($0) }, to: leader)
        try cluster.pass(Self.slack)
        try expect((again + [late]).map(\.renews), [true, true, false, true, false], "the renewals in a later term")
    }
}

extension ScriptedCluster.Call {
    /// Whether the first lease was renewed; `nil` without an answer.
    fileprivate var renews: Bool? {
        guard case .leases(let renewals) = reply?.result else { return nil }
        return if case .renewed = renewals.first?.status { true } else { false }
    }
}
