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
            case .done, .refused("guarded", _): ()
            // Retry: just after startup, a member may not know yet that all members support guards.
            case .refused, .none, .unknown: nil
            }
        }
    }

    /// Verifies that the server has the endpoint, because a history of nothing but refusals would pass the check.
    func requireEndpoint(_ target: String) throws {
        try prepare(target) {
            switch send("GET", target) {
            case .done: return ()
            case .refused(let code, _): throw RunError("this server has no \(target): \(code)")
            case .none, .unknown: return nil
            }
        }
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
