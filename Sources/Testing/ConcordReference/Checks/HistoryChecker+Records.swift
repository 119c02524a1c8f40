// The audit log and the metrics of a process must agree with what its clients saw.

extension HistoryChecker {
    /// A line that the audit log must have.
    private struct Expectation {
        let method: String
        let path: String
        let result: String
        var revision: Int?
        var tokenID: String?
        var details: [String]?

        func matches(_ line: ProcessRecord.AuditLine) -> Bool {
            line.method == method && line.path == path && line.result == result
                && revision ?? line.revision == line.revision && tokenID ?? line.tokenID == line.tokenID
                && details ?? line.details == line.details
                && line.isDenial == ["unauthenticated", "forbidden", "noAuth", "authFailed"].contains(result)
        }
    }

    func check(_ process: ProcessRecord) -> String? {
        if let complaint = process.metrics.flatMap({ check($0, against: process.conversations) }) { return complaint }
        guard let log = process.auditLog else { return nil }
        let lines = Dictionary(grouping: log, by: \.address)
        for conversation in process.conversations {
            var rest = lines[conversation.address] ?? []
            let calls = (conversation as? HTTPConversation)?.calls ?? []
            let expected = (conversation as? ZooKeeperConversation).map(expectations) ?? calls.compactMap(expectation)
            for line in expected {
                guard let position = rest.firstIndex(where: line.matches) else {
                    return "the audit log lacks \(line); it has \(rest)"
                }
                rest.remove(at: position)
            }
            // Only a request that did not simply succeed or fail may have further lines.
            let open = calls.filter { $0.response?.status ?? 500 >= 400 || $0.request.isStream || $0.mayBeWrite }
            if conversation is HTTPConversation,
                let line = rest.first(where: { line in !open.contains { $0.request.rawPath == line.path } })
            {
                return "the audit log must not have \(line)"
            }
        }
        return nil
    }

    // MARK: HTTP

    private func expectation(of call: APICall) -> Expectation? {
        guard let response = call.response, call.request.isValid, let answered = call.answered else { return nil }
        let request = call.request
        var line = Expectation(
            method: request.method, path: request.rawPath,
            result: response.status == 504
                ? "unknown" : response.code ?? (response.headers["idempotency-replayed"] == nil ? "ok" : "replayed"))
        if ["unauthenticated", "forbidden"].contains(response.code) { return line }
        guard call.execution != nil || request.template == "/v1/snapshot" && response.status == 200 else { return nil }
        guard response.status < 300 else { return line }
        line.revision = response.revision
        line.details = request.auditDetails(given: response)
        // A member runs the cluster clock on by itself, so it may take a token for expired before the log does.
        var latest = versions[answered.index]
        latest.clock = max(latest.clock, call.ended.clock)
        let callers = (versions[call.sent.index...answered.index] + [latest]).map { $0.caller(of: request)?.id }
        if Set(callers).count == 1, isCalm(from: call.sent.time, to: answered.time) { line.tokenID = callers[0] }
        return line
    }

    // MARK: ZooKeeper

    private func expectations(of conversation: ZooKeeperConversation) -> [Expectation] {
        conversation.calls.flatMap { call -> [Expectation] in
            guard let reply = call.reply?.packet else { return [] }
            func line(_ name: String, _ path: String = "", _ result: String = "ok", at revision: Int? = nil)
                -> Expectation
            {
                Expectation(method: "zookeeper " + name, path: path, result: result, revision: revision)
            }
            let failure = ZooKeeperFailure(rawValue: reply.error)
            switch call.request {
            case .connect(0, _, _, _): return [line("openSession", at: conversation.session?.id)]
            case .closeSession: return [line("closeSession")]
            case .auth where failure != nil: return [line("auth", "", "authFailed")]
            case .read(let code, let path, _) where failure == .noAuth: return [line("\(code)", path, "noAuth")]
            case .addWatch(let path, _) where failure == .noAuth: return [line("addWatch", path, "noAuth")]
            case .write(let steps, false) where failure == .noAuth || failure != nil && call.execution != nil:
                return [line("\(steps[0].code)", steps[0].path, failure?.name ?? "")]
            case .write(let steps, let isMulti) where failure == nil && call.execution != nil:
                guard !isMulti || !reply.body.starts(with: JuteCoding.int(-1)) else { return [] }
                return steps.map { step in
                    var expected = line("\(step.code)", step.path, at: step.code == .check ? nil : reply.zxid)
                    if !isMulti, step.isCreation {
                        let name = reply.body.dropFirst(4).prefix(JuteCoding.number(reply.body[..<4])).text
                        expected.details = step.isSequential ? [name] : []
                    }
                    return expected
                }
            default: return []
            }
        }
    }

