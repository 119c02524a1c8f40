internal import ConcordAPI
internal import ConcordBackup
internal import ConcordBytes
internal import ConcordCommandLine
internal import ConcordModel
internal import ConcordRaft
internal import ConcordStorage

/// Prints log entries as JSON, one object per line.
enum LogDump {
    /// The number of bytes buffered before each write to standard output.
    private static let writeBytes = 1 << 16

    static func print(_ check: DirectoryCheck) {
        var writer = ByteWriter()
        for entry in check.inspection.entries {
            write(entry, isCommitted: entry.index.rawValue <= check.committedIndex, into: &writer)
            guard writer.count >= writeBytes else { continue }
            // The reader may have closed the pipe, as `head` does.
            guard StandardStream.output.write(writer.bytes) else { return }
            writer = ByteWriter()
        }
        StandardStream.output.write(writer.bytes)
    }

    /// - Parameter isCommitted: false means unknown, because an offline check cannot prove that an entry is
    ///   uncommitted.
    static func write(_ entry: Entry, isCommitted: Bool, into writer: inout ByteWriter) {
        writer.writeRaw("{\"index\":")
        writer.writeJSONNumber(entry.index.rawValue)
        writer.writeRaw(",\"term\":")
        writer.writeJSONNumber(entry.term.rawValue)
        writer.writeRaw(",\"cluster_clock_ms\":")
        writer.writeJSONNumber(entry.clock)
        writer.writeRaw(isCommitted ? ",\"committed\":true" : ",\"committed\":null")
        switch entry.kind {
        case .noop: writer.writeRaw(",\"kind\":\"noop\"")
        case .configuration:
            writer.writeRaw(",\"kind\":\"configuration\"")
            if let configuration = Configuration(payload: entry.payload) {
                write(configuration, into: &writer)
            } else {
                writeUnreadable(entry.payload, into: &writer)
            }
        case .commands:
            writer.writeRaw(",\"kind\":\"commands\"")
            if let commands = try? CommandBatch.decode(entry.payload) {
                writeList("commands", commands, into: &writer) { command, writer in write(command, into: &writer) }
            } else {
                writeUnreadable(entry.payload, into: &writer)
            }
        }
        writer.writeRaw("}\n")
    }

    private static func writeUnreadable(_ payload: [UInt8], into writer: inout ByteWriter) {
        writer.writeRaw(",\"unreadable_bytes\":")
        writer.writeJSONNumber(UInt64(payload.count))
    }

    // MARK: Configurations

    private static func write(_ configuration: Configuration, into writer: inout ByteWriter) {
        writeNumber("change", configuration.changeNumber, into: &writer)
        writeList("members", configuration.members, into: &writer) { member, writer in
            writer.writeRaw("{\"id\":")
            writer.writeJSONStringLossy([UInt8]("\(member.id)".utf8))
            writeText("name", [UInt8](member.name.utf8), into: &writer)
            writeText("peer_address", [UInt8](member.peerAddress.utf8), into: &writer)
            writeText("role", [UInt8]("\(member.role)".utf8), into: &writer)
            writer.writeRaw("}")
        }
    }

    // MARK: Commands

    private static func write(_ command: Command, into writer: inout ByteWriter) {
        writer.writeRaw("{\"wall_ms\":")
        writer.writeJSONNumber(command.wallMilliseconds)
        writeNumber("feature_level", UInt64(command.featureLevel), into: &writer)
        if let origin = command.origin {
            writeText("origin", [UInt8]("\(MemberID(origin.member))".utf8), into: &writer)
            writeNumber("boot", origin.boot, into: &writer)
            writeNumber("sequence", origin.sequence, into: &writer)
        }
        switch command.retry {
        case .none: break
        case .client(let call):
            writeText("client", [UInt8](HexadecimalText.text(call.client).utf8), into: &writer)
            writeNumber("client_sequence", call.sequence, into: &writer)
        case .key(let key): writeText("idempotency_key", key, into: &writer)
        }
        if let term = command.requiredEpoch { writeNumber("decided_in_term", term.rawValue, into: &writer) }
        write(Principal(bytes: command.principal), into: &writer)
        write(command.tokens, into: &writer)
        write(command.operation, into: &writer)
        writer.writeRaw("}")
    }

