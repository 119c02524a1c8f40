package import ConcordAPI
internal import ConcordBytes
internal import ConcordConsul
package import ConcordGateway
package import ConcordHTTP
internal import ConcordModel
internal import ConcordServiceFiles

/// A caller's request, with what the agent must know to pass it on.
package struct PassedRequest: Sendable {
    private let request: HTTPRequest
    private let isConsul: Bool
    private let parameters: [(name: ArraySlice<UInt8>, whole: ArraySlice<UInt8>)]

    package init(_ request: HTTPRequest, isConsul: Bool) {
        self.request = request
        self.isConsul = isConsul
        parameters = request.query.split(separator: UInt8(ascii: "&")).map {
            ($0.prefix { $0 != UInt8(ascii: "=") }, $0)
        }
    }

    private func has(_ names: StaticString...) -> Bool { parameters.contains { names.contains(where: $0.name.equals) } }

    private func isBelow(_ paths: StaticString...) -> Bool { paths.contains { request.path.starts(with: $0) } }

    /// Everything by which the caller identifies itself.
    private var credentials: [ArraySlice<UInt8>] {
        let consul =
            request.headers.all("x-consul-token")
            + parameters.filter { $0.name.equals("token") }.map { $0.whole.dropFirst(6) }
        return (request.headers.all("authorization") + (isConsul ? consul : [])).filter { !$0.isEmpty }
    }

    package var isAnonymous: Bool { credentials.isEmpty }

    /// Whether the request asks where services are. Locks, keys and sessions never count, and neither do streams.
    package var isLookup: Bool {
        guard request.method == .get, !has("watch", "changes", "consistent") else { return false }
        guard isConsul else { return request.path.equals("/v1/services") || isBelow("/v1/services/") }
        return isBelow(
            "/v1/health/", "/v1/catalog/", "/v1/agent/self", "/v1/agent/service", "/v1/agent/checks",
            "/v1/agent/members", "/v1/agent/health/")
    }

    package var waitsForChange: Bool {
        guard isConsul else { return has("wait") }
        return parameters.contains { name, whole in
            if name.equals("hash") { return whole.count > 5 && isBelow("/v1/agent/service/") }
            return name.equals("index") && whole.dropFirst(6).contains { $0 != UInt8(ascii: "0") }
        }
    }

    /// For how many milliseconds it waits for a change, if it does. The member judges a time that is not understood here.
    package var wait: UInt64? {
        guard waitsForChange else { return nil }
        let stated = parameters.first { $0.name.equals("wait") }.flatMap {
            DurationText.milliseconds($0.whole.dropFirst(5))
        }
        return stated == 0 ? .max : stated ?? .max
    }

    /// Whether a member may hold the request for long: it waits for a change or a lock, or gets a stream.
    package var mayWait: Bool {
        guard !isConsul else { return request.method == .get && waitsForChange }
        return has("wait", "watch", "follow") || request.path.equals("/v1/watch")
            || request.method == .post && isBelow("/v1/locks/")
    }

    /// For how many milliseconds it waits, if equal requests may share that. Such a request names the index, hash or revision
    /// that its caller knows, so sending it later misses nothing.
    package var sharedWait: UInt64? {
        guard request.method == .get, request.body.isEmpty, waitsForChange else { return nil }
        guard isConsul || has("after") && !has("watch", "follow") else { return nil }
        let longest = AgentLimits.sharedWaitMillisecondsMax
        guard let text = parameters.first(where: { $0.name.equals("wait") })?.whole.dropFirst(5) else { return longest }
        // Consul knows no days.
        guard let stated = DurationText.milliseconds(text), !text.contains(UInt8(ascii: "d")) else { return nil }
        if (1...longest).contains(stated) { return stated }
        return isConsul ? longest : nil
    }

    /// Takes the agent's own findings into a stale answer about the health of its services.
    package func corrected(_ stale: ServiceResponse, by standing: AgentStanding) -> ServiceResponse {
        guard isConsul else { return stale }
        return LocalVerdict(path: request.path, statuses: standing.troubles, on: standing.header)?.applied(to: stale)
            ?? stale
    }

    /// Whether a lock's holder may rely on this request to tell it that its session is in danger.
    package var guardsLock: Bool {
        isConsul && request.method == .get && isBelow("/v1/kv/", "/v1/session/") && waitsForChange
    }

    /// Is equal for the lookups of one caller that get the same answer. It holds no secret.
    package var cacheKey: [UInt8] {
        let waiting: [StaticString] = ["index", "hash", "wait", "after", "timeout", "token", "stale", "cached"]
        let query = parameters.filter { !waiting.contains(where: $0.name.equals) }.map(\.whole)
        return digest(of: [credentials, [request.path], query, request.headers.all("concord-cluster")])
    }

    private func digest(of groups: [[ArraySlice<UInt8>]]) -> [UInt8] {
        var writer = ByteWriter()
        writer.write(isConsul)
        for parts in groups {
            writer.write(UInt32(parts.count))
            for part in parts { writer.writeBytes(slice: part) }
        }
        return SHA256.digest(writer.bytes[...])
    }

    /// Whether another member may get the request after one has received it: a second renewal changes nothing more.
    package var isRepeatable: Bool {
        if request.method == .get || request.method == .head { return true }
        guard !isConsul else { return request.method == .put && isBelow("/v1/session/renew/") }
        return request.method == .post && isBelow("/v1/leases/") && request.path.suffix(10).equals("/keepalive")
    }

    package var terms: OfferTerms { OfferTerms(isRepeatable: isRepeatable) }

    /// Whether the core must learn that the request has succeeded.
    package var concernsAgent: Bool {
        guard !isRepeatable else { return false }
        guard isConsul else { return isBelow("/v1/services/") && !request.path.contains("/checks/".utf8) }
        return isLeave || isReload || request.path.equals("/v1/catalog/deregister")
            || isBelow("/v1/agent/service/", "/v1/agent/check/register", "/v1/agent/check/deregister/")
    }

    private var isLeave: Bool { isConsul && request.path.equals("/v1/agent/leave") }

    package var isReload: Bool { isConsul && request.path.equals("/v1/agent/reload") }

    package var isRegistration: Bool {
        request.method == .put
            && (isConsul ? request.path.suffix(9).equals("/register") : !request.path.suffix(6).equals("/drain"))
    }

    /// What the core must learn once the request has succeeded.
    package func input(on machine: MachineHeader) -> AgentInput {
        if isLeave { return .depart(.left) }
        guard isRegistration else {
            guard isConsul || request.method == .delete else { return .changed(.other) }
            let subject = RegistrationSubject(removedAt: request.path, isConsul: isConsul, on: machine)
            let removal = subject.map { RememberedRemoval(subject: $0, request: repetition, isAnonymous: isAnonymous) }
            return .changed(removal.map(CallerChange.removed) ?? .other)
        }
        guard let subject = RegistrationSubject(path: request.path, body: request.body, isConsul: isConsul, on: machine)
        else { return .changed(.other) }
        var bare = repetition
        // The program may be dead by the time that its registration is restored.
        bare.body = InitialStatuses.removed(from: bare.body, isCheck: subject.check != nil)
        return .changed(.registered(RememberedRegistration(subject: subject, request: bare, isAnonymous: isAnonymous)))
    }

    /// Is set if the request reports the status of a check.
    var report: CallerReport? {
        guard request.method == .put, isBelow("/v1/agent/check/", "/v1/services/"),
            let stated = StatedReport(path: request.path, query: request.query, body: request.body, isConsul: isConsul)
        else { return nil }
        return CallerReport(stated: stated, request: onward(anonymousToken: nil), isAnonymous: isAnonymous)
    }

    /// Is equal for all reports of one caller about one check. It holds no secret.
    func cacheKey(of report: CallerReport) -> [UInt8] {
        digest(of: [credentials, [isConsul ? ArraySlice(report.stated.check.utf8) : request.path]])
    }

    /// With its retry id, a repetition would only get the first answer again.
    private var repetition: MemberRequest {
        var bare = onward(anonymousToken: nil)
        let lines = bare.headers.split(separator: 0x0A)
        bare.headers = lines.filter { !$0.starts(with: "Idempotency-Key:") && !$0.starts(with: "Concord-Client:") }
            .flatMap { Array($0) + [0x0A] }
        return bare
    }

    /// The request for a member, still without `Concord-Machine`.
    package func onward(anonymousToken: String?) -> MemberRequest {
        var target = isConsul ? Array(MachineHeader.consulPrefix.utf8) : []
        target += request.path
        if request.hasQuery { target += "?".utf8 + Array(request.query) }
        var onward = MemberRequest(
            method: request.method, target: target, headers: request.headers.endToEndLines, body: request.body)
        if isAnonymous { onward.add(token: anonymousToken) }
        return onward
    }

    /// Words one of the agent's own errors as the caller's API would.
    package func response(to problem: Problem) -> ServiceResponse {
        guard isConsul else {
            return ServiceResponse(
                status: problem.status, headers: Array("Content-Type: application/problem+json\r\n".utf8),
                body: JSONDocument.encode(problem))
        }
        // Vault gives up its lock on 503, and Consul's clients know this phrase.
        let text = problem.code == .noLeader ? "No cluster leader: \(problem.detail)" : problem.detail
        return ServiceResponse(
            status: min(problem.status, 500), headers: Array("Content-Type: text/plain; charset=utf-8\r\n".utf8),
            body: Array(text.utf8))
    }
}
