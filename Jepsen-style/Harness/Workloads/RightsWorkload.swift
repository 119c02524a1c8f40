import ConcordChecker
import Synchronization

/// Some clients create, change, rotate and revoke tokens or let them expire, while the others read, write and follow
/// streams with them. The role `anonymous` keeps its rights, so that the faults need no token.
final class RightsWorkload: Workload {
    fileprivate struct Credential {
        let id: String
        /// Counts the token's secrets, from 1.
        let secret: Int64
        let text: String

        var headers: [(name: String, value: String)] { [("Authorization", "Bearer \(text)")] }
    }

    /// The name of the node, and that of the topic.
    fileprivate static let subject = "/jepsen/rights"
    /// Clients use the newest credentials, of which about half are no longer valid.
    private static let credentialsMax = 8

    fileprivate let admin = Mutex("")
    private let credentials = Mutex<[Credential]>([])

    func prepare(_ client: WorkloadClient) throws {
        try client.makeDirectory(Self.subject)
        let token = try client.startAccessControl()
        admin.withLock { $0 = token }
    }

    func actor(_ index: Int) -> any WorkloadActor { index % 4 == 0 ? TokenAdmin(self) : TokenUser(workload: self) }

    func check(_ history: History, limits: CheckLimits) -> Verdict {
        let verdict = RightsChecker.check(history.operations)
        let hasRefusal = history.operations.contains { $0.function == "token-use" && $0.result["refused"] != nil }
        guard verdict == .valid, !hasRefusal || !history.hasAnswer("token-use", with: "through") else { return verdict }
        return .unknown("no token was served, or none was refused")
    }

    fileprivate func publish(_ credential: Credential) {
        credentials.withLock { $0 = $0.suffix(Self.credentialsMax - 1) + [credential] }
    }

    /// Picks a credential, the newer ones more often.
    fileprivate func anyCredential(_ random: inout RunRandom) -> Credential? {
        let age = min(random.below(Self.credentialsMax), random.below(Self.credentialsMax))
        return credentials.withLock { $0.dropLast(age).last ?? $0.last }
    }
}

/// Takes one token at a time through its life. It uses the token right after each change, at any member.
private final class TokenAdmin: WorkloadActor {
    /// How long the client waits for an expiry that is due. The checker needs two seconds to call it overdue.
    private static let patience = Duration.seconds(4)

    private let workload: RightsWorkload
    private var credential: RightsWorkload.Credential?
    private var tokensCount = 0
    /// The token has one of two roles, so that it can be given the other.
    private var role = 0
    /// Roles get new names after a write of unknown outcome, which may take effect later.
    private var generation = 0
    private var level = "none"
    /// If the token has a TTL, the time until which the client waits for its expiry.
    private var expiry: ContinuousClock.Instant?

    init(_ workload: RightsWorkload) { self.workload = workload }

    func step(_ client: WorkloadClient) {
        if let credential, let expiry, .now < expiry {
            let result = TokenUser(workload: workload).read(credential, client).value
            if result?["refused"] != nil { self.credential = nil }
            return
        }
        change(client)
        guard let credential else { return }
        TokenUser(workload: workload).read(credential, isPaced: false, client)
        if expiry == nil { client.wait(client.random.duration(0...0.4)) }
    }

    private func change(_ client: WorkloadClient) {
        let next = ["none", "read", "write", "write"][client.random.below(4)]
        guard let credential else { return create(client) }
        let target = "/v1/auth/tokens/\(credential.id)"
        switch expiry == nil ? client.random.below(6) : 0 {
        case 0:
            let isRevoked = record("revoke", credential.id, secret: 0, level, client) {
                send("DELETE", target, nil, client)
            }
            if isRevoked { self.credential = nil }
        case 1:
            let body = HistoryValue.object(["overlap": .text("0s"), "secret": WorkloadClient.secret(&client.random)])
            record("rotate", credential.id, secret: credential.secret + 1, level, client) {
                send("POST", target + "/rotate", body, client)
            }
        case 2..<4:
            guard case .done = setRole(1 - role, to: next, client) else { return }
            let body = HistoryValue.object(["roles": .list([.text(name(of: 1 - role, client))])])
            let isMoved = record("update", credential.id, secret: credential.secret, next, client) {
                send("PATCH", target, body, client)
            }
            if isMoved { role = 1 - role }
        default:
            record("role", credential.id, secret: credential.secret, next, client) { setRole(role, to: next, client) }
        }
    }

    private func create(_ client: WorkloadClient) {
        tokensCount += 1
        let id = "c\(client.index)-\(tokensCount)"
        let milliseconds = client.random.oneIn(3) ? 300 + Int64(client.random.below(700)) : nil
        guard case .done = setRole(role, to: "write", client) else { return }
        let body = HistoryValue.object([
            "roles": .list([.text(name(of: role, client))]), "secret": WorkloadClient.secret(&client.random),
            "ttl": milliseconds.map { .text("\($0)ms") },
        ])
        record("create", id, secret: 1, "write", ttl: milliseconds, client) {
            send("PUT", "/v1/auth/tokens/\(id)", body, client)
        }
        expiry = milliseconds.map { .now + .milliseconds($0) + Self.patience }
    }

