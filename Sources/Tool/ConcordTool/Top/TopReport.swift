import ConcordAPI
import ConcordClient
import ConcordCommandLine

/// One update of `concord top`. A figure is `nil` if it could not be measured.
struct TopReport: Encodable {
    struct Member: Encodable {
        var name: String
        var state: String
        var role: String?
        var lag: UInt64?
        var reads: Double?
        var writes: Double?
        var failures: Double?
        var p50: Double?
        var p99: Double?
        var fsync: Double?
        var connections: Double?
        var memoryBytes: Double?

        private enum CodingKeys: String, CodingKey {
            case name, state, role, lag, connections
            case reads = "reads_per_second"
            case writes = "writes_per_second"
            case failures = "failures_per_second"
            case p50 = "p50_ms"
            case p99 = "p99_ms"
            case fsync = "fsync_p99_ms"
            case memoryBytes = "memory_bytes"
        }
    }

    struct Lock: Encodable {
        var path: String
        var holder: String?
        var token: UInt64?
        var process: ProcessDocument?
        var sinceMilliseconds: UInt64?
        var waiting: UInt64

        private enum CodingKeys: String, CodingKey {
            case path, holder, token, process, waiting
            case sinceMilliseconds = "since_ms"
        }
    }

    var leader: String?
    var revision: UInt64?
    var totals: [String: Double] = [:]
    var members: [Member] = []
    var busiest: ActivityDocument?
    var locks: [Lock]?
    var warning: String?

    mutating func setTotals(_ metrics: MetricSamples?) {
        for name in ["nodes", "leases", "locks"] { totals[name] = metrics?.sum("concord_" + name) }
    }

    mutating func setLocks(_ list: Result<LockListDocument, ConcordError>) {
        switch list {
        case .failure(let error): warning = "the locks cannot be listed: \(error)"
        case .success(let list):
            locks = list.locks.sorted { ($1.waiting, $0.path) < ($0.waiting, $1.path) }.prefix(20).map { lock in
                let holder = lock.holder.map { $0.value.map { ConcordValue($0).description } ?? "lease \($0.lease)" }
                return Lock(
                    path: lock.path, holder: holder, token: lock.holder?.token, process: lock.holder?.process,
                    sinceMilliseconds: lock.holder?.sinceMilliseconds, waiting: lock.waiting)
            }
        }
    }

    func text(_ style: TerminalStyle) -> String {
        var heading = [leader.map { "leader " + Tool.sanitized($0) } ?? style.red("no leader")]
        if let revision { heading.append("revision \(revision)") }
        heading += totals.sorted { $0.key < $1.key }.map { "\($0.key) \(Self.cell($0.value))" }
        let figures = ["LAG", "READ/S", "WRITE/S", "FAIL/S", "P50", "P99", "FSYNC", "CONN", "MEMORY"]
        var table = TextTable([("NAME", .left), ("ROLE", .left)] + figures.map { ($0, .right) } + [("STATE", .left)])
        for member in members {
            var cells = [member.name, member.role ?? "-", member.lag.map { "\($0)" } ?? "-"]
            cells += [member.reads, member.writes, member.failures].map { Self.cell($0) }
            cells += [member.p50, member.p99, member.fsync].map { Self.cell($0, scale: 10, unit: "ms") }
            cells += [
                Self.cell(member.connections), Self.cell(member.memoryBytes.map { $0 / 1_048_576 }, unit: "MiB"),
                member.state,
            ]
            table.append(cells.map(Tool.sanitized), lastCell: member.state == "ready" ? .green : .red)
        }
        var parts = [heading.joined(separator: ", ") + "\n", table.text(style)]
        for (title, rows) in [("CALLER", busiest?.callers ?? []), ("PREFIX", busiest?.prefixes ?? [])]
        where !rows.isEmpty {
            var table = TextTable([("REQ/S", .right), (title, .left)])
            for row in rows.prefix(5) {
                table.append([Self.cell(row.requestsPerSecond, scale: 10), Tool.sanitized(row.name)])
            }
            parts.append(table.text(style))
        }
        if let locks, !locks.isEmpty {
            var table = TextTable([
                ("LOCK", .left), ("WAITING", .right), ("TOKEN", .right), ("SINCE", .left), ("PROCESS", .left),
                ("HOLDER", .left),
            ])
            for lock in locks {
                let holder = String((lock.holder ?? "-").prefix(60))
                table.append(
                    [
                        lock.path, "\(lock.waiting)", lock.token.map { "\($0)" } ?? "-",
                        lock.sinceMilliseconds.map(Tool.time) ?? "-", lock.process?.text ?? "-", holder,
                    ].map(Tool.sanitized))
            }
            parts.append(table.text(style))
        }
        if let warning { parts.append(Tool.sanitized(warning) + "\n") }
        return parts.joined(separator: "\n")
    }

    /// Rounds to a multiple of 1 / `scale`.
    private static func cell(_ value: Double?, scale: Double = 1, unit: String = "") -> String {
        guard let value, let units = Int(exactly: (value * scale).rounded()) else { return "-" }
        return (scale == 1 ? "\(units)" : "\(Double(units) / scale)") + unit
    }
}

extension TopReport.Member {
    /// Monitoring, including that of `concord top` itself, is left out of the rates and latencies.
    private static let monitoring: Set = [
        "/metrics", "/livez", "/readyz", "/v1/status", "/v1/cluster", "/v1/locks", "/v1/activity", "/v1/doctor",
    ]

    mutating func setRates(_ increase: MetricSamples, seconds: Double) {
        func isWork(_ labels: [String: String]) -> Bool { !Self.monitoring.contains(labels["endpoint"] ?? "") }
        func rate(_ matches: ([String: String]) -> Bool) -> Double {
            ["http", "consul"].reduce(0) {
                $0 + (increase.sum("concord_\($1)_requests_total") { isWork($0) && matches($0) } ?? 0)
            } / seconds
        }
        func milliseconds(_ fraction: Double, _ name: String) -> Double? {
            increase.quantile(fraction, of: name, where: isWork).map { $0 * 1000 }
        }
        reads = rate { $0["method"] == "GET" }
        writes = rate { $0["method"] != "GET" }
        failures = rate { $0["code"].map { $0 == "408" || $0 == "429" || $0.hasPrefix("5") } ?? false }
        p50 = milliseconds(0.5, "concord_http_request_duration_seconds")
        p99 = milliseconds(0.99, "concord_http_request_duration_seconds")
        fsync = milliseconds(0.99, "concord_log_fsync_duration_seconds")
    }
}
