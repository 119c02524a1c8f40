// Requests for leases, locks, guards, services and topics.

extension RequestGenerator {
    func grant() -> APIRequest {
        var request = APIRequest("POST", "/v1/leases")
        let ttls =
            profile == .holders
            ? ["600ms", "1s", "1s", "1s", "3s"] : ["100ms", "300ms", "600ms", "1s", "1s", "2s", "2s", "24h"]
        request.document = ["ttl": pick(ttls)]
        request.add(header: "Concord-Process", maybe(30, pick(["host=db1&pid=42", "user=root&program=backup.sh"])))
        request.add(header: "Concord-Lock", maybe(25, "path=\(lockPath())\(pick(["", "", "&value=", "&value=v"]))"))
        return request
    }

    func leaseRequest() -> APIRequest {
        var request: APIRequest
        switch below(20) {
        case 0..<6: request = grant()
        case 6..<10: request = APIRequest("POST", "/v1/leases/{id}/keepalive", lease())
        case 10..<13:
            request = APIRequest("POST", "/v1/leases/keepalive")
            request.document = ["leases": some(1...3, lease)]
        case 13..<16: request = APIRequest("GET", "/v1/leases/{id}", lease())
        case 16 where profile != .besideGuests:
            request = APIRequest("GET", "/v1/leases")
            request.add("limit", maybe(60, limit()))
        case 16...18: request = APIRequest("DELETE", "/v1/leases/{id}", lease())
        default:
            request = APIRequest("POST", "/v1/leases/{id}/evict", lease())
            request.add("ttl", maybe(50, pick(["1ms", "200ms", "24h"])))
            addFencingTokens(30, to: &request)
        }
        return request
    }

    func lockRequest() -> APIRequest {
        var request = APIRequest("GET", "/v1/locks/{path}", String(lockPath().dropFirst()))
        switch below(20) {
        case 0..<9:
            request.method = "POST"
            let wait = maybe(65, pick(["0s", "\(50 + below(700))ms", "\(50 + below(700))ms", "1h"]))
            request.document =
                ["lease": lease(), "wait": wait]
                + (maybe(50, JSON(value: maybe(90, value()), prefersBase64: chance(20))) ?? [:])
        case 9..<13:
            let grant = maybe(70, recent(known.tokens))
            request = APIRequest(
                "DELETE", "/v1/locks/{path}", grant.map { String($0.token.lock.dropFirst()) } ?? request.names[0])
            request.add("lease", grant?.lease ?? lease())
            request.add("token", maybe(40, maybe(80, grant?.token.token) ?? revision()))
        case 13..<17:
            addWait(50, to: &request)
            addConsistency(to: &request)
        case 17, 18:
            flag("watch", 100, of: &request)
            addProgress(to: &request)
        default:
            request = APIRequest("GET", "/v1/locks")
            request.add("prefix", maybe(50, lockPath()))
            request.add("limit", maybe(50, limit()))
        }
        return request
    }

    func scheduleRequest() -> APIRequest {
        var request = APIRequest("GET", "/v1/schedules/{path}", String(lockPath().dropFirst()))
        switch below(20) {
        case 0..<9:
            request.method = "POST"
            guard hasSteadyJobs || chance(55) else {
                request.document = occurrenceRequest()
                break
            }
            // The members' clocks begin at the first of these times.
            request.document = [
                "lease": lease(), "period": pick(["1s", "1s", "1s", "2s", "1h"]),
                "offset": maybe(20, pick(["0s", "300ms", "-500ms"])), "retry": maybe(60, chance(80)),
                "time_ms": maybe(30, pick([1_700_000_000_000, 1_700_000_000_000, 1_700_000_070_000, 0])),
                "for": maybe(20, "2023-11-14T22:13:\(20 + below(8))Z"),
            ]
            if hasSteadyJobs { request.document = request.body.without("offset") + ["period": "1s"] }
        case 9..<15:
            let grant = recent(known.tokens)
            request = APIRequest(
                "PATCH", "/v1/schedules/{path}", grant.map { String($0.token.lock.dropFirst()) } ?? request.names[0])
            request.document = [
                "lease": maybe(90, grant?.lease) ?? lease(), "token": maybe(90, grant?.token.token) ?? revision(),
                "succeeded": chance(50), "exit_code": maybe(50, pick([0, 1, 255])),
            ]
        case 15: request.method = "DELETE"
        case 16, 17:
            request = APIRequest("GET", "/v1/schedules")
            request.add("prefix", maybe(50, lockPath()))
        default: break
        }
        return request
    }