    // MARK: Metrics

    private func check(_ page: ScrapedMetrics, against conversations: [Conversation]) -> String? {
        var bounds: [(name: String, labels: [String: String], low: Int, high: Int)] = []
        let calls = conversations.compactMap { $0 as? HTTPConversation }.flatMap(\.calls)
        // A member may have written a response that nobody read, or refused input that it had no room for.
        let unknownCount = calls.count { $0.response == nil } + conversations.count { $0.flaw != nil }
        let groups = Dictionary(grouping: calls.filter { $0.response != nil }) { "\($0.response?.status ?? 0)" }
        for (code, all) in groups {
            bounds.append(("concord_http_requests_total", ["code": code], all.count, all.count + unknownCount))
            // A request that has not arrived whole has no route.
            let valid = all.filter {
                $0.request.isValid && !["/", "/openapi.yaml"].contains($0.request.template) && !$0.says("too slowly")
            }
            for (route, own) in Dictionary(grouping: valid, by: \.request.route) where code != "429" {
                let words = route.split(separator: " ").map(String.init)
                let labels = ["method": words[0], "endpoint": words[1], "code": code]
                bounds.append(("concord_http_requests_total", labels, own.count, all.count + unknownCount))
            }
        }
        let timed = calls.count { $0.response?.status == 201 && !$0.request.template.hasPrefix("/v1/locks") }
        let waits = calls.count { $0.response?.status == 200 && $0.request.isStream }
        bounds.append(("concord_http_request_duration_seconds_count", [:], timed, calls.count - waits))
        // A request on a connection beyond the limit may be refused for its size first.
        let refused = calls.count { $0.says("too many connections") }
        bounds.append(("concord_overload_refusals_total", ["reason": "connections"], refused, conversations.count))
        if page.total("concord_zookeeper_connections") != nil { bounds += zooKeeperBounds(conversations) }
        let wrong = bounds.filter { !($0.low...$0.high).contains(page.total($0.name, $0.labels) ?? -1) }.map {
            "\($0.name) \($0.labels.sorted { $0 < $1 }) is \(page.total($0.name, $0.labels) ?? -1), not \($0.low)...\($0.high)"
        }
        return page.problem ?? wrong.min()
    }

    private func zooKeeperBounds(_ conversations: [Conversation])
        -> [(name: String, labels: [String: String], low: Int, high: Int)]
    {
        let sessions = conversations.compactMap { $0 as? ZooKeeperConversation }
        let calls = sessions.flatMap(\.calls)
        let answered = calls.compactMap { call in call.reply.map { (name: call.request.name, error: $0.packet.error) } }
        let sentCount = calls.count + conversations.count { $0 is CommandConversation }
        let notified = calls.reduce(0) { $0 + $1.notifications.count }
        let missing = answered.count { $0 == ("getData", ZooKeeperFailure.noNode.rawValue) }
        let labels = ["operation": "getData", "result": "noNode"]
        return [
            ("concord_zookeeper_connections", [:], 0, 0), ("concord_zookeeper_watches", [:], 0, 0),
            ("concord_zookeeper_requests_total", [:], answered.count, sentCount),
            ("concord_zookeeper_responses_total", [:], answered.count, sentCount),
            ("concord_zookeeper_request_duration_seconds_count", [:], answered.count, sentCount),
            ("concord_zookeeper_responses_total", labels, missing, missing + calls.count - answered.count),
            ("concord_zookeeper_notifications_total", [:], notified, .max),
        ]
    }
}

