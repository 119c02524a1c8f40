import ConcordBytes

/// Draws the requests of all clients of a run from the whole API. They share a few names, so that their requests meet.
///
/// Each run has its own mix: some features are left out, so that the others get into deeper states.
package final class RequestGenerator {
    /// What the clients have learned from responses.
    struct Knowledge {
        var revision = 0
        var leases: [String] = []
        /// The latest grants.
        var tokens: [(token: ShownToken, lease: String)] = []
        var paths: [String] = []
        var nodes: [String: JSON] = [:]
        var instanceLeases: [InstanceName: String] = [:]
        var machineLeases: [String: String] = [:]
        var offset = 1
        var bearerTokens: [String] = []
        var adminToken: String?
        /// The latest run of each move, by its id.
        var moveRuns: [String: Int] = [:]
        var hasGuestRole = false
        var cluster: String?
        var member: String?
        /// Requests for next pages, and reads with the tag of an earlier response.
        var followUps: [APIRequest] = []
    }

    /// The only token with a rate limit.
    static let limitedToken = "slow"

    package let profile: Profile
    var random: SeededRandom
    var known = Knowledge()
    /// Whether an administrator turns access control on.
    let usesTokens: Bool
    /// Whether some ACLs keep ZooKeeper's clients out.
    let usesACLs: Bool
    let conditions: Conditions
    var errands = Errands()
    /// The token of the clients of etcd and Consul.
    package private(set) var guestToken: String?
    /// Whether imports make the tree and the history outgrow a page of the product's tables.
    let isWide: Bool
    /// Whether quotas in bytes are within the run's reach.
    let hasTightQuotas: Bool
    /// Whether all jobs keep one period, so that the model can count those that they miss.
    let hasSteadyJobs: Bool
    /// How often a request is written in an unusual way.
    private let unusualPercent: Int
    private var families: [Family] = []
    private var lastValue = 0
    private var writes: [APIRequest] = []
    private var sequences: [Int: Int] = [:]
    private var setUpCount = 0

    package init(seed: UInt64, _ profile: Profile, _ conditions: Conditions) {
        random = SeededRandom(seed: seed ^ 0x4150_4920_4745)
        usesTokens = random.chance(percent: profile.tokensPercent)
        usesACLs = random.chance(percent: 30)
        unusualPercent = random.chance(percent: 25) && profile == .wholeAPI ? 40 : 4
        isWide = random.chance(percent: 8)
        hasTightQuotas = profile == .wholeAPI && [14, 19].contains(seed % 20)
        hasSteadyJobs = seed % 20 == 18
        self.profile = profile
        self.conditions = conditions
        families = drawFamilies(seed: seed)
    }

    // MARK: Drawing

    func below(_ bound: Int) -> Int { Int(random.below(UInt64(bound))) }
    func chance(_ percent: Int) -> Bool { below(100) < percent }
    func pick<Element>(_ elements: [Element]) -> Element { elements[below(elements.count)] }
    func maybe<Value>(_ percent: Int, _ value: @autoclosure () -> Value?) -> Value? { chance(percent) ? value() : nil }
    func some<Element>(_ count: ClosedRange<Int>, _ draw: () -> Element) -> [Element] {
        (0..<count.lowerBound + below(count.count)).map { _ in draw() }
    }

    /// Mostly one of the last few.
    func recent<Element>(_ elements: [Element]) -> Element? {
        elements.isEmpty ? nil : pick(chance(90) ? elements.suffix(3) : elements)
    }

    /// `/a.b` sorts between `/a` and its children.
    func path() -> String {
        maybe(10, recent(known.paths))
            ?? pick(["/a", "/a", "/a/b", "/a/b", "/a/b/c", "/a/c", "/a.b", "/b", "/b", "/b/a", "/b/é \"x\"", "/n"])
    }

    func lockPath() -> String { pick(["/l", "/l", "/l", "/l/m", "/l.m"]) }
    /// Beside guests, a guess could hit a session of Consul.
    func lease() -> String {
        maybe(96, recent(known.leases))
            ?? pick(profile == .besideGuests ? [1 << 20] : [1, known.revision + 1, 1 << 20]).leaseText
    }

    /// Mostly a recent one, and sometimes one that has not happened.
    func revision() -> Int {
        max(1, known.revision - pick([0, 0, 0, 1, 2, 3, 5, 10, 30, below(known.revision + 1), -1, -50]))
    }

    /// Few values are equal, so that a wrong one shows.
    func value() -> [UInt8] {
        lastValue += 1
        let text = "v\(lastValue)"
        return switch below(40) {
        case 0..<8: "\(lastValue)".bytes
        case 8: pick(["9223372036854775807", "-9223372036854775808", "007", "+1", ""]).bytes
        case 9: text.bytes + [0xFF, 0]
        case 10: (text + "\n\"é\\").bytes
        case 11: text.padded(to: pick([1999, 2000, 2001, 5000])).bytes
        default: text.bytes
        }
    }

    func fencingTokens() -> [ShownToken] {
        guard chance(90) else { return [ShownToken(lock: lockPath(), token: revision())] }
        let latest = known.tokens.reversed().map(\.token)
        return latest.filter { token in latest.first { $0.lock == token.lock }?.token == token.token }.prefix(
            1 + below(2)
        ).map(\.self)
    }

    // MARK: Requests

    /// - Parameter client: client 0 uses the admin socket, and sets the cluster up.
    package func next(for client: Int, certificate: String?) -> APIRequest {
        // Any write may be sent twice, and by another client.
        if chance(profile == .tree ? 20 : 7), var again = recent(writes), again.isLocal == (client == 0) {
            again.certificate = certificate
            return again
        }
        var request = (client == 0 ? setUp() : nil) ?? maybe(40, known.followUps.popLast()) ?? draw()
        request.isLocal = client == 0
        request.certificate = certificate
        request.isReversed = chance(30)
        request.isChunked = (request.document != nil || !request.value.isEmpty) && chance(6 + unusualPercent)
        guard request.defect == nil else { return request }
        request.isHTTP10 = chance(2)
        if request.method == "GET", chance(request.template == "/v1/kv/{path}" ? 10 : 3) { request.method = "HEAD" }
        addCommonOptions(to: &request)
        if request.takesRetryHeaders {
            addRetryHeader(to: &request, of: client)
            writes.append(request)
        }
        guard profile == .wholeAPI else { return request }
        if chance(2) { return spoiled(request) }
        return chance(request.hasChunks ? 2 * unusualPercent : unusualPercent / 2) ? reframed(request) : request
    }

    /// A request that a member serves even on a connection beyond its limit.
    package func monitoringRequest(certificate: String?) -> APIRequest {
        var request = APIRequest("GET", pick(["/v1/doctor", "/v1/doctor", "/v1/activity"]))
        request.certificate = certificate
        addCommonOptions(to: &request)
        return request
    }

    private func draw() -> APIRequest {
        if known.leases.isEmpty, profile != .tree { return grant() }
        var rest = below(families.reduce(0) { $0 + $1.weight })
        let family = families.first { family in
            rest -= family.weight
            return rest < 0
        }
        return family?.draw(self) ?? grant()
    }

    private func setUp() -> APIRequest? {
        setUpCount += 1
        if setUpCount == 1 { return changeSettings(isFirst: true) }
        guard usesTokens, setUpCount > 2 else { return nil }
        if profile == .besideGuests, known.adminToken != nil, guestToken == nil { return admitGuests(step: setUpCount) }
        return known.adminToken == nil ? initializeAccess() : setUpCount < 10 ? setUpAccess(step: setUpCount) : nil
    }

    private func addCommonOptions(to request: inout APIRequest) {
        if !APIRequest.localTemplates.contains(request.template) {
            request.add("timeout", maybe(60, pick(["300ms", "300ms", "1s", "1s", "2s", "1ms", "60s"])))
        }
        let token = maybe(
            usesTokens ? 90 : profile == .tree ? 0 : 3,
            chance(profile == .tenants ? 40 : 55) ? known.adminToken : maybe(97, recent(known.bearerTokens)) ?? "wrong")
        request.add(header: "Authorization", token.map { "Bearer " + $0 })
        request.add(header: "Concord-Cluster", maybe(10, known.cluster))
        request.add(header: "Connection", maybe(3, pick(["close", "a ,\tClose , b", "closed, keep-alive"])))
        request.add(header: "Expect", request.value.isEmpty ? nil : maybe(4, "100-Continue"))
        if chance(3) { addAllowedSender(to: &request) }
    }

    private func addRetryHeader(to request: inout APIRequest, of client: Int) {
        // The cluster does not store the secrets that it makes up, so it could not repeat them.
        guard !request.asksForSecret else { return }
        if chance(30) {
            request.add(
                header: "Idempotency-Key", maybe(4, recent(writes)?.header("Idempotency-Key")) ?? "k\(writes.count)")
        } else if chance(30) {
            // A client whose first request was lost is unknown, and starts again under another id.
            if chance(10) { sequences[client] = (sequences[client, default: 0] / 1000 + 1) * 1000 }
            sequences[client, default: 0] += 1
            let (id, sequence) = sequences[client, default: 0].quotientAndRemainder(dividingBy: 1000)
            let done = max(0, sequence - pick([1, 1, 2, 5]))
            request.add(
                header: "Concord-Client", "\("\(client + 1)\(id)".padded(to: 32)); seq=\(sequence); done=\(done)")
        }
    }

    // MARK: Learning

    func learn(from response: APIResponse, to request: APIRequest) {
        // A backup of a member's log may show a revision that never commits.
        if request.template != "/v1/snapshot" { known.revision = max(known.revision, response.revision ?? 0) }
        known.cluster = response.headers["concord-cluster"] ?? known.cluster
        if response.status == 410, response.code == "lease_expired", chance(70) {
            let named = request["lease"] ?? request.body["lease"]?.string ?? request.names.first
            known.leases.removeAll { $0 == named }
        }
        if request.isOfAgent, response.status == 200, response.document == nil {
            learn(fromView: response.body, of: request.names[0])
        }
        guard response.status < 300, let document = response.document else { return }
        if request.names.first?.hasPrefix("guest") == true {
            known.hasGuestRole = true
            guestToken = guestToken ?? document["token"]?.string
        } else if let token = document["token"]?.string {
            known.bearerTokens.append(token)
            if request.template == "/v1/auth/init" || known.adminToken?.hasPrefix(token.dropLast(64)) == true {
                known.adminToken = token
            }
        }
        if let path = document["path"]?.string, document["kind"] != nil {
            known.nodes[path] = document
            if request["sequential"] != nil { known.paths.append(path) }
        }
        if request.route == "PUT /v1/moves", response.status == 200, let id = request.body["id"]?.string {
            let isEnded = request.body["stage"] == .string("ended")
            known.moveRuns[id] = isEnded ? nil : request.body["run"]?.string.flatMap { Int($0, radix: 16) }
        }
        if request.route == "POST /v1/leases" {
            let lease = document["lease"]?.string ?? ""
            known.leases.append(lease)
            if let token = document["token"]?.number, let lock = request.firstLock {
                known.tokens.append((ShownToken(lock: lock.path, token: token), lease))
            }
        } else if let token = document["token"]?.number {
            known.tokens.append((ShownToken(lock: request.path, token: token), request.claimingLease.leaseText))
        }
        if request.names.count == 2, let lease = document["lease"]?.string {
            known.instanceLeases[InstanceName(service: request.names[0], id: request.names[1])] = lease
        }
        known.offset = document["offset"]?.number ?? known.offset
        known.member = document["members"]?.elements.first?["id"]?.string ?? known.member
        planFollowUp(to: request, response, document)
    }

    private func planFollowUp(to request: APIRequest, _ response: APIResponse, _ document: JSON) {
        guard request.method == "GET" else { return }
        var next = request
        next.headers = []
        next.parts = [:]
        next.isFatal = false
        next.query.removeAll { ["next", "revision", "wait", "after", "timeout"].contains($0.name) }
        if let cursor = document["next"]?.string {
            let last = (document["nodes"] ?? document["locks"] ?? document["guards"] ?? document["topics"])?.elements
                .last
            let key = document["keys"]?.elements.last?["key"]
            let after = (key ?? last?["path"])?.string ?? "/" + (last?["name"]?.string ?? "")
            next.cursor = APIRequest.Cursor(revision: document["revision"]?.number ?? 0, after: after)
            next.add("next", cursor)
        } else if let tag = response.headers["etag"], !request.flag("children"), chance(40) {
            next.cursor =
                request.template.hasPrefix("/v1/services")
                ? APIRequest.Cursor(revision: 0, after: document.instanceRevisions) : nil
            next.add(header: "If-None-Match", pick([tag, "\"99999\", " + tag, tag.hasPrefix("W/") ? tag : "W/" + tag]))
        } else {
            return
        }
        known.followUps.append(next)
    }
}

