import ConcordAPI
import ConcordBytes
import ConcordClient
import ConcordCommandLine
import Foundation

/// Encodes the output of `--json`.
enum ToolJSON {
    static func text(of document: some Encodable) -> String {
        String(decoding: JSONDocument.encode(document), as: UTF8.self)
    }

    /// Also escapes the characters that JSON allows but a terminal acts on.
    static func inertText(of document: some Encodable) -> String {
        text(of: document).unicodeScalars.map { scalar in
            let isInert = scalar.isASCII && scalar != "\u{7F}" || Tool.sanitized(String(scalar)) == String(scalar)
            return isInert ? String(scalar) : "\\u" + String(0x10000 + scalar.value, radix: 16).dropFirst()
        }.joined()
    }
}

extension NodeDocument {
    /// - Parameter withValue: whether the value was fetched. If not, the field is omitted.
    init(_ node: ConcordNode, withValue: Bool) {
        let value: Value =
            withValue ? node.value.map { .bytes($0.bytes) } ?? (node.isValueHidden ? .hidden : .none) : .omitted
        self.init(
            path: node.path, value: value, kind: node.kind, revision: node.revision,
            createRevision: node.createRevision, version: node.version, lease: node.lease,
            childRevision: node.childRevision, childrenCount: node.childrenCount,
            ttlMilliseconds: node.ttl.map { UInt64(clamping: $0.wholeMilliseconds) })
    }
}

extension ByteWriter {
    /// Writes what `ToolJSON` would for a node without its value. `JSONEncoder` takes seconds for a large listing.
    mutating func writeListed(_ node: ConcordNode) {
        func write(_ start: StaticString, _ number: UInt64) {
            writeRaw(start)
            writeJSONNumber(number)
        }
        func write(_ start: StaticString, _ text: String?) {
            writeRaw(start)
            if let text { writeJSONStringLossy([UInt8](text.utf8)) } else { writeRaw("null") }
        }
        write(#"{"child_revision":"#, node.childRevision)
        write(#","children_count":"#, node.childrenCount)
        write(#","create_revision":"#, node.createRevision)
        write(#","kind":"#, node.kind)
        write(#","lease":"#, node.lease)
        write(#","path":"#, node.path)
        write(#","revision":"#, node.revision)
        if let ttl = node.ttl { write(#","ttl_ms":"#, UInt64(clamping: ttl.wholeMilliseconds)) }
        write(#","version":"#, node.version)
        writeRaw("}")
    }
}

struct ErrorOutput: Encodable {
    struct Facts: Encodable {
        var code: String
        var status: Int?
        var detail: String
        var path: String?
        var outcomeUnknown: Bool
        var node: NodeDocument?

        init(_ error: ConcordError) {
            code = error.code.rawValue
            status = error.status
            detail = error.detail
            path = error.path
            outcomeUnknown = error.outcomeUnknown
            node = error.node.map { NodeDocument($0, withValue: true) }
        }

        private enum CodingKeys: String, CodingKey {
            case code, status, detail, path, node
            case outcomeUnknown = "outcome_unknown"
        }
    }

    var error: Facts
}

struct WriteOutput: Encodable {
    var revision: UInt64
    var epoch: UInt64
    var created: Bool?
    var deletedCount: UInt64?
    var node: NodeDocument?

    private enum CodingKeys: String, CodingKey {
        case revision, epoch, created, node
        case deletedCount = "deleted_count"
    }
}

struct TransferOutput: Encodable {
    struct Skipped: Encodable, Equatable {
        var name: String
        var reason: String
    }

    var files: Int
    var directories: Int
    var bytes: Int
    var revision: UInt64?
    var milliseconds: Int64
    var skipped: [Skipped]
    /// The files whose nodes already had their contents; absent if there were none.
    var unchanged: Int?
}

struct StatusOutput: Encodable {
    struct Member: Encodable {
        var id: String?
        var name: String?
        var url: String?
        var role: String?
        /// The cluster id that the member reports.
        var cluster: String?
        var leader: Bool
        var ready: Bool
        var term: UInt64?
        var revision: UInt64?
        var epoch: UInt64?
        var lag: UInt64?
        var build: String?
        /// The highest feature level that the member supports, capped by its `--feature-level-max`.
        var featureLevel: Int?
        /// Why the member could not be queried or is not ready.
        var error: String?
        var usage: StateUsage?
        /// The time since the leader last heard from the member.
        var silentMilliseconds: UInt64?
        var anonymousWrites: Bool?
        var isSilent = false

        private enum CodingKeys: String, CodingKey {
            case id, name, url, role, cluster, leader, ready, term, revision, epoch, lag, build, error, usage
            case silentMilliseconds = "silent_ms"
            case anonymousWrites = "anonymous_writes"
            case featureLevel = "feature_level"
        }
    }

    var cluster: String?
    var leader: String?
    /// The cluster's active feature level.
    var featureLevel: Int?
    var members: [Member]

    private enum CodingKeys: String, CodingKey {
        case cluster, leader, members
        case featureLevel = "feature_level"
    }
}
