internal import ConcordBytes
internal import ConcordEtcd
internal import ConcordHTTP2
package import ConcordModel

/// An etcd or a Concord cluster that takes keys as ordinary writes, with new revisions.
package final class EtcdWriteTarget: CopyTarget {
    private let source: EtcdSource
    private let keeper: any EtcdGuard
    private let leases: KeptLeases
    private var reader: ScopeReader
    private var changesPerTransaction = CopyLimits.changesPerTransaction
    /// The leases that the target had just before the end.
    private var heldLeases: Set<Int64> = []

    package init(_ remote: any RemoteEtcd, from source: EtcdSource, guardedBy keeper: any EtcdGuard) {
        self.source = source
        self.keeper = keeper
        leases = KeptLeases(at: remote, from: source)
        reader = ScopeReader(remote, source.scope)
    }

    package var leasesCount: Int { leases.live.count }
    private var remote: any RemoteEtcd { reader.remote }

    package func begin(at position: UInt64) throws(CopyFailure) { try keeper.begin(at: position) }

    package func tend(now: UInt64, position: UInt64, isLast: Bool) throws(CopyFailure) {
        try keeper.tend(now: now, position: position, hasExpired: leases.expired.contains)
        if isLast, source.scope.isWhole { heldLeases = try remote.leaseIDs() }
        try leases.tend(now: now, isLast: isLast)
    }

    package func takeLostNames() -> [Key] { leases.takeLostNames() }

    package func page(from name: Key, before end: Key?) throws(CopyFailure) -> CopiedPage<EtcdKeyValue> {
        let page = try reader.currentPage(from: name, before: end)
        for entry in page.entries { leases.note(entry.name, lease: entry.lease) }
        return page
    }

    package func isCopy(_ held: EtcdKeyValue, of wanted: EtcdKeyValue) -> Bool {
        held.lease == wanted.lease && held.content == wanted.content
    }

    package func write(_ changes: [CopiedChange<EtcdKeyValue>]) throws(CopyFailure) {
        let ids = Set(changes.compactMap(\.entry?.lease)).sorted()
        try leases.provide(ids)
        let parts = transactions(of: changes)
        for case (let part, let status?) in zip(parts, try keeper.write(parts)) {
            if status.code == .notFound {
                leases.doubt(ids)
                throw .unavailable("a lease has expired in \(remote.name)")
            }
            guard status.isAboutSize else { throw remote.refusal(status) }
            guard part.count > 1 else { throw remote.refusal(status, ofKey: part[0].name) }
            changesPerTransaction = part.count / 2
            return try write(changes)
        }
        for change in changes { leases.note(change.name, lease: change.entry?.lease ?? 0) }
    }

    package func count() throws(CopyFailure) -> UInt64 { try reader.currentCount() }

    package func finish(at position: UInt64) throws(CopyFailure) { try keeper.finish(at: position) }

    /// Beside other clients, a lease that has ended at the source is left to expire, since its id may be theirs too.
    package func tidy(at position: UInt64) throws(CopyFailure) {
        try remote.revoke(heldLeases.subtracting(leases.live))
    }

    private func transactions(of changes: [CopiedChange<EtcdKeyValue>]) -> [[CopiedChange<EtcdKeyValue>]] {
        var parts: [[CopiedChange<EtcdKeyValue>]] = []
        var bytes = 0
        for change in changes {
            bytes += change.size
            if parts.last?.count ?? .max >= changesPerTransaction || bytes > CopyLimits.bytesPerTransaction {
                parts.append([])
                bytes = change.size
            }
            parts[parts.count - 1].append(change)
        }
        return parts
    }
}

extension GRPCStatus {
    /// Whether a smaller transaction might be taken.
    var isAboutSize: Bool {
        message.hasSuffix("too many operations in txn request") || message.hasSuffix("request is too large")
            || message.hasPrefix("grpc: received message larger than max")
    }
}