extension APIRequest {
    mutating func add(_ parameter: String, _ value: (some CustomStringConvertible)?) {
        if let value { query.append((parameter, value.description)) }
    }

    mutating func add(header name: String, _ value: String?) {
        if let value { headers.append((name, value)) }
    }

    fileprivate var takesRetryHeaders: Bool {
        !["GET", "HEAD"].contains(method) && !movesLeader && !template.hasSuffix("keepalive") && !isOfAgent
            && !["POST /v1/locks/{path}", "POST /v1/watch"].contains(route)
    }

    /// Whether the member makes up the secret of a token.
    package var asksForSecret: Bool {
        template.hasPrefix("/v1/auth") && (method == "POST" || route == "PUT /v1/auth/tokens/{id}")
            && body["secret"] == nil && body["certificate"] == nil
    }
}

extension RequestGenerator {
    /// Sets a flag in one of its spellings, or sometimes says that it is not set.
    func flag(_ name: String, _ percent: Int, of request: inout APIRequest, mayBeFalse: Bool = true) {
        if chance(percent) {
            request.query.append((name, pick([nil, nil, nil, "", "true"])))
        } else if mayBeFalse, chance(2) {
            request.query.append((name, "false"))
        }
    }

    func addFencingTokens(_ percent: Int, to request: inout APIRequest) {
        guard profile != .tree, chance(percent), case let tokens = fencingTokens(), !tokens.isEmpty else { return }
        request.add(
            header: "Concord-Fencing-Token", tokens.map { "\($0.token); lock=\"\($0.lock)\"" }.joined(separator: ", "))
    }

    func addConsistency(to request: inout APIRequest, takesMinimum: Bool = true) {
        request.add("consistency", maybe(25, request["wait"] != nil || chance(20) ? "linearizable" : "local"))
        if takesMinimum { request.add("min_revision", maybe(15, known.revision + pick([0, 0, 0, 0, 1, 3]))) }
    }

    func addWait(_ percent: Int, to request: inout APIRequest, takesAfter: Bool = true) {
        guard chance(percent) else { return }
        request.add("wait", pick(["0s", "50ms", "200ms", "200ms", "700ms", "5m"]))
        if takesAfter { request.add("after", maybe(60, chance(60) ? known.revision : revision())) }
    }

    func addProgress(to request: inout APIRequest) {
        request.add("progress", maybe(75, pick(["100ms", "100ms", "300ms", "10s"])))
    }

    func limit() -> Int { pick([1, 1, 2, 3, 1000]) }
}
