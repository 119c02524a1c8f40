import ConcordAgentCore
import ConcordHTTP
import ConcordReference
import ConcordScripted

// The times here restate docs/reference/specification.md, and use none of the product's constants.

extension Days {
    func begin(_ rule: TimedRule) throws {
        note("begins: \(rule)")
        switch rule {
        case .lease, .evictedLease: try beginLease(rule)
        case .ttlNode: try beginNode()
        case .token, .previousSecret: try beginToken(rule)
        case .message: try beginMessage()
        case .retryRecord: try beginRetryRecord()
        case .lockWait: try beginLockWait()
        case .reportedCheck: try beginCheck()
        case .writeDebt: try beginDebt()
        case .pastState: try writeHistory(of: newName(), [(0, [:])])
        case .deadMachine, .partitionedMachines, .stoppedMachines: try beginMachines(rule)
        }
    }

    /// The leader adds 3 % for the drift of clocks.
    static func life(ofTTL ttl: UInt64) -> UInt64 { ttl + ttl * 3 / 100 }

    func grant(_ ttl: UInt64) throws -> String {
        try call(.post, "/v1/leases", ["ttl": "\(ttl)ms"])?["lease"]?.string ?? ""
    }

    /// Starts to watch something that `start` makes, and that lasts from `least` to `most`.
    private func watch(_ lifetime: Lifetime, _ least: UInt64, _ most: UInt64, start: () throws -> Void) throws {
        let sent = now
        try start()
        watch(lifetime, from: sent + least, to: now + most)
    }

    /// Acts at some time, unless a fault delays that until the thing may have ended.
    private func during(_ lifetime: Lifetime, _ action: @escaping () throws -> Void) {
        let left = lifetime.notBefore - min(lifetime.notBefore, now)
        after(below(draw([left, min(left, 2 * Self.minute)]))) { [self] in
            if now + 1000 < lifetime.notBefore { try action() }
        }
    }

    private func beginLease(_ rule: TimedRule) throws {
        let (ttl, path) = (drawDuration(), "/v1/kv/\(newName())")
        let lifetime = Lifetime(.lease, "the lease of \(path)") { [self] in try call(.get, path, or: 404) != nil }
        var lease = ""
        try watch(lifetime, ttl, Self.life(ofTTL: ttl)) {
            lease = try grant(ttl)
            try call(.put, "\(path)?lease=\(lease)")
        }
        func carryOn(renewals: UInt64) {
            during(lifetime) { [self] in
                guard renewals > 0 else { return try rule == .lease ? () : evict(lease, of: ttl, lifetime) }
                try watch(lifetime, ttl, Self.life(ofTTL: ttl) + Self.minute) {
                    try call(.post, "/v1/leases/\(lease)/keepalive")
                }
                carryOn(renewals: renewals - 1)
            }
        }
        carryOn(renewals: below(4))
    }

    private func evict(_ lease: String, of ttl: UInt64, _ lifetime: Lifetime) throws {
        let (sent, rest) = (now, draw([nil, 1000 + below(min(ttl, Self.day - 1000))]))
        try call(.post, "/v1/leases/\(lease)/evict" + (rest.map { "?ttl=\($0)ms" } ?? ""))
        lifetime.rule = .evictedLease
        if let rest { lifetime.shorten(from: sent + rest, to: now + Self.life(ofTTL: rest)) }
        during(lifetime) { [self] in
            guard try call(.post, "/v1/leases/\(lease)/keepalive", or: 410) != nil else { return }
            throw Violation("the evicted lease \(lease) was renewed")
        }
    }

    private func beginNode() throws {
        let (ttl, path) = (drawDuration(), "/v1/kv/\(newName())")
        let lifetime = Lifetime(.ttlNode, path) { [self] in try call(.get, path, or: 404) != nil }
        try watch(lifetime, ttl, ttl) { try call(.put, "\(path)?ttl=\(ttl)ms") }
        guard below(2) == 0 else { return }
        during(lifetime) { [self] in try watch(lifetime, ttl, ttl) { try call(.put, path) } }
    }

    private func beginToken(_ rule: TimedRule) throws {
        let (ttl, path) = (drawDuration(), "/v1/auth/tokens/\(newName())")
        var secret = ""
        let lifetime = Lifetime(rule, "the secret of \(path)", .loggedClock) { [self] in
            try call(request(.get, "/v1/kv?children", as: secret), or: 401) != nil
        }
        try watch(lifetime, ttl, ttl) {
            let wish: JSON = ["roles": ["admin"], "ttl": rule == .token ? "\(ttl)ms" : nil]
            secret = try call(.put, path, wish)?["token"]?.string ?? ""
            if rule == .previousSecret { try call(.post, "\(path)/rotate", ["overlap": "\(ttl)ms"]) }
        }
    }

    private func beginMessage() throws {
        let (age, path) = (drawDuration(), "/v1/topics/\(newName())")
        try call(.put, path, ["retain": ["age": "\(age)ms"] as JSON])
        let lifetime = Lifetime(.message, "the message of \(path)") { [self] in
            try call(.get, "\(path)?from=1", or: 410) != nil
        }
        try watch(lifetime, age, age + 1000) { try call(.post, path, ["value": "news"]) }
    }

