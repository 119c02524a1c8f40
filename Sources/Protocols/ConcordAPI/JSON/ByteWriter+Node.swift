package import ConcordBytes
package import ConcordModel

// Writes node documents directly as bytes, with the same fields in the same order as `NodeDocument`.

extension ByteWriter {
    /// - Parameter withValue: whether to include the value. A node without one is written with `"value":null`.
    package mutating func writeNodeDocument(_ node: Node, withValue: Bool) {
        writeRaw("{\"path\":")
        writePath(node.key)
        if withValue {
            write(UInt8(ascii: ","))
            writeJSONValueMember(node.value)
        }
        writeNodeMembers(node)
        write(UInt8(ascii: "}"))
    }

    /// Writes the node as it was before its deletion, and the number of nodes deleted.
    package mutating func writeDeletionDocument(_ node: Node, deletedCount: UInt64) {
        writeRaw("{\"path\":")
        writePath(node.key)
        writeNodeMembers(node)
        writeRaw(",\"deleted_count\":")
        writeJSONNumber(deletedCount)
        write(UInt8(ascii: "}"))
    }

    /// Writes the node after an increment, with `number` as its value.
    package mutating func writeCounterDocument(_ node: Node, number: Int64) {
        writeRaw("{\"path\":")
        writePath(node.key)
        writeRaw(",\"value\":\"")
        writeRaw([UInt8](String(number).utf8))
        write(UInt8(ascii: "\""))
        writeNodeMembers(node)
        write(UInt8(ascii: "}"))
    }

    private mutating func writePath(_ key: Key) {
        if key.isRoot {
            writeRaw("\"/\"")
        } else {
            writeJSONStringLossy(key.bytes)
        }
    }

    private mutating func writeNodeMembers(_ node: Node) {
        switch node.kind {
        case .persistent: writeRaw(",\"kind\":\"persistent\",\"revision\":")
        case .ephemeral: writeRaw(",\"kind\":\"ephemeral\",\"revision\":")
        case .container, .ttl:
            writeRaw(node.kind == .ttl ? ",\"kind\":\"ttl\",\"ttl_ms\":" : ",\"kind\":\"container\",\"ttl_ms\":")
            writeJSONNumber(node.ttlMilliseconds)
            writeRaw(",\"revision\":")
        }
        writeJSONNumber(node.modifyRevision.rawValue)
        writeRaw(",\"create_revision\":")
        writeJSONNumber(node.createRevision.rawValue)
        writeRaw(",\"version\":")
        writeJSONNumber(node.version)
        if let lease = node.lease {
            writeRaw(",\"lease\":\"")
            writeHexadecimal(lease.rawValue)
            writeRaw("\",\"child_revision\":")
        } else {
            writeRaw(",\"lease\":null,\"child_revision\":")
        }
        writeJSONNumber(node.childRevision.rawValue)
        writeRaw(",\"children_count\":")
        writeJSONNumber(node.childrenCount)
    }
}

extension NodeDocument {
    /// Converts a state machine node to its API representation.
    package init(_ node: Node, withValue: Bool) {
        let value: Value = withValue ? node.value.map { .bytes($0) } ?? .none : .omitted
        self.init(
            path: node.key.text, value: value, kind: node.kind.name, revision: node.modifyRevision.rawValue,
            createRevision: node.createRevision.rawValue, version: node.version,
            lease: node.lease.map { HexadecimalText.text($0.rawValue) }, childRevision: node.childRevision.rawValue,
            childrenCount: node.childrenCount, ttlMilliseconds: node.hasLifetime ? node.ttlMilliseconds : nil)
    }
}
