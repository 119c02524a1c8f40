internal import ConcordAPI
internal import ConcordBytes
internal import ConcordModel

// JSON output for lease, lock, guard, service and topic operations.

extension LogDump {
    static func write(_ owner: NodeOwner, into writer: inout ByteWriter) {
        switch owner {
        case .unspecified: break
        case .permanent: writeText("lease", [UInt8]("none".utf8), into: &writer)
        case .lease(let lease): write(lease, into: &writer)
        case .lifetime(let lifetime):
            writeText("kind", [UInt8](lifetime.nodeKind.name.utf8), into: &writer)
            writeNumber("ttl_ms", lifetime.milliseconds, into: &writer)
        }
    }

    static func write(_ tokens: [LockToken], into writer: inout ByteWriter) {
        guard !tokens.isEmpty else { return }
        writeList("fencing_tokens", tokens, into: &writer) { token, writer in
            writer.writeRaw("{\"token\":")
            writer.writeJSONNumber(token.token.rawValue)
            writeText("lock", token.lock.bytes, into: &writer)
            writer.writeRaw("}")
        }
    }

    static func write(_ operation: LeaseOperation, into writer: inout ByteWriter) {
        switch operation {
        case .grant(let ttlMilliseconds, let process):
            begin("grant_lease", into: &writer)
            writeNumber("ttl_ms", ttlMilliseconds, into: &writer)
            if !process.isEmpty { writeText("process", process, into: &writer) }
        case .evict(let lease, let ttlMilliseconds):
            begin("evict_lease", into: &writer)
            write(lease, into: &writer)
            writeNumber("ttl_ms", ttlMilliseconds, into: &writer)
        case .revoke(let lease):
            begin("end_lease", into: &writer)
            write(lease, into: &writer)
        case .expire(let leases):
            begin("expire_leases", into: &writer)
            writeList("leases", leases, into: &writer) { lease, writer in
                writer.writeJSONStringLossy(text(lease))
            }
        }
    }

    static func write(_ operation: LockOperation, into writer: inout ByteWriter) {
        switch operation {
        case .acquire(let request):
            begin("acquire_lock", into: &writer)
            writeText("lock", request.lock.bytes, into: &writer)
            write(request.lease, into: &writer)
            writeNumber("wait_ms", request.waitMilliseconds, into: &writer)
        case .release(let lock, let lease, let token):
            begin("release_lock", into: &writer)
            writeText("lock", lock.bytes, into: &writer)
            write(lease, into: &writer)
            if let token { writeNumber("token", token.rawValue, into: &writer) }
        case .expireWaits(let waits):
            begin("expire_waits", into: &writer)
            writeList("waits", waits, into: &writer) { wait, writer in
                writer.writeRaw("{\"deadline_ms\":")
                writer.writeJSONNumber(wait.deadline)
                writeText("lock", wait.lock.bytes, into: &writer)
                write(wait.lease, into: &writer)
                writer.writeRaw("}")
            }
        }
    }

    static func write(_ operation: GuardOperation, into writer: inout ByteWriter) {
        switch operation {
        case .set(let path, let lock):
            begin("set_guard", into: &writer)
            writeText("path", path.bytes, into: &writer)
            writeText("lock", lock.bytes, into: &writer)
        case .remove(let path):
            begin("remove_guard", into: &writer)
            writeText("path", path.bytes, into: &writer)
        }
    }

    static func write(_ operation: ServiceOperation, into writer: inout ByteWriter) {
        let lease: LeaseID
        switch operation {
        case .register(_, let owner, _):
            begin("register_instance", into: &writer)
            lease = owner
        case .setDraining(_, let owner, let isDraining):
            begin(isDraining ? "drain_instance" : "undrain_instance", into: &writer)
            lease = owner
        case .deregister(_, let owner):
            begin("deregister_instance", into: &writer)
            lease = owner
        }
        writeText("service", operation.instance.service, into: &writer)
        writeText("instance", operation.instance.id, into: &writer)
        write(lease, into: &writer)
    }

    static func write(_ operation: TopicOperation, into writer: inout ByteWriter) {
        switch operation {
        case .publish(_, let value):
            begin("publish", into: &writer)
            writer.writeRaw(",")
            writer.writeJSONValueMember(value)
        case .retain(_, let retention):
            begin("set_retention", into: &writer)
            writeNumber("messages", retention.messages, into: &writer)
            writeNumber("bytes", retention.bytes, into: &writer)
            if let age = retention.ageMilliseconds { writeNumber("age_ms", age, into: &writer) }
        case .delete: begin("delete_topic", into: &writer)
        case .expire: begin("expire_messages", into: &writer)
        }
        if let topic = operation.topic { writeText("topic", Array(topic.bytes.dropFirst()), into: &writer) }
    }

    private static func begin(_ name: StaticString, into writer: inout ByteWriter) {
        writer.writeRaw(",\"operation\":\"")
        writer.writeRaw(name)
        writer.writeRaw("\"")
    }

    private static func write(_ lease: LeaseID, into writer: inout ByteWriter) {
        writeText("lease", text(lease), into: &writer)
    }

    private static func text(_ lease: LeaseID) -> [UInt8] { [UInt8](HexadecimalText.text(lease.rawValue).utf8) }
}
