// Nothing ends early, and in a healthy cluster nothing ends late.

extension HistoryChecker {
    /// A request that may have renewed a lease.
    private struct Renewal {
        let sentAt: Int
        let endedAt: Int
        /// From when the client may count the TTL, and which share of it; `nil` if it got no such answer.
        let promise: (since: Int, percent: Int)?
    }

    /// How late the leader may be with an expiry, in microseconds.
    private var patience: Int { 120_000 + history.slack }

    func checkLifetimes() -> [String] {
        let renewals = renewals
        let early = expiries.sorted { $0.key < $1.key }.compactMap { checkExpiry(of: $0, at: $1, renewals[$0] ?? []) }
        return early + versions.indices.dropFirst().lazy.compactMap { checkOverdue(at: $0, renewals) }.prefix(1)
    }

    private var renewals: [Int: [Renewal]] {
        var found: [Int: [Renewal]] = [:]
        for call in history.calls {
            let answers = call.response?.document.map { ($0["leases"]?.elements ?? []) + [$0] } ?? []
            var leases = call.request.renewedLeases
            // The retry of a grant renews the lease too, unless it has ended.
            if call.request.route == "POST /v1/leases", let (index, reply) = call.execution,
                case .document(let document) = reply.body, let lease = document["lease"]?.string?.lease,
                !reply.isReplayed || versions[index].leases[lease] != nil
            {
                leases = [lease]
            }
            // A client counts from its first attempt, so a replay promises nothing. The expiry may be in flight behind it.
            let promises = call.response?.headers["idempotency-replayed"] == nil ? answers : []
            // Its clock may be 1 % slow.
            for lease in leases {
                let isRenewed = promises.contains { $0["lease"]?.string?.lease == lease && $0["ttl_ms"] != nil }
                let endedAt = call.response?.isFailure == false ? call.ended.time : call.ended.time + 2_100_000
                found[lease, default: []].append(
                    Renewal(sentAt: call.sent.time, endedAt: endedAt, promise: isRenewed ? (call.sent.time, 101) : nil))
            }
        }
        for conversation in history.zooKeeper {
            guard case .connect(let wanted, _, _, _) = conversation.calls[0].request else { continue }
            for call in conversation.calls {
                // A reply is sent only while the session has two thirds of its timeout left.
                let isAnswered =
                    call.reply != nil && conversation.session?.id != 0 && call.request.name != "closeSession"
                let end = call.reply?.moment.time ?? (conversation.closed?.time ?? 0) + 2_100_000
                let since = conversation.isHindered ? call.sent.time : end
                found[max(wanted, conversation.session?.id ?? 0), default: []].append(
                    Renewal(sentAt: call.sent.time, endedAt: end, promise: isAnswered ? (since, 64) : nil))
            }
        }
        return found
    }

    private func checkExpiry(of lease: Int, at time: Int, _ renewals: [Renewal]) -> String? {
        let records = versions.compactMap { $0.leases[lease] }
        // An eviction may have shortened the TTL.
        guard history.hasTrueClocks, let ttl = records.map(\.ttlMilliseconds).min(),
            let (since, percent) = renewals.compactMap(\.promise).first(where: {
                time < $0.since + ttl * 10 * $0.percent
            })
        else { return nil }
        return "lease \(lease) expires at \(time) µs, but had \(percent) % of \(ttl) ms left at \(since) µs"
    }

    private func checkOverdue(at index: Int, _ renewals: [Int: [Renewal]]) -> String? {
        // The entry may itself be the late expiry, so the state before it counts.
        let (model, time, clock) = (versions[index - 1], history.log[index - 1].committedAt, versions[index].clock)
        guard isCalm(from: time - 2 * patience, to: time) else { return nil }
        // A write may set a deadline that has passed already, so the deadline must also be known for that long.
        let known = versions[self.index(at: time - patience)].names(dueBefore: clock - patience / 1000)
        if let overdue = model.names(dueBefore: clock - patience / 1000).intersection(known).min() {
            return "\(overdue) is overdue at entry \(index)"
        }
        for (id, lease) in model.leases.sorted(by: { $0.key < $1.key }) {
            // A session is renewed up to a tenth of its timeout and a sweep after its last request.
            let longest =
                lease.ttlMilliseconds * (lease.attachment == nil ? 1045 : 1200) + patience
                * (lease.attachment == nil ? 1 : 2)
            let start = time - longest
            guard isCalm(from: start, to: time),
                versions[self.index(at: start)].leases[id]?.ttlMilliseconds == lease.ttlMilliseconds,
                !renewals[id, default: []].contains(where: { $0.sentAt <= time && $0.endedAt >= start })
            else { continue }
            return "lease \(id) is overdue at entry \(index)"
        }
        return nil
    }

    private func index(at time: Int) -> Int { history.log.firstIndex { $0.committedAt > time } ?? history.log.count }
}

extension ClusterModel {
    /// Describes everything whose time on the cluster clock was up before `clock`.
    fileprivate func names(dueBefore clock: Int) -> Set<String> {
        var deadlines = nodes.map { ("the node \($0)", $1.deadline == 0 ? nil : $1.deadline) }
        deadlines += locks.held.map { ("a wait for \($0)", $1.queue.map(\.deadline).min()) }
        deadlines += topics.map { ("a message of \($0)", $1.deadline) }
        deadlines += instances.map { ("the instance \($0.key)", $1.removalDueAt.map { $0 + 1000 }) }
        deadlines.append(("a token", access.nextExpiry))
        return Set(deadlines.filter { $1 ?? .max < clock }.map(\.0))
    }
}
