internal import ConcordAPI
internal import ConcordBytes
internal import ConcordModel

// JSON output for the operations of Consul's clients. The secrets of sessions and the headers of checks are left out.

extension LogDump {
    static func write(_ operation: ConsulOperation, into writer: inout ByteWriter) {
        func begin(_ name: String, node: [UInt8]? = nil, service: [UInt8]? = nil) {
            writer.bytes += ",\"operation\":\"consul_\(name)\"".utf8
            if let node { writeText("node", node, into: &writer) }
            if let service { writeText("service_id", service, into: &writer) }
        }
        switch operation {
        case .transaction(let steps):
            begin("transaction")
            writeList("steps", steps, into: &writer) { step, writer in
                writer.bytes +=
                    "{\"step\":\"\(step.verb.name)\",\"flags\":\"\(step.flags)\",\"index\":\"\(step.index)\",".utf8
                writer.writeJSONValueMember(step.value)
                writeText("key", step.key, into: &writer)
                if let lease = step.session?.lease { write(lease, into: &writer) }
                writer.write(UInt8(ascii: "}"))
            }
        case .createSession(let session):
            begin("create_session")
            writeNumber("ttl_ms", session.leaseMilliseconds, into: &writer)
        case .destroySession(let id):
            begin("destroy_session")
            write(id.lease, into: &writer)
        case .register(let registration):
            begin("register", node: registration.node, service: registration.serviceID)
            if let instance = registration.instance { writeText("service", instance.name.service, into: &writer) }
            writeList("checks", registration.checks, into: &writer) { $1.writeJSONStringLossy(Array($0.name.utf8)) }
        case .deregister(let node, nil): begin("deregister", node: node)
        case .deregister(let node, .service(let id)?): begin("deregister", node: node, service: id)
        case .deregister(let node, .check(let name)?):
            begin("deregister", node: node)
            writeText("check", name, into: &writer)
        case .maintain(let node, let id, let reason):
            begin(reason == nil ? "end_maintenance" : "begin_maintenance", node: node, service: id)
        }
    }

    static func write(_ operation: MachineOperation, into writer: inout ByteWriter) {
        func begin(_ name: String) {
            writer.bytes += ",\"operation\":\"\(name)\"".utf8
            writeText("node", operation.name, into: &writer)
        }
        switch operation {
        case .attach(let machine, _):
            begin("consul_attach")
            writeText("address", machine.address, into: &writer)
            writeNumber("ttl_ms", machine.ttlMilliseconds, into: &writer)
        case .report(_, let reports, let checked):
            begin("consul_report")
            writeList("reports", reports, into: &writer) { entry, writer in
                writer.bytes += "{\"status\":\"\(entry.report.status.name)\"".utf8
                writeText("service", entry.instance.service, into: &writer)
                writeText("instance", entry.instance.id, into: &writer)
                writeText("check", Array(entry.report.check.utf8), into: &writer)
                writer.write(UInt8(ascii: "}"))
            }
            if let checked { writeNumber("checked", UInt64(checked.instances.count), into: &writer) }
        case .depart(_, let departure, _): begin("machine_" + departure.name)
        case .describe(_, _, let condition):
            begin("machine_described")
            writeText("agent", condition, into: &writer)
        case .witness(_, let unreached):
            begin("machine_witness")
            writeList("unreached", unreached.filter { !$0.isReached }, into: &writer) {
                $1.writeJSONStringLossy($0.name)
            }
            writeList("reached", unreached.filter(\.isReached), into: &writer) { $1.writeJSONStringLossy($0.name) }
        }
    }

    private static func write(_ lease: LeaseID, into writer: inout ByteWriter) {
        writeText("lease", Array(HexadecimalText.text(lease.rawValue).utf8), into: &writer)
    }
}
