import ConcordBytes
import ConcordModel
import ConcordReplica
import ConcordScripted

// How members check callers while they lag, wait or are cut off.

extension ReplicaScenario {
    var accessEpisodes: [Episode] {
        [
            Episode("a caller's rights are current when its request is answered", checkRights),
            Episode("a token expires on time, even on a member that is cut off", expireToken),
        ]
    }

    private func formWithAccess() throws -> (ScriptedMember, [ScriptedMember]) {
        let (leader, followers) = try form()
        try apply(.access(.initialize(id: [0x61], digest: Array(repeating: 1, count: 32), .closed)), at: leader)
        return (leader, followers)
    }

    /// Creates a token, and a role of the same name.
    private func createToken(_ rights: [Right], ttl: UInt64? = nil, at member: ScriptedMember) throws -> Principal {
        let (name, digest) = ([0x62] as [UInt8], [UInt8](repeating: 2, count: 32))
        try apply(.access(.setRole(AccessRole(name: name, rights: rights))), at: member)
        let settings = TokenSettings(roles: [name], ttlMilliseconds: ttl)
        try apply(.access(.createToken(id: name, .digest(digest), settings)), at: member)
        return Principal(token: name, digest: digest)
    }

    private func checkRights() throws {
        let (leader, followers) = try formWithAccess()
        let member = followers[0]
        cluster.lose("append", to: member)
        let caller = try createToken([Right(.kv, .read), Right(.locks, .write), Right(.leases, .write)], at: leader)
        let early = cluster.send(read("/a", .local), to: member, as: caller)
        try cluster.pass(10)
        cluster.lose()
        try expect(early, "notFound", after: 10...500)
        // Only a known caller may wait for a revision.
        let future = Body.read(.node(NodeQuery(key: .root)), .local, minimum: member.status.revision.next)
        try expect(cluster.send(future, to: member), "unauthenticated")
        try expect(cluster.send(future, to: member, timeout: 100, as: caller), "timeout", after: 100...150)
        let waiting = cluster.send(future, to: member, as: caller)
        try cluster.pass(10)
        let leases = try (0..<2).map { _ in
            let call = cluster.send(.write(.lease(.grant(ttlMilliseconds: 9000)), .none), to: member, as: caller)
            try expect(call, "applied")
            return LeaseID(call.reply?.revision.rawValue ?? 0)
        }
        try expect(waiting, "answer", after: 10...10)
        let claims = leases.map { cluster.send(claim($0, wait: 9000), to: member, as: caller) }
        try expect(cluster.send(renewal(leases[0]), to: member, as: caller), "answer")
        try apply(.access(.setRole(AccessRole(name: [0x62], rights: []))), at: leader)
        try expect(cluster.send(renewal(leases[0]), to: member, as: caller), "forbidden")
        try apply(.lease(.revoke(leases[0])), at: leader)
        try expect(claims.map(\.kind), ["applied", "forbidden"], "the claims")
        try expect(claims.map(\.reply?.withholdsGrant), [false, true], "the grants that are withheld")
    }

    /// A member that is cut off counts the time on from the last clock that it heard.
    private func expireToken() throws {
        let (leader, followers) = try formWithAccess()
        let (member, ttl) = (followers[0], 2000 + random.below(100))
        let isRotated = rotate(false, true)
        let caller = try createToken([Right(.backups, .read)], ttl: isRotated ? nil : ttl, at: leader)
        if isRotated {
            let digest = [UInt8](repeating: 3, count: 32)
            try apply(.access(.rotateToken(id: [0x62], digest: digest, overlapMilliseconds: ttl)), at: leader)
        }
        let start = cluster.now
        try cluster.pass(100)
        try isolate(member)
        let calls = [caller, .anonymous].map { cluster.send(Self.localBackup, to: member, as: $0) }
        for (call, kind) in zip(calls, ["answer", "unauthenticated"]) { try expect(call, kind, after: 750...800) }
        let (last, left) = (leader.status.lastNumber, start + ttl - cluster.now)
        try expect("the logged expiry", in: left...left + Self.slack) { leader.status.lastNumber > last }
        try cluster.turn(member)
        try expect(member.gate.clock, leader.gate.clock, "the clock of a member that is cut off")
        try expect(cluster.send(Self.localBackup, to: member, as: caller), "unauthenticated", after: 0...Self.slack)
    }
}
