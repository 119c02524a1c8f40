internal import ConcordBytes
internal import ConcordEtcd
internal import ConcordHTTP2
package import ConcordModel

/// A Concord cluster without etcd keys, which takes them with their revisions. Until the end it refuses etcd's clients,
/// and its leases neither expire nor can be revoked.
package final class EtcdImportTarget: CopyTarget {
    private let source: EtcdSource
    private var reader: ScopeReader
    private var list = LeaseList()
    private var granted: Set<Int64> = []
    private var mayHaveFinished = false

    package init(_ remote: any RemoteEtcd, from source: EtcdSource) {
        self.source = source
        reader = ScopeReader(remote, source.scope, isOfImport: true)
    }

    package var leasesCount: Int { list.live.count }
    private var remote: any RemoteEtcd { reader.remote }

    package func begin(at position: UInt64) throws(CopyFailure) {
        // The import would shut out the reads of its own source.
        let first = try reader.replies(for: [EtcdRange([0])], limit: 0, at: 0)?.first
        guard first?.cluster != source.cluster else { throw .refused("the source is the cluster itself") }
        var step = EtcdImport()
        step.begins = true
        if case .failure(let status) = try remote.result(of: .importStep(step)) {
            guard status.message.hasSuffix("already has etcd keys or leases") else { throw remote.refusal(status) }
            // The only key may be a marker, which a listing by prefix does not show.
            try EtcdWriteTarget.refuseOtherCopies(at: remote, overlapping: source.scope)
            throw remote.refusal(status, advice: "to move in beside them, name the new keys with --prefix")
        }
        try checkOrigin()
        granted = try remote.leaseIDs()
    }

    package func tend(now: UInt64, isLast: Bool) throws(CopyFailure) {
        try list.update(from: source, now: now, isLast: isLast, isMissing: { !granted.contains($0) }, grant: grant)
    }

    package func takeLostNames() -> [Key] { [] }
    package func findStrayWrites() -> Bool { true }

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
        guard case .failure(let status) = try remote.result(of: .importStep(step)) else { return }
        guard status.isAboutSize, let first = changes.first else { throw remote.refusal(status) }
        guard changes.count > 1 else { throw remote.refusal(status, ofKey: first.name) }
        for half in changes.parts(of: (changes.count + 1) / 2) { try write(half) }
    }

    package func count() throws(CopyFailure) -> UInt64 { try reader.currentCount() }

    /// Every lease starts with its whole TTL.
    package func finish(at position: UInt64) throws(CopyFailure) {
        var step = EtcdImport()
        step.finalRevision = position
        let isRepeated = exchange(&mayHaveFinished, with: true)
        guard case .failure(let status) = try remote.result(of: .importStep(step)) else { return }
        guard isRepeated, status.message.hasSuffix("no import is under way") else { throw remote.refusal(status) }
    }

    package func tidy() throws(CopyFailure) { try remote.revoke(granted.subtracting(list.live)) }

    /// Deletes the keys and leases of an unfinished import, and opens the cluster. Outside an import, each step is refused.
    package static func abandon(at remote: any RemoteEtcd) throws(CopyFailure) {
        var reader = ScopeReader(remote, KeyScope(prefixes: []), isOfImport: true)
        var cursor: Key? = Key.root
        while let name = cursor {
            let page = try reader.currentPage(from: name, before: nil)
            for part in page.entries.parts(of: CopyLimits.changesPerTransaction) {
                var step = EtcdImport()
                step.deletedKeys = part.map(\.name.etcdKey)
                try remote.reply(to: .importStep(step))
            }
            cursor = page.next
        }
        let leases = try remote.leaseIDs()
        let current = try remote.reply(to: .read(RemoteCall.Read(EtcdRange([0]), limit: 0, isOfImport: true)))
        var step = EtcdImport()
        step.finalRevision = max(1, current.revision)
        try remote.reply(to: .importStep(step))
        try remote.revoke(leases)
    }

    /// An import has no marker, but its keys have their source's revisions.
    private func checkOrigin() throws(CopyFailure) {
        var cursor: Key? = Key.root
        var example: Key?
        while let name = cursor {
            let page = try reader.currentPage(from: name, before: nil)
            example = example ?? page.entries.first?.name
            let verdict = try source.hasWritten(page.entries, head: source.head())
            if verdict == true { return }
            cursor = verdict == nil ? page.next : nil
        }
        guard let example else { return }
        throw .refused(
            "\(remote.name) holds an unfinished import whose keys, such as \(example.quotedEtcdKey), cannot be traced "
                + "to this etcd; finish it from its own source, or delete it with --abandon")
    }

    private func grant(_ ids: [Int64]) throws(CopyFailure) {
        for part in ids.filter({ $0 != 0 && !granted.contains($0) }).parts(of: CopyLimits.leasesPerStepMax) {
            var step = EtcdImport()
            step.leases = try source.leases(part)
            try remote.reply(to: .importStep(step))
            granted.formUnion(part)
        }
    }
}
