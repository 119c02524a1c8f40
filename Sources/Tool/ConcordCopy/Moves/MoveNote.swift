internal import ConcordAPI
internal import ConcordBytes
package import ConcordModel

/// What the runs of a move tell each other through the cluster.
package struct MoveNote: Codable, Equatable, Sendable {
    /// etcd's cluster id, the path in ZooKeeper, or the id of the marker in Consul.
    package var source: String?
    package var landmarks: [Landmark]?
    /// The users and roles that the move has made, and so may change.
    package var users: [String]?
    package var roles: [String]?
    /// Consul's tokens up to this index have come along, and its catalog up to the other.
    package var tokensIndex: UInt64?
    package var catalogIndex: UInt64?
    /// What the roles for those tokens were made with: the services that they name, and `--allow-lookups`.
    package var services: [String]?
    package var allowsLookups: Bool?
    /// Whether the target may hold nodes from before the move.
    package var hasOverwritten: Bool?
    /// Whether a run has seen an import through to its end, after the handover.
    package var isSealed: Bool?
    /// Whether it has left its source in use.
    package var isRehearsal: Bool?
    /// The external nodes of Consul that have not come along whole, and that the way back must leave alone.
    package var skippedNodes: [String]?

    init() {}

    package init(of move: Move?) {
        self = move.flatMap { JSONDocument.decodeReply(MoveNote.self, from: Array($0.note.utf8)) } ?? MoveNote()
    }

    var text: String { String(decoding: JSONDocument.encode(self), as: UTF8.self) }
}

/// A version of a key by which a source is recognized. Neither etcd's id nor its addresses change when it loses its data.
package struct Landmark: Codable, Equatable, Sendable {
    private let key: String
    let created: UInt64
    /// For a znode, this is its time of creation.
    let modified: UInt64
    let digest: UInt64

    init(_ name: Key, created: UInt64, modified: UInt64, digest: UInt64 = 0) {
        key = String(decoding: Base64.encode(name.bytes), as: UTF8.self)
        self.created = created
        self.modified = modified
        self.digest = digest
    }

    var name: Key { Key(Base64.decode(Array(key.utf8)) ?? []) }
}
