import ConcordModel

/// A member's own pools and their users. A user exists while it has a channel.
package final class MemberPools {
    /// What connections and their watches take, apart from their buffers.
    package let memory = MemberPool("memory for connections and watches", .memory, limit: 0)
    package let requests = MemberPool("memory for requests", .buffers, limit: 0)
    let responses = MemberPool("memory for responses", .buffers, limit: 0)
    /// The watch streams, long polls and lock waits of Concord's own API.
    package let waits: MemberPool
    private(set) var all: [MemberPool]
    private(set) var users = SlotTable<PoolUser>()
    private var usersByName: [PoolUser.Name: PoolUser] = [:]
    private var slots = SlotAllocator()

    init() {
        waits = MemberPool(
            "places for watches and waits", .waits, limit: 0, bytesEach: OverloadLimits.waitBytes, of: memory)
        all = [memory, requests, responses, waits]
        follow(OverloadLimits())
    }

    func follow(_ limits: OverloadLimits) {
        memory.limit = limits.connectionBytesMax
        requests.limit = limits.requestBytesMax
        responses.limit = limits.responseBytesMax
        waits.limit = limits.waitsMax
    }

    /// Adds the pool of a port or a front end.
    package func add(_ name: String, _ kind: MemberPool.Kind, limit: Int, bytesEach: Int) -> MemberPool {
        let pool = MemberPool(name, kind, limit: limit, bytesEach: bytesEach, of: memory)
        all.append(pool)
        return pool
    }

    /// Moves a channel's share, with all that it holds, to another user or to none.
    func move(_ share: ChannelShare, to name: PoolUser.Name?) {
        if let old = share.user.take() {
            for (pool, amount) in share.holdings { pool.add(-amount, for: old) }
            old.channelsCount -= 1
            if old.channelsCount == 0 {
                usersByName[old.name] = nil
                users.remove(at: old.slot)
                slots.release(old.slot)
            }
        }
        guard let name else { return }
        let user = usersByName[name] ?? PoolUser(name, slot: slots.allocate())
        usersByName[name] = user
        users.insert(user, at: user.slot)
        user.channelsCount += 1
        share.user = user
        for (pool, amount) in share.holdings { pool.add(amount, for: user) }
    }
}

/// What one channel holds of the pools.
package final class ChannelShare {
    /// `nil` once the connection is gone. Nothing is charged from then on.
    fileprivate(set) var user: PoolUser?
    fileprivate var holdings: [(pool: MemberPool, amount: Int)] = []
    /// The caller that `user` stands for, in this version of the tokens.
    var caller = Principal.anonymous
    var accessVersion: UInt128 = 0
    /// The round of sightings in which that caller was last seen.
    var round: UInt32 = 0
    /// The connections of the channel's port, if that limits them.
    var places: MemberPool?
    /// Whether the connection came while its port was full. It is judged again whenever its user changes.
    package internal(set) var isProvisional = false

    var isWaiting: Bool { holdings.contains { $0.amount > 0 && $0.pool.kind == .waits } }
    /// The memory of the channel's watches, waits and calls.
    var waitingBytes: Int { holdings.reduce(0) { $0 + ($1.pool.kind == .waits ? $1.amount * $1.pool.bytesEach : 0) } }

    /// The user's name, if it is a token.
    package var tokenText: String? { user.flatMap { $0.isToken ? $0.text : nil } }

    /// A negative amount gives back.
    package func take(_ amount: Int, of pool: MemberPool) {
        guard amount != 0, let user else { return }
        pool.add(amount, for: user)
        for index in holdings.indices where holdings[index].pool === pool { return holdings[index].amount += amount }
        holdings.append((pool, amount))
    }

    package func giveBack(_ pool: MemberPool) { take(-(holdings.first { $0.pool === pool }?.amount ?? 0), of: pool) }
}
