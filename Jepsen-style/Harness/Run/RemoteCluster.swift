import ConcordChecker
package import ConcordCommandLine
import Foundation
import Synchronization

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
    private let failures = FailureCount()

    private final class FailureCount: Sendable {
        let count = Atomic(0)
    }

    init(_ options: RemoteOptions, connect: Connect) throws {
        endpoints = options.endpoints
        root = (options.prefix == "/" ? "" : options.prefix) + "/" + name
        token = try options.tokenFile.map(Self.token)
        transport = try connect(options.endpoints, options.caFile)
    }

    private static func token(in file: String) throws -> String {
        guard let bytes = FileManager.default.contents(atPath: file) else {
            throw RunError("--token-file '\(file)' cannot be read")
        }
        let padding = CharacterSet.whitespacesAndNewlines.union(["\u{FEFF}"])
        let token = String(decoding: bytes, as: UTF8.self).trimmingCharacters(in: padding)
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
        let reply = transport(request, member, time)
        if reply.isFailureOfMember { failures.count.add(1, ordering: .relaxed) }
        return reply
    }

    /// The requests that a member has failed so far. A refusal by the state or by a quota is not among them.
    var failuresCount: Int { failures.count.load(ordering: .relaxed) }

    /// Says which cluster and which builds are tested, as far as the token may know.
    func describe() -> [String] {
        var id: String?
        if case .answered(let answer) = send(read, to: 0, within: .seconds(5)) {
            id = answer.headers["concord-cluster"]
        }
        let members = endpoints.indices.map { member -> String in
            let head = "m\(member + 1) is \(endpoints[member])"
            guard let status = status(of: member) else {
                return "\(head), whose name, version and role are unknown; the token needs cluster:read"
            }
            let facts = ["name", "version", "build", "role"].map { "\($0) \(status[$0]?.text ?? "unknown")" }
            return "\(head): \(facts.joined(separator: ", "))"
        }
        return ["the cluster is \(id ?? "unnamed")"] + members
    }

    /// The position of the member that says it leads; `nil` if none does, or the token may not ask.
    var leader: Int? { endpoints.indices.first { status(of: $0)?["role"] == .text("leader") } }

    private func status(of member: Int) -> HistoryValue? {
        guard case .done(let answer) = send(.init("GET", "/v1/status"), to: member, within: .seconds(5)).effect else {
            return nil
        }
        return answer.document
    }

    /// Creates `root`, and checks that every endpoint serves it.
    func prepare() throws {
        for member in endpoints.indices {
            let request: HTTPClient.Request = member == 0 ? .init("PUT", "/v1/kv\(root)", body: []) : read
            guard let reason = failure(of: request, at: member) else { continue }
            throw RunError("\(endpoints[member]) does not serve \(root): \(reason)")
        }
    }

    /// - Returns: the endpoints through which no write was committed in time.
    func waitUntilServing() -> [EndpointURL] {
        var waiting = Array(endpoints.indices)
        eventually(within: FaultContext.recoveryTime) {
            waiting.removeAll { failure(of: .init("PUT", "/v1/kv\(root)/probe", body: []), at: $0) == nil }
            return waiting.isEmpty
        }
        return waiting.map { endpoints[$0] }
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

    private func failure(of request: HTTPClient.Request, at member: Int) -> String? {
        switch send(request, to: member, within: .seconds(5)) {
        case .answered(let answer) where answer.isSuccess: nil
        case .answered(let answer) where answer.document["code"] == .text("parent_not_found"):
            "the node of --prefix does not exist; create it first"
        case .answered(let answer) where answer.status == 401: "give a valid token with --token-file"
        case .answered(let answer): answer.document["detail"]?.text ?? "status \(answer.status)"
        case .unsent(let reason), .unanswered(let reason): reason
        }
    }
}

extension Reply {
    fileprivate var isFailureOfMember: Bool {
        guard case .answered(let answer) = self else { return true }
        return [408, 500, 502, 503, 504].contains(answer.status)
    }
}

/// The flags of a run on the user's cluster.
struct RemoteOptions: Sendable {
    var endpoints: [EndpointURL]
    var prefix: String
    var tokenFile: String?
    var caFile: String?
    var fault: String?
    var heal: String?

    /// - Returns: `nil` without `--endpoints`.
    init?(_ arguments: ParsedArguments) throws {
        func firstGiven(_ flags: [any FlagProtocol]) -> String? {
            flags.first { arguments.source(of: $0) == .commandLine }?.declaration.name
        }
        guard let endpoints = arguments[RunDeclaration.endpoints] else {
            guard let flag = firstGiven(RunDeclaration.remoteFlags) else { return nil }
            throw RunError("--\(flag) needs --endpoints")
        }
        if let flag = firstGiven(RunDeclaration.localFlags) {
            throw RunError("--\(flag) is for members that the harness starts, and cannot be used with --endpoints")
        }
        guard RemoteCluster.workloads.contains(arguments[RunDeclaration.workload]) else {
            throw RunError("--endpoints works with the workloads \(RemoteCluster.workloads.joined(separator: ", "))")
        }
        guard endpoints.count <= 64 else { throw RunError("--endpoints takes at most 64 URLs") }
        self.endpoints = endpoints
        prefix = arguments[RunDeclaration.prefix]
        tokenFile = arguments[RunDeclaration.tokenFile]
        caFile = arguments[RunDeclaration.caFile]
        fault = arguments[RunDeclaration.fault]
        heal = arguments[RunDeclaration.heal]
        guard fault != nil || heal == nil else { throw RunError("--heal needs --fault") }
    }

    var arguments: [String] {
        let flags: KeyValuePairs<String, String?> = [
            "endpoints": endpoints.map(\.description).joined(separator: ","), "prefix": prefix == "/" ? nil : prefix,
            "token-file": tokenFile, "ca-file": caFile, "fault": fault, "heal": heal,
        ]
        return flags.flatMap { flag, value in value.map { ["--\(flag)", $0] } ?? [] }
    }
}
