internal import ConcordGateway
internal import ConcordHTTP2
internal import ConcordModel
internal import ConcordReplica
internal import ConcordState

// The Lease service. A client's id stands for a `LeaseID`, and may stand for another one later. This member may lag, so
// it says that a lease is gone only if it has looked the id up after a read barrier.

/// The keep-alives of one step, which go to the leader as one request for each caller.
struct RenewalBatch {
    struct Part {
        let leases: [LeaseID]
        let finish: (Result<ArraySlice<LeaseRenewal>, GRPCStatus>) -> Void
    }

    var parts: [(principal: Principal, part: Part)] = []
    var isEmpty: Bool { parts.isEmpty }
}

extension EtcdFrontEnd {
    func requestRenewals() {
        guard !renewals.isEmpty else { return }
        var groups: [(principal: Principal, parts: [RenewalBatch.Part], count: Int)] = []
        var positions: [Principal: Int] = [:]
        for (principal, part) in renewals.parts {
            if let position = positions[principal],
                groups[position].count + part.leases.count <= ReplicaLimits.leasesPerKeepAliveMax
            {
                groups[position].parts.append(part)
                groups[position].count += part.leases.count
            } else {
                positions[principal] = groups.count
                groups.append((principal, [part], part.leases.count))
            }
        }
        renewals.parts = []
        for group in groups { request(group.parts, renews: true, as: group.principal) }
    }

    func request(_ parts: [RenewalBatch.Part], renews: Bool, as principal: Principal) {
        var keepAlive = KeepAlive(leases: parts.flatMap(\.leases), renews: renews)
        keepAlive.isEtcd = true
        submit(.keepAlive(keepAlive), as: principal, cost: nil) { [count = keepAlive.leases.count] reply, _ in
            guard case .leases(let all) = reply?.result, all.count == count else {
                var status = reply.flatMap { GRPCStatus($0.result, of: principal) } ?? .timeout
                // Only after this code does a client try again.
                if status == .tooManyRequests { status = .timeout }
                return parts.forEach { $0.finish(.failure(status)) }
            }
            var rest = all[...]
            for part in parts {
                let own = rest.prefix(part.leases.count)
                rest = rest.dropFirst(own.count)
                part.finish(
                    own.lazy.compactMap { $0.failure(of: principal) }.first.map { .failure($0) } ?? .success(own))
            }
        }
    }
}

extension EtcdCall {
    func grantLease(id: Int64, seconds: Int64, then finish: ((Int64) -> Void)? = nil) throws(GRPCStatus) {
        guard seconds <= EtcdLimits.leaseSeconds.upperBound else { throw .ttlTooLarge }
        let seconds = max(seconds, EtcdLimits.leaseSeconds.lowerBound)
        let id = id == 0 ? frontEnd.newLeaseID() : id
        submit(.write(.etcd(.grant(id: id, seconds: seconds)), .none)) { [self] answer in
            guard case .outcome(let outcome) = answer.result, case .applied(let results) = outcome.verdict,
                let granted = results.first?.number
            else { return end(.timeout) }
            if let finish { return finish(granted) }
            reply(at: outcome.revision.rawValue) {
                $0.add(2, signed: granted)
                $0.add(3, signed: seconds)
            }
        }
    }

    /// - Parameter isCurrent: whether the state has passed a read barrier since the ids arrived.
    func keepAlive(_ ids: [Int64], _ state: StateMachine, isCurrent: Bool = false) {
        let leases = ids.map { state.etcdLease($0) }
        let known = leases.compactMap { $0 }
        let again = { [self] in afterBarrier { [self] state in keepAlive(ids, state, isCurrent: true) } }
        guard isCurrent || known.count == ids.count else { return again() }
        guard !known.isEmpty else {
            if let denial = denial(of: .anyRight, in: state) { return end(denial) }
            return answerKeepAlives(ids, seconds: ids.map { _ in 0 })
        }
        let part = RenewalBatch.Part(leases: known) { [self] result in
            switch result {
            case .failure(let status): end(status)
            case .success(var renewals):
                let seconds = leases.map { $0 == nil ? 0 : renewals.removeFirst().grantedSeconds }
                if isCurrent || !seconds.contains(0) { answerKeepAlives(ids, seconds: seconds) } else { again() }
            }
        }
        frontEnd.renewals.parts.append((principal, part))
    }

