// What a response of the HTTP API must say, and when it is due.

extension HistoryChecker {
    /// - Returns: what is wrong with the call.
    func check(_ call: APICall) -> String? {
        if let execution = call.execution {
            // Equal requests may have changed places with each other, and a write that timed out may come at any time.
            guard execution.index >= call.previous?.position ?? 0 || hasTwin(call) else {
                return "it has overtaken the request before it"
            }
            call.position = hasTwin(call) || call.response?.status == 504 ? 0 : execution.index
        }
        guard let response = call.response else { return checkDelay(of: call) ?? checkClose(of: call) }
        if let complaint = checkHead(of: response, to: call) { return complaint }
        if let (status, code) = call.request.defect, response.status == status {
            guard call.request.isHead || response.code == code else { return "the code must be \(code)" }
            if let hint = call.request.hint, response.document?["detail"]?.string?.contains(hint) != true, hint != "" {
                return "it must mention \(hint)"
            }
            let isEarly = call.request.isCutShort && call.ended.time < call.sent.time + 4_900_000
            return isEarly && history.hasTrueClocks ? "the member has given up too early" : checkDelay(of: call)
        }
        if response.isFailure, call.execution == nil || response.status == 504 {
            return check(failure: response, of: call)
        }
        if let (status, _) = call.request.defect { return "it must be refused with \(status)" }
        if let execution = call.execution {
            return execution.reply.isQueued
                ? checkSettlement(response, of: call, since: execution.index) ?? checkDelay(of: call)
                : checkHolder(in: response, of: call) ?? checkDelay(of: call)
        }
        var expected: [String] = []
        guard let index = window(of: call).first(where: { matches(response, to: call, at: $0, noting: &expected) })
        else {
            return "no state gives this response; expected \(expected.suffix(2))"
        }
        if !call.request.readsOwnState { call.position = index }
        return checkWait(of: call, answeredAt: index) ?? checkDelay(of: call) ?? checkStream(of: call, since: index)
    }

    /// The rules for every response.
    private func checkHead(of response: APIResponse, to call: APICall) -> String? {
        let names = ["concord-epoch", "concord-revision", "concord-member", "cache-control", "date"]
        if let name = (names + (response.status == 405 ? ["allow"] : [])).first(where: { response.headers[$0] == nil })
        {
            return "it lacks \(name)"
        }
        if response.status == 401, let challenge = response.headers["www-authenticate"],
            challenge.contains("invalid_token") != (call.request.token != nil)
        {
            return "the challenge must name an error exactly if there was a token"
        }
        guard !call.conversation.isHindered, !history.mayShed, !call.request.isStream else { return nil }
        guard (response.headers["connection"] == "close") == call.request.endsConnection else {
            return "it is wrong about the end of the connection"
        }
        let isLeftOpen = call.request.endsConnection && !call.conversation.isClosedByMember
        return isLeftOpen ? "the connection has stayed open" : nil
    }

    private func hasTwin(_ call: APICall) -> Bool {
        guard call.previous != nil || call.conversation.calls.count > 1 else { return false }
        return history.calls.contains {
            $0 !== call && $0.sent.time <= call.ended.time && $0.request.method == call.request.method
                && $0.request.names == call.request.names
                && ($0.response == nil || $0.ended.time >= call.sent.time || $0.response?.status == 504)
        }
    }

    /// The indexes whose state may answer the call.
    private func window(of call: APICall) -> ClosedRange<Int> {
        let (request, last) = (call.request, call.ended.index)
        // Without a leader, a local backup includes entries that commit only later, and takes its rights from them.
        // So do the rights for what a member says of itself.
        if request.readsOwnState {
            let isOfWholeLog = request.template == "/v1/snapshot" || call.response?.headers["concord-leader"] == nil
            return 0...(isOfWholeLog ? versions.count - 1 : last)
        }
        let first =
            request["consistency"] == "local"
            ? call.sent.localIndex : max(call.sent.index, call.previous?.position ?? 0)
        return min(first, last)...last
    }

