internal import ConcordEtcd
internal import ConcordModel

/// Finds out which leases of a source are still renewed. A renewal has no event, and shows only in the time that is left.
struct LeaseSightings {
    private struct Sighting {
        var seconds: Int64
        /// When it was last granted or renewed, to within a second, in milliseconds on the copy's clock.
        var renewedAt: Int64
        /// A new leader gives every lease its whole TTL again.
        var term: UInt64
        /// How much later that may have been, since the time of a look is that of the start of its step.
        var slack: Int64 = 0
        var isRenewed = false
        var example: Key?
        var hasKeysOutside = false
        /// Whether a key ends in the lease's id, as those of etcd's locks and elections do.
        var hasLock = false

        /// A long lease that nobody renews is a time to live, as that of Kubernetes' events.
        var mayGuardLock: Bool { seconds <= CopyLimits.shortLeaseSecondsMax || isRenewed || hasLock }
    }

    private let source: EtcdSource
    private var known: [Int64: Sighting] = [:]
    private var list = LeaseList()
    private var lookedAt: UInt64?
    /// The start of the current step, and the leases that it has looked at.
    private var step: (at: UInt64, ids: [Int64]) = (0, [])

    init(_ source: EtcdSource) { self.source = source }

    /// A long lease shows its renewal only against an earlier sighting.
    mutating func lookAtNewLeases(now: UInt64) throws(CopyFailure) {
        for id in step.ids { known[id]?.slack = Int64(now) - Int64(step.at) }
        step = (now, [])
        var list = list
        let ids = Set(list.isDue(now: now) ? Array(known.keys) : [])
        try list.update(from: source, now: now, isLast: false, isMissing: { !ids.contains($0) }) {
            part throws(CopyFailure) in
            try look(at: part, withKeys: false, now: now)
        }
        self.list = list
        if !ids.isEmpty { known = known.filter { list.live.contains($0.key) } }
    }

    /// A lease counts until two thirds of its TTL have passed without a renewal. The usual clients renew after one.
    mutating func holders(now: UInt64) throws(CopyFailure) -> [Holder] {
        if lookedAt.map({ now >= $0 + CopyLimits.holdersMilliseconds }) ?? true || holders(at: now).isEmpty {
            try lookAgain(now: now)
        }
        return holders(at: now)
    }

    /// Returns those whose keys have all moved.
    mutating func leasesOfLocks(now: UInt64) throws(CopyFailure) -> [Int64] {
        try lookAgain(now: now)
        return known.filter { $1.mayGuardLock && $1.example != nil && !$1.hasKeysOutside }.keys.sorted()
    }

    private func holders(at now: UInt64) -> [Holder] {
        known.sorted { $0.key < $1.key }.compactMap { id, lease in
            let silence = Int64(now) - lease.renewedAt
            guard lease.mayGuardLock, silence <= lease.seconds * 2000 / 3 + 1000,
                lease.example != nil || source.scope.isWhole
            else { return nil }
            let subject = "the lease \(String(id, radix: 16))" + (lease.example.map { " of \($0.quotedEtcdKey)" } ?? "")
            let state = lease.isRenewed ? "was renewed" : "was granted or renewed"
            return Holder(
                "\(subject), with a TTL of \(lease.seconds) s, \(state) \(max(0, silence) / 1000) s ago",
                lease.hasKeysOutside ? .goesOn : .isEvicted)
        }
    }

    /// The long leases are looked at once in each wait for the writers.
    private mutating func lookAgain(now: UInt64) throws(CopyFailure) {
        let live = try source.leaseIDs()
        known = known.filter { live.contains($0.key) }
        let isFull = lookedAt.map { $0 / CopyLimits.quietMilliseconds != now / CopyLimits.quietMilliseconds } ?? true
        let ids = live.filter { isFull || known[$0]?.mayGuardLock != false }.sorted()
        for part in ids.parts(of: CopyLimits.leasesPerStepMax) { try look(at: part, withKeys: true, now: now) }
        lookedAt = now
    }

    private mutating func look(at ids: [Int64], withKeys: Bool, now: UInt64) throws(CopyFailure) {
        let remote = source.remote
        for (id, result) in zip(ids, try remote.send(ids.map { .describeLease($0, withKeys: withKeys) })) {
            let reply = try remote.reply(in: result)
            guard let seconds = reply.leases.first?.seconds, seconds > 0, reply.secondsLeft >= 0 else {
                known[id] = nil
                continue
            }
            let renewedAt = Int64(now) - (seconds - min(seconds, reply.secondsLeft + 1)) * 1000
            var lease = Sighting(seconds: seconds, renewedAt: renewedAt, term: reply.term)
            if let old = known[id] {
                lease.isRenewed =
                    old.isRenewed || old.term == lease.term && renewedAt > old.renewedAt + old.slack + 1500
            }
            let names = reply.leasedKeys.map { Key(EtcdRange.stored($0)) }
            lease.example = names.filter(source.scope.contains).min()
            lease.hasKeysOutside = !names.allSatisfy(source.scope.contains)
            let suffix = Array(("/" + String(id, radix: 16)).utf8)
            lease.hasLock = reply.leasedKeys.contains { $0.suffix(suffix.count).elementsEqual(suffix) }
            known[id] = lease
            step.ids.append(id)
        }
    }
}
