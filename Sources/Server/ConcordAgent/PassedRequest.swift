internal import ConcordAPI
internal import ConcordBytes
internal import ConcordConsul
internal import ConcordGateway
package import ConcordHTTP
internal import ConcordModel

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
            "/v1/agent/members")
    }

    package var waitsForChange: Bool {
        guard isConsul else { return has("wait") }
        return parameters.contains {
            $0.name.equals("index") && $0.whole.dropFirst(6).contains { $0 != UInt8(ascii: "0") }
        }
    }

    /// Whether a lock's holder may rely on this request to tell it that its session is in danger.
    package var guardsLock: Bool {
        isConsul && request.method == .get && isBelow("/v1/kv/", "/v1/session/") && waitsForChange
    }

    /// Is equal for the lookups of one caller that get the same answer. It holds no secret.
    package var cacheKey: [UInt8] {
        let waiting: [StaticString] = ["index", "wait", "after", "timeout", "token", "stale", "cached"]
        let query = parameters.filter { !waiting.contains(where: $0.name.equals) }.map(\.whole)
        var writer = ByteWriter()
        writer.write(isConsul)
        for parts in [credentials, [request.path], query, request.headers.all("concord-cluster")] {
            writer.write(UInt32(parts.count))
            for part in parts { writer.writeBytes(slice: part) }
        }
        return SHA256.digest(writer.bytes[...])
    }

    var changesServices: Bool {
        request.method != .get
            && isBelow("/v1/services/", "/v1/agent/service/", "/v1/agent/check/register", "/v1/agent/check/deregister/")
            && !(!isConsul && request.path.contains("/checks/".utf8))
    }

    var isRegistration: Bool {
        request.method == .put
            && (isConsul ? request.path.suffix(9).equals("/register") : !request.path.suffix(6).equals("/drain"))
    }

    /// What the request registers, if anything.
    func subject(on machine: MachineHeader) -> RegistrationSubject? {
        guard isRegistration else { return nil }
        return RegistrationSubject(path: request.path, body: request.body, isConsul: isConsul, on: machine)
    }

    /// The request for a member, still without `Concord-Machine`.
    func onward(anonymousToken: String?) -> MemberRequest {
        var target = isConsul ? Array(MachineHeader.consulPrefix.utf8) : []
        target += request.path
        if request.hasQuery { target += "?".utf8 + Array(request.query) }
        var onward = MemberRequest(
            method: request.method, target: target, headers: request.headers.endToEndLines, body: request.body)
        if isAnonymous { onward.add(token: anonymousToken) }
        return onward
    }

    /// Words one of the agent's own errors as the caller's API would.
    func response(to problem: Problem) -> ServiceResponse {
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
