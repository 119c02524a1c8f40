import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import ConcordState

// What the doctor and `/v1/activity` tell of the state and its users, and to whom.

extension ReplicaScenario {
    var reportEpisodes: [Episode] {
        [
            Episode("the doctor warns of a limit from 80 %, and names tokens only to their readers", nearLimit),
            Episode(
                "the doctor finds tokens that expire, and jobs that fail or do not run", if: seed % 3 == 0,
                watchTokensAndJobs),
            Episode(
                "the doctor finds open ports, a short history, silent machines and recent warnings", if: seed % 3 == 1,
                findNeglect),
            Episode("a token ends when most voters' clocks say so", if: seed % 3 == 2, endTokenByClocks),
            Episode("the activity has the last seconds' requests, as far as its viewer may see them", countActivity),
        ]
    }

    /// One member, with the tokens `auditor`, which may list the tokens, `viewer`, `heavy` and `light`.
    func formWithTokens() throws -> MeasuredCluster {
        let site = try MeasuredCluster(1, seed: random.next())
        let reading = [Right(.cluster, .read), Right(.kv, .read, key("/a"))]
        try site.issue("viewer", reading)
        try site.issue("auditor", reading + [Right(.auth, .read), Right(.locks, .read)])
        for token in ["heavy", "light"] {
            try site.issue(token, [Right(.kv, .write), Right(.locks, .write), Right(.leases, .write)])
        }
        return site
    }

    /// Checks the findings, and that only the auditor is told the name of a token.
    func expectFindings(_ lines: Set<String>, naming token: String?, in site: MeasuredCluster, _ what: String) throws {
        let (whole, partial) = (try site.doctor(as: "auditor"), try site.doctor(as: "viewer"))
        try expect(whole.lines, lines, "the findings \(what)")
        try expect(partial.findings.map(\.id), whole.findings.map(\.id), "the findings without auth:read")
        for name in ["heavy", "brief"] {
            let named = [whole, partial].map { "\($0.findings)".contains(name) }
            try expect(named, [name == token, false], "whether \(name) is named \(what)")
        }
    }

