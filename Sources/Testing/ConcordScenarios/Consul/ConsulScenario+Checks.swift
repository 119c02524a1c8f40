import ConcordAPI
import ConcordBytes
import ConcordConsul
import ConcordGateway
import ConcordModel
import ConcordScripted
import ConcordSimulator
import ConcordState

// The checks in registrations, and their reports.

extension ConsulScenario {
    /// A check as it is sent, and what the member must make of it.
    struct GivenCheck {
        var fields: Document
        var check: Check
        /// What the audit log shows of it.
        var target = "report"
        var removeAfter: UInt64?
        var isAllowed = true
    }

    /// The last is no valid name of a native check.
    static let checkIDs = ["c1", "C2", "c3", "disk é"]

    func nativeName(ofCheck id: String) -> String {
        let readable = id.utf8.map { $0 > 0x7F || " /%".utf8.contains($0) ? 0x5F : $0 }
        return readable.elementsEqual(id.utf8) ? id : String(decoding: readable, as: UTF8.self) + "-" + Self.digits
    }

    func mayProbe(_ host: String) -> Bool { !settings.probeAllowList.isEmpty && !host.hasPrefix("10.2.") }

    func drawCheck(id: String, title: String) -> GivenCheck {
        let (status, notes) = (pick(nil, "passing", "passing", "warning", "critical"), pick(nil, nil, "see wiki"))
        var given = GivenCheck(
            fields: ["Status": status, "Notes": notes],
            check: Check(id: id, title: title, type: "ttl", status: status ?? "critical", notes: notes ?? ""))
        if chance(25) {
            let (text, milliseconds) = pick(("2h", UInt64(7_200_000)), ("3h", 10_800_000), ("9000h", 31_536_000_000))
            given.fields = given.fields + ["DeregisterCriticalServiceAfter": text]
            given.removeAfter = milliseconds
        }
        guard chance(35) else {
            let hours = pick(UInt64(2), 2, 24, 26)
            given.fields = given.fields + pick(["TTL": "\(hours)h"], ["TTL": hours * 3_600_000_000_000])
            given.check.source = .reported(ttlMilliseconds: hours * 3_600_000)
            return given
        }
        var (fields, probe, target) = drawProbe()
        let timeout = pick((nil, UInt64(10_000)), ("1ms", 50), ("3s", 3000), ("2m", 60_000))
        let (interval, fall, rise) = (pick(("1ms", UInt64(1000)), ("1h", 3_600_000)), pick(nil, 0, 16), pick(nil, 2))
        let warn = pick(nil, 0, 15, 16)
        probe.timeoutMilliseconds = timeout.1
        fields =
            fields + [
                "Timeout": timeout.0, "Interval": interval.0, "FailuresBeforeCritical": fall,
                "SuccessBeforePassing": rise, "FailuresBeforeWarning": warn,
            ]
        given.fields = given.fields + fields
        given.check.source = .probed(
            probe,
            ProbeSchedule(
                intervalMilliseconds: interval.1, fall: max(fall ?? 1, 1), rise: rise ?? 1,
                warn: fall == 16 && warn == 15 ? 15 : nil))
        given.check.type = target.hasPrefix("http") ? "http" : probe.kind == .tcp ? "tcp" : "grpc"
        given.target = target
        given.isAllowed = mayProbe(probe.host)
        return given
    }

