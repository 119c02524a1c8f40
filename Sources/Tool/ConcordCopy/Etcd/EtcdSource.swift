internal import ConcordBytes
internal import ConcordEtcd
internal import ConcordHTTP2
package import ConcordModel

/// Reads an etcd, or the etcd keys of a Concord cluster.
///
/// It watches all keys, whatever the scope. Each revision of etcd then has an event, which shows how far the watch is:
/// before 3.5.13, a progress notification could overtake events. Concord's revisions have gaps, so it is asked for one.
package final class EtcdSource: CopySource {
    private enum WatchResult {
        case found(SourceChanges<EtcdKeyValue>)
        case gap, ended
    }

    private var reader: ScopeReader
    private(set) var cluster: UInt64?
    private var isConcord: Bool?
    /// The position up to which the open watch has been read.
    private var watched: UInt64?
    /// The newest version of a key that has been read, and then those of the keys that were created first.
    private(set) var landmarks: [Landmark] = []

    package init(_ remote: any RemoteEtcd, scope: KeyScope) {
        reader = ScopeReader(remote, scope)
    }

    var remote: any RemoteEtcd { reader.remote }
    var scope: KeyScope { reader.scope }
    var identity: String { String(cluster ?? 0, radix: 16) }

    package func head() throws(CopyFailure) -> UInt64 {
        let result = try remote.result(of: .read(RemoteCall.Read(EtcdRange([0]), limit: 0)))
        if case .failure(let status) = result, status.code == .permissionDenied {
            throw remote.refusal(status, advice: "the copy must be allowed to read all keys, even with --prefix")
        }
        let reply = try remote.reply(in: result)
        guard reply.cluster == cluster ?? reply.cluster else {
            throw .refused("the endpoints of \(remote.name) lead to another cluster than before")
        }
        cluster = reply.cluster
        return reply.revision
    }

    package func changes(after position: UInt64) throws(CopyFailure) -> SourceChanges<EtcdKeyValue> {
        try changes(after: position) { _ in }
    }

    /// - Parameter observe: gets every event, also those outside the scope.
    func changes(after position: UInt64, observe: (EtcdEvent) -> Void) throws(CopyFailure) -> SourceChanges<
        EtcdKeyValue
    > {
        let head = try head()
        if head == position { return SourceChanges(changes: [], position: head, head: head, hasWriter: false) }
        let gap = SourceChanges<EtcdKeyValue>(changes: nil, position: head, head: head, hasWriter: true)
        // The cluster's id survives the loss of its data, of which the target may now have the only copy.
        guard head > position else {
            throw .refused(
                "the revision of \(remote.name) has fallen from \(position) to \(head), so it has lost data or was "
                    + "restored; the copy is left as it is")
        }
        let isOpen = try !isOfConcord() && watched == position
        watched = nil
        if !isOpen {
            if let witness = landmarks.first, try hasLostLandmarks(head: head) {
                throw .refused(
                    "the history of \(remote.name) no longer has \(witness.name.quotedEtcdKey) as it was read, so it "
                        + "has lost data or is another cluster; the copy is left as it is")
            }
            // Before 3.5.16, a watch that starts at the revision of a compaction misses its deletions, so start before it.
            guard try remote.startWatch(.watch(from: position, asksForProgress: isConcord == true)) else { return gap }
        }
        switch try readWatch(after: position, through: head, observe: observe) {
        case .found(let found):
            watched = found.position
            let deleted = Set((found.changes ?? []).filter { $0.entry == nil }.map(\.name))
            landmarks = landmarks.prefix(1) + landmarks.dropFirst().filter { !deleted.contains($0.name) }
            remember((found.changes ?? []).compactMap(\.entry))
            if !deleted.isEmpty { replenishLandmarks(at: found.position) }
            return found
        case .gap:
            // The gap may hide deletions.
            let states = try states(of: landmarks.map(\.name), at: head) ?? []
            let gone = zip(landmarks, states).dropFirst().filter { $1.entry?.created != $0.created }.map(\.0)
            landmarks = landmarks.prefix(1) + landmarks.dropFirst().filter { !gone.contains($0) }
            replenishLandmarks(at: head)
            return gap
        // An older watch may have gone with its connection.
        case .ended where isOpen: return try changes(after: position, observe: observe)
        case .ended: throw .unavailable("the watch of \(remote.name) has ended")
        }
    }

    package func page(from name: Key, at position: UInt64) throws(CopyFailure) -> CopiedPage<EtcdKeyValue>? {
        let page = try reader.page(from: name, before: nil, at: position)
        remember(page?.entries ?? [])
        return page
    }

    package func states(of names: [Key], at position: UInt64) throws(CopyFailure) -> [CopiedChange<EtcdKeyValue>]? {
        try reader.replies(for: names.map { EtcdRange($0.etcdKey) }, limit: 1, at: position).map { replies in
            zip(names, replies).map { CopiedChange(name: $0, entry: $1.entries.first) }
        }
    }

    package func count(at position: UInt64) throws(CopyFailure) -> UInt64? { try reader.count(at: position) }

    /// Returns the number of keys that are left out.
    package func countOutsideScope() throws(CopyFailure) -> UInt64 {
        let head = try head()
        let all = try ScopeReader(remote, KeyScope(prefixes: [])).count(at: head) ?? 0
        return all - min(all, try count(at: head) ?? all)
    }

    package func hasKeys() throws(CopyFailure) -> Bool { try reader.currentCount() > 0 }

    package func hasKeys(withPrefix prefix: [UInt8]) throws(CopyFailure) -> Bool {
        try ScopeReader(remote, KeyScope(prefixes: [prefix])).currentCount() > 0
    }

    // MARK: Identity

    /// Whether this source has all that a move has taken from its own. If so, it goes on from that move's landmarks.
    package func isOrigin(of move: Move) throws(CopyFailure) -> Bool {
        let (note, head) = (MoveNote(of: move), try head())
        guard note.source == identity, head >= move.position else { return false }
        guard let known = note.landmarks, !known.isEmpty else { return true }
        guard try hasWritten(known, head: head) == true else { return false }
        landmarks = known
        return true
    }

    /// Returns the keys that programs have written after a finished move, or `nil` if none has.
    package func lateWrites(after position: UInt64) throws(CopyFailure) -> [Key]? {
        var (names, next) = (Set<Key>(), position)
        let end = try head()
        while next < end {
            let found = try changes(after: next) { event in
                guard scope.contains(event.current.name), !event.isDeletion || event.previous?.lease ?? 0 == 0 else {
                    return
                }
                names.insert(event.current.name)
            }
            guard found.changes != nil else { return try keys(modifiedAfter: position) }
            next = found.position
        }
        return names.isEmpty ? nil : names.sorted()
    }

    /// Without the history, deletions cannot be told from the ends of leases.
    private func keys(modifiedAfter position: UInt64) throws(CopyFailure) -> [Key]? {
        var (names, cursor) = ([Key](), Key?.some(.root))
        while let name = cursor {
            let page = try reader.currentPage(from: name, before: nil)
            names += page.entries.filter { $0.modified > position }.map(\.name)
            cursor = page.next
        }
        return names.isEmpty ? nil : names
    }

    /// Returns whether these versions of keys come from this source, or `nil` if all have been deleted and compacted.
    /// A cluster's id cannot tell, since it follows from the configuration alone.
    private func hasWritten(_ marks: [Landmark], head: UInt64) throws(CopyFailure) -> Bool? {
        guard let newest = marks.first else { return nil }
        guard newest.modified <= head else { return false }
        if let past = try states(of: [newest.name], at: newest.modified) { return past[0].entry?.landmark == newest }
        var verdict: Bool?
        for (old, state) in zip(marks, try states(of: marks.map(\.name), at: 0) ?? []) {
            guard let new = state.entry, new.created <= old.modified else { continue }
            guard new.created == old.created, new.modified > old.modified || new.landmark == old else { return false }
            verdict = true
        }
        return verdict
    }

    /// After a compaction, a wiped etcd shows only in that all of the oldest keys have gone without an event. A Concord
    /// cluster that starts over has another id.
    private func hasLostLandmarks(head: UInt64) throws(CopyFailure) -> Bool {
        try hasWritten(landmarks, head: head).map { !$0 } ?? (isConcord != true && landmarks.count > 1)
    }

    /// The fewer there are, the more likely it is that programs delete them all within one gap.
    private func replenishLandmarks(at position: UInt64) {
        guard landmarks.count <= CopyLimits.landmarksMax / 2 else { return }
        var first = ScopeReader(remote, scope)
        remember((try? first.page(from: .root, before: nil, at: position))?.entries ?? [])
    }

    private func remember(_ entries: [EtcdKeyValue]) {
        let usable = entries.filter { $0.name.count <= CopyLimits.landmarkBytesMax }
        guard let newest = usable.max(by: { $0.modified < $1.modified }) else { return }
        let first = newest.modified > landmarks.first?.modified ?? 0 ? newest.landmark : landmarks[0]
        let fresh = usable.filter { $0.lease == 0 }.sorted { $0.created < $1.created }.prefix(CopyLimits.landmarksMax)
        let others =
            landmarks.dropFirst().filter { old in !fresh.contains { $0.name == old.name } } + fresh.map(\.landmark)
        landmarks =
            [first]
            + others.sorted { ($0.created, $0.name) < ($1.created, $1.name) }.prefix(CopyLimits.landmarksMax - 1)
    }

    // MARK: Leases

    /// etcd lists leases from the member's own state, which the read brings up to date.
    func leaseIDs() throws(CopyFailure) -> Set<Int64> {
        _ = try head()
        return try remote.leaseIDs()
    }

    /// A lease that has just ended gets the shortest TTL. The deletions of its keys are yet to be read.
    func leases(_ ids: [Int64]) throws(CopyFailure) -> [EtcdImport.Lease] {
        var leases: [EtcdImport.Lease] = []
        for (id, result) in zip(ids, try remote.send(ids.map { .describeLease($0, withKeys: false) })) {
            let seconds = try remote.reply(in: result).leases.first?.seconds ?? 0
            leases.append(EtcdImport.Lease(id: id, seconds: max(seconds, EtcdLimits.leaseSeconds.lowerBound)))
        }
        return leases
    }

    // MARK: The watch

    func isOfConcord() throws(CopyFailure) -> Bool {
        if let isConcord { return isConcord }
        let result = try remote.result(of: .read(RemoteCall.Read(EtcdRange([0]), limit: 0, isOfImport: true)))
        isConcord = (try? result.get()) != nil
        return isConcord == true
    }

    /// Reads whole responses until the head, or until they fill a batch.
    private func readWatch(after start: UInt64, through head: UInt64, observe: (EtcdEvent) -> Void) throws(CopyFailure)
        -> WatchResult
    {
        var found = SourceChanges<EtcdKeyValue>(position: start, head: head, hasWriter: false)
        var latest: [Key: EtcdEvent] = [:]
        var bytes = 0
        while bytes < CopyLimits.bytesPerResponseMax {
            guard let reply = try remote.nextWatchReply() else { return .ended }
            switch reply.watch {
            case .compacted: return .gap
            case .canceled:
                let reason = "\(remote.name) has canceled the watch of all keys: \(reply.text)"
                throw reply.text.hasSuffix("permission denied") ? .refused(reason) : .unavailable(reason)
            case .created: continue
            case .running, .fragment: break
            }
            for event in reply.events where event.current.modified > start {
                found.position = max(found.position, event.current.modified)
                observe(event)
                guard scope.contains(event.current.name) else { continue }
                latest[event.current.name] = event
                bytes += event.current.size
                if !event.isDeletion || event.previous?.lease ?? 0 == 0 { found.noteWriter(of: event.current.name) }
            }
            guard reply.watch == .running else { continue }
            let isProgress = reply.events.isEmpty && isConcord == true
            if isProgress { found.position = max(found.position, reply.revision) }
            guard isProgress || found.position >= head || bytes >= CopyLimits.bytesPerBatchMax else { continue }
            found.changes = latest.sorted { $0.key < $1.key }.map {
                CopiedChange(name: $0.key, entry: $0.value.isDeletion ? nil : $0.value.current)
            }
            return .found(found)
        }
        return .gap
    }
}

extension EtcdKeyValue {
    fileprivate var landmark: Landmark {
        Landmark(
            name, created: created, modified: modified,
            digest: UInt64(truncatingIfNeeded: SipHash128.hash(Array(value))))
    }
}
