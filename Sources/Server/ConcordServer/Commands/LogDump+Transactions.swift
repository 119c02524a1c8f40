internal import ConcordAPI
internal import ConcordBytes
internal import ConcordModel

// JSON output for transactions.

extension LogDump {
    static func write(_ transaction: Transaction, into writer: inout ByteWriter) {
        writer.writeRaw(",\"operation\":\"transaction\"")
        writeList("if", transaction.comparisons, into: &writer) { write($0, into: &$1) }
        write("then", transaction.success, into: &writer)
        write("else", transaction.failure, into: &writer)
    }

    private static func write(_ comparison: Transaction.Comparison, into writer: inout ByteWriter) {
        switch comparison.relation {
        case .equal: writer.writeRaw("{\"op\":\"=\"")
        case .notEqual: writer.writeRaw("{\"op\":\"!=\"")
        case .less: writer.writeRaw("{\"op\":\"<\"")
        case .greater: writer.writeRaw("{\"op\":\">\"")
        }
        writeText(comparison.isAboutLock ? "lock" : "path", [UInt8](comparison.key.text.utf8), into: &writer)
        switch comparison.operand {
        case .exists(let exists): writer.writeRaw(exists ? ",\"exists\":true" : ",\"exists\":false")
        case .held(let isHeld): writer.writeRaw(isHeld ? ",\"held\":true" : ",\"held\":false")
        case .value(let value):
            writer.writeRaw(",")
            writer.writeJSONValueMember(value)
        case .version(let number): writeNumber("version", number, into: &writer)
        case .revision(let number): writeNumber("revision", number, into: &writer)
        case .createRevision(let number): writeNumber("create_revision", number, into: &writer)
        case .childrenCount(let number): writeNumber("children_count", number, into: &writer)
        case .token(let number): writeNumber("token", number, into: &writer)
        case .lease(let lease): write(lease.map(NodeOwner.lease) ?? .permanent, into: &writer)
        }
        writer.writeRaw("}")
    }

    private static func write(_ branch: StaticString, _ steps: [Transaction.Step], into writer: inout ByteWriter) {
        writeList(branch, Array(steps.indices), into: &writer) { index, writer in
            writer.writeRaw("{\"index\":")
            writer.writeJSONNumber(UInt64(index))
            switch steps[index] {
            case .write(let operation, let tokens):
                write(operation, into: &writer)
                write(tokens, into: &writer)
            case .get(let key): begin("get", key, .none, into: &writer)
            case .list(let listing):
                begin("list", listing.key, .none, into: &writer)
                if listing.scope == .subtree { writer.writeRaw(",\"recursive\":true") }
                if listing.withValues { writer.writeRaw(",\"values\":true") }
                writeNumber("limit", UInt64(listing.limit), into: &writer)
            }
            writer.writeRaw("}")
        }
    }
}
