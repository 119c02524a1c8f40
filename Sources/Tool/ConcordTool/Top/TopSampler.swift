import ConcordAPI
import ConcordClient

/// Polls all members for `concord top`, and remembers their counters until the next poll.
struct TopSampler: Sendable {
    private struct Reading: Sendable {
        var endpoint: ConcordEndpoint
        var status: Result<StatusDocument, ConcordError>
        var metrics: MetricSamples?
        var activity: ActivityDocument?
        var time = ContinuousClock.now
    }

    private let transport: any ConcordTransport
    private let configured: [ConcordEndpoint]
    private let timeout: Duration
    /// The last known membership, which outlasts the loss of the leader.
    private var members: [ClusterDocument.Member] = []
    private var previous: [Reading] = []

    init(transport: any ConcordTransport, endpoints: [ConcordEndpoint], timeout: Duration) {
        self.transport = transport
        self.configured = endpoints
        self.timeout = timeout
    }

    mutating func sample() async -> TopReport {
        var report = TopReport()
        var readings = await read(configured + advertised)
        let ready = readings.compactMap { reading in
            (try? reading.status.get()).flatMap { $0.ready ? (endpoint: reading.endpoint, status: $0) : nil }
        }
        if let source = ready.first(where: { $0.status.role == "leader" }) ?? ready.first {
            report.revision = source.status.revision
            if let cluster = try? await get(ClusterDocument.self, "/v1/cluster", at: source.endpoint).get() {
                members = cluster.members.sorted { $0.name < $1.name }
                report.leader = members.first(where: \.isLeader)?.name
                readings += await read(advertised.filter { new in !readings.contains { $0.endpoint == new } })
            }
            report.setLocks(await get(LockListDocument.self, "/v1/locks?limit=1000", at: source.endpoint))
            report.setTotals(readings.first { $0.endpoint == source.endpoint }?.metrics)
        }
        if members.isEmpty { report.members = readings.map { row($0, name: $0.endpoint.description) } }
        for member in members {
            // A member may be reachable only at a configured endpoint, and not at the URL that it advertises.
            let reading =
                readings.first { (try? $0.status.get())?.member == member.id }
                ?? readings.first { $0.endpoint == member.clientURL.flatMap { ConcordEndpoint($0) } }
            var row = reading.map { self.row($0, name: member.name) } ?? .init(name: member.name, state: "no address")
            if report.leader != nil { row.lag = member.lag }
            if member.role == "learner" { row.role = member.observer == true ? "observer" : member.role }
            report.members.append(row)
        }
        // Several endpoints may lead to one member.
        let activities = Dictionary(readings.map { ((try? $0.status.get())?.member, $0.activity) }) { $0 ?? $1 }.values
            .compactMap { $0 }
        report.busiest = ActivityDocument(
            callers: activities.flatMap(\.callers), prefixes: activities.flatMap(\.prefixes))
        previous = readings
        return report
    }

    /// Returns the statuses of those that answer.
    func statuses(of endpoints: [ConcordEndpoint]) async -> [(endpoint: ConcordEndpoint, status: StatusDocument)] {
        await withTaskGroup(of: (endpoint: ConcordEndpoint, status: StatusDocument)?.self) { group in
            for endpoint in Set(endpoints) {
                group.addTask {
                    (try? await get(StatusDocument.self, "/v1/status", at: endpoint).get()).map { (endpoint, $0) }
                }
            }
            let found = await group.reduce(into: []) { $0 += $1.map { [$0] } ?? [] }
            return found.sorted { $0.endpoint.description < $1.endpoint.description }
        }
    }

    /// Requests carry the access token, so they stay encrypted if all configured endpoints are.
    private var advertised: [ConcordEndpoint] {
        let needsTLS = configured.allSatisfy { $0.scheme == "https" }
        let endpoints = members.compactMap { $0.clientURL.flatMap { ConcordEndpoint($0) } }
        return endpoints.filter { !needsTLS || $0.scheme == "https" }
    }

    private func row(_ reading: Reading, name: String) -> TopReport.Member {
        switch reading.status {
        case .failure(let error): return .init(name: name, state: error.code.rawValue)
        case .success(let status):
            var row = TopReport.Member(name: status.name, state: status.ready ? "ready" : status.reason ?? "not ready")
            row.role = status.role
            row.connections = reading.metrics?.sum("concord_connections")
            row.memoryBytes = reading.metrics?.sum("process_resident_memory_bytes")
            if let earlier = previous.first(where: { $0.endpoint == reading.endpoint }), let before = earlier.metrics,
                let metrics = reading.metrics
            {
                row.setRates(metrics.increase(since: before), seconds: (reading.time - earlier.time) / .seconds(1))
            }
            return row
        }
    }

    /// Asks the members concurrently, so that frozen ones cost a single timeout.
    private func read(_ endpoints: [ConcordEndpoint]) async -> [Reading] {
        await withTaskGroup(of: Reading.self) { group in
            for endpoint in Set(endpoints) {
                group.addTask {
                    async let status = get(StatusDocument.self, "/v1/status", at: endpoint)
                    async let activity = get(ActivityDocument.self, "/v1/activity", at: endpoint)
                    let metrics = try? await get("/metrics", at: endpoint)
                    return Reading(
                        endpoint: endpoint, status: await status, metrics: metrics.map { MetricSamples($0.body) },
                        activity: try? await activity.get())
                }
            }
            let readings = await group.reduce(into: [Reading]()) { $0.append($1) }
            return readings.sorted { $0.endpoint.description < $1.endpoint.description }
        }
    }

    func get<Document: Decodable & Sendable>(
        _ type: Document.Type, _ target: String, at endpoint: ConcordEndpoint
    ) async -> Result<Document, ConcordError> {
        do {
            return .success(try Tool.decode(type, try await get(target, at: endpoint)))
        } catch {
            return .failure(error)
        }
    }

    private func get(_ target: String, at endpoint: ConcordEndpoint) async throws(ConcordError) -> TransportReply {
        let reply: TransportReply
        do {
            reply = try await transport.send(
                TransportRequest(method: "GET", target: target), to: endpoint, timeout: timeout)
        } catch {
            throw ConcordError(error == .timedOut ? .timeout : .unreachable, detail: error.reason)
        }
        guard reply.status == 200 else { throw ReplyProblem(reply, isRead: true).error }
        return reply
    }
}
