import ConcordBytes
import ConcordModel

// Locks and elections. A claim is one life of a key: a key of the same name that is created later is another claim.

/// What a campaign's winner shows in order to proclaim or resign.
struct EtcdLeaderKey {
    let key: [UInt8]
    let created: Int64
    let lease: Int64

    init(_ message: WireMessage) {
        key = message.bytes(2, "key")
        created = message.number(3, "rev")
        lease = message.number(4, "lease")
    }

    var message: WireMessage {
        WireMessage().with(1, "name", EtcdClient.Request.lockName).with(2, "key", key).with(3, "rev", created)
            .with(4, "lease", lease)
    }
}

extension ClusterSimulation {
    /// Draws for a client that only contends. All contenders share the leases, so they replace each other's claims.
    /// - Parameter vacated: the lease whose key this client has just deleted, and which it claims again at once.
    func drawContention(holding leader: inout EtcdLeaderKey?, vacated: inout Int64?) -> EtcdClient.Request {
        let lease = etcd.requests.leaseID()
        // Each value is new, so the log shows which call has written it.
        etcd.claimsCount += 1
        let value = Array("c\(etcd.claimsCount)".utf8)
        if let lease = vacated.take(), chance(70) { return .campaign(lease: lease, value: value) }
        if chance(50), let own = leader.take() { return .resign(own) }
        let anyLeader = etcd.leaders.isEmpty ? nil : wire.random.draw(from: etcd.leaders.suffix(4))
        switch (wire.random.below(100), anyLeader) {
        case (..<15, _): return .operation(.grant(id: lease, seconds: 2), isSerializable: false)
        case (..<35, _):
            // The latest candidate is the most likely to be waiting.
            let victim = chance(60) ? etcd.latestCandidate ?? lease : lease
            vacated = victim
            return .unlock(EtcdClient.Request.lockName + "/\(String(victim, radix: 16))".utf8)
        case (..<47, let shown?): return .proclaim(shown, value: value)
        case (..<53, let shown?): return .resign(shown)
        case (..<63, _): return .lock(lease: lease)
        case (..<68, _): return .leader
        default:
            etcd.latestCandidate = lease
            return .campaign(lease: lease, value: value)
        }
    }

    /// - Returns: what is wrong with a call of the Lock or the Election service that has ended.
    func check(claiming call: EtcdClient.Call, _ model: EtcdModel) -> String? {
        switch (call.request, call.response) {
        case (.lock(let lease), let response?):
            return check(call, grants: response.bytes(2, "key"), to: lease, at: response.revision, model)
        case (.campaign(let lease, let value), let response?):
            let leader = EtcdLeaderKey(response.messages(2, "leader").first ?? WireMessage())
            let held = model.keys(at: response.revision)[leader.key]
            guard let own = model.put(of: value), own.created == leader.created, held?.created == own.created else {
                return "it has written \(model.put(of: value) as Any), and is granted \(held as Any)"
            }
            return check(call, grants: leader.key, to: lease, at: response.revision, model)
        case (.campaign(_, let value), nil) where call.code == 2:
            guard let own = model.put(of: value), let end = model.end(of: own.key, created: own.created),
                end <= call.revisionMax
            else {
                return "its claim has not ended"
            }
            let next = model.events.first { $0.current.key == own.key && $0.current.modified > end }
            if next?.current.modified ?? .max <= call.revisionAtEnd { coverage.reached(.etcdClaimReplaced) }
            return nil
        case (.proclaim(_, let value), let response?):
            return model.put(of: value)?.modified == response.revision ? nil : "the value is not in that revision"
        case (.proclaim(let leader, let value), nil) where call.code == 2:
            coverage.reached(.etcdFormerLeaderRefused)
            let hasEnded = model.end(of: leader.key, created: UInt64(leader.created)) ?? .max <= call.revisionMax
            return hasEnded && model.put(of: value) == nil ? nil : "a leader is refused, or a refusal has written"
        case (.resign(let leader), let response?):
            let end = model.end(of: leader.key, created: UInt64(leader.created))
            return end ?? .max <= response.revision ? nil : "the claim is still there"
        case (.leader, let response?):
            let oldest = model.oldestClaim(at: response.revision)
            let isRight = response.revision >= call.revisionMin && oldest.map { [$0] } == response.entries(2, "kv")
            return isRight ? nil : "the leader is \(oldest as Any)"
        case (.leader, nil) where call.code == 2:
            let wasVacant = (call.revisionMin...max(call.revisionMin, min(call.revisionMax, model.revision))).contains {
                model.oldestClaim(at: $0) == nil
            }
            return wasVacant ? nil : "there has been a leader all the time"
        case (.unlock, _?): return nil
        case (.lock, nil) where call.code == 2: return nil
        case (.lock, nil), (.campaign, nil), (.proclaim, nil): return call.code == 5 ? nil : "the error is unexpected"
        default: return "the error is unexpected"
        }
    }

    private func check(
        _ call: EtcdClient.Call, grants key: [UInt8], to lease: Int64, at revision: UInt64, _ model: EtcdModel
    ) -> String? {
        let holder = model.oldestClaim(at: revision)
        if holder?.created ?? 0 < revision - 1 { coverage.reached(.etcdLockPassedOn) }
        let holds = holder?.key == key && holder?.lease == lease
        return holds && revision > call.revisionMin ? nil : "the lock is held by \(holder as Any)"
    }

    /// A member changes a claim only for a call about that very claim, whether or not the call is answered.
    /// - Parameter revisions: those of the conditional writes that members have made up for locks and elections.
    func checkChangesOfClaims(at revisions: Set<UInt64>, _ model: EtcdModel) {
        for event in model.events where revisions.contains(event.current.modified) {
            guard let claim = event.previous else { continue }
            let isExplained = etcd.calls.contains { call in
                switch (call.request, event.isDeletion) {
                case (.proclaim(let leader, let value), false):
                    leader.created == claim.created && value.elementsEqual(event.current.value)
                case (.resign(let leader), true): leader.created == claim.created
                // A call that gives up withdraws what it has written. Locks write no value that would name their call.
                case (.campaign(_, let value), true): value.elementsEqual(claim.value) && ![0, 2].contains(call.code)
                case (.lock(let lease), true): claim.value.isEmpty && lease == claim.lease && call.code != 0
                default: false
                }
            }
            guard !isExplained else { continue }
            return problem("revision \(event.current.modified) changes the claim \(claim), which no call is about")
        }
    }
}

extension EtcdModel {
    fileprivate func oldestClaim(at revision: UInt64) -> EtcdKeyValue? {
        keys(at: revision).values.filter { $0.key.starts(with: EtcdClient.Request.lockName) }
            .min { $0.created < $1.created }
    }

    /// Returns the version of a claim that has this value.
    fileprivate func put(of value: [UInt8]) -> EtcdKeyValue? {
        events.first { $0.current.value.elementsEqual(value) }?.current
    }

    /// Returns the revision that has deleted a claim.
    fileprivate func end(of key: [UInt8], created: UInt64) -> UInt64? {
        events.first { $0.isDeletion && $0.current.key == key && $0.current.modified > created }?.current.modified
    }
}
