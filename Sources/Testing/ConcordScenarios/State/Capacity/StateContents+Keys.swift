import ConcordBytes
import ConcordModel

// The keys of all protocols, as the manual names and counts them.
extension StateContents {
    /// Returns a name such as `/a`, `etcd:x`, `consul:k` or `services:/web/1`, or `nil` for a hidden node.
    static func name(of key: Key) -> [UInt8]? {
        let stored = key.bytes
        if stored.first == Key.separator { return stored }
        if stored.first == Key.etcdMark { return Array("etcd:".utf8) + stored.dropFirst() }
        if stored.starts(with: [Key.consulMark, 0x6B]) { return Array("consul:".utf8) + stored.dropFirst(2) }
        return stored.starts(with: "services/".utf8) ? Array("services:".utf8) + stored.dropFirst(8) : nil
    }

    /// A path's prefix ends in a slash, and holds its own node too.
    static func covers(_ prefix: [UInt8], _ name: [UInt8]?) -> Bool {
        guard let name, name.first == prefix.first else { return false }
        return name.starts(with: prefix) || name.first == Key.separator && name + [Key.separator] == prefix
    }

    func records(_ kind: Kind, in prefix: [UInt8]) -> [Record] { self[kind].filter { Self.covers(prefix, $0.name) } }

    var stateBytes: Int { bytes(.node, .lease, .lock, .waiter, .pathGuard, .topic, .message) }

    /// What lies one level below a prefix, the largest first.
    func usage(below prefix: [UInt8]) -> (total: Usage, rows: [UsageRow]) {
        let hasPaths = prefix.first == Key.separator || prefix.starts(with: "services:".utf8)
        var (total, groups) = (Usage(), [Key: UsageRow]())
        for record in records(.node, in: prefix) + records(.event, in: prefix) {
            let (name, size) = (record.name ?? [], UInt64(record.countedBytes))
            let slash = name.dropFirst(prefix.count).firstIndex(of: Key.separator)
            // A node shares its row with those below it, which a flat key does not have.
            let group = Key(Array(name[..<(slash.map { hasPaths ? $0 : $0 + 1 } ?? name.count)]))
            let usage = record.kind == .node ? Usage(keys: 1, bytes: size) : Usage(historyBytes: size)
            var row = groups[group] ?? UsageRow(name: group.text, isPrefix: false, usage: Usage())
            if let slash {
                row.name = String(decoding: name[...slash], as: UTF8.self)
                row.isPrefix = true
            }
            row.usage.add(usage)
            total.add(usage)
            groups[group] = row
        }
        return (total, groups.sorted { ($1.value.usage.weight, $0.key) < ($0.value.usage.weight, $1.key) }.map(\.value))
    }

    /// The numbers of a node's last sequential child in Concord's own API, and of its next one for ZooKeeper.
    func sequences(of node: Record) -> (own: UInt64, zooKeeper: UInt64) {
        let directory = self[.directory].first { $0.key == node.key }
        return (directory?["sequence"] ?? 0, (directory?.createdCount ?? 0) + node.attributes.sequenceBase)
    }

    /// The first ACL other than the open one with which a node at a path was deleted after a revision.
    func finalACL(of key: Key, after revision: UInt64) -> ACL? {
        self[.event].filter { $0.isDeletion && $0.key == key && $0["revision"] > revision }
            .compactMap(\.attributes.acl).first { $0 != .open }
    }

    /// How far each node at a path had counted when it was deleted after a revision, oldest first.
    func finalSequences(of key: Key, after revision: UInt64) -> [UInt64] {
        self[.event].filter { $0.isDeletion && $0.key == key && $0["revision"] > revision }.map {
            $0.createdCount + $0.attributes.sequenceBase
        }
    }
}

extension StateContents.Record {
    /// A node as its protocol's clients see it.
    var version: KeyVersion {
        var contents = KeyContents(value: text("value"))
        if key.bytes.first == Key.etcdMark, lease != nil { contents.value?.removeFirst(8) }
        if key.bytes.first == Key.consulMark, name != nil {
            contents.flags = ByteReader(contents.value ?? []).integer(at: 0)
            contents.value?.removeFirst(24)
        }
        contents.lifetime = attributes.lifetime
        contents.acl = attributes.acl
        var version = KeyVersion(key, contents, createRevision: self["created"], revision: self["modified"])
        version.isLeased = lease != nil
        return version
    }

    /// What a quota has been written beyond its pace.
    func debt(at clock: UInt64) -> UInt64 {
        self["written"] - min(self["written"], (clock - self["at"]) * self["pace"] / 60_000)
    }

    fileprivate var createdCount: UInt64 { (self["childVersion"] + self["children"]) / 2 }

    fileprivate var attributes: (lifetime: NodeLifetime?, sequenceBase: UInt64, acl: ACL?) {
        guard let bytes = text("attributes") else { return (nil, 0, nil) }
        var reader = ByteReader(bytes)
        let lifetime = try? NodeLifetime.decode(&reader)
        _ = try? reader.advance(32)
        let base = (try? reader.readUInt64()) ?? 0
        return (lifetime, base, try? ACL(decoding: &reader))
    }
}
