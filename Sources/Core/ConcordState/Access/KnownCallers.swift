import ConcordBytes
package import ConcordModel

/// Remembers who recent callers are, until a token or role changes or their own token expires.
///
/// It gives the answers of `AccessTable.identify`, so what it holds has no effect on any outcome. Each claim has one
/// slot, and replaces whoever is there. A false claim is not kept.
package struct KnownCallers: Sendable {
    private struct Entry {
        let claim: [UInt8]
        let asEtcd: Bool
        let identity: Identity
    }

    private var slots: [Entry?] = []
    /// The digest of the table that the entries come from.
    private var version: UInt128 = 0

    package init() {}

    package mutating func identify(_ principal: Principal, in state: StateMachine, clock: UInt64, asEtcd: Bool = false)
        -> Identity?
    {
        if let known = recall(principal, version: state.accessVersion, clock: clock, asEtcd: asEtcd) { return known }
        return learn(principal, from: state.accessTable, clock: clock, asEtcd: asEtcd)
    }

    /// - Parameter version: the digest of the current table.
    @inline(__always) package func recall(_ principal: Principal, version: UInt128, clock: UInt64, asEtcd: Bool)
        -> Identity?
    {
        guard version == self.version, !slots.isEmpty,
            let entry = slots[KnownCallers.slot(of: principal, asEtcd: asEtcd)],
            entry.asEtcd == asEtcd, principal.bytes.matches(secret: entry.claim, in: principal.bytes.indices),
            entry.identity.validity.contains(clock)
        else { return nil }
        return entry.identity
    }

    @inline(never) package mutating func learn(
        _ principal: Principal, from table: AccessTable, clock: UInt64, asEtcd: Bool
    ) -> Identity? {
        guard let identity = table.identify(principal, clock: clock, asEtcd: asEtcd) else { return nil }
        if version != table.digest || slots.isEmpty {
            slots = Array(repeating: nil, count: 1 << StateLimits.knownCallersBits)
            version = table.digest
        }
        slots[KnownCallers.slot(of: principal, asEtcd: asEtcd)] = Entry(
            claim: principal.bytes, asEtcd: asEtcd, identity: identity)
        return identity
    }

    /// Mixes both ends of the claim, where names and digests differ (Knuth's multiplicative hash).
    @inline(__always) private static func slot(of principal: Principal, asEtcd: Bool) -> Int {
        let (bytes, count) = (principal.bytes, principal.bytes.count)
        let ends =
            ByteOrder.word(bytes, from: 0, count: count).byteSwapped
            &+ ByteOrder.word(bytes, from: max(count - 8, 0), count: count)
        return Int((ends &* 0x9E37_79B9_7F4A_7C15) >> (64 - StateLimits.knownCallersBits)) ^ (asEtcd ? 1 : 0)
    }
}
