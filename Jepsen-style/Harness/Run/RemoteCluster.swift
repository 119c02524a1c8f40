import ConcordChecker
package import ConcordCommandLine
import Foundation

/// A cluster that the user runs. Clients address its members by their position in `--endpoints` in place of a port.
package struct RemoteCluster: Sendable {
    /// Sends a request once to the member at a position.
    package typealias Send = @Sendable (HTTPClient.Request, _ member: Int, _ limit: Duration) -> Reply
    /// The harness's own sockets have no TLS and no name lookup, so the program supplies the connections.
    package typealias Connect = @Sendable (_ endpoints: [EndpointURL], _ caFile: String?) throws -> Send

    /// The workloads whose every trace in the cluster is below `root`, or a lease that soon expires.
    static let workloads = ["register", "append", "counter", "set", "queue", "lock"]

    let endpoints: [EndpointURL]
    /// The node below which this run works. It is new for each run, so that cleaning up deletes nothing else.
    let root: String
    private let name = "concord-jepsen-" + String(UInt64.random(in: 1 << 60 ... .max), radix: 16)
    private let token: String?
    private let transport: Send
    let tally = FailureTally()

    init(_ options: RemoteOptions, connect: Connect) throws {
        endpoints = options.endpoints
        root = (options.prefix == "/" ? "" : options.prefix) + "/" + name
        token = try options.tokenFile.map(Self.token)
        transport = try connect(options.endpoints, options.caFile)
    }

    private static func token(in file: String) throws -> String {
        var encoding = String.Encoding.utf8
        guard let text = try? String(contentsOfFile: file, usedEncoding: &encoding) else {
            throw RunError("--token-file '\(file)' cannot be read as a regular file in UTF-8")
        }
        let token = text.trimmingCharacters(in: .whitespacesAndNewlines)
        guard !token.isEmpty, token.utf8.allSatisfy({ $0 > 32 && $0 < 127 }) else {
            throw RunError("--token-file '\(file)' must contain one token, saved as UTF-8")
        }
        return token
    }

    func send(_ request: HTTPClient.Request, to member: Int, within time: Duration) -> Reply {
        var request = request
        // The cluster remembers the keys of earlier runs.
        request.headers = request.headers.map { $0.name == "Idempotency-Key" ? ($0.name, "\(name)-\($0.value)") : $0 }
        if let token { request.headers.append(("Authorization", "Bearer \(token)")) }
        let fault = tally.fault
        let reply = transport(request, member, time)
        tally.count(member: member, sentDuring: fault, hasFailed: reply.isFailureOfMember)
        return reply
    }

    /// Says which cluster and which builds are tested, as far as the token may know.
    /// - Throws: if two endpoints lead to the same member.
    func describe() throws -> [String] {
        var id: String?
        if case .answered(let answer) = send(read, to: 0, within: .seconds(5)) {
            id = answer.headers["concord-cluster"]
        }
        let statuses = endpoints.indices.map { document("/v1/status", at: $0) }
        let ids = statuses.map { $0?["member"]?.text }
        for (member, id) in ids.enumerated() where id != nil {
            guard let first = ids.firstIndex(of: id), first < member else { continue }
            throw RunError("\(endpoints[first]) and \(endpoints[member]) are the same member; give one URL for each")
        }
        let members = endpoints.indices.map { member -> String in
            let head = "m\(member + 1) is \(endpoints[member])"
            guard let status = statuses[member] else {
                return "\(head), whose name, version and role are unknown; the token needs cluster:read"
            }
            let facts = ["name", "version", "build", "role"].map { "\($0) \(status[$0]?.text ?? "unknown")" }
            return "\(head): \(facts.joined(separator: ", "))"
        }
        return ["the cluster is \(id ?? "unnamed")"] + members + describeOthers(than: ids)
    }

    private func describeOthers(than ids: [String?]) -> [String] {
        guard !ids.contains(nil), let members = document("/v1/cluster", at: 0)?["members"]?.list else {
            return ["it is unknown whether --endpoints names every member, and each only once"]
        }
        return members.filter { !ids.contains($0["id"]?.text) }.map {
            "the member \($0["name"]?.text ?? "without a name") is not among --endpoints, so no request or fault was meant for it"
        }
    }

    /// The position of the member that says it leads; `nil` if none does, or the token may not ask.
    var leader: Int? { endpoints.indices.first { document("/v1/status", at: $0)?["role"] == .text("leader") } }

    /// The highest term that a member reports; `nil` if the token may not ask.
    var term: Int64? { endpoints.indices.compactMap { document("/v1/status", at: $0)?["term"]?.int }.max() }

    private func document(_ target: String, at member: Int) -> HistoryValue? {
        guard case .done(let answer) = send(.init("GET", target), to: member, within: .seconds(5)).effect else {
            return nil
        }
        return answer.document
    }

    /// Creates `root`, and checks that every endpoint serves it.
    func prepare() throws {
        for member in endpoints.indices {
            let request: HTTPClient.Request = member == 0 ? .init("PUT", "/v1/kv\(root)", body: []) : read
            guard let reason = send(request, to: member, within: .seconds(5)).failure else { continue }
            throw RunError("\(endpoints[member]) does not serve \(root): \(reason)")
        }
    }

    /// - Returns: why each endpoint through which no write was committed in time has failed.
    /// - Throws: `Refusal` if every member refuses this caller, which says nothing against the cluster.
    func waitUntilServing() throws -> [String] {
        var waiting = endpoints.indices.map { (member: $0, reply: Reply.unsent("not tried")) }
        var isRefused: Bool { waiting.count == endpoints.count && waiting.allSatisfy(\.reply.isRefusalOfCaller) }
        eventually(within: FaultContext.recoveryTime) {
            waiting = waiting.map { ($0.member, send(probe, to: $0.member, within: .seconds(5))) }
                .filter { $0.reply.failure != nil }
            return waiting.isEmpty || isRefused
        }
        if isRefused, let reason = waiting[0].reply.failure { throw Refusal(reason: reason) }
        return waiting.map {
            "\(endpoints[$0.member]) accepted no write within \(FaultContext.recoveryTime): \($0.reply.failure ?? "")"
        }
    }

    struct Refusal: Error, CustomStringConvertible {
        let reason: String
        var description: String { "every member refuses the run's writes: \(reason)" }
    }

    /// Deletes `root` in batches, which leave the cluster time for its other clients.
    /// - Returns: whether it is gone.
    func cleanUp(within time: Duration) -> Bool {
        eventually(within: time) {
            endpoints.indices.contains { member in
                _ = send(.init("DELETE", "/v1/kv\(root)?recursive&batch"), to: member, within: .seconds(5))
                guard case .refused("not_found", _) = send(read, to: member, within: .seconds(2)).effect else {
                    return false
                }
                return true
            }
        }
    }

    private var read: HTTPClient.Request { .init("GET", "/v1/kv\(root)") }
    private var probe: HTTPClient.Request { .init("PUT", "/v1/kv\(root)/probe", body: []) }
}

extension Reply {
    fileprivate var failure: String? {
        switch self {
        case .answered(let answer) where answer.isSuccess: nil
        case .answered(let answer) where answer.document["code"] == .text("parent_not_found"):
            "the node of --prefix does not exist; create it first"
        case .answered(let answer) where answer.status == 401:
            "the token is missing, wrong, expired or revoked; give a valid token with --token-file"
        case .answered(let answer): answer.document["detail"]?.text ?? "status \(answer.status)"
        case .unsent(let reason), .unanswered(let reason): reason
        }
    }

    /// Whether the token or a quota is in the way. A full disk, which a fault may have caused, comes with a delay.
    fileprivate var isRefusalOfCaller: Bool {
        guard case .answered(let answer) = self else { return false }
        return [401, 403, 507].contains(answer.status) && answer.document["retry_after_ms"] == nil
    }

    fileprivate var isFailureOfMember: Bool {
        guard case .answered(let answer) = self else { return true }
        return [408, 500, 502, 503, 504].contains(answer.status)
    }
}
