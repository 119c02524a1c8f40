import ConcordSimulator
import ConcordBytes
import ConcordModel
import ConcordState

// The Lease service.

extension EtcdScenario {
    func useLeases() throws {
        switch random.below(20) {
        case ..<8: try grantLease()
        case ..<10: try revokeLease(drawLease())
        case ..<14: try keepAlive()
        case ..<17: try describeLease(drawLease(), withKeys: chance(60))
        case ..<18: try listLeases()
        default: try ageLeases(ticksCount: 6)
        }
    }

    func drawLease() -> Int64 {
        chance(50) && !model.leases.isEmpty ? random.draw(from: model.leases.sorted()) : requests.leaseID()
    }

    func keys(of lease: Int64) -> [[UInt8]] {
        model.keys(at: model.revision).values.filter { $0.lease == lease }.map(\.key)
            .sorted { $0.lexicographicallyPrecedes($1) }
    }

    private func grantLease() throws {
        // The last id is the one that the cluster would choose next.
        let next = (cluster.state.etcdLeaseIDs.compactMap(cluster.state.etcdLease).map(\.rawValue).max() ?? 0) + 2
        let id = chance(70) ? requests.leaseID() : random.draw(from: [0, 0, Int64(next)])
        try grantLease(id, seconds: random.draw(from: [-1, 0, 2, 2, 3, 60, 60, 60, 9_000_000_000, 9_000_000_001]))
    }

    func grantLease(_ id: Int64, seconds: Int64) throws {
        try call(.lease("Grant"), WireMessage().with(1, "TTL", seconds).with(2, "ID", id)) { exchange in
            guard seconds <= 9_000_000_000 else { throw EtcdStatus(11, etcd: "too large lease TTL") }
            let granted = try grant(id, seconds: max(seconds, 2), for: exchange)
            return header().with(2, "ID", granted).with(3, "TTL", max(seconds, 2))
        }
    }

    /// - Returns: the id, which for 0 may be any that is free.
    func grant(_ id: Int64, seconds: Int64, for exchange: EtcdExchange) throws -> Int64 {
        try logged(exchange) {
            try users.require(exchange.caller)
            guard facts.alarms.isEmpty else { throw EtcdStatus.noSpace }
            let granted = id != 0 ? id : cluster.state.etcdLeaseIDs.first { !model.leases.contains($0) } ?? 0
            try require(granted != 0, "the cluster has chosen no new id for a lease")
            try apply(.grant(id: granted, seconds: seconds))
            facts.leases[granted] = (seconds, cluster.replicaTime)
            facts.loggedStarts[granted] = cluster.replicaTime
            facts.grants.append(granted)
            return granted
        }
    }

    func revokeLease(_ id: Int64) throws {
        try call(.lease("Revoke"), WireMessage().with(1, "ID", id)) { exchange in
            try logged(exchange) {
                try users.require(caller, writes: keys(of: id).map { EtcdRange($0) })
                try endLease(id)
            }
            return header()
        }
    }

    private func endLease(_ id: Int64) throws {
        try apply(.revoke(id: id))
        facts.leases[id] = nil
        facts.loggedStarts[id] = nil
        facts.grants.removeAll { $0 == id }
    }

    /// A stream answers in order. By gRPC it takes further messages until its client ends it.
    private func keepAlive() throws {
        func drawIDs() -> [Int64] { (0..<random.draw(from: [1, 1, 3, 30])).map { _ in drawLease() } }
        func messages(_ ids: [Int64]) -> [WireMessage] { ids.map { WireMessage().with(1, "ID", $0) } }
        var ids = chance(95) ? drawIDs() : []
        let exchange = start(.lease("KeepAlive"), messages(ids))
        while true {
            try cluster.settle()
            do {
                if !ids.isEmpty { try users.require(caller) }
            } catch let status as EtcdStatus {
                return try expectEnd(status, of: exchange)
            }
            for id in ids {
                renew(id)
                try expect(header().with(2, "ID", id).with(3, "TTL", facts.leases[id]?.seconds ?? 0), on: exchange)
            }
            guard exchange.status == nil else { return try expectEnd(.ok, of: exchange) }
            try require(
                !exchange.link.speaksJSON && !exchange.hasEndedInput, "\(exchange.summary) after its last request")
            ids = chance(50) ? drawIDs() : []
            exchange.link.send(encode(messages(ids), for: exchange.link), on: exchange, isLast: chance(70))
        }
    }

    private func renew(_ id: Int64) {
        let now = cluster.replicaTime
        facts.leases[id]?.since = now
        if facts.leases[id]?.seconds ?? 0 <= 300 {
            facts.loggedStarts[id] = nil
        } else if now > facts.loggedStarts[id] ?? .max {
            facts.loggedStarts[id] = now + 55_000
        }
    }

    private func describeLease(_ id: Int64, withKeys: Bool) throws {
        try call(.lease("TimeToLive"), WireMessage().with(1, "ID", id).with(2, "keys", withKeys)) { _ in
            let keys = withKeys ? keys(of: id) : []
            try users.require(caller, reads: keys.map { EtcdRange($0) })
            guard let (seconds, since) = facts.leases[id] else { return header().with(2, "ID", id).with(3, "TTL", -1) }
            // The rest leaves out the leader's margin of 3 %, and is less than the whole.
            let left = max(seconds * 1000 - Int64(cluster.replicaTime - since), 0) / 1000
            let start = header().with(2, "ID", id).with(3, "TTL", min(left, seconds - 1))
            return keys.reduce(start.with(4, "grantedTTL", seconds)) { $0.with(5, "keys[]", $1) }
        }
    }

    func listLeases() throws {
        try call(.lease("Leases")) { _ in
            try users.require(caller)
            let ids = model.leases.sorted { UInt64(bitPattern: $0) < UInt64(bitPattern: $1) }
            return header().with(2, "leases[]", ids.map { WireMessage().with(1, "ID", $0) })
        }
    }

    /// Leases that end together do so in the order of their grants.
    func ageLeases(ticksCount: Int) throws {
        for _ in 0..<ticksCount {
            try cluster.tick()
            for id in facts.grants {
                guard let (seconds, since) = facts.leases[id], cluster.replicaTime - since > seconds * 1030 else {
                    continue
                }
                try endLease(id)
            }
            try checkStreams()
        }
    }
}
