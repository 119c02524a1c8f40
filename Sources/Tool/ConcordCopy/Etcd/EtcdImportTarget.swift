internal import ConcordBytes
internal import ConcordEtcd
internal import ConcordHTTP2
package import ConcordModel

/// A Concord cluster without etcd keys, which takes them with their revisions. Until the end it refuses etcd's clients,
/// and its leases neither expire nor can be revoked.
package final class EtcdImportTarget: CopyTarget {
    private let source: EtcdSource
    private let claim: MoveClaim
    private var reader: ScopeReader
    private var list = LeaseList()
    private var granted: Set<Int64> = []
    private var finalRun: UInt64?

    package init(_ remote: any RemoteEtcd, from source: EtcdSource, _ claim: MoveClaim) {
        self.claim = claim
        self.source = source
        reader = ScopeReader(remote, source.scope, isOfImport: true)
    }

    package var leasesCount: Int { list.live.count }
    private var remote: any RemoteEtcd { reader.remote }

    package func begin(at position: UInt64) throws(CopyFailure) {
        try claim.begin(from: source, at: position, raisesRevision: false, into: reader) { () throws(CopyFailure) in
            // A run that has stopped before its first key may have left leases.
            guard try reader.currentCount() > 0 else { return }
            throw .refused("\(remote.name) already has etcd keys or leases; \(Self.advice)")
        }
        var step = EtcdImport()
        step.begins = true
        if let status = try send(step) {
            try claim.report(.ended)
            throw remote.refusal(status, advice: Self.advice)
        }
        granted = try remote.leaseIDs()
    }

    private static let advice =
        "delete them with 'etcdctl del' and 'etcdctl lease revoke', move in beside them with --prefix, or give an unfinished import up with --abandon"

    package func tend(now: UInt64, position: UInt64, isLast: Bool) throws(CopyFailure) {
        claim.move.position = position
        try claim.tend(now: now)
        try list.update(from: source, now: now, isLast: isLast, isMissing: { !granted.contains($0) }, grant: grant)
    }

    package func takeLostNames() -> [Key] { [] }

    package func page(from name: Key, before end: Key?) throws(CopyFailure) -> CopiedPage<EtcdKeyValue> {
        try reader.currentPage(from: name, before: end)
    }

    package func isCopy(_ held: EtcdKeyValue, of wanted: EtcdKeyValue) -> Bool {
        (held.created, held.modified, held.version) == (wanted.created, wanted.modified, wanted.version)
            && held.lease == wanted.lease && held.content == wanted.content
    }

    package func write(_ changes: [CopiedChange<EtcdKeyValue>]) throws(CopyFailure) {
        var step = EtcdImport()
        step.keys = changes.compactMap(\.entry)
        if let misfit = step.keys.first(where: { !$0.isImportable }) {
            throw .refused(
                "the key \(misfit.name.quotedEtcdKey) does not fit: keys have at most \(EtcdLimits.keyBytesMax) bytes, "
                    + "and values \(EtcdLimits.valueBytesMax)")
        }
        // A key that is too long cannot have arrived.
        step.deletedKeys = changes.filter { $0.entry == nil }.map(\.name.etcdKey).filter {
            $0.count <= EtcdLimits.keyBytesMax
        }
        try grant(Set(step.keys.map(\.lease)).sorted())
        claim.note.landmarks = source.landmarks
        guard let status = try send(step) else { return }
        guard status.isAboutSize, let first = changes.first else { throw remote.refusal(status) }
        guard changes.count > 1 else { throw remote.refusal(status, ofKey: first.name) }
        for half in changes.parts(of: (changes.count + 1) / 2) { try write(half) }
    }

    package func count() throws(CopyFailure) -> UInt64 { try reader.currentCount() }

    /// Every lease starts with its whole TTL.
    package func finish(at position: UInt64) throws(CopyFailure) {
        var step = EtcdImport()
        step.finalRevision = position
        // A report would take back the end of the move, which this step brings, so a repetition makes none.
        let run = if let finalRun { finalRun } else { try claim.write { $0 } }
        let isRepeated = exchange(&finalRun, with: run) != nil
        if case .failure(let status) = try remote.send([.importStep(step)], showing: run)[0] {
            guard isRepeated, try claim.findEarlier().map({ $0.run == run && !$0.holdsKeys }) == true else {
                throw remote.refusal(status)
            }
        }
        claim.move.stage = .finished
        claim.move.position = position
    }

    package func tidy(at position: UInt64) throws(CopyFailure) { try remote.revoke(granted.subtracting(list.live)) }

    private func send(_ step: EtcdImport) throws(CopyFailure) -> GRPCStatus? {
        try claim.write { run throws(CopyFailure) in
            if case .failure(let status) = try remote.send([.importStep(step)], showing: run)[0] { status } else { nil }
        }
    }

    /// Deletes the keys and leases of an unfinished import, and opens the cluster. Outside an import, each step is refused.
    package static func abandon(at remote: any RemoteEtcd, _ claim: MoveClaim) throws(CopyFailure) {
        func send(_ step: EtcdImport) throws(CopyFailure) {
            _ = try remote.reply(in: remote.send([.importStep(step)], showing: claim.move.run)[0])
        }
        if let earlier = try claim.findEarlier(), earlier.holdsKeys {
            claim.note = MoveNote(of: earlier)
            try claim.begin(after: earlier)
            // Its run may have stopped before the first step.
            var step = EtcdImport()
            step.begins = true
            _ = try remote.send([.importStep(step)], showing: claim.move.run)
        }
        var reader = ScopeReader(remote, KeyScope(prefixes: []), isOfImport: true)
        var cursor: Key? = Key.root
        while let name = cursor {
            let page = try reader.currentPage(from: name, before: nil)
            for part in page.entries.parts(of: CopyLimits.changesPerTransaction) {
                var step = EtcdImport()
                step.deletedKeys = part.map(\.name.etcdKey)
                try send(step)
            }
            cursor = page.next
        }
        let leases = try remote.leaseIDs()
        let current = try remote.reply(to: .read(RemoteCall.Read(EtcdRange([0]), limit: 0, isOfImport: true)))
        var step = EtcdImport()
        step.finalRevision = max(1, current.revision)
        try send(step)
        if claim.hasBegun { try claim.report(.ended) }
        try remote.revoke(leases)
    }

    private func grant(_ ids: [Int64]) throws(CopyFailure) {
        for part in ids.filter({ $0 != 0 && !granted.contains($0) }).parts(of: CopyLimits.leasesPerStepMax) {
            var step = EtcdImport()
            step.leases = try source.leases(part)
            if let status = try send(step) { throw remote.refusal(status) }
            granted.formUnion(part)
        }
    }
}