    /// A loopback target stands for the caller's machine, while its certificate must still bear the given name.
    private func drawProbe() -> (fields: Document, probe: Probe, target: String) {
        let (written, name) = pick(
            ("10.1.2.3", "10.1.2.3"), ("[10.1.2.3]", "10.1.2.3"), ("[fd00::9]", "fd00::9"), ("10.2.0.1", "10.2.0.1"),
            ("localhost", "localhost"), ("127.0.0.2", "127.0.0.2"), ("[::1]", "::1"), ("db.example", "db.example"))
        let isLocal = ["localhost", "127.0.0.2", "::1"].contains(name)
        let host = isLocal ? node : name
        let (serverName, skips, usesTLS) = (pick(nil, "svc.example"), pick(nil, true), chance(50))
        let tls = Probe.TLS(serverName: serverName ?? (isLocal ? name : nil), verifies: skips != true)
        let (shown, common) = (
            (host.contains(":") ? "[\(host)]" : host) + ":81",
            ["TLSServerName": serverName, "TLSSkipVerify": skips] as Document
        )
        var probe = Probe(kind: .tcp, host: host, port: 81, tls: usesTLS ? tls : nil, timeoutMilliseconds: 0)
        switch random.below(3) {
        case 0:
            let (scheme, method) = (usesTLS ? "https://" : "http://", pick(nil, "GET", "HEAD", "POST"))
            let (body, user) = (pick(nil, nil, "ping"), name == "db.example" ? "me:p%40s+@" : "")
            var headers = [Probe.Header(name: "X-Role", value: "a, b")]
            if !user.isEmpty { headers.insert(Probe.Header(name: "Authorization", value: "Basic bWU6cEBzKw=="), at: 0) }
            if isLocal { headers.append(Probe.Header(name: "Host", value: written + ":81")) }
            probe.kind = .http(method: method ?? "GET", target: "/up?key=1", headers: headers, body: body ?? "")
            let own: Document = [
                "HTTP": "\(scheme)\(user)\(written):81/up?key=1", "Method": method, "Body": body,
                "Header": ["X-Role": ["a", "b"]] as Document,
            ]
            return (common + own, probe, scheme + shown + "/up")
        case 1:
            probe.kind = .grpc(service: "cart")
            return (common + ["GRPC": written + ":81/cart", "GRPCUseTLS": usesTLS], probe, shown + "/cart")
        default:
            probe.tls = nil
            return (["TCP": (name == "localhost" ? "" : written) + ":81", "Method": pick(nil, "POST")], probe, shown)
        }
    }

    func fallback(for service: Service) -> Check? {
        guard service.port > 0, mayProbe(service.host) else { return nil }
        var probe = Probe(kind: .tcp, host: service.host, port: UInt16(service.port), timeoutMilliseconds: 2000)
        probe.acceptsRefusal = true
        return Check(
            id: "service:\(service.id):reachable", title: "Machine is reachable", type: "tcp",
            source: .probed(probe, ProbeSchedule(intervalMilliseconds: 10_000, fall: 3, rise: 2)))
    }

    /// Consul's API does not show how a check is probed, or when its service is removed.
    func checkDefinitions(of service: Service) throws {
        let health = cluster.state.health(of: service.key)
        let sources = health?.checks.map(\.definition.source) ?? []
        try require(
            health != nil && sources.count == service.checks.count && Set(sources) == Set(service.checks.map(\.source))
                && health?.removeAfterMilliseconds == service.removeAfter,
            "\(service) is stored with \(String(describing: health))")
    }

    // MARK: Reports

    func report() throws {
        let all = model.catalog.services(on: node).flatMap(\.checks).map(\.id)
        try report(random.draw(from: all + ["c1"]), pick("passing", "warning", "critical"))
    }

    /// The output is stored only when the status changes, or with the first failure.
    private func report(_ id: String, _ status: String) throws {
        let output = pick("", "all well", letters(257))
        let verb = ["passing": "pass", "warning": "warn"][status] ?? "fail"
        let request = pick(
            Request("PUT agent/check/\(verb)/", id, query: ["note=" + output.replacing(" ", with: "+")]),
            Request("PUT agent/check/update/", id, body: spelled(["Status": status, "Output": output])))
        try call(request) { link in
            try authorize(caller, ["*"])
            guard var service = owner(ofCheck: id, on: node),
                let position = service.checks.firstIndex(where: { $0.id == id }),
                service.checks[position].type == "ttl"
            else { throw Answer(500, phrase: "does not have associated TTL") }
            return try logged(link, needs: [service.right], details: []) {
                let old = service.checks[position]
                guard old.status != status || status == "critical" && old.result == nil else { return .ok }
                service.checks[position].status = status
                service.checks[position].result = String(output.prefix(256))
                model.commit(store(service))
                return .ok
            }
        }
    }