    private func matches(_ response: APIResponse, to call: APICall, at index: Int, noting expected: inout [String])
        -> Bool
    {
        let request = call.request
        // These are answered by the leader, or from its state and the member's together.
        let namesState = response.status != 401 && response.status != 403 && request.showsItsRevision
        var model = versions[index]
        if !model.schedules.isEmpty { model.responseDate = ModelCalendar.time(ofHeader: response.headers["date"]) }
        guard
            !namesState || model.revision == response.revision && "\(model.epoch)" == response.headers["concord-epoch"]
        else { return false }
        guard !namesState || model.revision >= request.number("min_revision") ?? 0 else { return false }
        // A member runs the cluster clock on by itself, so a token may expire before the log says so.
        let mayExpire = model.access.nextExpiry ?? .max <= call.ended.clock
        for clock in mayExpire ? [model.clock, call.ended.clock] : [model.clock] {
            model.clock = clock
            for variant in variants(of: call, through: index) {
                var trial = model
                let hasLaterRight =
                    request.readsOwnState && response.status == 200 && response.headers["concord-leader"] == nil
                    && versions[index...].contains { $0.denial(of: variant) == nil }
                var reply = (hasLaterRight ? nil : trial.denial(of: variant)) ?? trial.serve(variant)
                reply = trial.hidingValues(in: reply, to: variant)
                if !namesState { reply.revision = nil }
                if !trial.commits.isEmpty || trial.settings != model.settings || trial.quotas != model.quotas {
                    expected.append("a write in the log")
                } else if reply.matches(response, isHead: request.isHead, floor: 0) {
                    return true
                } else if namesState || index == call.ended.index {
                    expected.append("\(reply)")
                }
            }
        }
        return false
    }

    /// A long poll on a topic settles on its offset when it begins to wait.
    private func variants(of call: APICall, through index: Int) -> [APIRequest] {
        let request = call.request
        guard request.template == "/v1/topics/{name}", request["wait"] != nil else { return [request] }
        let offsets = Set(
            versions[min(call.sent.index, index)...index].map { $0.topics[request.path]?.nextOffset ?? 1 })
        return [request]
            + offsets.sorted().map { offset in
                var variant = request
                variant.query = [("from", "\(offset)")] + request.query
                return variant
            }
    }

    /// A refusal omits the holder only if that one has lost the lock by the time of the response.
    private func checkHolder(in response: APIResponse, of call: APICall) -> String? {
        guard response.lacksHolder, let lock = versions[call.ended.index].locks.held[call.request.path] else {
            return nil
        }
        return lock.token > response.revision ?? .max ? nil : "it must name the holder"
    }

    private func checkSettlement(_ response: APIResponse, of call: APICall, since first: Int) -> String? {
        let queuedAt = call.execution?.reply.revision ?? .max
        let within = (first...call.ended.index).flatMap { versionsWithin[$0] ?? [] }
            .filter { $0.revision >= queuedAt && $0.revision == response.revision }
        for var model in versions[first...call.ended.index] + within {
            let reply = model.settlement(of: call.request)
            guard !reply.isQueued else { continue }
            if reply.matches(response, isHead: false, floor: 0) { return nil }
            model.clock = call.ended.clock
            if model.denial(of: call.request)?.status == response.status { return nil }
        }
        return "the claim has not ended in this way"
    }

    // MARK: Time

    /// A member gives up only at the request's timeout, and a healthy cluster never does.
    private func check(failure response: APIResponse, of call: APICall) -> String? {
        let request = call.request
        if response.status == 429 {
            let isLimited = request.token?.hasPrefix("concord_\(RequestGenerator.limitedToken)_") == true
            return history.mayShed || isLimited || request.template == "/v1/snapshot" ? nil : "nothing is overloaded"
        }
        guard !request.movesLeader, !call.conversation.isHindered else { return nil }
        // Members whose states disagree may need an operator.
        guard response.status == 504 || response.code == "read_only" || response.document?["retryable"] != .bool(false)
        else {
            return "it is not marked as retryable"
        }
        let waitsForLeader = response.status == 408 || response.code == "no_leader"
        if waitsForLeader, history.hasTrueClocks, !history.mayShed,
            call.ended.time - call.sent.time < request.timeoutMilliseconds * 980 - 2000
        {
            return "the member has given up before the timeout"
        }
        guard request.timeoutMilliseconds * 1000 > history.slack + gathering(of: call), !awaitsRevision(call) else {
            return nil
        }
        guard !awaitsLongerClaim(call) else { return nil }
        return isCalm(from: call.sent.time, to: call.ended.time) ? "a healthy cluster has not served it" : nil
    }

    /// A member gathers the reads and renewals of agents for up to 100 ms.
    private func gathering(of call: APICall) -> Int {
        let leases = call.request.renewedLeases
        let isGathered =
            call.request.route == "GET /v1/machines/{name}"
            || leases.count == 1
                && versions[...call.ended.index].contains { $0.machines.contains { $1.lease == leases[0] } }
        return isGathered ? 102_000 : 0
    }

    private func awaitsRevision(_ call: APICall) -> Bool {
        call.request.number("min_revision") ?? 0 > versions[call.sent.index].revision
    }

