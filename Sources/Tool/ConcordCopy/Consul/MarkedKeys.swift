internal import ConcordAPI
internal import ConcordBytes
internal import ConcordConsul
internal import ConcordModel

/// Guards the keys of an export to Consul, which cannot be made to refuse other writers.
///
/// Every transaction writes the marker, on the condition that nobody else has. So Consul's index is the marker's unless
/// another client has written. Each key is replaced only in the version that was read, so no such write is ever undone.
final class MarkedKeys: ConsulGuard {
    private let keys: ConsulKeys
    private let claim: MoveClaim
    private let overwrites: Bool
    private var marker: ConsulMarker
    private var own = OwnWrites(through: 0)
    /// `nil` after a failure.
    private var markerIndex: UInt64?
    /// The changes of the transaction that has failed.
    private var doubts: [Key: ConsulKey?] = [:]

    init(_ keys: ConsulKeys, _ claim: MoveClaim, overwrites: Bool, random: UInt64) {
        self.keys = keys
        self.claim = claim
        self.overwrites = overwrites
        marker = ConsulMarker(id: String(random, radix: 16), run: random)
    }

    private var remote: any RemoteConsul { keys.remote }

    func begin(at position: UInt64) throws(CopyFailure) {
        let (earlier, arrival) = (try claim.findEarlier(), try claim.findArrival())
        let found = try ConsulMarker.read(at: remote)
        try keys.refresh()
        let isResumed = found.marker?.own != nil && found.marker?.id == MoveNote(of: earlier).source
        // The datacenter that the keys came from still has them as they were then.
        let origin = arrival.flatMap { found.marker?.id == MoveNote(of: $0).source ? $0 : nil }
        if !overwrites, !isResumed, found.marker?.own != nil, found.index > origin?.position ?? 0 {
            throw .refused(
                "\(remote.name) holds the copy of an export that was ended, or is of another or a restored cluster, and may have keys "
                    + "that Concord lacks; save those, and use --overwrite")
        }
        if overwrites || keys.entries.isEmpty && !isResumed {
            own = OwnWrites(through: keys.index ?? 0)
        } else if isResumed, let known = found.marker?.own {
            own = known
            own.add(found.index)
        } else {
            own = OwnWrites(through: origin?.position ?? 0)
        }
        try refuse(keys.entries.values.filter { own.isForeign($0.index) }.map(\.name).sorted())
        marker = ConsulMarker(id: found.marker?.id ?? marker.id, run: marker.run)
        claim.note = MoveNote(of: origin ?? (isResumed ? earlier : nil))
        claim.note.source = marker.id
        try claim.begin(after: earlier)
        markerIndex = found.index
        try transact([])
    }

    func tend(isLast: Bool) throws(CopyFailure) {
        let isInDoubt = markerIndex == nil || isLast && !own.gaps.isEmpty || own.gaps.count >= CopyLimits.gapsMax
        if try keys.head() > own.last || isInDoubt { try refresh() }
    }

    func refresh() throws(CopyFailure) {
        if markerIndex == nil {
            let index = try indexOfOwnMarker()
            own.add(index)
            markerIndex = index
            // The failed transaction cannot run after this one.
            try transact([])
        }
        let strays = try keys.refresh().filter { name, _, new in
            guard let new else { return doubts[name].map { $0 != nil } ?? true }
            return own.isForeign(new.index) && doubts[name]??.hasContents(of: new) != true
        }
        if keys.index ?? 0 > own.last { try indexOfOwnMarker() }
        try refuse(strays.map(\.name))
        own.forgetGaps()
        doubts = [:]
    }

    func write(_ parts: [[CopiedChange<ConsulKey>]]) throws(CopyFailure) {
        // A cluster that has been restored must not take anything from the copy.
        try claim.write { _ in }
        for part in parts {
            try tend(isLast: false)
            // Consul does not tell the true index of a key that a step has left as it was.
            let changes = part.filter { change in
                change.entry.map { keys.entries[change.name]?.hasContents(of: $0) != true }
                    ?? (keys.entries[change.name] != nil)
            }
            guard !changes.isEmpty else { continue }
            for change in changes { doubts[change.name] = change.entry }
            let indexes = try part[0].isLarge ? put(part[0]) : transact(changes)
            for change in changes {
                var entry = change.entry
                entry?.index = indexes[change.name] ?? 0
                keys.set(change.name, to: entry)
            }
            doubts = [:]
        }
    }

    @discardableResult private func indexOfOwnMarker() throws(CopyFailure) -> UInt64 {
        let found = try ConsulMarker.read(at: remote)
        guard found.marker?.run == marker.run else {
            throw .refused("another run has taken over the copy in \(remote.name)")
        }
        return found.index
    }

    private func refuse(_ strays: [Key]) throws(CopyFailure) {
        guard strays.isEmpty else { throw .strayWrites(to: remote.name, strays.map(\.quotedConsulKey)) }
        guard keys.index ?? 0 > own.last else { return }
        throw .strayWrites(to: remote.name, ["the deletion of a key"])
    }

    /// - Returns: the new index of each key.
    @discardableResult private func transact(_ changes: [CopiedChange<ConsulKey>]) throws(CopyFailure) -> [Key: UInt64]
    {
        marker.own = own
        let steps =
            [marker.step(replacing: markerIndex ?? 0)]
            + changes.map { $0.step(replacing: keys.entries[$0.name]?.index ?? 0) }
        markerIndex = nil
        let response = try remote.response(to: .put("txn", .array(steps)))
        guard response.status != 409 else { throw .unavailable("a key has just changed in \(remote.name)") }
        let entries = try keys.entries(in: response)
        guard let index = entries.first?.index else {
            throw .refused("\(remote.name) answers a transaction without results")
        }
        markerIndex = index
        own.add(index)
        return Dictionary(entries.map { ($0.name, $0.index) }) { $1 }
    }

    private func put(_ change: CopiedChange<ConsulKey>) throws(CopyFailure) -> [Key: UInt64] {
        guard let entry = change.entry else { return try transact([change]) }
        let request = entry.put(with: "&cas=\(keys.entries[change.name]?.index ?? 0)")
        let known = exchange(&markerIndex, with: nil)
        guard try remote.json(for: request).isTrue,
            let written = try remote.json(for: .get("kv/\(Key.inURL(change.name.consulKey))")).elements.first.map(
                ConsulKey.init),
            written.hasContents(of: entry)
        else { throw .unavailable("a key has just changed in \(remote.name)") }
        markerIndex = known
        own.add(written.index)
        try transact([])
        return [change.name: written.index]
    }
}
