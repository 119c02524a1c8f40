import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReference
import ConcordReplica
import ConcordScripted
import ConcordSimulator

// Compares responses with the expected replies, and derives from those what the logs and the metrics must show.
extension HTTPScenario {
    struct Records {
        /// The lines that the logs must have got since they were last checked.
        var notices: [String] = []
        /// By the text of their samples, without the value.
        var counters: [String: Int] = [:]
        /// The nanoseconds of the timed requests, by the labels of their route.
        var durations: [String: [UInt64]] = [:]
        var date: (second: UInt64, text: String) = (.max, "")
    }

    /// The upper bounds of the buckets, in microseconds.
    static let bucketBounds: [UInt64] = [
        100, 250, 500, 1000, 2500, 5000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000, 2_500_000,
        5_000_000, 10_000_000,
    ]

    // MARK: Responses

    @discardableResult func expect(_ reply: Reply, on link: Link) throws -> Response {
        let (request, time) = link.asked[0]
        do {
            var response = try link.takeHead()
            let length = response.headers["Content-Length"].flatMap { Int($0) } ?? 0
            if request.method != "HEAD" { response.body = String(decoding: try link.take(length), as: UTF8.self) }
            try require(response.status == reply.status, "\(response.status) \(response.body.prefix(400))")
            var headers = headers(of: reply, to: request, on: link)
            if time / 1000 == cluster.frontEndTime / 1000 { headers["Date"] = date(at: time / 1000) }
            for name in Set(headers.keys).union(response.headers.keys).sorted() {
                let (value, expected) = (response.headers[name], headers[name])
                try require(
                    value == expected || expected == "*" && value != nil,
                    "\(name) is \(value ?? "missing") instead of \(expected ?? "missing")")
            }
            try require(request.method == "HEAD" || matches(response.body, reply), "\(response.body.prefix(1500))")
            record(reply, on: link)
            link.isChunked = headers["Transfer-Encoding"] != nil
            if case .stream = reply.body, request.method != "HEAD" { return response }
            guard link.asked.isEmpty else { return response }
            try expectSilence(on: link)
            let isOpen = headers["Connection"] == nil && !link.channel.hasInputEnded
            try require(link.channel.stage == (isOpen ? .open : .closed), "the connection is \(link.channel.stage)")
            try require(!isOpen || link.channel.wantsInput && !link.channel.isOccupied, "no more input is wanted")
            return response
        } catch {
            throw Violation("\(request) must get \(reply.status), but: \(error)")
        }
    }

    func expectSilence(on link: Link) throws {
        try require(link.input.isEmpty, "nothing is due, and there is \(link.unread)")
    }

    func expectLines(_ lines: [String], on link: Link, isEnded: Bool = false) throws {
        let (bytes, hasEnded) = try link.takeStream()
        let text = String(decoding: bytes, as: UTF8.self)
        try require(
            text == lines.map { $0 + "\n" }.joined() && hasEnded == isEnded,
            "a stream has \(bytes.count) bytes, \(text.prefix(300))…\(text.suffix(200)), "
                + "instead of \(lines.map { "\($0.prefix(100))…\($0.suffix(50))" })")
        try require(link.channel.stage == (isEnded ? .closed : .open), "a stream is \(link.channel.stage)")
    }

    private func headers(of reply: Reply, to request: Request, on link: Link) -> [String: String] {
        let status = pretendedStatus ?? cluster.status
        var headers = reply.headers
        headers["Concord-Revision"] = "\(reply.revision ?? status.revision.rawValue)"
        headers["Concord-Epoch"] = "\(reply.epoch ?? status.epoch.rawValue)"
        headers["Concord-Cluster"] = status.clusterNumber.map(hexadecimal)
        headers["Concord-Member"] = status.name
        headers["Concord-Leader"] = status.leaderClientURL
        headers["Cache-Control"] = "no-store"
        headers["Date"] = "*"
        if reply.closes || request.isHTTP10 || isStopping { headers["Connection"] = "close" }
        if reply.status == 401 {
            let error = link.identity.token == nil ? "" : #", error="invalid_token""#
            headers["WWW-Authenticate"] = #"Bearer realm="concord""# + error
        }
        switch reply.body {
        case .json(let text): headers["Content-Length"] = request.method == "HEAD" ? "\(text.utf8.count + 1)" : "*"
        case .exact(let text): headers["Content-Length"] = "\(text.utf8.count)"
        case .containing, .problem: headers["Content-Length"] = "*"
        case .stream:
            headers["X-Accel-Buffering"] = "no"
            headers["Transfer-Encoding"] = request.isHTTP10 ? nil : "chunked"
        }
        return headers
    }

