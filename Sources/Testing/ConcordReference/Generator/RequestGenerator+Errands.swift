// Requests that race with a deadline or with another request, which the clients' beats would rarely hit.

extension RequestGenerator {
    struct Errands {
        /// Each is sent at its virtual microsecond, on a connection of its own.
        fileprivate var planned: [(request: APIRequest, time: Int)] = []
        fileprivate var left = 150
        /// When each lease is next renewed, as far as its holder is concerned.
        fileprivate var renewals: [String: Int] = [:]
        /// The lease of the latest write that names one.
        fileprivate var lastChange: (lease: String, time: Int)?
    }

    package func takeErrands() -> [(request: APIRequest, time: Int)] {
        defer { errands.planned = [] }
        return errands.planned
    }

    /// Renews a lease whose change may be what a job has just begun to apply.
    package func renewBehindRecentChange(at time: Int) -> Bool {
        guard let change = errands.lastChange, time < change.time + 15_000 else { return false }
        renew([change.lease] + known.leases.suffix(2).filter { $0 != change.lease }, at: time + 500 + below(2000))
        return true
    }

    func planErrands(after call: APICall) {
        let (request, time) = (call.request, call.sent.time)
        guard profile == .holders, request.method != "GET", request.renewedLeases.isEmpty else { return }
        let ended = request.template.hasPrefix("/v1/leases") ? request.names.first : nil
        if let lease = ended ?? request["lease"] ?? request.body["lease"]?.string, lease != "none" {
            errands.lastChange = (lease, time)
        }
        if let ended { renew([ended], at: time + below(pick([3000, 500_000]))) }
        guard request.route == "POST /v1/locks/{path}", (1..<1000).contains(request.waitMilliseconds), chance(40) else {
            return
        }
        // The claim is repeated during its wait, or just as that ends.
        var again = APIRequest("POST", request.template, request.names[0])
        again.document = request.body + ["wait": "\(1 + below(500))ms"]
        let wait = request.waitMilliseconds * 1000
        plan(again, at: time + (chance(50) ? below(wait) : wait - 2000 + below(3000)))
    }

    func planErrands(after response: APIResponse, to call: APICall) {
        guard response.status < 300, let document = response.document else { return }
        if profile == .holders, call.request.method == "POST" {
            for answer in document["leases"]?.elements ?? [document] {
                guard let lease = answer["lease"]?.string, let ttl = answer["ttl_ms"]?.number else { continue }
                planRenewal(of: lease, ttl: ttl * 1000, since: call.ended.time)
            }
        }
        // A replay must show what the transaction read, although the nodes have changed since.
        if profile == .tenants, call.request.template == "/v1/txn", call.request.header("Idempotency-Key") != nil,
            !call.request.isLocal, call.request.certificate == nil, chance(50)
        {
            plan(call.request, at: call.ended.time + below(500_000))
        }
        // A token is used around its expiry, when only a member's own clock may show that.
        if profile == .tenants, let token = document["token"]?.string,
            let ttl = call.request.body["ttl"]?.string?.milliseconds, ttl <= 1000
        {
            for _ in 0..<3 {
                var request = chance(70) ? readNode() : writeNode()
                request.add(header: "Authorization", "Bearer " + token)
                plan(request, at: call.ended.time + ttl * 1000 - 5000 + below(pick([10_000, 300_000])))
            }
        }
    }

    private func planRenewal(of lease: String, ttl: Int, since time: Int) {
        guard errands.renewals[lease] ?? 0 <= time else { return }
        // The leader adds 3 % to the TTL, and a renewal takes longer in a slow network.
        let early = pick([1000, 40_000])
        let (onTime, paused, dead) = (ttl / 3, ttl * 103 / 100 - early + below(early + 5000), ttl + below(2 * ttl))
        let due = time + pick([onTime, onTime, paused, paused, dead])
        errands.renewals[lease] = due
        // The leases that one agent renews expire together.
        renew([lease] + known.leases.suffix(pick([0, 0, 3])).filter { $0 != lease }, at: due)
    }

    private func renew(_ leases: [String], at time: Int) {
        var request = APIRequest("POST", "/v1/leases/keepalive")
        request.document = ["leases": leases]
        request.add("timeout", "1s")
        plan(request, at: time)
    }

    private func plan(_ request: APIRequest, at time: Int) {
        errands.left -= 1
        if errands.left >= 0 { errands.planned.append((request, time)) }
    }
}