    /// Commands remove old records, so one precedes each look. A repetition that is no replay ends the watch.
    private func beginRetryRecord() throws {
        let path = "/v1/kv/\(newName())"
        var increment = request(.patch, path, ["increment": 1])
        increment.add("Idempotency-Key", path.utf8)
        var first: JSON?
        let lifetime = Lifetime(.retryRecord, "the retry record of \(path)") { [self] in
            try call(.put, "/v1/kv/other")
            return try call(increment)?["revision"] == first?["revision"]
        }
        try watch(lifetime, 10 * Self.minute, 10 * Self.minute) { first = try call(increment) }
    }

    private func beginLockWait() throws {
        let (wait, path) = (drawDuration(atMost: Self.hour), "/v1/locks/\(newName())")
        try call(.post, path, ["lease": try grant(Self.day)])
        let claim = request(.post, path, ["lease": try grant(Self.day), "wait": "\(wait)ms"])
        let lifetime = Lifetime(.lockWait, "the wait for \(path)") { [self] in
            try call(.get, path)?["waiting"] == .number(1)
        }
        // The claim stays in the queue when its client hangs up.
        try watch(lifetime, wait, wait) {
            cluster.send(claim, from: "10.9.0.2", to: Int(below(3)), patience: 50) { _ in }
            try cluster.pass(60)
        }
    }

    private func beginCheck() throws {
        let (ttl, removal, service) = (drawDuration(atMost: 6 * Self.hour), drawDuration(), newName())
        let listed = Lifetime(.reportedCheck, "the status of \(service)", .leader(Self.life(ofTTL: ttl))) { [self] in
            try instancesCount(of: service) > 0
        }
        let check: JSON = ["name": "up", "report": true, "ttl": "\(ttl)ms", "status": "passing"]
        let path = "/v1/services/\(service)/1"
        try watch(listed, ttl, Self.life(ofTTL: ttl)) {
            try call(
                .put, path,
                ["lease": "none", "address": "10.1.0.1", "port": 80, "checks": [check], "remove_after": "\(removal)ms"])
        }
        during(listed) { [self] in
            try watch(listed, ttl, Self.life(ofTTL: ttl)) { try call(.put, "\(path)/checks/up", ["status": "passing"]) }
        }
        listed.then = { [self, unowned listed] in
            let registered = Lifetime(.reportedCheck, "the failing instance of \(service)") { [self] in
                try instancesCount(of: service, "?all") > 0
            }
            watch(registered, from: listed.notBefore + removal, to: now + removal)
        }
    }

    func instancesCount(of service: String, _ query: String = "") throws -> Int {
        try call(.get, "/v1/services/\(service)\(query)")?["instances"]?.elements.count ?? 0
    }

    /// Changes a few keys now and then, and each time asks how they were just at and just before each earlier change.
    /// - Parameter states: the values from each time of the wall clock on.
    private func writeHistory(of name: String, _ states: [(since: UInt64, values: [String: String])]) throws {
        let (time, key) = (now + wallOffset, "/\(name)/\(below(3))")
        var values = states[states.count - 1].values
        values[key] = values[key] != nil && below(2) == 0 ? nil : "\(time)"
        var write = request(
            values[key] == nil ? .delete : .put, "/v1/kv\(key)" + (values[key] == nil ? "" : "?parents"))
        write.body = Array((values[key] ?? "").utf8)
        try withWallClocksStopped { try call(write) }
        let states = states + [(time, values)]
        for (before, state) in zip(states, states.dropFirst()) {
            for (asked, expected) in [(state.since - 1, before.values), (state.since, state.values)] {
                let page = try call(.get, "/v1/undo?prefix=/\(name)&values&time_ms=\(asked)")?["keys"]?.elements ?? []
                let pairs = page.map { ($0["key"]?.string ?? "", $0["value"]?.string ?? "") }.filter {
                    $0.0 != "/\(name)"
                }
                guard Dictionary(pairs, uniquingKeysWith: +) != expected else { continue }
                throw Violation("at \(asked), /\(name) had \(expected.sorted { $0.key < $1.key }), not \(pairs)")
            }
        }
        guard states.count < 7 else { return judged.append(.pastState) }
        after(below(span / 8)) { [self] in try writeHistory(of: name, states) }
    }

    private func withWallClocksStopped(_ body: () throws -> Void) throws {
        let (scripted, time) = (cluster.scripted, now + wallOffset)
        scripted.beforeRound = {
            for member in scripted.members { member.interference.wallOffset = time - scripted.now }
        }
        defer {
            scripted.beforeRound = {}
            for member in scripted.members { member.interference.wallOffset = wallOffset }
        }
        try body()
    }

    /// The write is worth an hour, but holds the next one back for a minute.
    private func beginDebt() throws {
        let name = newName()
        try call(.put, "/v1/quotas?prefix=/\(name)/", ["written_bytes_per_minute": 1000])
        var write = request(.put, "/v1/kv/\(name)")
        write.body = Array(repeating: 0x61, count: 60_000)
        let lifetime = Lifetime(.writeDebt, "the debt of /\(name)") { [self] in try call(write, or: 507) == nil }
        try watch(lifetime, Self.minute, Self.minute) { try call(write) }
    }
}