extension APICall {
    fileprivate func says(_ phrase: String) -> Bool { response?.document?["detail"]?.string?.contains(phrase) == true }

    /// Whether it asks for a change that has not been found in the log, such as a leadership transfer.
    fileprivate var mayBeWrite: Bool {
        execution == nil ? request.method != "GET" && !request.isHead : response == nil
    }
}

extension APIRequest {
    fileprivate var rawPath: String { String(target.prefix { $0 != "?" }) }

    /// What the audit log adds to the path of a request that has succeeded; `nil` if the model does not say.
    fileprivate func auditDetails(given response: APIResponse) -> [String]? {
        switch route {
        case "DELETE /v1/kv/{path}": return flag("recursive") ? ["recursive"] : []
        case "POST /v1/leases":
            guard let lock = firstLock else { return [] }
            // A reply without either may come from a member that has left the lock out.
            let wasTried = response.document?["token"] != nil || response.document?["lock_held"] != nil
            return wasTried ? ["asks for the lock \(lock.path)"] : nil
        case "PUT /v1/kv/{path}", "POST /v1/topics/{name}": return []
        case "POST /v1/import":
            if let revision = body["min_revision"]?.number { return ["raise the revision to \(revision)"] }
            let verb = body["overwrite"]?.isTrue == true ? "overwrite" : "import"
            return body["nodes"]?.elements.map { "\(verb) \($0["path"]?.string ?? "")" }
        case "PUT /v1/moves":
            let command = body["direction"] == .string("in") ? "import-zookeeper" : "export-zookeeper"
            return ["\(command) \(body["id"]?.string ?? "") \(body["stage"]?.string ?? "")"]
                + (body["prefixes"]?.elements.compactMap(\.string) ?? [])
        case "POST /v1/undo":
            guard body["check"]?.isTrue != true else { return ["check"] }
            return body["steps"]?.elements.map {
                "\($0["op"]?.string ?? "") \($0.setsACL ? "with acl " : "")\($0.key)"
            }
        case "PUT /v1/auth/login-rules/{name}":
            let lines: [(String, JSON?)] =
                [("issuer ", body["issuer"]), ("audience ", body["audience"]), ("claim sub=", body["claims"]?["sub"])]
                + (body["roles"]?.elements ?? []).map { ("role ", $0) }
                + [("key ", body["keys"]?.elements.first?["kid"]), ("keys from ", body["keys_url"])]
            return lines.compactMap { title, value in value?.string.map { title + $0 } }
        case "PUT /v1/auth/roles/{name}":
            return body["rights"]?.elements.map { right in
                ["scope", "level", "prefix"].compactMap { right[$0]?.string }.joined(separator: ":")
            }
        case "PUT /v1/auth/tokens/{id}", "PATCH /v1/auth/tokens/{id}":
            let settings = [
                body["certificate"]?.string.map { ["certificate " + $0] },
                body["roles"]?.elements.map { "role \($0.string ?? "")" }, body["ttl"]?.string.map { ["ttl " + $0] },
                body["requests_per_second"].map { ["rate \($0)"] },
                body["trust_earlier"].map { _ in ["trust earlier certificates"] },
            ]
            return [settings.flatMap { $0 ?? [] }.joined(separator: ", ")]
        case "POST /v1/txn":
            return body[response.document?["succeeded"]?.isTrue == true ? "then" : "else"]?.elements.compactMap {
                guard let write = NodeWrite(step: $0, of: self) else { return nil }
                return switch write.kind {
                case .put: "put \(write.path)"
                case .sequential: "create in \(write.path)"
                case .increment: "increment \(write.path)"
                case .delete: "delete \(write.isRecursive ? "recursive " : "")\(write.path)"
                }
            }
        default: return nil
        }
    }
}
