import ConcordChecker

// Setup requests that run before a workload's clients start. They are not recorded in the history.
extension WorkloadClient {
    /// Creates a node without a value, along with any missing ancestors.
    /// - Returns: a revision at which the node exists.
    @discardableResult
    func makeDirectory(_ path: String) throws -> Int64 {
        try prepare(path) {
            guard case .done(let answer) = send("PUT", "/v1/kv\(path)?parents&directory") else { return nil }
            return answer.revision
        }
    }

    /// Installs a guard, so that writes to `path` must carry the token of `lock`.
    func makeGuard(_ path: String, lock: String) throws {
        try prepare("the guard of \(path)") {
            switch send("PUT", "/v1/guards\(path)", body: .object(["lock": .text(lock)])) {
            case .done, .refused("guarded", _): return ()
            case .refused("forbidden", let answer): throw Self.missingRight(answer)
            // Retry: just after startup, a member may not know yet that all members support guards.
            case .refused, .none, .unknown: return nil
            }
        }
    }

    /// Removes a guard, which only the holder of its lock can do.
    /// - Returns: whether it is gone.
    func removeGuard(_ path: String, lock: String) -> Bool {
        if case .refused = send("GET", "/v1/guards\(path)") { return true }
        guard case .done(let grant) = send("POST", "/v1/leases", body: .object(["ttl": .text("10s")])),
            let lease = grant.document["lease"]?.text
        else { return false }
        defer { _ = send("DELETE", "/v1/leases/\(lease)") }
        let claim = HistoryValue.object(["lease": .text(lease), "wait": .text("5s")])
        guard case .done(let held) = send("POST", "/v1/locks\(lock)", body: claim, within: .seconds(7)),
            let token = held.document["token"]?.int,
            case .done = send("DELETE", "/v1/guards\(path)", headers: [Self.fencingHeader(token, lock: lock)])
        else { return false }
        return true
    }

    static func fencingHeader(_ token: Int64, lock: String) -> (name: String, value: String) {
        ("Concord-Fencing-Token", "\(token); lock=\"\(lock)\"")
    }

    /// Turns access control on at a member's admin socket. Callers without a token keep their rights.
    /// - Returns: the admin token.
    func startAccessControl() throws -> String {
        let body = HistoryValue.object(["keep_anonymous": .bool(true), "secret": Self.secret(&random)])
        let request = HTTPClient.Request("POST", "/v1/auth/init", headers: [("Idempotency-Key", "init")], json: body)
        return try prepare("access control") { () -> String? in
            let socket = try LoopbackSocket.connecting(toPath: addresses[0].adminSocket)
            let stream = try EventStream.begin(request, on: socket, until: .now + Self.answerTime)
            guard case .done(let answer) = stream.reply(within: .seconds(10))?.effect else { return nil }
            return answer.document["token"]?.text
        }
    }

    /// A request for a token that may be retried must bring its own secret.
    static func secret(_ random: inout RunRandom) -> HistoryValue {
        .text((0..<64).map { _ in String(random.below(16), radix: 16) }.joined())
    }

    /// Verifies that the server has the endpoint, because a history of nothing but refusals would pass the check.
    func requireEndpoint(_ target: String) throws {
        try prepare(target) {
            switch send("GET", target) {
            case .done: return ()
            case .refused("forbidden", let answer): throw Self.missingRight(answer)
            case .refused(let code, _): throw RunError("this server has no \(target): \(code)")
            case .none, .unknown: return nil
            }
        }
    }

    /// A refusal names only the right for one request, which may be less than the workload needs later.
    private static func missingRight(_ answer: Answer) -> RunError {
        RunError("\(answer.document["detail"]?.text ?? "forbidden"). Use \(RunDeclaration.neededToken)")
    }

    /// Repeats a request until it succeeds.
    @discardableResult
    func prepare(_ method: String, _ target: String, body: HistoryValue? = nil) throws -> Answer {
        try prepare(target) {
            guard case .done(let answer) = send(method, target, body: body) else { return nil }
            return answer
        }
    }

    /// Retries `attempt`, which may fail for a while after the cluster starts.
    func prepare<Result>(_ what: String, _ attempt: () throws -> Result?) throws -> Result {
        let deadline = ContinuousClock.now + .seconds(30)
        while ContinuousClock.now < deadline {
            if let result = try attempt() { return result }
            wait(.milliseconds(100))
        }
        throw RunError("\(what) could not be set up")
    }
}
