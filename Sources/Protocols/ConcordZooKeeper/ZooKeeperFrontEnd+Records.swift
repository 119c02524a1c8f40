import ConcordAPI
package import ConcordGateway
import ConcordModel
import ConcordReplica

// What the audit log and the metrics say about ZooKeeper's requests.

/// One step of a command, for the audit log.
struct AuditedStep {
    var entry: AuditEntry
    /// The position of the step's request in the command.
    var request = 0
    /// The position of the step in its request.
    var position = 0
    var isCheck = false
}

extension AuditEntry {
    fileprivate mutating func fail(_ error: ZooKeeperError) {
        result = "\(error)"
        isDenial = error == .noAuth || error == .authFailed
    }
}

extension ZooKeeperFrontEnd {
    /// The routes of the metrics. Connect requests, four-letter words and unknown types follow as `other`.
    static let operations = OpCode.allCases

    func auditEntry(_ operation: String, _ path: [UInt8], _ connection: ZooKeeperConnection) -> AuditEntry {
        var entry = AuditEntry(
            principal: connection.principal, on: connection.channel, method: "zookeeper \(operation)",
            path: TokenText.redacted(path[...], cutAt: ZooKeeperLimits.auditedPathBytesMax))
        entry.address = connection.address
        return entry
    }

    func deny(_ code: OpCode, _ path: [UInt8], _ error: ZooKeeperError, _ connection: ZooKeeperConnection) {
        if gateway.isAuditing { deny("\(code)", path, error, connection) }
    }

    func deny(_ operation: String, _ path: [UInt8], _ error: ZooKeeperError, _ connection: ZooKeeperConnection) {
        var entry = auditEntry(operation, path, connection)
        entry.fail(error)
        gateway.audit(entry)
    }

    func audit(_ steps: [AuditedStep], _ result: ReplicaReply.Result) {
        var entries: [AuditEntry] = []
        // Each later request that has changed something has taken one of the command's revisions.
        var laterChanges = (count: UInt64(0), request: -1)
        for step in steps.reversed() {
            var entry = step.entry
            switch result {
            case .failed(.denied): entry.fail(.noAuth)
            case .failed(.outcomeUnknown): entry.result = "unknown"
            case .outcome(let outcome) where outcome.znodeResults.indices.contains(step.request):
                if case .failed(_, let error) = outcome.znodeResults[step.request] {
                    entry.fail(error)
                } else if !step.isCheck {
                    if step.request != laterChanges.request { laterChanges = (laterChanges.count + 1, step.request) }
                    entry.revision = Revision(outcome.revision.rawValue + 1 - laterChanges.count)
                    // The name of a sequential node is known only now.
                    if case .applied(let results) = outcome.znodeResults[step.request] {
                        let name = results[step.position].key.text
                        if name.utf8.count > entry.path.utf8.count { entry.details = [name] }
                    }
                }
            // A snapshot has overtaken the command, and it holds no results.
            case .outcome(let outcome) where outcome.first?.status == .sessionWritten: entry.result = "unknown"
            case .outcome(let outcome) where outcome.first != nil: entry.revision = outcome.revision
            default: entry.result = "refused"
            }
            entries.append(entry)
        }
        entries.reversed().forEach(gateway.audit)
    }

    /// Counts a request that has been answered.
    func finish(_ pending: ZooKeeperConnection.Pending, _ error: ZooKeeperError?, on connection: ZooKeeperConnection) {
        connection.packets.sent += 1
        counters.countReply(after: now - (pending.call.startNanoseconds ?? 0) / 1_000_000)
        var path: [UInt8] {
            if case .write(let steps, _) = pending.request { return steps.first?.path ?? [] }
            if case .read(_, let read, _) = pending.request { return read }
            return []
        }
        gateway.count(on: connection.channel) { (connection.principal, path.isEmpty ? nil : (.kv, path)) }
        gateway.finish(pending.call, result: Int(error?.rawValue ?? 0), in: metrics, on: connection.channel) {
            SlowRequest(
                method: "zookeeper \(ZooKeeperFrontEnd.name(ofRoute: pending.call.route))",
                path: String(decoding: path, as: UTF8.self), result: error.map { "\($0)" } ?? "ok")
        }
    }

    private static func name(ofRoute route: Int) -> String {
        route < operations.count ? "\(operations[route])" : "other"
    }

    package func writeMetrics(to page: inout MetricsText) {
        page.add(.gauge, "concord_zookeeper_connections", connections.count, "Open connections of ZooKeeper clients.")
        page.add(.gauge, "concord_zookeeper_watches", watches.count, "Watches of ZooKeeper clients.")
        page.add(
            .counter, "concord_zookeeper_requests_total", counters.packetsReceived, "Packets from ZooKeeper clients.")
        page.add(.counter, "concord_zookeeper_notifications_total", counters.notifications, "ZooKeeper watches fired.")
        page.begin(.counter, "concord_zookeeper_responses_total", "ZooKeeper replies by operation and result.")
        metrics.writeCounts(to: &page) { route, result in
            let error = ZooKeeperError(rawValue: Int32(result)).map { "\($0)" }
            return [("operation", ZooKeeperFrontEnd.name(ofRoute: route)), ("result", error ?? "ok")]
        }
        page.begin(.histogram, "concord_zookeeper_request_duration_seconds", "Time from a request to its reply.")
        metrics.writeDurations(to: &page) { [("operation", ZooKeeperFrontEnd.name(ofRoute: $0))] }
    }
}
