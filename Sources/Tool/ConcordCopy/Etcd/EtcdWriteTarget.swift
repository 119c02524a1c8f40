internal import ConcordBytes
internal import ConcordEtcd
internal import ConcordHTTP2
package import ConcordModel

/// An etcd or a Concord cluster that takes keys as ordinary writes, with new revisions.
///
/// A marker key shows a later run that the keys of the scope are the copy's. Every write depends on the marker's
/// revision, and each run and each failure renews that, so a write that arrives late has no effect.
package final class EtcdWriteTarget: CopyTarget {
    private let source: EtcdSource
    private let needsRisingRevisions: Bool
    private let leases: KeptLeases
    private let strays: StrayWrites
    private var reader: ScopeReader
    /// The marker's last revision, or `nil` if it must be renewed.
    private var fence: UInt64?
    private var changesPerTransaction = CopyLimits.changesPerTransaction
    private var mayHaveFinished = false
    /// The leases that the target had just before the end.
    private var heldLeases: Set<Int64> = []
    /// The revision at which the first run began. Every copied key has a higher one.
    package private(set) var firstRevision: UInt64 = 0

    /// - Parameter needsRisingRevisions: whether to refuse a target whose revisions are not above the source's.
    package init(_ remote: any RemoteEtcd, from source: EtcdSource, needsRisingRevisions: Bool) {
        self.source = source
        self.needsRisingRevisions = needsRisingRevisions
        leases = KeptLeases(at: remote, from: source)
        strays = StrayWrites(at: remote, scope: source.scope)
        reader = ScopeReader(remote, source.scope)
    }

    package var leasesCount: Int { leases.live.count }
    private var remote: any RemoteEtcd { reader.remote }
    private var marker: [UInt8] { source.scope.marker }
    private var markerValue: [UInt8] { [UInt8](String(source.cluster ?? 0, radix: 16).utf8) }

    package func begin(at position: UInt64) throws(CopyFailure) {
        let found = try readMarker()
        guard found.cluster != source.cluster else { throw .refused("the source is the cluster itself") }
        try Self.refuseOtherCopies(at: remote, overlapping: source.scope)
        if let held = found.entries.first {
            guard held.value.elementsEqual(markerValue) else {
                throw .refused("\(remote.name) holds an unfinished copy of these keys from another cluster")
            }
        } else if let key = try reader.replies(for: source.scope.spans.map(\.range), limit: 1, at: 0)?
            .flatMap(\.entries).first
        {
            let place = source.scope.isWhole ? "" : " with these prefixes"
            throw .refused("\(remote.name) already has keys\(place), such as \(key.name.quotedEtcdKey)")
        }
        try checkRevision(found.entries.first?.created ?? found.revision, above: position)
        let revision = try claim(after: found.entries.first?.modified ?? 0)
        firstRevision = found.entries.first?.created ?? revision
    }

    package func tend(now: UInt64, isLast: Bool) throws(CopyFailure) {
        if isLast, source.scope.isWhole { heldLeases = try remote.leaseIDs() }
        try leases.tend(now: now, isLast: isLast)
    }

    package func takeLostNames() -> [Key] { leases.takeLostNames() + strays.takeNames() }
    package func findStrayWrites() throws(CopyFailure) -> Bool { try strays.find() }

    package func page(from name: Key, before end: Key?) throws(CopyFailure) -> CopiedPage<EtcdKeyValue> {
        if name == .root { strays.restart(at: try readMarker().revision) }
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
        let (parts, revision) = (transactions(of: changes), try currentFence())
        fence = nil
        let results = try remote.send(
            parts.map { part in
                let deletes = part.filter { $0.entry == nil }.map(\.name.etcdKey)
                return .write(puts: part.compactMap(\.entry), deletes: deletes, fence: marker, revision: revision)
            })
        for (part, result) in zip(parts, results) {
            switch result {
            case .success(let reply):
                guard reply.succeeded else { throw takenOver }
                if part.contains(where: { $0.entry != nil }) { strays.noteOwnPut(at: reply.revision) }
            case .failure(let status) where status.code == .notFound:
                leases.doubt(ids)
                throw .unavailable("a lease has expired in \(remote.name)")
            case .failure(let status) where status.isAboutSize:
                guard part.count > 1 else { throw remote.refusal(status, ofKey: part[0].name) }
                changesPerTransaction = part.count / 2
                return try write(changes)
            case .failure(let status): throw remote.refusal(status)
            }
        }
        fence = revision
        for change in changes { leases.note(change.name, lease: change.entry?.lease ?? 0) }
    }

    package func count() throws(CopyFailure) -> UInt64 { try reader.currentCount() }

    package func finish(at position: UInt64) throws(CopyFailure) {
        try checkRevision(firstRevision, above: position)
        if mayHaveFinished, try readMarker().entries.isEmpty { return }
        let revision = try currentFence()
        let isRepeated = exchange(&mayHaveFinished, with: true)
        let reply = try remote.reply(to: .write(puts: [], deletes: [marker], fence: marker, revision: revision))
        guard !reply.succeeded else { return }
        guard isRepeated, try readMarker().entries.isEmpty else { throw takenOver }
    }

    /// Beside other clients, a lease that has ended at the source is left to expire, since its id may be theirs too.
    package func tidy() throws(CopyFailure) { try remote.revoke(heldLeases.subtracting(leases.live)) }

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

    private func checkRevision(_ own: UInt64, above position: UInt64) throws(CopyFailure) {
        guard needsRisingRevisions, own <= position else { return }
        throw .refused(
            "revisions would fall from \(position) to \(own); restore an empty etcd with 'etcdutl snapshot restore "
                + "--bump-revision \(position + CopyLimits.revisionMargin) --mark-compacted', or use --allow-lower-revisions"
        )
    }

    // MARK: The marker

    /// Deletes the marker, so that no run writes any more. The keys stay, since a program may be using them.
    package static func abandon(_ scope: KeyScope, at remote: any RemoteEtcd) throws(CopyFailure) {
        let found = try remote.reply(to: .read(RemoteCall.Read(EtcdRange(scope.marker), limit: 1)))
        guard let held = found.entries.first else {
            try refuseOtherCopies(at: remote, overlapping: scope)
            throw .refused("\(remote.name) holds no unfinished copy of these keys")
        }
        let reply = try remote.reply(
            to: .write(puts: [], deletes: [scope.marker], fence: scope.marker, revision: held.modified))
        guard reply.succeeded else { throw .refused("a run is still copying these keys; stop it first") }
    }

    /// The next run of such a copy would overwrite this one, even after it has gone into use.
    static func refuseOtherCopies(at remote: any RemoteEtcd, overlapping scope: KeyScope) throws(CopyFailure) {
        let read = RemoteCall.Read(EtcdRange(prefix: KeyScope.markerPrefix), limit: CopyLimits.pageKeys.upperBound)
        let markers = try remote.reply(to: .read(read))
        guard !markers.hasMore else { throw .refused("\(remote.name) holds too many unfinished copies") }
        for held in markers.entries where held.name.etcdKey != scope.marker {
            let prefixes = KeyScope.prefixes(ofMarker: held.name.etcdKey)
            guard scope.overlaps(KeyScope(prefixes: prefixes)) else { continue }
            let flags = prefixes.map { "--prefix '\(String(decoding: $0, as: UTF8.self))'" }.joined(separator: " ")
            let extent = prefixes.isEmpty ? "of all keys" : "with \(flags)"
            throw .refused("\(remote.name) holds an unfinished copy \(extent); finish it, or run it with --abandon")
        }
    }

    private var takenOver: CopyFailure {
        .refused("another run has taken over the copy in \(remote.name), or its marker is gone")
    }

    private func readMarker() throws(CopyFailure) -> RemoteReply {
        try remote.reply(to: .read(RemoteCall.Read(EtcdRange(marker), limit: 1)))
    }

    private func currentFence() throws(CopyFailure) -> UInt64 {
        if let fence { return fence }
        guard let held = try readMarker().entries.first, held.created == firstRevision else { throw takenOver }
        return try claim(after: held.modified)
    }

    private func claim(after revision: UInt64) throws(CopyFailure) -> UInt64 {
        let entry = EtcdKeyValue(key: marker, value: markerValue, created: 0, modified: 0, version: 0, lease: 0)
        let reply = try remote.reply(to: .write(puts: [entry], deletes: [], fence: marker, revision: revision))
        guard reply.succeeded else { throw .unavailable("the marker of the copy in \(remote.name) has just changed") }
        fence = reply.revision
        return reply.revision
    }
}

extension GRPCStatus {
    /// Whether a smaller transaction might be taken.
    var isAboutSize: Bool {
        message.hasSuffix("too many operations in txn request") || message.hasSuffix("request is too large")
            || message.hasPrefix("grpc: received message larger than max")
    }
}
