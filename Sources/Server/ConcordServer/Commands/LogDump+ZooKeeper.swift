internal import ConcordAPI
internal import ConcordBytes
internal import ConcordModel

// JSON output for the operations of ZooKeeper clients. Digests of passwords are left out, and so are ACLs, which hold some.

extension LogDump {
    static func write(_ operation: ZooKeeperOperation, into writer: inout ByteWriter) {
        switch operation {
        case .openSession(let ttlMilliseconds, _):
            writer.writeRaw(",\"operation\":\"open_session\"")
            writeNumber("ttl_ms", ttlMilliseconds, into: &writer)
        case .resumeSession(let session, _):
            writer.writeRaw(",\"operation\":\"resume_session\"")
            write(.lease(session) as NodeOwner, into: &writer)
        case .closeSession(let attachment): begin("close_session", attachment, into: &writer)
        case .write(let write):
            begin("session_write", write.attachment, into: &writer)
            let steps = write.requests.enumerated().flatMap { request, steps in steps.map { (request, $0) } }
            writeList("steps", steps, into: &writer) { numbered, writer in
                writer.writeRaw("{\"request\":")
                writer.writeJSONNumber(UInt64(numbered.0))
                self.write(numbered.1, into: &writer)
                writer.writeRaw("}")
            }
        case .raiseRevision(let revision):
            writer.writeRaw(",\"operation\":\"raise_revision\"")
            writeNumber("min_revision", revision.rawValue, into: &writer)
        case .importNodes(let nodes, let overwrites):
            writer.writeRaw(",\"operation\":\"import_nodes\"")
            if overwrites { writer.writeRaw(",\"overwrite\":true") }
            writeList("nodes", nodes, into: &writer) { node, writer in
                writer.writeRaw("{")
                writer.writeJSONValueMember(node.value)
                writeText("path", [UInt8](node.key.text.utf8), into: &writer)
                write(node.lifetime.map(NodeOwner.lifetime) ?? .unspecified, into: &writer)
                writer.writeRaw("}")
            }
        }
    }

    private static func begin(_ name: String, _ attachment: SessionAttachment, into writer: inout ByteWriter) {
        writeText("operation", [UInt8](name.utf8), into: &writer)
        write(.lease(attachment.session) as NodeOwner, into: &writer)
        writeNumber("attachment", attachment.number, into: &writer)
    }

    private static func write(_ step: ZNodeStep, into writer: inout ByteWriter) {
        func begin(_ name: StaticString, _ key: Key, version: Int32 = -1, value: [UInt8]?? = .none) {
            LogDump.begin(name, key, .none, into: &writer)
            if version != -1 { writeNumber("if_version", UInt64(UInt32(bitPattern: version)), into: &writer) }
            guard let value else { return }
            writer.writeRaw(",")
            writer.writeJSONValueMember(value)
        }
        switch step {
        case .create(let node):
            begin("create", node.key, value: .some(node.value))
            if node.isSequential { writer.writeRaw(",\"sequential\":true") }
            if node.isEphemeral { writer.writeRaw(",\"kind\":\"ephemeral\"") }
            write(node.lifetime.map(NodeOwner.lifetime) ?? .unspecified, into: &writer)
        case .delete(let key, let version): begin("delete", key, version: version)
        case .setValue(let key, let value, let version): begin("set_data", key, version: version, value: .some(value))
        case .setACL(let key, _, let version): begin("set_acl", key, version: version)
        case .check(let key, let version): begin("check", key, version: version)
        case .fail, .failToCreate: writer.writeRaw(",\"operation\":\"invalid\"")
        }
    }
}