    /// The members' clocks begin at 22:13:20. The caller always sends its time, since the model does not know theirs.
    private func occurrenceRequest() -> JSON {
        let common: JSON = [
            "zone": maybe(30, "UTC"), "late": maybe(30, "1m"), "retry": maybe(60, chance(80)),
            "time_ms": 1_700_000_000_000 + pick([0, 0, 0, 35_000, 400_000]),
        ]
        guard chance(75) else {
            return common + ["lease": lease(), "cron": "* * * * *", "for": "2023-11-14T22:\(pick([12, 13, 13, 14]))"]
        }
        let cron = pick(["* * * * *", "* * * * *", "*/2 * * * *", "14 * * * *"])
        return common + [
            "lease": maybe(90, lease()), "cron": cron, "after_ms": maybe(15, 1_699_999_980_000 - below(2)),
        ]
    }

    func guardRequest() -> APIRequest {
        if chance(25) {
            var request = APIRequest("GET", "/v1/guards")
            request.add("prefix", maybe(40, pick(["/a", "/a/b", "/b"])))
            request.add("limit", maybe(60, 1))
            return request
        }
        var request = APIRequest(
            pick(["PUT", "GET", "DELETE", "DELETE"]), "/v1/guards/{path}", pick(["a/b", "a/b", "b/a", "b"]))
        if request.method == "PUT" { request.document = ["lock": lockPath()] }
        if request.method != "GET" { addFencingTokens(60, to: &request) }
        return request
    }

    // MARK: Services

    func serviceRequest() -> APIRequest {
        let name = InstanceName(service: pick(["web", "web", "web", "web.2"]), id: pick(["i", "i", "j é"]))
        let owner = maybe(85, known.instanceLeases[name]) ?? (chance(25) ? "none" : lease())
        var request: APIRequest
        switch below(24) {
        case 0..<6:
            request = APIRequest("PUT", "/v1/services/{name}/{instance}", name.service, name.id)
            request.document = registration() + ["lease": chance(50) ? owner : chance(20) ? "none" : lease()]
        case 6:
            request = APIRequest("DELETE", "/v1/services/{name}/{instance}", name.service, name.id)
            request.add("lease", owner)
        case 7, 8:
            request = APIRequest("PUT", "/v1/services/{name}/{instance}/drain", name.service, name.id)
            request.document = ["draining": chance(50)]
            request.add("lease", owner)
        case 9..<14:
            request = APIRequest(
                "PUT", "/v1/services/{name}/{instance}/checks/{check}", name.service, name.id,
                pick(["c", "c", "c", "d"]))
            let reason = maybe(50, pick(["full", "slow", "long".padded(to: 300)]))
            request.document = ["status": pick(["passing", "passing", "warning", "failing"]), "reason": reason]
            request.add("lease", maybe(30, owner))
        case 14, 15:
            request = APIRequest("GET", "/v1/services")
            request.add("format", maybe(60, pick(["prometheus", "traefik"])))
            addConsistency(to: &request, takesMinimum: false)
        case 16 where chance(60): request = machineRequest()
        default: request = readService(name.service)
        }
        return request
    }