    private func answerKeepAlives(_ ids: [Int64], seconds: [UInt64]) {
        for (id, seconds) in zip(ids, seconds) {
            var answer = response(at: gateway.member.status.revision.rawValue)
            answer.add(2, signed: id)
            answer.add(3, seconds)
            send(answer)
        }
        resume()
    }

    func describeLease(_ id: Int64, withKeys: Bool) {
        authorize(withKeys ? .keysOfLease(id, .read) : .anyRight) { [self] state in
            var start = response(at: state.etcdRevision)
            start.add(2, signed: id)
            var missing = start
            missing.add(3, signed: -1)
            guard let lease = state.etcdLease(id) else { return reply(missing) }
            let part = RenewalBatch.Part(leases: [lease]) { [self, start, missing] result in
                switch result.map({ $0[$0.startIndex] }) {
                case .failure(let status): end(status)
                case .success(let renewal) where renewal.grantedSeconds == 0: reply(missing)
                case .success(let renewal):
                    var answer = start
                    // The leader's margin is not the client's to count on.
                    let ttl = renewal.grantedSeconds * 1000
                    let margin = LeaseOperation.lifetime(ofTTL: ttl) - ttl
                    let left = renewal.remainingMilliseconds - min(margin, renewal.remainingMilliseconds)
                    answer.add(3, min(left / 1000, renewal.grantedSeconds - 1))
                    answer.add(4, renewal.grantedSeconds)
                    if withKeys { addKeys(of: lease, id: id, to: answer) } else { reply(answer) }
                }
            }
            frontEnd.request([part], renews: false, as: principal)
        }
    }

    private func addKeys(of lease: LeaseID, id: Int64, to start: Response) {
        withState { [self] state in
            let (principal, clock) = (principal, gateway.member.access.clock)
            let count = state.etcdKeysWork(of: lease, limit: CallLimits.inlineListMax)
            guard mayList(count, else: { [self] in addKeys(of: lease, id: id, to: start) }) else { return }
            replyWithList(count: count, in: state) { state in
                // A key may have joined the lease since the first check.
                guard state.denial(of: .keysOfLease(id, .read), to: principal, clock: clock) == nil else { return nil }
                var answer = start
                for key in state.etcdKeys(of: lease) { answer.add(5, bytes: key) }
                return answer
            }
        }
    }

    func listLeases() {
        authorize(.anyRight) { [self] state in
            guard mayList(Int(state.etcdLeasesCount), else: listLeases) else { return }
            replyWithList(count: Int(state.etcdLeasesCount), in: state) {
                [start = response(at: state.etcdRevision)] state in
                var answer = start
                for id in state.etcdLeaseIDs { answer.add(2) { $0.add(1, signed: id) } }
                return answer
            }
        }
    }

    private func mayList(_ count: Int, else again: @escaping () -> Void) -> Bool {
        count <= CallLimits.inlineListMax || admits(nil) { _ in again() }
    }

    /// - Parameter build: returns `nil` to deny the call.
    private func replyWithList(
        count: Int, in state: StateMachine, _ build: @escaping @Sendable (StateMachine) -> Response?
    ) {
        let finish = { [self] (answer: Response?) in if let answer { reply(answer) } else { end(.permissionDenied) } }
        guard count > CallLimits.inlineListMax else { return finish(build(state)) }
        offload(build, then: finish)
    }
}

extension LeaseRenewal {
    /// 0 if the lease has ended.
    fileprivate var grantedSeconds: UInt64 { if case .renewed(let ttl, _) = status { ttl / 1000 } else { 0 } }

    fileprivate func failure(of principal: Principal) -> GRPCStatus? {
        switch status {
        case .renewed, .expired, .notFound: nil
        case .unauthenticated: GRPCStatus(.unauthenticated, of: principal)
        case .forbidden: .permissionDenied
        }
    }
}
