internal import ConcordEtcd
internal import ConcordHTTP2
internal import ConcordModel

/// The leases of a target that serves clients, where they expire unless the copy renews them.
///
/// One that has expired all the same has taken its keys along, so the names of those are kept.
final class KeptLeases {
    private struct Lease {
        var dueAt: UInt64 = 0
        var names: Set<Key> = []
    }

    private let remote: any RemoteEtcd
    private let source: EtcdSource
    private var leases: [Int64: Lease] = [:]
    private var owners: [Key: Int64] = [:]
    /// The ids that the target's own clients use for keys outside the scope.
    private var foreign: Set<Int64> = []
    private var list = LeaseList()
    private var lostNames: [Key] = []
    /// Those that have expired in the target.
    private(set) var expired: Set<Int64> = []

    init(at remote: any RemoteEtcd, from source: EtcdSource) {
        self.remote = remote
        self.source = source
    }

    var live: Set<Int64> { list.live }

    func takeLostNames() -> [Key] { exchange(&lostNames, with: []) }

    /// Records the lease of a key in the target, which is 0 if it has none or is deleted.
    func note(_ name: Key, lease id: Int64) {
        guard owners[name] ?? 0 != id else { return }
        if let old = owners.removeValue(forKey: name) { leases[old]?.names.remove(name) }
        guard id != 0 else { return }
        // The name that was passed shares its buffer with the value.
        let name = Key(name.bytes)
        owners[name] = id
        leases[id, default: Lease()].names.insert(name)
    }

    /// Makes the next `tend` find out whether these still exist.
    func doubt(_ ids: [Int64]) {
        for id in ids { leases[id]?.dueAt = 0 }
    }

    func tend(now: UInt64, isLast: Bool) throws(CopyFailure) {
        let due = leases.filter { isLast || $0.value.dueAt <= now }.keys.sorted()
        for part in due.parts(of: CopyLimits.leasesPerStepMax) { try renew(part, now: now) }
        try list.update(
            from: source, now: now, isLast: isLast, isMissing: { leases[$0] == nil && !foreign.contains($0) },
            grant: grant)
    }

    /// Grants the leases that keys are about to be written with.
    func provide(_ ids: [Int64]) throws(CopyFailure) {
        for part in ids.filter({ $0 != 0 && leases[$0] == nil }).parts(of: CopyLimits.leasesPerStepMax) {
            try grant(part)
        }
        guard let id = ids.first(where: { foreign.contains($0) }) else { return }
        throw .refused("\(remote.name) already has other keys with the lease \(String(id, radix: 16))")
    }

    private func renew(_ ids: [Int64], now: UInt64) throws(CopyFailure) {
        // One that has ended at the source is left to expire.
        for id in ids where leases[id]?.names.isEmpty == true && !list.live.contains(id) { leases[id] = nil }
        let wanted = ids.filter { leases[$0] != nil }
        guard !wanted.isEmpty else { return }
        let renewed = try remote.reply(to: .renew(wanted)).leases
        guard renewed.count == wanted.count else { throw .unavailable("\(remote.name) has not renewed all leases") }
        for lease in renewed {
            leases[lease.id]?.dueAt = now + UInt64(lease.seconds) * 1000 / 3
            guard lease.seconds == 0, let names = leases.removeValue(forKey: lease.id)?.names else { continue }
            for name in names { owners[name] = nil }
            lostNames += names
            expired.insert(lease.id)
        }
    }

    private func grant(_ candidates: [Int64]) throws(CopyFailure) {
        let ids = candidates.filter { leases[$0] == nil }
        for (id, result) in zip(ids, try remote.send(source.leases(ids).map(RemoteCall.grant))) {
            foreign.remove(id)
            if case .failure(let status) = result {
                guard status.message.hasSuffix("lease already exists") else { throw remote.refusal(status) }
                if try hasKeysOutsideScope(id) { foreign.insert(id) }
            }
            if !foreign.contains(id) { leases[id] = Lease() }
        }
    }

    private func hasKeysOutsideScope(_ id: Int64) throws(CopyFailure) -> Bool {
        guard !source.scope.isWhole else { return false }
        let keys = try remote.reply(to: .describeLease(id, withKeys: true)).leasedKeys
        return keys.contains { !source.scope.contains(Key(EtcdRange.stored($0))) }
    }
}