    /// Few of them differ, so that registering again often changes nothing.
    private func registration() -> JSON {
        var members: JSON = ["address": "10.1.0.1", "port": 80]
        if chance(50) {
            let metadata: JSON = ["a-b": "1", "a_b": maybe(50, "2"), "quote": maybe(50, "\"\\")]
            members = [
                "address": pick(["10.1.0.1", "fd00::1", "db.example"]), "port": pick([80, 1, 65_535]),
                "tags": maybe(60, some(0...2) { pick(["blue", "green", "\"q\""]) }),
                "zone": maybe(50, pick(["east", "west"])),
                "weight": maybe(40, pick([1, 5, 1_000_000])), "metadata": maybe(40, metadata),
            ]
        }
        guard chance(60) else { return members }
        let checks = pick([["c"], ["c"], ["c", "d"], ["d", "c"]]).map(check)
        return members + ["checks": checks, "remove_after": maybe(20, "1s")]
    }

    /// No member has its default value, so two checks are the same only if they are written in the same way.
    private func check(_ name: String) -> JSON {
        let common: JSON = ["name": name, "status": maybe(60, pick(["passing", "passing", "warning", "failing"]))]
        guard name == "d", chance(60) else {
            return common + ["report": true, "ttl": maybe(45, pick(["1s", "1s", "1s", "26h"]))]
        }
        let schedule: JSON = [
            "interval": maybe(30, "1h"), "timeout": maybe(30, "1m"), "fall": maybe(30, 16), "rise": maybe(30, 16),
            "warn": maybe(30, 2),
        ]
        let tls: JSON = ["tls_server_name": maybe(50, "db.example"), "tls_verify": maybe(50, false)]
        let targets: [JSON] = [
            ["tcp": "10.1.0.1:80"], ["grpc": "10.1.0.1:80/health"], ["grpc": "10.1.0.1:80", "tls": true] + tls,
            [
                "http": "https://10.1.0.1:81/up?key=1", "method": maybe(50, pick(["HEAD", "POST"])),
                "body": maybe(30, "ping"),
                "headers": maybe(50, ["X-Key": "1"] as JSON),
            ] + tls,
        ]
        return common + schedule + pick(targets)
    }

    private func readService(_ name: String) -> APIRequest {
        var request = APIRequest("GET", "/v1/services/{name}", name)
        flag("changes", 20, of: &request)
        if request.flag("changes") {
            request.add("limit", maybe(50, limit()))
        } else {
            request.add("tag", maybe(20, pick(["blue", "\"q\""])))
            request.add("zone", maybe(20, "east"))
            flag("draining", 15, of: &request)
            flag("all", 40, of: &request)
            flag("watch", 25, of: &request)
        }
        if request.flag("watch") {
            addProgress(to: &request)
        } else {
            addWait(35, to: &request)
            addConsistency(to: &request)
        }
        return request
    }

    // MARK: Topics

    func topicRequest() -> APIRequest {
        var request = APIRequest("POST", "/v1/topics/{name}", pick(["t", "t", "t", "t", "t/u", "t.u"]))
        switch below(20) {
        case 0..<8: request.value = value()
        case 8, 9:
            request.method = "PUT"
            let limits: JSON = [
                "messages": maybe(50, pick([1, 2, 5])), "bytes": maybe(30, pick([4, 12, 2000])), "age": maybe(30, "1s"),
            ]
            request.document = ["retain": limits]
        case 10: request.method = "DELETE"
        case 11:
            request = APIRequest("GET", "/v1/topics")
            request.add("prefix", maybe(50, "t"))
            request.add("limit", maybe(50, limit()))
        default:
            request.method = "GET"
            request.add(
                "from",
                maybe(
                    80,
                    pick(["oldest", "next", "next", "\(max(1, known.offset + below(5) - 2))", "\(known.offset + 1)"])))
            flag("follow", 30, of: &request)
            if request.flag("follow") {
                addProgress(to: &request)
            } else {
                request.add("limit", maybe(50, limit()))
                addWait(40, to: &request, takesAfter: false)
                addConsistency(to: &request)
            }
        }
        if request.method != "GET" { addFencingTokens(10, to: &request) }
        return request
    }
}
