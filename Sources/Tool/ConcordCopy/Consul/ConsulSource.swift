internal import ConcordAPI
internal import ConcordBytes
internal import ConcordConsul
package import ConcordModel

/// The value of the marker key in Consul.
struct ConsulMarker: Codable {
    /// A datacenter has no id, and keeps its addresses when it loses its data.
    let id: String
    /// These two are set by an export.
    var run: UInt64?
    var own: OwnWrites?

    /// - Returns: the index 0 if there is no such key.
    static func read(at remote: any RemoteConsul) throws(CopyFailure) -> (marker: ConsulMarker?, index: UInt64) {
        guard let entry = try remote.json(for: .get("kv/\(ConsulKeys.markerName)")).elements.first else {
            return (nil, 0)
        }
        let value = Base64.decode(entry["Value"].string ?? []) ?? []
        return (JSONDocument.decodeReply(ConsulMarker.self, from: value), entry["ModifyIndex"].asIndex)
    }

    func step(replacing index: UInt64) -> GoJSON {
        let value = Base64.encode(JSONDocument.encode(self))
        return [
            "KV": ["Verb": "cas", "Key": GoJSON(ConsulKeys.markerName), "Value": GoJSON(value), "Index": GoJSON(index)]
        ]
    }
}

/// Reads the keys of Consul, or those of a Concord cluster, through a replica in memory.
package final class ConsulSource: CopySource {
    let keys: ConsulKeys
    /// The id in Consul's marker, once the copy relies on it.
    private var identity: String?
    /// Counts the keys that have been seen to get a new holder.
    private(set) var lockChanges = 0
    /// The keys whose locks have ended, even if no reading has shown the holder. The fence takes them away.
    var freed: Set<Key> = []

    package init(_ remote: any RemoteConsul) { keys = ConsulKeys(remote, keepsValues: true) }

    var remote: any RemoteConsul { keys.remote }

    package func head() throws(CopyFailure) -> UInt64 {
        try keys.refresh()
        return keys.index ?? 0
    }

    package func changes(after position: UInt64) throws(CopyFailure) -> SourceChanges<ConsulKey> {
        let changes = try keys.refresh { head throws(CopyFailure) in
            let id = identity == nil ? nil : try ConsulMarker.read(at: remote).marker?.id
            guard id != identity || remote.isConcord && head < position else { return }
            throw .refused(
                "\(remote.name) has lost data, or is another cluster than before; the copy is left as it is"
                    + (identity == nil ? "" : " (its key \(ConsulKeys.markerName) is gone or has changed)"))
        }
        // Consul's index falls when it forgets its latest deletions.
        let head = max(position, keys.index ?? 0)
        var found = SourceChanges(
            changes: changes.map { CopiedChange(name: $0.name, entry: $0.new) }, position: head, head: head,
            hasWriter: false)
        for (name, old, new) in changes {
            if let session = new?.session, session != old?.session { lockChanges += 1 }
            if new?.session == nil, old?.session != nil || new?.lockIndex ?? 0 > old?.lockIndex ?? 0 {
                freed.insert(name)
            }
            // The end of a session releases or deletes its keys.
            if let old, old.session != nil, new?.session == nil, new?.hasContents(of: old) ?? true { continue }
            found.noteWriter(of: name)
        }
        // A key that has come and gone between two readings shows only in the index.
        if changes.isEmpty, head > position, !remote.isConcord, try ConsulMarker.read(at: remote).index != head {
            found.hasWriter = true
        }
        return found
    }

    package func page(from name: Key, at position: UInt64) -> CopiedPage<ConsulKey>? {
        keys.page(from: name, before: nil)
    }

    package func states(of names: [Key], at position: UInt64) -> [CopiedChange<ConsulKey>]? {
        names.map { CopiedChange(name: $0, entry: keys.entries[$0]) }
    }

    package func count(at position: UInt64) -> UInt64? { UInt64(keys.entries.count) }

    /// Whether this is the datacenter that a move has taken its keys from.
    package func isOrigin(of move: Move) throws(CopyFailure) -> Bool {
        try ConsulMarker.read(at: remote).marker.map { $0.id == MoveNote(of: move).source } ?? false
    }

    /// Returns the keys that have been written after a finished move, or `nil` if none has. Deletions have no name.
    package func lateWrites(after position: UInt64) throws(CopyFailure) -> [Key]? {
        try head() > position ? keys.entries.values.filter { $0.index > position }.map(\.name).sorted() : nil
    }

    /// Returns the id of the datacenter, after giving it one if it has none.
    func identify(random: UInt64) throws(CopyFailure) -> String {
        let found = try ConsulMarker.read(at: remote)
        let marker = found.marker ?? ConsulMarker(id: String(random, radix: 16))
        if found.marker == nil {
            let response = try remote.response(to: .put("txn", .array([marker.step(replacing: found.index)])))
            guard response.isSuccess else {
                throw response.status == 409
                    ? .unavailable("the marker in Consul has just changed") : remote.failure(response)
            }
        }
        identity = marker.id
        return marker.id
    }
}
