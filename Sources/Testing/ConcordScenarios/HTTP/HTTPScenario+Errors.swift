import ConcordGateway
import ConcordModel
import ConcordReference
import ConcordReplica
import ConcordScripted

// The errors for invalid requests, and for the failures and refusals of the replica. A seed checks a sample of them.
extension HTTPScenario {
    private static let put = Request("PUT /v1/kv/a", "1")
    private static let claim = Request("POST /v1/locks/a", #"{"lease":"0000000000000001"}"#)
    private static let change = Request("DELETE /v1/cluster/change")

    private func sample(_ request: Request, _ result: ReplicaReply.Result, _ reply: Reply) throws {
        if includes(35) { try ask(request, answering: result, reply) }
    }

    private func sample(_ request: Request, _ refusal: Refusal, _ reply: Reply) throws {
        try sample(request, .outcome(Outcome(revision: Revision(70), verdict: .refused(refusal))), reply)
    }

    private func unknown(_ phrase: String, isRetryable: Bool, path: String? = nil) -> Reply {
        .problem(504, "timeout", phrase, path: path, with: ["outcome": "unknown".json, "retryable": isRetryable.json])
    }

    private func conflict(_ phrase: String, _ path: String? = nil) -> Reply {
        .problem(409, "conflict", phrase, path: path)
    }

    private func invalid(_ phrase: String) -> Reply { .problem(400, "invalid_request", phrase, path: "/a") }

    private func limit(_ phrase: String, _ path: String? = nil) -> Reply {
        .problem(429, "limit_exceeded", phrase, path: path)
    }

    func failRequests() throws {
        let (put, move, list) = (Self.put, Request("POST /v1/cluster/leader"), Request("GET /v1/kv/a?children"))
        let failures: [(Request, RequestFailure, Reply)] = [
            (put, .outcomeUnknown, unknown("read before", isRetryable: false)),
            (put.with("Idempotency-Key: k"), .outcomeUnknown, unknown("the same key", isRetryable: true)),
            (Self.claim, .outcomeUnknown, unknown("claim may still exist", isRetryable: true)),
            (move, .outcomeUnknown, unknown("check who leads", isRetryable: true)),
            (put, .noLeader(retryAfterMilliseconds: 7), .problem(503, "no_leader", "nothing happened", retryAfter: 7)),
            (put, .overloaded, .problem(429, "overloaded", "pending requests", retryAfter: 100)),
            (put, .noSpace, .problem(507, "no_space", "disks", retryAfter: 1000)),
            (list, .recovering, .problem(503, "recovering", "formed cluster", retryAfter: 100)),
            (list, .diverged, .problem(503, "recovering", "differ", retryAfter: 1000)),
            (put, .readOnly, .problem(503, "read_only", "writes are suspended")),
            (Self.claim, .lockTimeout, .problem(409, "lock_timeout", "ask again", path: "/a")),
            (move, .transferRefused(.busy), conflict("in progress")),
            (move, .transferRefused(.ambiguousName), conflict("several members")),
            (move, .transferRefused(.notVoter), conflict("does not vote")),
            (move, .transferRefused(.noCandidate), conflict("no other member")),
            (move, .transferRefused(.unknownMember), .problem(404, "not_found", "id or name")),
            (move, .transferRefused(.unresponsive), .problem(408, "timeout", "has not heard")),
            (
                move, .transferRefused(fork(among: [.notLeader, .abandoned])),
                .problem(408, "timeout", "did not take over")
            ),
        ]
        for (request, failure, reply) in failures { try sample(request, .failed(failure), reply) }
        let numbered = put.with("Concord-Client: \(hexadecimal(1));seq=1;done=0")
        try ask(numbered, answering: .failed(.outcomeUnknown), unknown("the same", isRetryable: true))
        try sample(list, .answer(.tooMuchWork), limit("page by page", "/a"))
        let mismatch = Reply.problem(500, "internal", "does not belong", with: ["outcome": "unknown".json])
        try sample(pick(list, Request("GET /v1/leases")), .answer(.settings([], featureLevel: 4)), mismatch)
        // A lock that is granted after its waiter has lost the right gets two lines.
        let link = try shared()
        let denial = AccessDenial.forbidden(Right(.leases, .admin))
        try answer(hold(Self.claim, on: link), .failed(.denied(denial)), withholdsGrant: true)
        try expect(.problem(403, "forbidden", "someone else").madeUp.logging("needs leases:admin"), on: link)
        audit(Self.claim, on: link, "ok", revision: 70)
    }

    func refuseWrites() throws {
        let (put, change, key) = (Self.put, Self.change, Key(text: "/b"))
        let (add, create) = (Request("PATCH /v1/kv/a", #"{"increment":1}"#), Request("POST /v1/kv/a?sequential"))
        let early = Reply.problem(
            409, "conflict", "level 3", path: "/a", retryAfter: 1000, with: ["retryable": true.json])
        let refusals: [(Request, Refusal, Reply)] = [
            (put, Refusal(.limitExceeded, number: 9, setting: .keyLevelsMax), limit("path_levels_max (9)", "/a")),
            (put, Refusal(.limitExceeded, key: key, setting: .nodesChangedMax), limit("recursive&batch", "/b")),
            (put, Refusal(.limitExceeded, key: Key([1]), number: 10_000), limit("use another lease")),
            (create, Refusal(.limitExceeded, number: 9), limit("used up at 9", "/a")),
            (put, Refusal(.tooLarge, number: 9), .problem(413, "too_large", "a limit (9)", path: "/a")),
            (put, Refusal(.noSpace, setting: .stateNodesMax), .problem(507, "no_space", "state_nodes_max", path: "/a")),
            (put, Refusal(.overloaded), .problem(429, "overloaded", "keys is full", retryAfter: 1000)),
            (add, Refusal(.conflict, number: 1), conflict("never reuse a seq", "/a")),
            (create, Refusal(.conflict), conflict("already taken", "/a")),
            (put, Refusal(.superseded), unknown("answer is lost", isRetryable: false, path: "/a")),
            (Self.claim, Refusal(.superseded), unknown("answer is lost", isRetryable: true, path: "/a")),
            (put, Refusal(.invalidRequest, setting: .leaseTTLMillisecondsMin), invalid("refused, not clamped")),
            (put, Refusal(.invalidRequest, setting: .keyLevelsMax), invalid("path_levels_max must be from")),
            (put, Refusal(.featureLevelTooLow, number: 3), early),
            (put, Refusal(.otherTerm), .problem(500, "internal", "earlier leadership", path: "/a")),
            (change, Refusal(.memberChangeUnderWay, number: 2), conflict("under way (number 2)")),
            (change, Refusal(.memberKnown), conflict("never used again")),
            (change, Refusal(.memberNotFound), .problem(404, "not_found", "id to remove")),
            (change, Refusal(.noVoterLeft), conflict("no member that votes")),
            (change, Refusal(.noMemberChange), conflict("no change of membership")),
            (change, Refusal(.memberChangeNotCancellable, number: 2), conflict("(number 2) can no longer")),
            (change, Refusal(.limitExceeded), limit("64 members", "/")),
        ]
        for (request, refusal, reply) in refusals { try sample(request, refusal, reply) }
    }

    /// The error of a step names its list and position, and advises members instead of headers and parameters.
    func refuseSteps() throws {
        let steps = #"{"then":[{"op":"delete","path":"/a","recursive":true}],"else":[{"op":"increment","path":"/b"}]}"#
        let transaction = Request("POST /v1/txn", steps)
        let nodes = Request("POST /v1/import", #"{"nodes":[{"path":"/a","value":null}],"overwrite":true}"#)
        let tooMany = Refusal(.limitExceeded, number: 9, setting: .nodesChangedMax)
        let refusals: [(Request, Refusal, status: Int, code: String, phrase: String)] = [
            (transaction, tooMany, 429, "limit_exceeded", "the transaction exceeds the setting nodes_changed_max (9)"),
            (transaction, Refusal(.tooMuchWork), 429, "limit_exceeded", "the transaction would stall"),
            (nodes, Refusal(.alreadyExists), 412, "already_exists", "the node already exists; send \"overwrite\""),
            (
                nodes, Refusal(.ownerNotSpecified), 409, "conflict",
                "the node is attached to the lease 0000000000000000,"
            ),
            (nodes, tooMany, 429, "limit_exceeded", "the import exceeds the setting nodes_changed_max (9)"),
        ]
        for (request, original, status, code, phrase) in refusals {
            var refusal = original
            let isImport = request.path == nodes.path
            refusal.step = isImport ? 0 : pick(0, 1)
            let list = isImport ? "nodes" : refusal.step == 0 ? "then" : "else"
            let reply = Reply.problem(status, code, "\(list)[0]: \(phrase)", path: "/", with: ["index": 0.json])
            try sample(request, refusal, reply)
        }
        // If the outcome is unknown, the audit log has every write that may have happened.
        let lost = unknown("may or may not", isRetryable: false)
        try sample(transaction, .failed(.outcomeUnknown), lost.logging("delete recursive /a", "increment /b"))
        try sample(nodes, .failed(.outcomeUnknown), lost.logging("overwrite /a"))
    }

    /// A retried write whose nodes have been compacted says that their values are omitted.
    func replayCompacted() throws {
        func replay(_ verdict: Outcome.Verdict) -> ReplicaReply.Result {
            .outcome(Outcome(revision: Revision(70), verdict: verdict, valuesOmitted: true))
        }
        for (status, location) in [(OperationResult.Status.created, "/v1/kv/a"), (.replaced, nil)] {
            let result = OperationResult(status: status, key: Key(text: "/a"), node: nil)
            let reply = Reply.json(#"{"path":"/a","revision":70,"values_omitted":true}"#, location == nil ? 200 : 201)
            try ask(Self.put, answering: replay(.applied([result])), reply.setting(\.headers["Location"], location))
        }
        try ask(
            Request("POST /v1/txn", #"{"then":[{"op":"get","path":"/a"}]}"#),
            answering: replay(.refused(Refusal(.alreadyExists, key: Key(text: "/a")))),
            .problem(412, "already_exists", "exists", path: "/a", with: ["values_omitted": true.json]))
    }

    // MARK: Limits of parameters, headers and documents

    /// Requires that the valid spellings of a request reach the replica, and that the others get `refusal`.
    func probe(_ valid: [String], _ invalid: [String], _ refusal: Reply, _ request: (String) -> Request) throws {
        let wasAuditing = exchange(&gateway.isAuditing, with: false)
        defer { gateway.isAuditing = wasAuditing }
        for text in valid where includes(35) { try ask(request(text), answering: .failed(.timeout), .timedOut) }
        for text in invalid where includes(35) { try ask(request(text), refusal) }
    }

    private func probe(_ start: String, _ valid: [String], _ invalid: [String], _ phrase: String) throws {
        try probe(valid, invalid, .invalid(phrase)) { Request(start + $0) }
    }

    /// The greatest number of the API, and the next one.
    private var greatest: ([String], [String]) { (["9007199254740991"], ["9007199254740992"]) }

    func checkParameters() throws {
        try probe("GET /v1/cluster?timeout=", ["1ms", "60s", "1%73"], ["0ms", "60001ms"], "from 1ms to 60s")
        try probe("GET /v1/cluster?timeout=1", [], ["%7", "%", "%7x"], "two hexadecimal digits")
        try probe("GET /v1/cluster?", [""], ["timeout=1s&", "&timeout=1s"], "unknown parameter ''")
        try probe("GET /v1/kv/a?wait=", ["0ms", "5m"], ["300001ms"], "up to 5m")
        try probe("GET /v1/watch?progress=", ["100ms", "10s"], ["99ms", "10001ms"], "100ms to 10s")
        try probe("GET /v1/kv/a?revision=", greatest.0, greatest.1, "below 2^53")
        try probe("GET /v1/kv/a?history&next=", greatest.0 + ["1"], greatest.1 + ["0"], "not a cursor")
        try probe("DELETE /v1/kv/a?recursive&batch=", ["1", "10000", "true"], ["0", "10001"], "1 to 10000")
        let (flag, batch) = pick(("batch", 10_000 as UInt32), ("batch=false", 0))
        let held = try hold(Request("DELETE /v1/kv/a?recursive&\(flag)"), on: shared())
        guard case .write(.delete(let deletion), _, _) = held.body, deletion.batch == batch else {
            throw Violation("\(flag) becomes \(held)")
        }
        try answer(held, .failed(.timeout))
        try expect(.timedOut.madeUp.logging("recursive"), on: shared())
        try probe("POST /v1/leases/0000000000000001/evict?ttl=", ["1ms", "24h"], ["0ms", "86400001ms"], "1ms to 24h")
        try probe("DELETE /v1/leases/000000000000000", ["1"], ["0", "11"], "16 hexadecimal digits")
        for start in ["GET /v1/watch?from=", "GET /v1/kv/a?revision=", "GET /v1/topics/a?from="] {
            try probe(start, ["1"], ["0"], "at least 1")
        }
        for start in ["kv?children&", "kv/a?history&", "leases?", "topics/a?", "services/a?changes&"] {
            try probe("GET /v1/\(start)limit=", ["1", "1000"], ["0", "1001"], "from 1 to 1000")
        }
        for start in ["GET /v1/topics/", "GET /v1/services/"] {
            try probe([filler(255)], [filler(256)], .problem(400, "invalid_path", "255")) { Request(start + $0) }
        }
    }

    func checkHeaders() throws {
        func probe(_ start: String, _ valid: [String], _ invalid: [String], _ refusal: Reply) throws {
            try self.probe(valid, invalid, refusal) { Request("PUT /v1/kv/a", "1").with(start + $0) }
        }
        func tags(_ count: Int) -> String { (1...count).map { "\"\($0)\"" }.joined(separator: ",") }
        try probe("Idempotency-Key: ", [filler(128), "!~"], [filler(129), "", "a b"], .invalid("1 to 128 visible"))
        try probe("Concord-Client: \(hexadecimal(1));seq=10;done=", ["9"], ["10", "9;"], .invalid("done below seq"))
        try probe(
            "Concord-Client: \(hexadecimal(1)) ; seq=", greatest.0.map { $0 + ";done=0" },
            greatest.1.map { $0 + ";done=0" }, .invalid("Concord-Client"))
        try probe("If-Match: ", [tags(64)], [tags(65)], .invalid("more than 64"))
        try probe("If-Match: ", ["\"!\",\t\"1\""], ["\"a b\"", "\"1\" \"2\"", ",", "\"1"], .invalid("quotation marks"))
        try probe("If-Match: ", ["W/\"5\", \"6\""], ["W/\"5\""], .problem(412, "revision_mismatch", "If-Match: \"5\""))
        try self.probe([filler(1019)], [filler(1020)], .invalid("at most 1024 bytes")) {
            Request("POST /v1/leases", #"{"ttl":"10s"}"#).with("Concord-Process: host=" + $0)
        }
        try probe("Content-Range: ", [], ["bytes 0-0/2"], .invalid("cannot be partial"))
        let compressed = Reply.problem(415, "invalid_request", "not decoded").with("Accept-Encoding", "identity")
        try probe("Content-Encoding: ", ["Identity,\tidentity"], ["gzip", "identity, br"], compressed)
    }

    func checkDocuments() throws {
        func probe(_ line: String, _ body: String, _ valid: [String], _ invalid: [String], _ phrase: String) throws {
            try self.probe(valid, invalid, .invalid(phrase)) { Request(line, body.replacing("$", with: $0)) }
        }
        func list(_ count: Int, _ item: (Int) -> String) -> [String] { [(0..<count).map(item).joined(separator: ",")] }
        func probe(_ line: String, _ body: String, upTo count: Int, _ item: (Int) -> String) throws {
            if includes(30) { try probe(line, body, list(count, item), list(count + 1, item), "\(count) ") }
        }
        let (lock, instance, token) = ("POST /v1/locks/a", "PUT /v1/services/s/i", "PUT /v1/auth/tokens/t")
        try probe("PATCH /v1/kv/a", #"{"increment":-$}"#, greatest.0, greatest.1 + ["9007199254740992.0"], "2^53")
        try probe(token, "{$}", [], ["", #""roles":[]"#], "1 to 16 roles")
        try probe(lock, #"{"lease":"0000000000000001","wait":"$"}"#, ["1h"], ["3600001ms"], "at most 1h")
        try probe(instance, #"{"lease":"none","address":"a","port":$}"#, ["1", "65535"], ["0"], "port from 1")
        try probe(token, #"{"roles":["r"],"requests_per_second":$}"#, ["10000000"], ["10000001"], "at most 10000000")
        try probe(token, #"{"roles":["r"],"certificate":"$"}"#, [filler(256)], [filler(257), ""], "1 to 256 bytes")
        try probe(token, #"{"roles":["r"],"ttl":"$"}"#, ["1ms", "87600h"], ["0s", "315360000001ms"], "1ms to 87600h")
        try probe(token, #"{"roles":[$]}"#, upTo: 16) { "\"r\($0)\"" }
        try probe("PUT /v1/auth/roles/r", #"{"rights":[$]}"#, upTo: 64) { _ in #"{"scope":"leases","level":"read"}"# }
        try probe("POST /v1/watch", #"{"watches":[$]}"#, upTo: 100) { #"{"id":"\#($0)","path":"/"}"# }
        try probe("POST /v1/cluster/change", #"{"remove":[$]}"#, upTo: 64) { "\"\(hexadecimal(UInt128($0 + 1)))\"" }
        try probe("POST /v1/cluster/leader", #"{"to":"$"}"#, ["m1"], [""], "leave it out")
        let settings = "PUT /v1/cluster/settings"
        try probe(settings, #"{"settings":{"client_kept_ms":$}}"#, ["600000"], ["599999"], "600000 to 86400000")
        try probe(settings, #"{"settings":{"clients_max":1,"$":1}}"#, [], ["client_max"], "did you mean clients_max?")
        try self.probe([""], [" "], .problem(413, "too_large", "more than 4096 bytes")) {
            Request("POST /v1/cluster/leader", "{}" + String(repeating: " ", count: 4094) + $0)
        }
    }

    /// A name is suggested if at most half of the shorter one must change. Swapping two letters is one change.
    func suggestNames() throws {
        let near = ["timeo", "meout", "timxxxt", "itemuot", "xxxtimeout", "timeoutxxx", "tmieouxx"]
        try probe("GET /v1/snapshot?", [], near, "did you mean timeout?")
        let far = ["time", "eout", "tixxxxt", "xxxxtimeout", "timeoutxxxx", "itemuoxx"]
        try probe("GET /v1/snapshot?", [], far, "valid names are consistency, min_revision, timeout")
        try probe("GET /v1/status?", [], ["a"], "there are none here")
        try probe("GET /v1/status?", [], ["raw"], "not valid for GET /v1/status; it takes none")
        try probe([], ["kind=a"], .problem(501, "unsupported", "container, ttl or lease")) {
            Request("PUT /v1/kv/a?" + $0)
        }
        for target in ["/a?kind=container", "?children&kind=ttl"] {
            try ask(Request("GET /v1/kv" + target), .problem(501, "unsupported", "container, ttl or lease"))
        }
    }
}