    private func matches(_ body: String, _ reply: Reply) -> Bool {
        func parse(_ text: String) -> JSON? { text.utf8.count > 20_000 ? nil : JSON(parsing: Array(text.utf8)[...]) }
        switch reply.body {
        case .json(let text): return body == text + "\n" || body.last == "\n" && parse(body) ?? .any == parse(text)
        case .exact(let text): return body == text
        case .containing(let text): return body.contains(text)
        case .stream: return true
        case .problem(let expected, let phrase):
            guard case .object(var members) = parse(body), members.removeValue(forKey: "title") != nil,
                let detail = members.removeValue(forKey: "detail")?.string
            else { return false }
            return members == expected && detail.contains(phrase) && body.last == "\n"
        }
    }

    func hexadecimal(_ number: UInt128) -> String {
        let digits = String(number, radix: 16)
        return String(repeating: "0", count: 32 - digits.count) + digits
    }

    private func date(at second: UInt64) -> String {
        guard records.date.second != second else { return records.date.text }
        var (year, month, day) = (1970, 0, Int(second / 86_400))
        var leapDays: Int { year % 4 == 0 && year % 100 != 0 || year % 400 == 0 ? 1 : 0 }
        let weekday = ["Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"][(day + 4) % 7]
        while day >= 365 + leapDays {
            day -= 365 + leapDays
            year += 1
        }
        let lengths = [31, 28 + leapDays, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31]
        while day >= lengths[month] {
            day -= lengths[month]
            month += 1
        }
        let name = "JanFebMarAprMayJunJulAugSepOctNovDec".dropFirst(3 * month).prefix(3)
        let numbers = [UInt64(day + 1), second / 3600 % 24, second / 60 % 60, second % 60]
        let digits = numbers.map { String($0 + 100).dropFirst() }
        records.date = (second, "\(weekday), \(digits[0]) \(name) \(year) \(digits[1...].joined(separator: ":")) GMT")
        return records.date.text
    }

    // MARK: Logs