    private func nearLimit() throws {
        let (site, kind) = (try formWithTokens(), rotate(0, 1, 2, 3, 4))
        let (id, subject) = [
            ("table_full", "idempotency_keys"), ("table_full", "clients"), ("state_full", "state_nodes_max"),
            ("quota_full", "/"), ("quota_full", "/"),
        ][kind]
        if kind < 3 {
            let setting: Setting = [.idempotencyKeysMax, .clientsMax, .stateNodesMax][kind]
            try site.apply(.changeSettings([SettingValue(setting, 100)]))
        } else {
            // Each key counts its four bytes and 64 more.
            try site.ask("PUT /v1/quotas?prefix=/ " + (kind == 3 ? #"{"keys":100}"# : #"{"bytes":6800}"#))
        }
        for used in 1...99 {
            let client = ClientRequestID(client: UInt128(used), sequence: 1, done: 0)
            let retry: IdempotencyToken = kind == 0 ? .key([UInt8(used)]) : kind == 1 ? .client(client) : .none
            let write = Operation.put(PutOperation(key: key("/\(used + 100)"), value: []))
            site.scripted.send(
                .write(write, retry), to: site[0], as: site.principal(of: used % 3 == 0 ? "light" : "heavy"))
            guard [79, 80, 98, 99].contains(used) else { continue }
            try site.run(0)
            let line = "\(id) \(used == 99 && kind < 3 ? "error" : "warning") \(subject)"
            try expectFindings(
                used < 80 ? [] : [line], naming: used >= 80 && kind < 2 ? "heavy" : nil, in: site, "at \(used) %")
        }
    }

    private func endTokenByClocks() throws {
        let (site, hour) = (try MeasuredCluster(3, seed: random.next()), 3_600_000 as Int64)
        let order = random.draw(from: [[0, 1], [1, 0], [1, 2]])
        func token() -> AccessToken? { site.state.access.token(named: Array("brief".utf8)) }
        site.hosts[order[0]].clockError = -2 * hour
        try site.run(1000)
        try site.issue("brief", [], ttl: UInt64(hour))
        try site.wait("a date for the expiry", in: 0...2500) { token()?.wallEnd != nil }
        site.hosts[order[0]].clockError = 2 * hour
        try site.run(2500)
        try expect(token()?.wallEnd?.isOverdue, false, "a token whose end one clock has passed")
        site.hosts[order[1]].clockError = 2 * hour
        try site.wait("the end of the token", in: 0...2500) { token() == nil }
    }

    private func watchTokensAndJobs() throws {
        let site = try formWithTokens()
        try site.issue("brief", [], ttl: 14 * 86_400_000 + 1000)
        try expectFindings([], naming: nil, in: site, "14 days before a token's end")
        try site.run(1500)
        try expectFindings(["token_expires warning brief"], naming: "brief", in: site, "less than 14 days before")
        try site.apply(.access(.updateToken(id: Array("brief".utf8), TokenSettings(ttlMilliseconds: 20 * 86_400_000))))
        try site.run(3000)
        // The cluster clock stands still while all members are down.
        let ending = site.state.access.tokens(
            endingWithin: 86_400_000, clock: site.state.clock,
            wallMilliseconds: site.wallMilliseconds + 20 * 86_400_000,
            limit: 9)
        try expect(ending.map(\.id), [Array("brief".utf8)], "the tokens that end soon after a long outage")
        try site.apply(.access(.revokeToken(Array("brief".utf8))))

        try site.run(10_000 - site.wallMilliseconds % 10_000)
        let (lock, fate) = (key("/job"), rotate("success", "failure", "loss", "running"))
        guard let schedule = Schedule(.fixed(milliseconds: 10_000)) else { throw Violation("there is no schedule") }
        try site.apply(.lease(.grant(ttlMilliseconds: 60_000)))
        let lease = LeaseID(site.state.revision.rawValue)
        try site.apply(.lock(.schedule(.start(RunStart(lock: lock, lease: lease, schedule: schedule)))))
        if fate == "success" || fate == "failure" {
            let end = RunFinish(lock: lock, lease: lease, token: site.state.revision, hasSucceeded: fate == "success")
            try site.apply(.lock(.schedule(.finish(end))))
        }
        if fate != "running" { try site.apply(.lease(.revoke(lease))) }
        let failed: Set<String> = fate == "failure" || fate == "loss" ? ["schedule_failed warning /job"] : []
        try site.run(19_500)
        try expect(try site.doctor().lines, failed, "the findings in the period after a \(fate)")
        try site.run(1000)
        try expect(try site.doctor().lines, fate == "success" ? ["schedule_late warning /job"] : failed, "those later")
    }

    private func findNeglect() throws {
        let site = try MeasuredCluster(1, seed: random.next())
        func expectSeverity(_ severity: DoctorFinding.Severity?, of id: String, after wait: UInt64 = 1000) throws {
            try site.run(wait)
            try expect(try site.doctor().findings.first { $0.id == id }?.severity, severity, "the severity of \(id)")
        }
        try expectSeverity(.notice, of: "open_cluster")
        site.hosts[0].vitals.flags = [.isExposed, .acceptsPlaintext]
        try expectSeverity(.warning, of: "open_cluster")
        try site.issue("viewer", [])
        try expectSeverity(nil, of: "open_cluster", after: 0)
        try expectSeverity(.notice, of: "plaintext", after: 0)
        site.hosts[0].vitals.flags = pick(.isExposed, .acceptsPlaintext)
        try expectSeverity(nil, of: "plaintext")

        try site.apply(.changeSettings([SettingValue(.historyBytesMax, 100_000)]))
        for _ in 0..<10 { try site.put(bytes: 5000) }
        try expectSeverity(nil, of: "history_short", after: 0)
        for _ in 0..<20 { try site.put(bytes: 5000) }
        try expectSeverity(.warning, of: "history_short", after: 0)
        site.scripted.stall(59_000)
        try expectSeverity(.warning, of: "history_short", after: 0)
        try expectSeverity(nil, of: "history_short", after: 1100)

        var leases: [LeaseID] = []
        for name in 0x61...0x65 as ClosedRange<UInt8> {
            let box = Machine(name: [name], address: Array("10.0.0.1".utf8), secret: 7, ttlMilliseconds: 10_000)
            try site.apply(.service(.machine(.attach(box))))
            leases.append(LeaseID(site.state.revision.rawValue))
        }
        try site.apply(.service(.machine(.depart(machine: [0x65], pick(.stopped, .left), lease: leases[4]))))
        for (lease, severity) in zip(leases, [nil, .notice, .warning] as [MemberFault.Severity?]) {
            try expect(
                MemberFault.ofMachines(in: site.state, wallMilliseconds: 0).first?.severity, severity,
                "the finding of silent machines")
            try site.apply(.lease(.revoke(lease)))
        }

        var logged = LoggedFaults()
        for event in ["accept_failed", "audit_log_failed", "slow_request"] {
            logged.note(event, isError: true, fields: [], now: 0)
        }
        let found = [14_999, 15_000].map { logged.faults(of: "m0", now: $0).map(\.id) }
        try expect(found, [["accept_failed", "audit_log_failed"], ["audit_log_failed"]], "the findings from the log")
    }

    private func countActivity() throws {
        let site = try formWithTokens()
        try site.run(10_000)
        // Each request with its prefix, and the viewers who may read that.
        let requests: [(text: String, prefix: String, readers: [String])] = [
            ("GET /v1/kv/a/b/c/d", "/a/b/", ["viewer", "auditor"]), ("GET /v1/kv/a/b", "/a/", ["viewer", "auditor"]),
            ("PUT /v1/kv/a", "/a/", ["viewer", "auditor"]), ("GET /v1/kv/ab/c", "/ab/", []),
            ("GET /v1/locks/a/b", "locks:/a/", ["auditor"]), ("GET /v1/services/a", "services:/a/", []),
        ]
        var made: [(time: UInt64, caller: String, request: Int)] = []
        for _ in 0..<6 {
            for _ in 0..<random.below(8) {
                let (caller, request) = (pick("heavy", "heavy", "viewer", "10.9.9.9"), Int(random.below(6)))
                try site.ask(requests[request].text, as: caller)
                made.append((site.now, caller, request))
            }
            // Monitoring does not count.
            try site.ask("GET " + pick("/readyz", "/v1/status", "/v1/doctor"), as: "auditor")
            try site.run(pick(0, 1000, 3000, 4900, 10_100, 17_000))
            let viewer: String? = pick("viewer", "auditor", nil)
            let document: ActivityDocument = try site.get("/v1/activity", as: viewer)
            let callers: [(UInt64, String?)] = made.map { time, caller, _ in
                let name = caller.contains(".") ? caller : "token \(caller)"
                return (time, viewer == "viewer" && caller != "viewer" ? nil : name)
            }
            let prefixes: [(UInt64, String?)] = made.map { time, _, request in
                (time, viewer.map(requests[request].readers.contains) == false ? nil : requests[request].prefix)
            }
            try compare(document.callers, with: callers, at: site.now)
            try compare(document.prefixes, with: prefixes, at: site.now)
        }
    }

    /// A rate covers five to ten seconds, and has one decimal.
    private func compare(_ rows: [ActivityDocument.Row], with made: [(UInt64, String?)], at now: UInt64) throws {
        let named = rows.filter { $0.name != "(others)" }.map(\.requestsPerSecond)
        try expect(named, named.sorted(by: >), "the order of \(rows)")
        for name in Set(rows.map(\.name) + made.map { $1 ?? "(others)" }).sorted() {
            let ages = made.filter { $1 ?? "(others)" == name }.map { now - $0.0 }
            let (least, most) = (Double(ages.count { $0 < 5000 }) / 10, Double(ages.count { $0 <= 10_000 }) / 5)
            let rate = rows.first { $0.name == name }?.requestsPerSecond
            try require(
                (least - 0.051...most + 0.051).contains(rate ?? 0) && (rate == nil || most > 0),
                "\(name) has \(rate as Any) requests a second, not \(least) to \(most), in \(rows)")
        }
    }
}