    static func write(_ operation: Operation, into writer: inout ByteWriter) {
        switch operation {
        case .put(let put):
            begin("put", put.key, put.condition, into: &writer)
            writer.writeRaw(",")
            writer.writeJSONValueMember(put.value)
            if put.createsParents { writer.writeRaw(",\"parents\":true") }
            write(put.owner, into: &writer)
        case .createSequential(let create):
            begin("create_sequential", create.parent, .none, into: &writer)
            writeText("prefix", create.prefix, into: &writer)
            writer.writeRaw(",")
            writer.writeJSONValueMember(create.value)
            if create.createsParents { writer.writeRaw(",\"parents\":true") }
            write(create.owner, into: &writer)
        case .increment(let increment):
            begin("increment", increment.key, increment.condition, into: &writer)
            writer.writeRaw(",\"amount\":")
            writer.writeRaw([UInt8]("\(increment.amount)".utf8))
        case .delete(let delete):
            begin("delete", delete.key, delete.condition, into: &writer)
            if delete.recursive { writer.writeRaw(",\"recursive\":true") }
            if delete.batch > 0 { writeNumber("batch", UInt64(delete.batch), into: &writer) }
        case .changeSettings(let values):
            writer.writeRaw(",\"operation\":\"change_settings\"")
            writeList("settings", values, into: &writer) { value, writer in
                writer.writeRaw("{\"name\":")
                writer.writeJSONStringLossy([UInt8](value.setting.name.utf8))
                writeNumber("value", value.value, into: &writer)
                writer.writeRaw("}")
            }
        case .raiseFeatureLevel(let level):
            writer.writeRaw(",\"operation\":\"raise_feature_level\"")
            writeNumber("level", UInt64(level), into: &writer)
        case .changeMembers(let change): write(change, into: &writer)
        case .cancelMemberChange: writer.writeRaw(",\"operation\":\"cancel_member_change\"")
        case .memberInfo(let memberInfo): write(memberInfo, into: &writer)
        case .capacity(let operation): write(operation, into: &writer)
        case .undo(let undo): write(undo, into: &writer)
        case .move(let move): write(move, into: &writer)
        case .sighting(let sighting): write(sighting, into: &writer)
        case .lease(let lease): write(lease, into: &writer)
        case .lock(let lock): write(lock, into: &writer)
        case .access(let access): write(access, into: &writer)
        case .pathGuard(let pathGuard): write(pathGuard, into: &writer)
        case .service(let service): write(service, into: &writer)
        case .transaction(let transaction): write(transaction, into: &writer)
        case .topic(let topic): write(topic, into: &writer)
        case .expireNodes: writer.writeRaw(",\"operation\":\"expire_nodes\"")
        case .zooKeeper(let operation): write(operation, into: &writer)
        case .etcd(let operation): write(operation, into: &writer)
        case .consul(let operation): write(operation, into: &writer)
        }
    }

    private static func write(_ memberInfo: MemberInfoOperation, into writer: inout ByteWriter) {
        writer.writeRaw(",\"operation\":\"member_info\"")
        writeText("member", [UInt8]("\(MemberID(memberInfo.member))".utf8), into: &writer)
        writeNumber("member_boot", memberInfo.info.boot, into: &writer)
        writeText("peer", [UInt8](memberInfo.info.peerAddress.utf8), into: &writer)
        writeText("client_url", [UInt8](memberInfo.info.clientURL.utf8), into: &writer)
        writeNumber("member_feature_level", UInt64(memberInfo.info.featureLevel), into: &writer)
        writeText("build", [UInt8](memberInfo.info.build.utf8), into: &writer)
        guard !memberInfo.ancestors.isEmpty else { return }
        writeText("ancestors", [UInt8](memberInfo.ancestors.all.joined(separator: " ").utf8), into: &writer)
    }

    static func begin(
        _ name: StaticString, _ key: Key, _ condition: WriteCondition, into writer: inout ByteWriter
    ) {
        writer.writeRaw(",\"operation\":\"")
        writer.writeRaw(name)
        writer.writeRaw("\"")
        writeText("path", key.isRoot ? [Key.separator] : key.bytes, into: &writer)
        switch condition {
        case .none: break
        case .exists: writer.writeRaw(",\"if\":\"exists\"")
        case .absent: writer.writeRaw(",\"if\":\"absent\"")
        case .modifiedAt(let revisions):
            writeList("if_revision", revisions, into: &writer) { revision, writer in
                writer.writeJSONNumber(revision.rawValue)
            }
        }
    }

    // MARK: Object fields, each written with a leading comma

    private static func write(_ change: ChangeMembersOperation, into writer: inout ByteWriter) {
        func writeID(_ id: UInt128, into writer: inout ByteWriter) {
            writer.writeJSONStringLossy([UInt8]("\(MemberID(id))".utf8))
        }
        writer.writeRaw(",\"operation\":\"change_members\"")
        writeList("add", change.add, into: &writer) { addition, writer in
            writer.writeRaw("{\"id\":")
            writeID(addition.id, into: &writer)
            writeText("name", [UInt8](addition.name.utf8), into: &writer)
            writeText("peer", [UInt8](addition.peerAddress.utf8), into: &writer)
            writer.writeRaw("}")
        }
        writeList("remove", change.remove, into: &writer, writeID)
        guard !change.assignments.isEmpty else { return }
        writeList("voters", change.assignments.voters, into: &writer, writeID)
        writeList("observers", change.assignments.observers, into: &writer, writeID)
        writeList("priorities", change.assignments.priorities, into: &writer) { priority, writer in
            writer.writeRaw("{\"id\":")
            writeID(priority.member, into: &writer)
            writeNumber("priority", UInt64(priority.value), into: &writer)
            writer.writeRaw("}")
        }
    }

    static func writeText(_ name: StaticString, _ text: [UInt8], into writer: inout ByteWriter) {
        writeName(name, into: &writer)
        writer.writeJSONStringLossy(text)
    }

    static func writeNumber(_ name: StaticString, _ number: UInt64, into writer: inout ByteWriter) {
        writeName(name, into: &writer)
        writer.writeJSONNumber(number)
    }

    static func writeList<Element>(
        _ name: StaticString, _ elements: [Element], into writer: inout ByteWriter,
        _ write: (Element, inout ByteWriter) -> Void
    ) {
        writeName(name, into: &writer)
        writer.writeRaw("[")
        for (number, element) in elements.enumerated() {
            if number > 0 { writer.writeRaw(",") }
            write(element, &writer)
        }
        writer.writeRaw("]")
    }

    private static func writeName(_ name: StaticString, into writer: inout ByteWriter) {
        writer.writeRaw(",\"")
        writer.writeRaw(name)
        writer.writeRaw("\":")
    }
}