    /// Notes that the member has answered the oldest request of a connection, whether or not the client reads that.
    func record(_ reply: Reply, on link: Link) {
        let request = link.asked.removeFirst().request
        let labels = reply.isUnrouted ? #"method="other",endpoint="other""# : labels(of: request)
        records.counters[#"concord_http_requests_total{\#(labels),code="\#(reply.status)"}"#, default: 0] += 1
        if reply.status >= 400, labels == #"method="PUT",endpoint="/v1/services/{name}/{instance}""# {
            records.notices.append("refused \(link.channel.origin.address ?? "")")
        }
        if let limit = reply.overload {
            records.counters[#"concord_overload_refusals_total{reason="\#(limit)"}"#, default: 0] += 1
            return
        }
        let isSubmitted = reply.isSubmitted || reply.status < 400
        let waits = ["watch", "wait=", "follow"].contains { request.target.contains($0) }
        let isWaiting = waits || request.path.hasPrefix("/v1/locks") && request.body.contains("wait")
        if !(isSubmitted && isWaiting), !(reply.isUnrouted && reply.closes) {
            records.durations[labels, default: []].append(reply.nanoseconds)
        }
        let isWrite = !["GET", "HEAD"].contains(request.method) && !request.path.hasSuffix("keepalive") && !waits
        guard reply.isDenial || isSubmitted && (isWrite || request.path == "/v1/snapshot") else { return }
        guard case .problem(let members, _) = reply.body else {
            let result = reply.headers["Idempotency-Replayed"] == nil ? "ok" : "replayed"
            return audit(request, on: link, result, revision: reply.revision ?? revision, details: reply.details)
        }
        let result = (members["outcome"] ?? members["code"])?.string ?? ""
        audit(request, on: link, result, isDenial: reply.isDenial, details: reply.details)
    }

    func audit(
        _ request: Request, on link: Link, _ result: String, isDenial: Bool = false, revision: UInt64? = nil,
        details: [String] = []
    ) {
        guard gateway.isAuditing else { return }
        let path = link.identity.token.map { request.path.replacing($0, with: "(token)") } ?? request.path
        records.notices.append(
            "\(link.identity.kind) \(link.identity.id ?? "") \(link.channel.origin.address ?? "") \(request.method) "
                + "\(path) \(result) \(isDenial) \(revision ?? 0) \(details.joined(separator: "|"))")
    }

    func checkNotices() throws {
        let lines = exchange(&gateway.notices, with: []).map { notice in
            switch notice {
            case .audit(let entry):
                "\(entry.principal.kind) \(String(decoding: entry.tokenID ?? [], as: UTF8.self)) "
                    + "\(entry.address ?? "") \(entry.method) \(entry.path) \(entry.result) \(entry.isDenial) "
                    + "\(entry.revision?.rawValue ?? 0) \(entry.details.joined(separator: "|"))"
            case .slowRequest(let slow):
                "slow \(slow.method) \(slow.path) \(slow.status ?? 0) \(slow.address ?? "") \(slow.milliseconds) "
                    + "\(slow.queuedMilliseconds) \(slow.repeatedCount)"
            case .backupEnded(let bytes, let milliseconds, let reason):
                "backup \(bytes) \(milliseconds) \(reason == nil ? "sent" : "aborted")"
            case .clientDropped(_, _, let reason): reason
            case .registrationRefused(let address, _), .loginRefused(let address, _): "refused \(address)"
            case .issuerSilent(let url, _): "silent \(url)"
            }
        }
        try compare(lines, exchange(&records.notices, with: []), "the logs")
    }

    private func compare(_ lines: [String], _ expected: [String], _ name: String) throws {
        func lacking(_ some: [String], in others: [String]) -> [Substring] {
            Set(some).subtracting(others).sorted().prefix(5).map { $0.prefix(200) }
        }
        try require(
            lines.sorted() == expected.sorted(),
            "\(name) have \(lacking(lines, in: expected)) instead of \(lacking(expected, in: lines))")
    }

    // MARK: Metrics

    private func labels(of request: Request) -> String {
        var names = request.path.split(separator: "/").map(String.init)
        let variables: [String: [String]] = [
            "kv": ["{path}"], "locks": ["{path}"], "guards": ["{path}"], "topics": ["{name}"], "leases": ["{id}"],
            "services": ["{name}", "{instance}", names.count > 5 ? "checks" : "drain", "{check}"], "roles": ["{name}"],
            "tokens": ["{id}"],
        ]
        if let last = names.firstIndex(where: { variables[$0] != nil }), request.path != "/v1/leases/keepalive" {
            for (position, name) in zip(names.indices.dropFirst(last + 1), variables[names[last]] ?? []) {
                names[position] = name
                if name == "{path}" { names.removeSubrange((position + 1)...) }
            }
        }
        let method = request.method == "HEAD" ? "GET" : request.method
        return #"method="\#(method)",endpoint="/\#(names.joined(separator: "/"))""#
    }

    func checkMetrics() throws {
        var counters = [
            "concord_slow_requests_total": 0, "concord_slow_readers_dropped_total": 0,
            "concord_copies_revoked_total": 0,
        ]
        for limit in ["queue", "request_bytes", "response_bytes", "connections", "address", "waits"] {
            counters[#"concord_overload_refusals_total{reason="\#(limit)"}"#] = 0
        }
        var expected = counters.merging(records.counters, uniquingKeysWith: +).map { "\($0) \($1)" }
        let name = "concord_http_request_duration_seconds"
        for (labels, durations) in records.durations {
            let long = durations.filter { $0 > 0 }
            for bound in Self.bucketBounds {
                let count = durations.count - long.count { $0 > bound * 1000 }
                expected.append(#"\#(name)_bucket{\#(labels),le="\#(Double(bound) / 1e6)"} \#(count)"#)
            }
            expected += [
                #"\#(name)_bucket{\#(labels),le="+Inf"} \#(durations.count)"#,
                "\(name)_sum{\(labels)} \(long.reduce(0) { $0 + Double($1) / 1e9 })",
                "\(name)_count{\(labels)} \(durations.count)",
            ]
        }
        let lines = cluster.port.metrics.utf8.split(separator: 0x0A).map { String(Substring($0)) }
        try compare(lines.filter { !$0.hasPrefix("#") && !$0.hasPrefix("concord_etcd") }, expected, "the metrics")
    }
}
