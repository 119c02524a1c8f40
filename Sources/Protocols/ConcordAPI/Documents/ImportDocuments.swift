import ConcordBytes
package import ConcordModel

#if os(Linux)
    import FoundationEssentials
#else
    import Foundation
#endif

/// A validated body of `POST /v1/import`.
package struct ParsedImport: Sendable {
    /// A node takes at most 64 bytes more in the log than in JSON, so a command stays near half of
    /// `ModelLimits.commandBytesMax`.
    package static let bytesMax = ParsedTransaction.bytesMax
    package static let nodesMax = ModelLimits.stepsPerCommandMax

    package private(set) var nodes: [ImportedNode] = []
    package private(set) var overwrites = false
    /// If this is set, there are no nodes.
    package private(set) var minimumRevision: UInt64?

    private enum Member: String, CaseIterable {
        case nodes, overwrite
        case minimumRevision = "min_revision"
    }

    package init(_ body: [UInt8]) throws(Problem) {
        let excess = Problem(
            .tooLarge, "an import has at most \(Self.nodesMax) nodes and \(Self.bytesMax) bytes; split it")
        guard body.count <= Self.bytesMax else { throw excess }
        var cursor = try JSONCursor(body)
        let present = try cursor.object(Member.self) { member, cursor throws(Problem) in
            switch member {
            case .overwrite: overwrites = try cursor.bool()
            case .minimumRevision: minimumRevision = try cursor.unsigned()
            case .nodes:
                nodes = try cursor.array(limit: Self.nodesMax, excess: excess) { index, cursor throws(Problem) in
                    do throws(Problem) { return try cursor.importedNode() } catch { throw error.at(index, of: "nodes") }
                }
            }
        }
        try cursor.finish()
        guard present.contains(.nodes) else { throw Problem(.invalidRequest, "an import needs nodes") }
        guard let minimumRevision else { return }
        guard nodes.isEmpty, minimumRevision <= ZNodeLimits.raisedRevisionMax else {
            throw Problem(
                .invalidRequest, "min_revision is at most \(ZNodeLimits.raisedRevisionMax), and needs empty nodes")
        }
    }
}

/// The response to `POST /v1/import`.
package struct ImportDocument: Codable, Equatable, Sendable {
    package var revision: UInt64
    package var importedCount: UInt64

    package init(revision: UInt64, importedCount: UInt64) {
        self.revision = revision
        self.importedCount = importedCount
    }

    private enum CodingKeys: String, CodingKey {
        case revision
        case importedCount = "imported_count"
    }
}

extension TransactionElement {
    /// Describes a node of an import. The value is always in base64, because escaping could make text six times longer.
    package init(importing node: ImportedNode) {
        let entries = (node.acl == .open ? [] : node.acl.entries).map { TransactionElement($0) }
        let element = TransactionElement().with("path", text: node.key.text).with("acl", list: entries)
            .with("created_ms", number: node.createdAt).with("modified_ms", number: node.modifiedAt)
            .with("version", number: node.version).with("acl_version", number: node.aclVersion)
            .with("next_sequence", number: node.nextSequence).with(node.lifetime)
        self =
            node.value.map { element.with("value_base64", text: Data($0).base64EncodedString()) }
            ?? element.with(value: nil)
    }

    init(_ entry: ACL.Entry) {
        self = TransactionElement().with("scheme", text: entry.identity.scheme.name)
            .with("id", text: String(decoding: entry.identity.id, as: UTF8.self))
            .with("permissions", number: Int32(bitPattern: entry.permissions.rawValue))
    }

    func with(_ lifetime: NodeLifetime?) -> Self {
        let element = with("ttl", text: lifetime.map { "\($0.milliseconds)ms" })
        return lifetime?.kind == .container ? element.with("container", flag: true) : element
    }
}

extension JSONCursor {
    private enum NodeMember: String, CaseIterable {
        case path, value, acl, version, ttl, container
        case valueBase64 = "value_base64"
        case createdAt = "created_ms"
        case modifiedAt = "modified_ms"
        case aclVersion = "acl_version"
        case nextSequence = "next_sequence"
    }

    private enum EntryMember: String, CaseIterable {
        case scheme, id, permissions
    }

    fileprivate mutating func importedNode() throws(Problem) -> ImportedNode {
        var node = ImportedNode(key: .root, value: nil)
        var lifetime = LifetimeOptions()
        let present = try object(NodeMember.self) { member, cursor throws(Problem) in
            switch member {
            case .path: node.key = try cursor.key()
            case .value: node.value = cursor.take("null") ? nil : try cursor.string()
            case .valueBase64: node.value = try cursor.base64()
            case .acl: node.acl = try cursor.acl()
            case .version: node.version = try cursor.int32("version")
            case .aclVersion: node.aclVersion = try cursor.int32("acl_version")
            case .createdAt: node.createdAt = try cursor.unsigned()
            case .modifiedAt: node.modifiedAt = try cursor.unsigned()
            case .nextSequence: node.nextSequence = try cursor.unsigned()
            case .ttl: try lifetime.setTTL(try cursor.string()[...])
            case .container: lifetime.isContainer = try cursor.bool()
            }
        }
        guard present.contains(.path), present.contains(.value) != present.contains(.valueBase64) else {
            throw Problem(.invalidRequest, "a node needs path, and either value (which may be null) or value_base64")
        }
        guard node.nextSequence <= ZNodeLimits.importedSequenceMax else {
            throw Problem(.invalidRequest, "next_sequence must be at most \(ZNodeLimits.importedSequenceMax)")
        }
        node.lifetime = try lifetime.applied(to: .unspecified).lifetime
        guard node.lifetime == nil || !node.key.isRoot else {
            throw Problem(.invalidRequest, "the root cannot be a container or have a ttl")
        }
        return node
    }

    mutating func acl() throws(Problem) -> ACL {
        var size: Problem {
            Problem(.invalidRequest, "an acl needs an entry, and has at most \(ZNodeLimits.aclBytesMax) bytes")
        }
        let entries = try array(limit: ZNodeLimits.aclBytesMax, excess: size) { _, cursor throws(Problem) in
            try cursor.aclEntry()
        }
        guard let acl = ACL(entries) else { throw size }
        return acl
    }

    private mutating func aclEntry() throws(Problem) -> ACL.Entry {
        var entry = ACL.Entry([], .anyone)
        let present = try object(EntryMember.self) { member, cursor throws(Problem) in
            switch member {
            case .scheme:
                guard let scheme = ACLIdentity.Scheme(name: try cursor.string()) else {
                    let names = ACLIdentity.Scheme.allCases.map(\.name).joined(separator: ", ")
                    throw Problem(.invalidRequest, "scheme must be one of \(names)")
                }
                entry.identity.scheme = scheme
            case .id: entry.identity.id = try cursor.string()
            case .permissions:
                entry.permissions = ACL.Permissions(rawValue: UInt32(bitPattern: try cursor.int32("permissions")))
            }
        }
        guard present.count == 3 else {
            throw Problem(.invalidRequest, "an acl entry needs scheme, id and permissions")
        }
        guard entry.identity.id.count <= ZNodeLimits.aclBytesMax, entry.identity.isValid else {
            throw Problem(.invalidRequest, "an id of the acl is not valid in the scheme \(entry.identity.scheme.name)")
        }
        return entry
    }

    private mutating func int32(_ name: StaticString) throws(Problem) -> Int32 {
        guard let number = Int32(exactly: try integer()) else {
            throw Problem(.invalidRequest, "\(name) must be a signed 32-bit number")
        }
        return number
    }
}
