internal import ConcordAPI
internal import ConcordBytes
internal import ConcordEtcd
package import ConcordHTTP2
package import ConcordModel

/// Keeps other writers, and the copy's own late writes, from the keys of an `EtcdWriteTarget`.
package protocol EtcdGuard: AnyObject {
    func begin(at position: UInt64) throws(CopyFailure)
    /// - Parameter hasExpired: whether a lease has expired in the target, and been granted again.
    func tend(now: UInt64, position: UInt64, hasExpired: (Int64) -> Bool) throws(CopyFailure)
    /// Sends one transaction for each part, and returns their failures.
    func write(_ parts: [[CopiedChange<EtcdKeyValue>]]) throws(CopyFailure) -> [GRPCStatus?]
    func finish(at position: UInt64) throws(CopyFailure)
}

/// Guards some prefixes of a Concord cluster by a move.
package final class ClaimedPrefixes: EtcdGuard {
    private let remote: any RemoteEtcd
    private let source: EtcdSource
    private let claim: MoveClaim

    package init(_ remote: any RemoteEtcd, from source: EtcdSource, _ claim: MoveClaim) {
        self.remote = remote
        self.source = source
        self.claim = claim
    }

    package func begin(at position: UInt64) throws(CopyFailure) {
        let reader = ScopeReader(remote, source.scope, isOfImport: true)
        try claim.begin(from: source, at: position, raisesRevision: true, into: reader) {
            () throws(CopyFailure) in
            try reader.refuseKeys()
        }
    }

    package func tend(now: UInt64, position: UInt64, hasExpired: (Int64) -> Bool) throws(CopyFailure) {
        claim.move.position = position
        try claim.tend(now: now)
    }

    package func write(_ parts: [[CopiedChange<EtcdKeyValue>]]) throws(CopyFailure) -> [GRPCStatus?] {
        claim.note.landmarks = source.landmarks
        return try claim.write { run throws(CopyFailure) in
            let calls = parts.map { RemoteCall(writing: $0, fence: source.scope.marker, revision: 0) }
            return try remote.send(calls, showing: run).map { result throws(CopyFailure) in
                if case .failure(let status) = result { return status }
                guard (try? result.get())?.succeeded == true else {
                    throw .refused("Concord has the marker of another copy")
                }
                return nil
            }
        }
    }

    package func finish(at position: UInt64) throws(CopyFailure) {
        claim.move.position = position
        try claim.report(.finished)
    }
}

extension MoveClaim {
    /// Begins an import from etcd, or takes over one from the same source.
    /// - Parameter refuseKeys: throws unless the target is empty.
    func begin(
        from source: EtcdSource, at position: UInt64, raisesRevision: Bool, into target: ScopeReader,
        refuseKeys: () throws(CopyFailure) -> Void
    ) throws(CopyFailure) {
        guard try target.currentHeader().cluster != source.cluster else {
            throw .refused("the source is the cluster itself")
        }
        let earlier = try findEarlier()
        let isResumed = earlier?.holdsKeys == true
        if let earlier, isResumed {
            note = MoveNote(of: earlier)
            guard try source.isOrigin(of: earlier) else {
                throw .refused(
                    "Concord holds an unfinished import from \(earlier.peers.joined(separator: ",")), whose keys cannot be traced "
                        + "to this etcd, so it has lost data or is another cluster; the copy is left as it is. Finish it from "
                        + "its own source, keep it with 'concord snapshot save', or give it up with --abandon")
            }
        } else {
            try refuseKeys()
        }
        note.source = source.identity
        move.position = position
        try begin(after: earlier, raisesRevision: raisesRevision)
        // A program may have written a key just before the move began.
        guard note.landmarks ?? [] == [] else { return }
        do { try refuseKeys() } catch {
            if case .refused = error { try report(.ended) }
            throw error
        }
    }
}

extension RemoteCall {
    init(writing changes: [CopiedChange<EtcdKeyValue>], and more: [EtcdKeyValue] = [], fence: [UInt8], revision: UInt64)
    {
        let deletes = changes.filter { $0.entry == nil }.map(\.name.etcdKey)
        self = .write(puts: changes.compactMap(\.entry) + more, deletes: deletes, fence: fence, revision: revision)
    }
}
