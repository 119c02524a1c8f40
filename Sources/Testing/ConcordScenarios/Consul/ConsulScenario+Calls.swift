import ConcordBytes
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReference
import ConcordScripted
import ConcordSimulator
import ConcordState

// Makes a call, and checks its response, its line in the audit log and its place in the metrics.

extension ConsulScenario {
    struct Records {
        /// The audit lines that the member must have written since the last check.
        var lines: [String] = []
        /// The responses by their labels, and how many of them have a duration.
        var counts: [[String]: Int] = [:]
        var timedCount = 0
        /// Whether the revision and the audit log go unpredicted.
        var isAside = false
        var isStopping = false
    }

    private static let routes = [
        "GET": """
        kv/ session/info/ session/list session/node/ health/service/ health/checks/ health/node/ health/state/ \
        catalog/services catalog/service/ catalog/nodes catalog/node/ catalog/datacenters agent/service/ \
        agent/services agent/checks agent/self agent/members status/leader status/peers catalog/node-services/ \
        concord/move
        """,
        "PUT": """
        kv/ txn session/create session/renew/ session/destroy/ catalog/register catalog/deregister \
        agent/service/register agent/service/deregister/ agent/service/maintenance/ agent/maintenance \
        agent/check/register agent/check/deregister/ agent/check/pass/ agent/check/warn/ agent/check/fail/ \
        agent/check/update/
        """,
        "DELETE": "kv/",
    ].mapValues { $0.split(separator: " ").map { "/v1/" + $0 } }

    /// The prediction is made after the response has arrived, and may throw its answer.
    @discardableResult func call(_ request: Request, _ predict: (Link) throws -> Answer) throws -> Link {
        let link = try send(request)
        do {
            try expect(try predict(link), on: link)
        } catch let answer as Answer {
            try expect(answer, on: link)
        }
        try checkSurroundings()
        return link
    }

    @discardableResult func call(_ request: Request, _ status: Int = 200, _ phrase: String = "") throws -> Link {
        try call(request) { _ in Answer(status, phrase: phrase) }
    }

    /// Predicts a command in the log. Its prediction throws a refusal, and returns any other answer.
    func logged(_ link: Link, needs rights: [String], details: [String], _ predict: () throws -> Answer) throws
        -> Answer
    {
        try authorize(caller, rights, namesRight: false)
        do {
            let answer = try predict()
            let hasHeld = answer.status == 200 && answer.body != "false"
            audit(link, hasHeld ? "ok" : "conflict", revision: model.index - 1, details: details)
            return answer
        } catch let answer as Answer {
            audit(link, "failed", details: details)
            return answer
        }
    }

    func write(_ request: Request, needs rights: [String], details: [String], _ predict: () throws -> Answer) throws {
        try call(request) { try logged($0, needs: rights, details: details, predict) }
    }

    func send(_ request: Request, settles: Bool = true) throws -> Link {
        var request = request
        // A token in the query comes first, and a bearer token last.
        let places =
            [{ request.query.append("token=" + $0) }, { request.headers.append("X-Consul-Token: " + $0) }]
            + [{ (token: String) in request.headers.append("Authorization: Bearer " + token) }]
        if let token = caller.token {
            let first = Int(random.below(3))
            for place in 0..<3 where place == first || chance(20) {
                places[place](place == first ? token : place < first ? "" : "other")
            }
        }
        if chance(3) { request.headers.append("Connection: close") }
        trace?(
            "\(address) \(caller.id ?? "-") \(request.line) \(String(decoding: request.body.prefix(900), as: UTF8.self))"
        )
        let idle = cluster.links.first { !$0.isBusy && $0.channel.origin.address == address }
        let link = idle ?? Link(cluster.port.connect(from: Channel.Origin(address: address)))
        if idle == nil { cluster.links.append(link) }
        link.begin(request, as: caller)
        if settles { try cluster.settle() }
        // A repeated report becomes a renewal, which the replica sends in its next turn.
        if settles, link.response == nil, request.path.hasPrefix("/v1/agent/check/") { try wake() }
        return link
    }

