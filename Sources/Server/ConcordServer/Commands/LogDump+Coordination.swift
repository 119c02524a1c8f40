internal import ConcordAPI
internal import ConcordBytes
internal import ConcordModel

// JSON output for lease, lock, guard, service and topic operations.

extension LogDump {
    static func write(_ operation: CapacityOperation, into writer: inout ByteWriter) {
        switch operation {
        case .setRoom(let room):
            writer.writeRaw(",\"operation\":\"set_room\"")
            writeNumber("memory_bytes", room.memoryBytes, into: &writer)
            writeNumber("disk_bytes", room.diskBytes, into: &writer)
            writeNumber("least_bytes", room.leastBytes, into: &writer)
        case .setQuota(let quota):
            writer.writeRaw(",\"operation\":\"set_quota\"")
            writeText("prefix", Array(quota.prefix.text.utf8), into: &writer)
            writeNumber("bytes", quota.bytesMax, into: &writer)
            writeNumber("keys", quota.keysMax, into: &writer)
            writeNumber("written_bytes_per_minute", quota.writtenBytesPerMinuteMax, into: &writer)
        }
    }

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
        case .grant(let ttlMilliseconds, let process, let lock):
            begin("grant_lease", into: &writer)
            writeNumber("ttl_ms", ttlMilliseconds, into: &writer)
            if !process.isEmpty { writeText("process", process, into: &writer) }
            if let lock { writeText("lock", lock.path.bytes, into: &writer) }
        case .evict(let lease, let ttlMilliseconds):
            begin("evict_lease", into: &writer)
            write(lease, into: &writer)
            writeNumber("ttl_ms", ttlMilliseconds, into: &writer)
        case .revoke(let lease):
            begin("end_lease", into: &writer)
            write(lease, into: &writer)
        case .expire(let leases), .prolong(let leases):
            begin(operation == .expire(leases) ? "expire_leases" : "prolong_leases", into: &writer)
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
        case .schedule(let operation): write(operation, into: &writer)
        }
    }

    private static func write(_ operation: ScheduleOperation, into writer: inout ByteWriter) {
        switch operation {
        case .start(let start):
            begin(start.retries ? "start_or_retry_run" : "start_run", into: &writer)
            write(start.lease, into: &writer)
            writeText("period", Array(ScheduleText.text(start.schedule.length).utf8), into: &writer)
            writeText("offset", Array(ScheduleText.text(milliseconds: start.schedule.offset).utf8), into: &writer)
            writeNumber("leader_time_ms", UInt64(start.leaderTime), into: &writer)
            if let time = start.callerTime { writeNumber("caller_time_ms", UInt64(time), into: &writer) }
        case .startOccurrence(let start):
            begin(start.retries ? "start_or_retry_occurrence" : "start_occurrence", into: &writer)
            write(start.lease, into: &writer)
            writeText("schedule", Array(ScheduleText.text(start.timetable).utf8), into: &writer)
            writeNumber("leader_time_ms", UInt64(start.leaderTime), into: &writer)
            if let time = start.callerTime { writeNumber("caller_time_ms", UInt64(time), into: &writer) }
            if let named = start.named { writeNumber("for", UInt64(named), into: &writer) }
        case .finish(let finish):
            begin(finish.hasSucceeded ? "complete_run" : "fail_run", into: &writer)
            write(finish.lease, into: &writer)
            writeNumber("token", finish.token.rawValue, into: &writer)
            if let code = finish.exitCode { writeNumber("exit_code", UInt64(code), into: &writer) }
        case .forget: begin("forget_schedule", into: &writer)
        }
        writeText("lock", operation.lock.bytes, into: &writer)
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
        let lease: LeaseID?
        switch operation {
        case .register(_, let owner, _):
            begin("register_instance", into: &writer)
            lease = owner
        case .registerWithHealth(_, let registration):
            begin("register_instance", into: &writer)
            writeList("checks", registration.checks, into: &writer) { check, writer in
                writer.writeRaw("{\"name\":")
                writer.writeJSONStringLossy(Array(check.name.utf8))
                writeText("kind", Array((check.probe?.kindName ?? "report").utf8), into: &writer)
                if let probe = check.probe { writeText("target", Array(probe.shownTarget.utf8), into: &writer) }
                if let ttl = check.ttlMilliseconds { writeNumber("ttl_ms", ttl, into: &writer) }
                writer.writeRaw("}")
            }
            if let time = registration.removeAfterMilliseconds { writeNumber("remove_after_ms", time, into: &writer) }
            lease = registration.lease
        case .setDraining(_, let owner, let isDraining, _):
            begin(isDraining ? "drain_instance" : "undrain_instance", into: &writer)
            lease = owner
        case .deregister(_, let owner, _):
            begin("deregister_instance", into: &writer)
            lease = owner
        case .report(let instance, let report):
            begin("report_check", into: &writer)
            write(instance, into: &writer)
            write(report.status, ofCheck: report.check, reason: report.reason, into: &writer)
            if let lease = report.lease { write(lease, into: &writer) }
            return
        case .machine(let operation): return write(operation, into: &writer)
        case .changeHealth(let changes):
            begin("change_health", into: &writer)
            return writeList("changes", changes, into: &writer) { write($0, into: &$1) }
        }
        if let instance = operation.instance { write(instance, into: &writer) }
        write(lease.map { NodeOwner.lease($0) } ?? .permanent, into: &writer)
    }

    private static func write(_ change: HealthChange, into writer: inout ByteWriter) {
        switch change.kind {
        case .status(let check, let definedAt, let status, let reason):
            writer.writeRaw("{\"change\":\"status\"")
            write(status, ofCheck: check, reason: reason, into: &writer)
            writeNumber("defined_at", definedAt.rawValue, into: &writer)
        case .endGrace: writer.writeRaw("{\"change\":\"end_grace\"")
        case .confirm: writer.writeRaw("{\"change\":\"confirm\"")
        case .remove: writer.writeRaw("{\"change\":\"remove\"")
        }
        write(change.instance, into: &writer)
        writer.writeRaw("}")
    }

    private static func write(_ instance: ServiceInstanceKey, into writer: inout ByteWriter) {
        writeText("service", instance.service, into: &writer)
        writeText("instance", instance.id, into: &writer)
    }

    private static func write(
        _ status: CheckStatus, ofCheck check: String, reason: String, into writer: inout ByteWriter
    ) {
        writeText("check", Array(check.utf8), into: &writer)
        writeText("status", Array(status.name.utf8), into: &writer)
        writeText("reason", Array(reason.utf8), into: &writer)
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