    /// Whether another request has asked to wait longer for the same claim, which a repetition never shortens.
    private func awaitsLongerClaim(_ call: APICall) -> Bool {
        guard let execution = call.execution, execution.reply.isQueued else { return false }
        let end = versions[execution.index].clock + call.request.waitMilliseconds
        let queue = versions[call.ended.index].locks.held[call.request.path]?.queue ?? []
        return queue.contains { $0.lease == call.request.claimingLease && $0.deadline > end }
    }

    private func checkClose(of call: APICall) -> String? {
        guard call.conversation.isClosedByMember, !call.conversation.isHindered, !history.mayShed else { return nil }
        return "the member has closed the connection without a response"
    }

    /// A long poll returns before its time only if its subject may have changed.
    private func checkWait(of call: APICall, answeredAt index: Int) -> String? {
        let (request, model) = (call.request, versions[index])
        guard request["wait"] != nil, history.hasTrueClocks, !call.conversation.isHindered,
            [200, 204, 304, 404].contains(call.response?.status),
            call.ended.time - call.sent.time < request.waitMilliseconds * 980 - 2000
        else { return nil }
        if request.template == "/v1/topics/{name}" {
            return request.isHead || call.response?.body.count(where: { $0 == 0x0A }) != 1
                ? nil : "it has not waited for a message"
        }
        let first = versions[call.sent.index].revision
        let after = request.number("after") ?? first
        guard after <= first, after + 1 >= floor(at: call.ended.index) else { return nil }
        let changes = archive.revisions(after: after, through: model.revision).map(\.revision)
        // A member cannot tell when a free lock last changed.
        if request.template == "/v1/locks/{path}", model.locks.held[request.path] == nil {
            if after < first || changes.contains(where: \.hasFreedLock)
                || !isCalm(from: call.sent.time, to: call.ended.time)
            {
                return nil
            }
        }
        return changes.contains(where: request.isWoken) ? nil : "it has returned although its subject has not changed"
    }

    private func checkDelay(of call: APICall) -> String? {
        guard !call.conversation.isHindered, !history.mayShed, !awaitsRevision(call), call.startedAt < call.ended.time,
            isCalm(from: call.sent.time, to: call.ended.time), case let late = call.ended.time - dueTime(of: call),
            late > history.slack + gathering(of: call)
        else { return nil }
        return "it is \(late / 1000) ms late"
    }

    private func dueTime(of call: APICall) -> Int {
        let (request, start) = (call.request, call.startedAt)
        if let (first, reply) = call.execution, reply.isQueued {
            let index = (first..<versions.count).first { !versions[$0].settlement(of: request).isQueued }
            return index.map { history.log[$0 - 1].committedAt } ?? .max
        }
        if request.isCutShort { return start + request.deadlineMilliseconds * 1020 }
        guard request["wait"] != nil, request.defect == nil else { return start }
        // A member looks for waits that have ended every 50 ms.
        let end = start + (request.waitMilliseconds + 50) * 1020
        let after = request.number("after")
        // Without `after`, a change during the poll's read barrier may or may not count.
        let changes = archive.revisions(after: after ?? versions[call.sent.index].revision, through: .max).lazy.map(
            \.revision)
        let change = changes.first {
            request.isWoken(by: $0) && (after != nil || $0.committedAt > start + history.slack)
        }
        if after ?? 0 > versions[call.ended.index].revision { return start }
        return min(end, max(start, change?.committedAt ?? end))
    }
}

extension APIRequest {
    static let openTemplates = ["/v1/version", "/livez", "/readyz", "/", "/openapi.yaml"]
    static let localTemplates = openTemplates + ["/v1/status", "/metrics", "/v1/doctor", "/v1/activity"]

    /// Whether the member answers from a state that it may have just loaded from its disk.
    var readsOwnState: Bool {
        APIRequest.localTemplates.contains(template)
            || template == "/v1/snapshot" && self["consistency"] == "local"
    }

    /// Whether the response names the revision and the epoch of the state that it comes from.
    var showsItsRevision: Bool {
        (method == "GET" || isHead || template == "/v1/watch")
            && !["/v1/leases/{id}", "/v1/cluster"].contains(template)
            && !(template == "/v1/snapshot" && self["consistency"] == "local")
    }

    /// Whether a revision changes the subject of a long poll, or of a stream of states.
    func isWoken(by revision: ModelRevision) -> Bool {
        switch template {
        case "/v1/locks/{path}": return revision.locks.contains(path)
        case "/v1/services/{name}": return revision.instanceEvents.contains { $0.service == names[0] }
        case "/v1/topics/{name}": return revision.topics.contains(path)
        default:
            let scope = Scope(path: path, name: !flag("children") ? "node" : flag("recursive") ? "subtree" : "children")
            return revision.events.contains { scope.contains($0.path) }
        }
    }
}