    /// Consul ignores the case of a member's name, and underscores in it.
    func spelled(_ document: Document) -> String {
        guard chance(20) else { return document.consulJSON }
        let members = (document.members ?? []).map { $0.prefix(2).lowercased() + pick("", "_") + $0.dropFirst(2) }
        return Document(members: members + [#""Unknown": {"a": [], "b": null}"#]).consulJSON
    }

    func expect(_ answer: Answer, on link: Link) throws {
        let (request, body) = (link.request, link.body)
        guard let response = link.response, link.flaw == nil else {
            throw Violation("\(request.line): \(link.flaw ?? "there is no response"), but \(answer.status) is due")
        }
        let hasBody =
            answer.isPhrase
            ? answer.body.isEmpty || body.contains(answer.body) : ConsulScenario.matches(body, answer.body)
        try require(
            response.status == answer.status && hasBody
                && link.headers.elementsEqual(answer.headers ?? link.headers, by: ConsulScenario.matches),
            "\(request.line.prefix(300)) gets \(response.status) \(link.headers) \(body.prefix(4000)), "
                + "not \(answer.status) \(answer.headers ?? []) \(answer.body.prefix(4000))")
        let closes = answer.closes || records.isStopping || request.headers.contains("Connection: close")
        try require(
            response.keepAlive != closes && (link.channel.stage == .closed) == closes,
            "after \(request.line), the connection is \(link.channel.stage)")
        if closes { cluster.links.removeAll { $0 === link } }
        link.isBusy = false
        if answer.status == 403, !body.contains("Host") { audit(link, "forbidden", isDenial: true) }
        count(answer.status, for: answer.closes ? Request("") : request, isTimed: !link.hasBlocked && !answer.closes)
    }

    func expectSilence(on link: Link) throws {
        try require(link.response == nil, "\(link.request.line) is answered early: \(link.headers) \(link.body)")
    }

    func disconnect(_ link: Link) throws {
        if link.isBusy && !link.hasBlocked || chance(50) {
            gateway.close(link.channel)
        } else {
            link.channel.hasInputEnded = true
            cluster.port.receive([], on: link.channel)
        }
        try wake()
        try require(link.channel.stage == .closed, "a connection stays open after its client has left")
        cluster.links.removeAll { $0 === link }
    }

    /// Gives the member a turn.
    func wake() throws {
        try cluster.turn()
    }

    /// Checks everything that goes on beside the calls.
    func checkSurroundings() throws {
        let revision = cluster.state.revision.rawValue
        if records.isAside { model.index = revision + 1 }
        try require(model.index == revision + 1, "the member is at revision \(revision), not at \(model.index - 1)")
        try checkWaiters()
        let lines = exchange(&gateway.notices, with: []).compactMap { notice -> String? in
            guard case .audit(let entry) = notice else { return nil }
            let id = String(decoding: entry.tokenID ?? [], as: UTF8.self)
            return "\(entry.address ?? "") \(id) \(entry.method) \(entry.path) \(entry.result) \(entry.isDenial) "
                + "\(entry.revision.map { "\($0.rawValue)" } ?? "-") \(entry.details.joined(separator: "; "))"
        }
        let due = exchange(&records.lines, with: [])
        try require(
            records.isAside || lines.sorted().elementsEqual(due.sorted(), by: ConsulScenario.matches),
            "the audit log has \(lines), not \(due)")
    }

    // MARK: The operator's view

    /// The log has the start of a key, and nothing of a session's id.
    func audit(_ link: Link, _ result: String, isDenial: Bool = false, revision: UInt64? = nil, details: [String] = [])
    {
        guard gateway.isAuditing else { return }
        let (request, id) = (link.request, isKnown(link.caller) ? link.caller.id : nil)
        let isSecret = request.path.hasPrefix("/v1/session/") && request.path != "/v1/session/node/"
        let path = request.path + (isSecret ? "" : request.name.prefix(256))
        records.lines.append(
            "\(link.channel.origin.address ?? "") \(id ?? "") consul \(request.method) \(path) \(result) \(isDenial) "
                + "\(revision.map { "\($0)" } ?? "-") \(details.joined(separator: "; "))")
    }

    func count(_ status: Int, for request: Request, isTimed: Bool, times: Int = 1) {
        let route = ConsulScenario.routes[request.method]?.first {
            $0.hasSuffix("/") ? request.path.hasPrefix($0) : request.path == $0
        }
        let labels = route.map { [request.method, $0 + ($0.hasSuffix("/") ? "{name}" : "")] } ?? ["other", "other"]
        records.counts[labels + [String(status)], default: 0] += times
        if isTimed { records.timedCount += times }
    }

    func checkMetrics() throws {
        let lines = cluster.port.metrics.utf8.split(separator: 0x0A).map { String(Substring($0)) }
        let due = records.counts.map {
            "concord_consul_requests_total{method=\"\($0[0])\",endpoint=\"\($0[1])\",code=\"\($0[2])\"} \($1)"
        }
        let wrong = Set(lines.filter { $0.hasPrefix("concord_consul_requests_total") }).symmetricDifference(due)
        try require(wrong.isEmpty, "the metrics and the responses differ in \(wrong.sorted())")
        let timedCount = total("concord_consul_request_duration_seconds_count", in: lines)
        try require(timedCount == records.timedCount, "\(timedCount) durations are known, not \(records.timedCount)")
        let blockedCount = total("concord_consul_blocked_queries", in: lines)
        try require(blockedCount == waiters.count, "\(blockedCount) queries count as blocked, not \(waiters.count)")
    }

    private func total(_ name: String, in lines: [String]) -> Int {
        lines.filter { $0.hasPrefix(name) }.reduce(0) { $0 + ($1.split(separator: " ").last.flatMap { Int($0) } ?? 0) }
    }

    /// Checks that the body makes the member count one refusal.
    func countingRefusal(_ reason: String, _ body: () throws -> Void) throws {
        func refusalsCount() -> Int {
            var page = MetricsText()
            gateway.metrics.write(to: &page)
            return ScrapedMetrics(page.text).total("concord_overload_refusals_total", ["reason": reason]) ?? 0
        }
        let before = refusalsCount()
        try body()
        try require(refusalsCount() == before + 1, "the refusals for \(reason) have not grown by one")
    }
}
