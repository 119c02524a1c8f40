import ConcordGateway
import ConcordModel
import ConcordScripted
import ConcordSimulator

// Checks what the member tells its operator: the audit log and the metrics.

extension EtcdScenario {
    struct Records {
        /// The audit lines that the member must have written since the last check.
        var lines: [String] = []
        var open: [EtcdExchange] = []
        /// The calls that have ended, by their labels.
        var counts: [String: Int] = [:]
        /// The methods that must have a duration.
        var timed: Set<String> = []
        var eventsCount = 0
        /// Whether events were sent that no client has read.
        var hasLostEvents = false
        var frontEnd: (any FrontEnd)?
    }

    // MARK: The audit log

    /// Runs the part of a prediction that stands for a command in the log.
    func logged<Result>(_ exchange: EtcdExchange, details: [String] = [], _ body: () throws -> Result) throws -> Result
    {
        do {
            let result = try body()
            audit(exchange, "ok", revision: model.revision, details: details)
            return result
        } catch let status as EtcdStatus {
            audit(exchange, status.name, isDenial: status.isDenial)
            exchange.isAudited = true
            throw status
        }
    }

    func audit(
        _ exchange: EtcdExchange, _ result: String, isDenial: Bool = false, revision: UInt64 = 0, details: [String] = []
    ) {
        guard gateway.isAuditing else { return }
        let path = String(decoding: exchange.subject.prefix(256), as: UTF8.self)
        records.lines.append("etcd \(exchange.route.name) \(path) \(result) \(isDenial) \(revision) \(details)")
    }

    func checkAudit() throws {
        var lines: [String] = []
        for notice in gateway.notices {
            switch notice {
            case .audit(let entry):
                let revision = entry.revision.map { max($0.rawValue, 1) } ?? 0
                lines.append(
                    "\(entry.method) \(entry.path) \(entry.result) \(entry.isDenial) \(revision) \(entry.details)")
            case .backupEnded(_, _, let reason): lines.append("backup \(reason ?? "ended")")
            case .clientDropped(let event, _, _): lines.append("\(event)")
            case .slowRequest: lines.append("slow request")
            case .registrationRefused(_, let reason), .loginRefused(_, let reason), .issuerSilent(_, let reason):
                lines.append(reason)
            }
        }
        try require(lines.sorted() == records.lines.sorted(), "the logs have \(lines), not \(records.lines)")
        gateway.notices = []
        records.lines = []
    }

    // MARK: Metrics

    func record(end status: EtcdStatus, of exchange: EtcdExchange) {
        records.open.removeAll { $0 === exchange }
        records.counts["method=\"\(exchange.route.name)\",code=\"\(status.name)\"", default: 0] += 1
        if status == .ok, !exchange.route.isLasting { records.timed.insert(exchange.route.name) }
        if status.isDenial, !exchange.isAudited { audit(exchange, status.name, isDenial: true) }
        if !exchange.link.speaksJSON, records.frontEnd == nil { records.frontEnd = exchange.link.channel.frontEnd }
    }

    /// The whole numbers of a page, by their names and labels.
    func samples(_ write: (inout MetricsText) -> Void) -> [String: Int] {
        var (page, samples) = (MetricsText(), [String: Int]())
        write(&page)
        for line in page.text.utf8.split(separator: 0x0A) where line.first != UInt8(ascii: "#") {
            guard let space = line.lastIndex(of: 0x20) else { continue }
            samples[String(Substring(line[..<space]))] = Int(Substring(line[space...].dropFirst()))
        }
        return samples
    }

    func checkMetrics() throws {
        guard let frontEnd = records.frontEnd else { return }
        // A queue lets go of its last call in the turn after serving it.
        try cluster.turn()
        let shown = samples(frontEnd.writeMetrics)
        if records.hasLostEvents { records.eventsCount = shown["concord_etcd_events_total"] ?? -1 }
        records.hasLostEvents = false
        let watchesCount = streams.watches.reduce(streams.waiters.count + streams.observers.count) {
            $0 + $1.live.count
        }
        var expected = [
            "concord_etcd_calls": records.open.count, "concord_etcd_watches": watchesCount,
            "concord_etcd_events_total": records.eventsCount,
        ]
        for (labels, count) in records.counts { expected["concord_etcd_requests_total{\(labels)}"] = count }
        let counted = shown.keys.filter { $0.hasPrefix("concord_etcd_requests_total") }
        let wrong = Set(counted + expected.keys).filter { shown[$0] != expected[$0] }.sorted()
        try require(
            wrong.isEmpty, "the metrics have \(wrong.map { "\($0) \(shown[$0] ?? 0), not \(expected[$0] ?? 0)" })")
        for name in records.timed.sorted() + ["Lock", "Campaign", "Observe", "Snapshot"] {
            let isTimed = shown["concord_etcd_request_duration_seconds_count{method=\"\(name)\"}"] != nil
            try require(isTimed == records.timed.contains(name), "the durations of \(name) are wrong")
        }
    }

    /// Checks that the body makes the member count one refusal.
    func countingRefusal(_ reason: String, _ body: () throws -> Void) throws {
        let name = "concord_overload_refusals_total{reason=\"\(reason)\"}"
        let before = samples(gateway.metrics.write)[name] ?? 0
        try body()
        try require(samples(gateway.metrics.write)[name] == before + 1, "\(name) has not grown by one")
    }

    /// Once all clients have left, the member holds nothing for them.
    func checkNothingIsLeft() throws {
        try closeStreams()
        for link in cluster.links { try disconnect(link, isAbrupt: chance(50)) }
        try checkMetrics()
        try checkAudit()
        try require(
            gateway.buffered.requests == 0 && gateway.buffered.responses == 0 && !gateway.isBusy && !gateway.isWatching
                && records.frontEnd?.isIdle != false && records.frontEnd?.nextDeadline ?? .max == .max,
            "the member is not idle without clients, and holds \(gateway.buffered)")
    }
}
