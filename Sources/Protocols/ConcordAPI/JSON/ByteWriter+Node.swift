package import ConcordBytes
package import ConcordModel

// Writes node documents directly as bytes, with the same fields in the same order as `NodeDocument`.

extension ByteWriter {
    /// - Parameter withValue: whether to include the value. A node without one is written with `"value":null`.
    package mutating func writeNodeDocument(_ node: Node, withValue: Bool) {
        let value = withValue ? node.sharedValue?.range ?? 0..<0 : 0..<0
        let isPlain =
            node.key.count > 0 && node.key.storage.firstUnquotable(in: 0..<node.key.count) == node.key.count
            && (!withValue || node.sharedValue?.storage.firstUnquotable(in: value) == value.upperBound)
        guard isPlain else { return writeEscapedDocument(node, withValue: withValue) }
        write(atMost: 24 + node.key.count + value.count + ReservedBytes.nodeMembersBytesMax) {
            $0.writeRaw("{\"path\":\"")
            $0.writeRaw(node.key.storage, in: 0..<node.key.count)
            if withValue, let storage = node.sharedValue?.storage {
                $0.writeRaw("\",\"value\":\"")
                $0.writeRaw(storage, in: value)
            }
            $0.write(UInt8(ascii: "\""))
            $0.writeMembers(of: node)
            $0.write(UInt8(ascii: "}"))
        }
    }

    @inline(never) private mutating func writeEscapedDocument(_ node: Node, withValue: Bool) {
        begin(node)
        if withValue {
            write(UInt8(ascii: ","))
            if node.isValueHidden { writeHiddenValueMember() } else { writeJSONValueMember(shared: node.sharedValue) }
        }
        writeNodeMembers(node)
        write(UInt8(ascii: "}"))
    }

    /// Takes the place of a value that an ACL keeps from the reader.
    package mutating func writeHiddenValueMember() { writeRaw("\"value_hidden\":true") }

    /// Writes the node as it was before its deletion, and the number of nodes deleted.
    package mutating func writeDeletionDocument(_ node: Node, deletedCount: UInt64) {
        begin(node)
        writeNodeMembers(node)
        writeRaw(",\"deleted_count\":")
        writeJSONNumber(deletedCount)
        write(UInt8(ascii: "}"))
    }

    /// Writes the node after an increment, with `number` as its value.
    package mutating func writeCounterDocument(_ node: Node, number: Int64) {
        begin(node)
        writeRaw(",\"value\":\"")
        writeRaw([UInt8](String(number).utf8))
        write(UInt8(ascii: "\""))
        writeNodeMembers(node)
        write(UInt8(ascii: "}"))
    }

    private mutating func begin(_ node: Node) {
        write(atMost: 8) { $0.writeRaw("{\"path\":") }
        if node.key.isRoot {
            writeRaw("\"/\"")
        } else {
            writeJSONStringLossy(node.key.storage, in: 0..<node.key.count)
        }
    }

    private mutating func writeNodeMembers(_ node: Node) {
        write(atMost: ReservedBytes.nodeMembersBytesMax) { $0.writeMembers(of: node) }
    }
}

extension ReservedBytes {
    static var nodeMembersBytesMax: Int { 160 + 6 * digitsMax }

    @inline(__always) fileprivate mutating func writeMembers(of node: Node) {
        switch node.kind {
        case .persistent: writeRaw(",\"kind\":\"persistent\",\"revision\":")
        case .ephemeral: writeRaw(",\"kind\":\"ephemeral\",\"revision\":")
        case .container, .ttl:
            writeRaw(node.kind == .ttl ? ",\"kind\":\"ttl\",\"ttl_ms\":" : ",\"kind\":\"container\",\"ttl_ms\":")
            writeDecimal(node.ttlMilliseconds)
            writeRaw(",\"revision\":")
        }
        writeDecimal(node.modifyRevision.rawValue)
        writeRaw(",\"create_revision\":")
        writeDecimal(node.createRevision.rawValue)
        writeRaw(",\"version\":")
        writeDecimal(node.version)
        if let lease = node.lease {
            writeRaw(",\"lease\":\"")
            for shift in stride(from: 60, through: 0, by: -4) {
                write(ByteWriter.hexadecimalDigit(UInt8(truncatingIfNeeded: lease.rawValue >> shift) & 15))
            }
            writeRaw("\",\"child_revision\":")
        } else {
            writeRaw(",\"lease\":null,\"child_revision\":")
        }
        writeDecimal(node.childRevision.rawValue)
        writeRaw(",\"children_count\":")
        writeDecimal(node.childrenCount)
    }
}

extension NodeDocument {
    /// Converts a state machine node to its API representation.
    package init(_ node: Node, withValue: Bool) {
        let value: Value =
            withValue ? node.value.map { .bytes($0) } ?? (node.isValueHidden ? .hidden : .none) : .omitted
        self.init(
            path: node.key.text, value: value, kind: node.kind.name, revision: node.modifyRevision.rawValue,
            createRevision: node.createRevision.rawValue, version: node.version,
            lease: node.lease.map { HexadecimalText.text($0.rawValue) }, childRevision: node.childRevision.rawValue,
            childrenCount: node.childrenCount, ttlMilliseconds: node.hasLifetime ? node.ttlMilliseconds : nil)
    }
}
