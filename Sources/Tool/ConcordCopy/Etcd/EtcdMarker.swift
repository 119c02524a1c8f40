internal import ConcordBytes
internal import ConcordEtcd
package import ConcordHTTP2
package import ConcordModel

/// Guards the keys of an export to etcd, which cannot be made to refuse other writers.
///
/// A marker key shows a later run that the keys of the scope are the copy's. Every write depends on the marker's revision,
/// and each run and each failure renews that, so a write that arrives late has no effect. Every write also puts a second
/// key, the tally, so any revision without it is somebody else's.
package final class EtcdMarker: EtcdGuard {
    /// No other client has written a key of the scope up to this revision, at which the tally had this version.
    private struct Check {
        var revision: UInt64
        var version: UInt64
    }

    private let remote: any RemoteEtcd
    private let source: EtcdSource
    private let needsRisingRevisions: Bool
    private let overwrites: Bool
    private let history: EtcdSource
    private var checked = Check(revision: 0, version: 0)
    /// The marker's last revision, or `nil` if it must be renewed.
    private var fence: UInt64?
    private var mayHaveFinished = false
    /// The revision at which the first run began. Every copied key has a higher one.
    private var firstRevision: UInt64 = 0

    /// - Parameter overwrites: whether to undo what others have written before this run.
    package init(_ remote: any RemoteEtcd, from source: EtcdSource, needsRisingRevisions: Bool, overwrites: Bool) {
        self.remote = remote
        self.source = source
        self.needsRisingRevisions = needsRisingRevisions
        self.overwrites = overwrites
        history = EtcdSource(remote, scope: source.scope)
    }

    private var scope: KeyScope { source.scope }

    package func begin(at position: UInt64) throws(CopyFailure) {
        let (found, tally) = (try read(scope.marker), try read(scope.tally))
        guard found.cluster != source.cluster else { throw .refused("the source is the cluster itself") }
        try Self.refuseOtherCopies(at: remote, overlapping: scope)
        checked = Check(revision: tally.revision, version: tally.entries.first?.version ?? 0)
        if let held = found.entries.first {
            guard held.value.elementsEqual(source.identity.utf8) else {
                throw .refused("\(remote.name) holds an unfinished copy of these keys from another cluster")
            }
            let numbers = tally.entries.first?.value.split(separator: 0x20).compactMap {
                UInt64(String(decoding: $0, as: UTF8.self))
            }
            if !overwrites { checked = Check(revision: numbers?.first ?? held.created, version: numbers?.last ?? 0) }
        } else {
            try ScopeReader(remote, scope).refuseKeys()
        }
        try checkRevision(found.entries.first?.created ?? found.revision, above: position)
        let revision = try claim(after: found.entries.first?.modified ?? 0)
        firstRevision = found.entries.first?.created ?? revision
    }

    package func tend(now: UInt64, position: UInt64, hasExpired: (Int64) -> Bool) throws(CopyFailure) {
        let reply = try read(scope.tally)
        guard let tally = reply.entries.first, reply.revision >= checked.revision else { throw takenOver }
        let present = Check(revision: reply.revision, version: tally.version)
        if present.revision - checked.revision != present.version &- checked.version {
            let strays = try strayWrites(through: present.revision, hasExpired: hasExpired)
            guard strays.isEmpty else { throw .strayWrites(to: remote.name, strays.map(\.quotedEtcdKey)) }
        }
        checked = present
    }

    package func write(_ parts: [[CopiedChange<EtcdKeyValue>]]) throws(CopyFailure) -> [GRPCStatus?] {
        let revision = try currentFence()
        fence = nil
        let results = try remote.send(
            parts.map { RemoteCall(writing: $0, and: [tally], fence: scope.marker, revision: revision) })
        fence = revision
        return try results.map { result throws(CopyFailure) in
            if case .failure(let status) = result { return status }
            guard (try? result.get())?.succeeded == true else { throw takenOver }
            return nil
        }
    }

    package func finish(at position: UInt64) throws(CopyFailure) {
        try checkRevision(firstRevision, above: position)
        if exchange(&mayHaveFinished, with: true), try read(scope.marker).entries.isEmpty { return }
        let revision = try currentFence()
        let call = RemoteCall.write(
            puts: [], deletes: [scope.marker, scope.tally], fence: scope.marker, revision: revision)
        if try !remote.reply(to: call).succeeded, try !read(scope.marker).entries.isEmpty { throw takenOver }
    }

    // MARK: Other clients' writes

    private func strayWrites(through end: UInt64, hasExpired: (Int64) -> Bool) throws(CopyFailure) -> [Key] {
        var (events, own) = ([(name: Key, revision: UInt64, lease: Int64)](), Set<UInt64>())
        var position = checked.revision
        while position < end {
            let found: SourceChanges<EtcdKeyValue>?
            do throws(CopyFailure) {
                found = try history.changes(after: position) { event in
                    let (name, revision) = (event.current.name, event.current.modified)
                    if name.etcdKey == scope.tally { own.insert(revision) }
                    guard scope.contains(name) else { return }
                    events.append((name, revision, event.isDeletion ? event.previous?.lease ?? 0 : 0))
                }
            } catch {
                guard case .refused = error else { throw error }
                found = nil
            }
            guard let found, found.changes != nil else {
                guard !overwrites else { break }
                throw .refused(
                    "\(remote.name) has changed, and does not tell how, so the export may undo a program's writes. It needs "
                        + "gRPC, the right to read all keys, and a history that is not compacted; --overwrite does without"
                )
            }
            position = found.position
            events.removeAll { own.contains($0.revision) }
        }
        let ids = Set(events.map(\.lease)).filter { $0 != 0 && !hasExpired($0) }.sorted()
        var living: Set<Int64> = [0]
        for (id, result) in zip(ids, try remote.send(ids.map { .describeLease($0, withKeys: false) })) {
            let reply = try remote.reply(in: result)
            if reply.leases.first?.seconds ?? 0 > 0, reply.secondsLeft > 0 { living.insert(id) }
        }
        return Set(events.filter { living.contains($0.lease) }.map(\.name)).sorted()
    }

    // MARK: The marker

    /// Whether there are keys, and no unfinished copy of them.
    package static func hasHandedOver(_ scope: KeyScope, at remote: any RemoteEtcd) throws(CopyFailure) -> Bool {
        guard try remote.reply(to: .read(RemoteCall.Read(EtcdRange(scope.marker), limit: 1))).entries.isEmpty else {
            return false
        }
        return try EtcdSource(remote, scope: scope).hasKeys()
    }

    /// Deletes the marker, so that no run writes any more. The keys stay, since a program may be using them.
    package static func abandon(_ scope: KeyScope, at remote: any RemoteEtcd) throws(CopyFailure) {
        let found = try remote.reply(to: .read(RemoteCall.Read(EtcdRange(scope.marker), limit: 1)))
        guard let held = found.entries.first else {
            try refuseOtherCopies(at: remote, overlapping: scope)
            throw .refused("\(remote.name) holds no unfinished copy of these keys")
        }
        let reply = try remote.reply(
            to: .write(puts: [], deletes: [scope.marker, scope.tally], fence: scope.marker, revision: held.modified))
        guard reply.succeeded else { throw .refused("a run is still copying these keys; stop it first") }
    }

    /// The next run of such a copy would overwrite this one, even after it has gone into use.
    private static func refuseOtherCopies(at remote: any RemoteEtcd, overlapping scope: KeyScope) throws(CopyFailure) {
        let read = RemoteCall.Read(EtcdRange(prefix: KeyScope.markerPrefix), limit: CopyLimits.pageKeys.upperBound)
        let markers = try remote.reply(to: .read(read))
        guard !markers.hasMore else { throw .refused("\(remote.name) holds too many unfinished copies") }
        for held in markers.entries where held.name.etcdKey != scope.marker {
            guard let prefixes = KeyScope.prefixes(ofMarker: held.name.etcdKey),
                scope.overlaps(KeyScope(prefixes: prefixes))
            else { continue }
            let flags = prefixes.map { "--prefix '\(String(decoding: $0, as: UTF8.self))'" }.joined(separator: " ")
            let extent = prefixes.isEmpty ? "of all keys" : "with \(flags)"
            throw .refused("\(remote.name) holds an unfinished copy \(extent); finish it, or run it with --abandon")
        }
    }

    private func checkRevision(_ own: UInt64, above position: UInt64) throws(CopyFailure) {
        guard needsRisingRevisions, own <= position else { return }
        throw .refused(
            "revisions would fall from \(position) to \(own); restore an empty etcd with 'etcdutl snapshot restore "
                + "--bump-revision \(position + CopyLimits.revisionMargin) --mark-compacted', or use --allow-lower-revisions"
        )
    }

    private var takenOver: CopyFailure {
        .refused("another run has taken over the copy in \(remote.name), or its marker is gone")
    }

    /// Its value lets a later run go on from the last check.
    private var tally: EtcdKeyValue { entry(scope.tally, "\(checked.revision) \(checked.version)") }

    private func entry(_ key: [UInt8], _ value: String) -> EtcdKeyValue {
        EtcdKeyValue(key: key, value: Array(value.utf8), created: 0, modified: 0, version: 0, lease: 0)
    }

    private func read(_ key: [UInt8]) throws(CopyFailure) -> RemoteReply {
        try remote.reply(to: .read(RemoteCall.Read(EtcdRange(key), limit: 1)))
    }

    private func currentFence() throws(CopyFailure) -> UInt64 {
        if let fence { return fence }
        guard let held = try read(scope.marker).entries.first, held.created == firstRevision else { throw takenOver }
        return try claim(after: held.modified)
    }

    private func claim(after revision: UInt64) throws(CopyFailure) -> UInt64 {
        let puts = [entry(scope.marker, source.identity), tally]
        let reply = try remote.reply(to: .write(puts: puts, deletes: [], fence: scope.marker, revision: revision))
        guard reply.succeeded else { throw .unavailable("the marker of the copy in \(remote.name) has just changed") }
        fence = reply.revision
        return reply.revision
    }
}
