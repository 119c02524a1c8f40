package import ConcordModel
import ConcordReplica
import ConcordState

// Who is charged for a channel, and who is refused when a pool runs short.

extension Gateway {
    /// Whether the channel's user may take more of a pool, and the memory for that.
    /// - Parameter limit: the limit for this kind of request, if it is not the pool's.
    package func admits(_ amount: Int, of pool: MemberPool, limit: Int? = nil, on channel: Channel) -> Bool {
        guard allows(pool.total + amount, in: pool, limit: limit ?? pool.limit, on: channel) else { return false }
        guard let memory = pool.memory else { return true }
        // Watches leave a fifth of the memory, so that their own user can still connect.
        let bytesMax = pool.kind == .connections ? memory.limit : memory.limit / 5 * 4
        return allows(memory.total + amount * pool.bytesEach, in: memory, limit: bytesMax, on: channel)
    }

    /// Whether the channel's user may bring a pool to this total.
    package func allows(_ total: Int, in pool: MemberPool, limit: Int, on channel: Channel) -> Bool {
        total <= limit || spares(channel, wanted: total, in: pool, beyond: limit)
    }

    @inline(never) private func spares(_ channel: Channel, wanted: Int, in pool: MemberPool, beyond limit: Int) -> Bool
    {
        guard let user = channel.share.user else { return false }
        if pool.kind == .buffers, !chargesBuffers { beginChargingBuffers() }
        if pool.spares(user, wanted: wanted, beyond: limit, now: now) { return true }
        let heaviest = pools.users[pool.heaviestSlot] ?? user
        pool.shortage = .init(time: now, user: heaviest, percent: pool[heaviest.slot] * 100 / max(pool.total, 1))
        return false
    }

    /// What the channel's user holds of the memory for responses.
    package func responseBytes(ofUserOn channel: Channel) -> Int {
        if !chargesBuffers { beginChargingBuffers() }
        return channel.share.user.map { pools.responses[$0.slot] } ?? 0
    }

    func holdsMostResponses(_ channel: Channel) -> Bool {
        responseBytes(ofUserOn: channel) >= pools.responses[pools.responses.heaviestSlot]
    }

    package func haveSameUser(_ first: Channel, _ second: Channel) -> Bool { first.share.user === second.share.user }

    private func beginChargingBuffers() {
        chargesBuffers = true
        for channel in channels.elements { charge(channel, from: BufferedBytes(), to: channel.accounted) }
    }

    @inline(never) func charge(_ channel: Channel, from old: BufferedBytes, to new: BufferedBytes) {
        channel.share.take(new.requests - old.requests, of: pools.requests)
        channel.share.take(new.responses - old.responses, of: pools.responses)
    }

    // MARK: Users

    /// Charges the channel to this caller from now on. That can set or clear `Channel.Origin.excess`.
    package func attribute(_ channel: Channel, to caller: Principal, asEtcd: Bool = false) {
        guard member.access.isEnabled else { return }
        let share = channel.share
        if share.accessVersion == member.access.version, share.caller.bytes == caller.bytes,
            share.round == sightings.round
        {
            return
        }
        reattribute(channel, to: caller, asEtcd: asEtcd)
    }

    @inline(never) private func reattribute(_ channel: Channel, to caller: Principal, asEtcd: Bool) {
        let share = channel.share
        let identity = member.access.identify(caller, asEtcd: asEtcd, &callers)
        sight(caller, proving: identity?.token, on: channel)
        // A token could otherwise shed its watches with one anonymous call.
        guard let old = share.user, !channel.origin.isAdmin, !(old.isToken && share.isWaiting) else { return }
        share.caller = caller
        share.round = sightings.round
        share.accessVersion = member.access.version
        let name = identity?.token.map { PoolUser.Name.token($0.id) } ?? .address(channel.origin.address)
        if name != old.name { pools.move(share, to: name) }
        share.user?.isAdministrator = identity.map { $0.hasToken && $0.allows(.auth, .admin, .root) } ?? false
        guard name != old.name, share.isProvisional else { return }
        seat(channel)
        markDirty(channel)
    }

    // MARK: Connections

    func beginShare(of channel: Channel, among places: MemberPool?) {
        pools.move(channel.share, to: channel.origin.isAdmin ? .adminSocket : .address(channel.origin.address))
        guard let places, channel.origin.excess == nil else { return }
        channel.share.places = places
        channel.share.isProvisional =
            places.total >= places.limit || pools.memory.total + places.bytesEach > pools.memory.limit
        seat(channel)
    }

    /// Gives the channel one of its port's places, or marks it as one too many.
    private func seat(_ channel: Channel) {
        guard let places = channel.share.places else { return }
        channel.share.giveBack(places)
        let isAdmitted = admits(1, of: places, on: channel)
        if isAdmitted { channel.share.take(1, of: places) }
        channel.origin.excess = isAdmitted ? nil : .connections
    }

    /// Gives back all that a closed channel holds. A port with places calls this when the socket is gone too.
    package func endShare(of channel: Channel) { pools.move(channel.share, to: nil) }
}