    /// Records a change with the state that it leaves.
    /// - Returns: whether it was answered.
    @discardableResult
    private func record(
        _ kind: String, _ id: String, secret: Int64, _ level: String, ttl: Int64? = nil, _ client: WorkloadClient,
        _ send: () -> Effect
    ) -> Bool {
        let argument = HistoryValue.object([
            "by": .text(kind), "secret": .int(secret), "level": .text(level), "ttl_ms": ttl.map { .int($0) },
        ])
        var text: String?
        let completion = client.perform("token-change", key: id, argument) {
            send().completion { answer in
                text = answer.document["token"]?.text
                return .null
            }
        }
        if completion.value == .null { self.level = level }
        if let text {
            credential = RightsWorkload.Credential(id: id, secret: secret, text: text)
            credential.map(workload.publish)
        }
        return completion.value != nil
    }

    private func setRole(_ role: Int, to level: String, _ client: WorkloadClient) -> Effect {
        let rights = ["kv", "topics"].map { scope in
            HistoryValue.object([
                "scope": .text(scope), "level": .text(level == "none" ? "write" : level),
                "prefix": .text(RightsWorkload.subject + (level == "none" ? "/below/" : "/")),
            ])
        }
        return send("PUT", "/v1/auth/roles/\(name(of: role, client))", .object(["rights": .list(rights)]), client)
    }

    private func name(of role: Int, _ client: WorkloadClient) -> String { "c\(client.index)-\(generation)-\(role)" }

    private func send(_ method: String, _ target: String, _ body: HistoryValue?, _ client: WorkloadClient) -> Effect {
        let header = ("Authorization", "Bearer " + workload.admin.withLock { $0 })
        let effect = client.sendIdempotent(method, target, header: header, json: body)
        if case .unknown = effect {
            generation += 1
            credential = nil
        }
        return effect
    }
}

private struct TokenUser: WorkloadActor {
    private static let node = "/v1/kv" + RightsWorkload.subject
    private static let topic = "/v1/topics" + RightsWorkload.subject

    let workload: RightsWorkload

    func step(_ client: WorkloadClient) {
        guard let credential = workload.anyCredential(&client.random) else { return client.wait(.milliseconds(20)) }
        switch client.random.below(10) {
        case 0..<3: read(credential, client)
        case 3..<8: write(credential, client)
        default: watch(credential, client)
        }
    }

    @discardableResult
    func read(_ credential: RightsWorkload.Credential, isPaced: Bool = true, _ client: WorkloadClient)
        -> WorkloadClient.Completion
    {
        client.perform("token-use", key: credential.id, argument("read", credential), isPaced: isPaced) {
            let completion = completion(of: client.send("GET", Self.node, headers: credential.headers), client)
            if case .info(let reason) = completion { return .fail(reason) }
            return completion
        }
    }

    private func write(_ credential: RightsWorkload.Credential, _ client: WorkloadClient) {
        let value = "\(client.index)-\(client.random.next())"
        let (method, target) = client.random.oneIn(2) ? ("PUT", Self.node) : ("POST", Self.topic)
        client.perform("token-use", key: credential.id, argument("write", credential, value: value)) {
            let request = HTTPClient.Request(method, target, headers: credential.headers, body: Array(value.utf8))
            return completion(
                of: client.reply(to: request, at: client.anyPort(), within: WorkloadClient.answerTime).effect, client)
        }
    }

    /// Follows the node or the topic for a while, and records the whole stream as one operation.
    private func watch(_ credential: RightsWorkload.Credential, _ client: WorkloadClient) {
        let target =
            client.random.oneIn(2) ? "/v1/watch?path=\(RightsWorkload.subject)" : Self.topic + "?from=next&follow"
        let request = HTTPClient.Request("GET", target + "&progress=100ms", headers: credential.headers)
        let time = client.random.duration(0...1)
        client.perform("token-use", key: credential.id, argument("watch", credential)) {
            switch EventStream.open(request, port: client.anyPort(), within: WorkloadClient.answerTime) {
            case .open(let stream): .ok(follow(stream, until: .now + time))
            case .refused(let answer): completion(of: Reply.answered(answer).effect, client)
            case .failed(let reason): .fail(reason)
            }
        }
    }

    private func follow(_ stream: EventStream, until end: ContinuousClock.Instant) -> HistoryValue {
        var through: HistoryValue?
        var values: [HistoryValue] = []
        var refusal: HistoryValue?
        while case .document(let document) = stream.next(within: end - .now) {
            if document["reason"] == .text("forbidden") { refusal = .text("ended") }
            if document["type"] != .text("end") { through = document["revision"] ?? through }
            values += (document["events"]?.list ?? [document]).compactMap { $0["value"] }
        }
        return .object(["through": through, "values": .list(values), "refused": refusal])
    }

    private func argument(_ action: String, _ credential: RightsWorkload.Credential, value: String? = nil)
        -> HistoryValue
    {
        .object(["action": .text(action), "secret": .int(credential.secret), "value": value.map { .text($0) }])
    }

    private func completion(of effect: Effect, _ client: WorkloadClient) -> WorkloadClient.Completion {
        if effect == .none("unauthenticated") { return .ok(.object(["refused": .text("unauthenticated")])) }
        return effect.completion { answer in
            .object([
                "through": answer.revision.map { .int($0) }, "values": answer.document["value"].map { .list([$0]) },
                "calm": client.calm(effect),
            ])
        }
    }
}