    /// A check fails when its reports stop, and a TTL is at least a second.
    func outlastCheck() throws {
        let check = Check(id: "beat", title: "Beat", type: "ttl", source: .reported(ttlMilliseconds: 1000))
        let fields: Document = ["CheckID": "beat", "Name": "Beat", "Status": "passing", "TTL": "1ms"]
        let service = Service(node: node, id: "timed", name: "timed", host: node)
        try register(
            Request("PUT agent/service/register", body: spelled(["Name": "timed", "Check": fields])),
            Registration(node: node, id: "timed", service: service, checks: [GivenCheck(fields: fields, check: check)]))
        try block(healthQuery(of: "timed"))
        for _ in 0..<3 { try cluster.tick() }
        try report("beat", "passing")
        try tick(until: cluster.replicaTime + 1000, "a check") { $0.health(of: service.key)?.status != .passing }
        guard var stored = owner(ofCheck: "beat", on: node) else { return }
        stored.checks[0].status = "critical"
        stored.checks[0].result = "no report arrived within the ttl"
        model.commit(store(stored))
        try checkSurroundings()
        try deregister(service: "timed", check: nil, on: nil)
    }

    // MARK: Concord's own API

    /// Registers, drains or removes an instance through /v1.
    func useNativeAPI() throws {
        let all = model.catalog.services
        guard chance(50), var service = all.isEmpty ? nil : random.draw(from: all) else {
            return try registerNatively()
        }
        if chance(30) {
            try cluster.administer(.service(.deregister(service.key, nil)))
            model.commit(remove(service))
        } else {
            service.isDraining.toggle()
            try cluster.administer(.service(.setDraining(service.key, nil, service.isDraining)))
            model.commit(store(service))
        }
        try checkSurroundings()
    }

    private func registerNatively() throws {
        // Only a leader may propose the result of a probe.
        let name = pick("web", "db", gateway.member.isLeader ? "far" : "web")
        guard !model.catalog.services.contains(where: { $0.id == name + ":n" }) else { return }
        var service = Service(
            origin: .native, node: node, id: name + ":n", name: name, address: node, host: node, port: 80, tags: ["x"],
            meta: pick(nil, ["env": "prod"]), weights: [3, 1], created: model.next)
        let probe = Probe(kind: .tcp, host: node, port: 80, timeoutMilliseconds: 1000)
        let source: CheckDefinition.Source =
            name == "far" ? .probed(probe, ProbeSchedule()) : .reported(ttlMilliseconds: 7_200_000)
        if name == "far" || chance(50) {
            service.checks = [
                Check(id: "service:\(name):n:up", title: "up", type: name == "far" ? "tcp" : "ttl", source: source)
            ]
        }
        let document: Document = [
            "address": node, "metadata": Document(sorting: service.meta ?? [:]), "port": 80, "tags": ["x"], "weight": 3,
        ]
        let checks = service.checks.map { CheckDefinition(name: "up", source: $0.source, initialStatus: .passing) }
        let registration = InstanceRegistration(lease: nil, document: Array(document.consulJSON.utf8), checks: checks)
        try cluster.administer(.service(.registerWithHealth(service.key, registration)))
        model.commit(store(service))
        try checkSurroundings()
        if name == "far" { try panic(service) }
    }

    /// The only instance of a service becomes unreachable, and shows that although panic lists it.
    private func panic(_ service: Service) throws {
        var service = service
        caller = .admin
        let kind = HealthChange.Kind.status(
            check: "up", definedAt: Revision(model.index - 1), .unreachable, reason: "lost")
        try cluster.administer(.service(.changeHealth([HealthChange(service.key, kind)])))
        service.checks[0].result = "lost"
        service.checks[0].status = "critical"
        model.commit(store(service))
        try block(healthQuery(of: "far"))
        try read(healthQuery(of: "far"))
        try cluster.administer(.changeSettings([SettingValue(.servicePanicPercent, 0)]))
        model.commit([service.subject])
        try read(healthQuery(of: "web"))
        try cluster.administer(.service(.deregister(service.key, nil)))
        model.commit(remove(service))
        try checkSurroundings()
        try set(.servicePanicPercent, 1)
    }
}
