import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReplica

// Generates the lease holders' requests.

/// A scheduled action of a lease holder. Most are dropped if the holder has started a new incarnation since.
struct HolderEvent {
    enum HolderAction {
        case next
        case keepAlive
        /// A keep-alive for an ended lease, from a sender that has not noticed the end.
        case lateKeepAlive(LeaseID)
        /// Repeats the lock claim of a request that is still in flight.
        case repeatClaim(LockClaimRequest, of: RequestID)
    }

    var holder: Int
    var life: UInt64
    var action = HolderAction.next
}

extension ClusterSimulation {
    /// Marks a lease holder's request in `SimulatedMember.waiting`.
    static let leaseHolder = -5

    func startLeaseHolders() {
        for holder in coordination.holders.indices.dropLast() {
            let moment = coordination.holders[holder].random.below(1_000_000)
            events.schedule(.leaseHolder(HolderEvent(holder: holder, life: 0)), at: moment)
        }
    }

    /// Holders stop, and let their leases expire, once the members outside the healed quorum are isolated.
    private var holdersHaveStopped: Bool { healing.map { $0.stage != .quorumHealed } ?? false }

    func runLeaseHolder(_ moment: HolderEvent) {
        if isLastHolder(moment.holder) {
            if case .next = moment.action { continueLastClaims() }
            return
        }
        let holder = coordination.holders[moment.holder]
        guard !holdersHaveStopped, holder.requestsLeft > 0 else { return }
        if case .lateKeepAlive(let lease) = moment.action { return keepAlive([lease], by: moment.holder) }
        guard holder.life == moment.life else { return }
        guard now >= holder.frozenUntil else {
            return events.schedule(.leaseHolder(moment), at: holder.frozenUntil)
        }
        switch moment.action {
        case .next: act(moment.holder)
        case .keepAlive: keepAlive(moment)
        case .repeatClaim(let claim, let id):
            guard coordination.requests[id] != nil else { return }
            acquire(moment.holder, claim, isBackground: true)
        case .lateKeepAlive: break
        }
    }

    private func keepAlive(_ moment: HolderEvent) {
        let holder = coordination.holders[moment.holder]
        checkWaitersAnswered()
        checkPollsWereWoken()
        guard let lease = holder.lease else { return }
        let hosted = coordination.holders.prefix(coordination.hostedCount).filter { $0.lease != nil }
        if moment.holder >= coordination.hostedCount {
            keepAlive([lease], by: moment.holder)
        } else if hosted.first?.number == moment.holder {
            keepAlive(hosted.compactMap(\.lease), by: moment.holder)
        }
        events.schedule(.leaseHolder(moment), at: now + holder.ttlMilliseconds * 1000 / 3)
    }

    private func keepAlive(_ leases: [LeaseID], by number: Int) {
        let timeout = coordination.holders[number].ttlMilliseconds * 2 / 3
        ask(
            number, .keepAlive(KeepAlive(leases: leases, renews: true)), .keepAlive(leases), timeout: timeout,
            isBackground: true)
    }

    /// Schedules a keep-alive for a lease that has ended or is about to.
    func keepAliveLate(_ lease: LeaseID, by number: Int, after delay: UInt64 = 0, within longest: UInt64) {
        events.schedule(
            .leaseHolder(HolderEvent(holder: number, life: 0, action: .lateKeepAlive(lease))),
            at: now + delay + drawn(number, below: longest))
    }

    // MARK: Choosing the next operation

    private func act(_ number: Int) {
        let random = coordination.holders[number].random.below(100)
        guard let lease = coordination.holders[number].lease else { return takeLease(number) }
        if let root = coordination.holders[number].missingRoot {
            coordination.holders[number].missingRoot = nil
            return change(number, .put(PutOperation(key: root, value: nil, condition: .absent, needsParent: false)))
        }
        switch random {
        case ..<(isHosted(number) ? 8 : 4): die(number)
        case ..<8: freeze(number)
        case ..<11:
            change(number, .lease(random == 10 ? .evict(lease) : .revoke(lease)))
            for _ in 0..<2 { keepAliveLate(lease, by: number, within: 500_000) }
        case ..<24: putEphemeral(number, lease)
        case ..<35: changeInstance(number, lease)
        case ..<60: acquire(number, lease)
        case ..<72: release(number, lease)
        case ..<78: setGuard(number)
        default: writeGuarded(number)
        }
    }

    private func isHosted(_ number: Int) -> Bool { number < coordination.hostedCount }

    private func die(_ number: Int) {
        for other in isHosted(number) ? Array(0..<coordination.hostedCount) : [number] {
            guard let lease = coordination.holders[other].lease else { continue }
            traceEvent("lease holder \(other) dies")
            keepAliveLate(lease, by: other, after: 1_500_000, within: 1_500_000)
            coordination.holders[other].startOver()
            pause(other, longest: 2_000_000)
        }
    }

    /// Pauses the holder, usually until its lease is about to expire, so that its keep-alive races with the expiry.
    private func freeze(_ number: Int) {
        let holder = coordination.holders[number]
        let milliseconds = holder.ttlMilliseconds
        let end = holder.renewedAt + milliseconds * 1030
        let isUntilEnd = drawn(number, below: 3) > 0 && end > now
        // A keep-alive takes longer in a slow network.
        let early: UInt64 = drawn(number, below: 2) == 0 ? 1000 : 40_000
        coordination.holders[number].frozenUntil =
            isUntilEnd
            ? end - early + drawn(number, below: early + 5000) : now + drawn(number, below: milliseconds * 2000)
        pause(number, longest: 1000)
    }

    private func takeLease(_ number: Int) {
        // TTLs are mostly short, so that many leases expire in a run. A few are below the minimum.
        let isLonger = !isHosted(number) && drawn(number, below: 4) == 0
        let shortest = CoordinationWorkload.ttlMillisecondsMin
        let ttl = drawn(number, below: 20) == 0 ? shortest / 2 : shortest + (isLonger ? drawn(number, below: 3001) : 0)
        coordination.holders[number].ttlMilliseconds = ttl
        let process = number % 2 == 0 ? [] : Array("pid=\(number)".utf8)
        ask(
            number, .write(.lease(.grant(ttlMilliseconds: ttl, process: process)), .none), .grant(ttlMilliseconds: ttl),
            timeout: 200 + drawn(number, below: 1000))
    }

    func drawn(_ number: Int, below bound: UInt64) -> UInt64 {
        coordination.holders[number].random.below(bound)
    }

    private func child(_ parent: Key, _ name: UInt64) -> Key { Key(parent.bytes + [Key.separator] + "\(name)".utf8) }

    /// Writes an ephemeral node, usually below the holder's own parent node. Some writes break the rules on purpose.
    private func putEphemeral(_ number: Int, _ lease: LeaseID) {
        let home =
            drawn(number, below: 6) == 0 ? drawn(number, below: UInt64(coordination.holders.count)) : UInt64(number)
        let parent = child(CoordinationWorkload.ephemeralRoot, home)
        var put = PutOperation(
            key: child(parent, drawn(number, below: 3)), value: Array("\(now)".utf8), createsParents: true,
            owner: .lease(lease))
        let last = coordination.holders[number].ephemeral ?? put.key
        switch drawn(number, below: 20) {
        case 0: put.owner = .permanent
        case 1...4: (put.key, put.owner) = (last, .unspecified)
        case 5...6: put.key = parent
        case 7...8: put.key = child(last, 0)
        default: coordination.holders[number].ephemeral = put.key
        }
        change(number, .put(put))
    }

    private func changeInstance(_ number: Int, _ lease: LeaseID) {
        let service = CoordinationWorkload.services[Int(drawn(number, below: 2))]
        let instance = ServiceInstanceKey(service: service, id: Array("\(drawn(number, below: 5) / 4)".utf8))
        switch drawn(number, below: 10) {
        case ..<5: change(number, .service(.register(instance, lease, document: Array("\(now)".utf8))))
        case ..<8: change(number, .service(.setDraining(instance, lease, drawn(number, below: 4) > 0)))
        default: change(number, .service(.deregister(instance, lease)))
        }
    }

    private func drawLock(_ number: Int) -> Key {
        // When leases expire together, favour the first lock so that they contend for it.
        let first = coordination.hostedCount > 0 && drawn(number, below: 4) > 0
        return CoordinationWorkload.locks[
            first ? 0 : Int(drawn(number, below: UInt64(CoordinationWorkload.locks.count)))]
    }

    private func acquire(_ number: Int, _ lease: LeaseID) {
        var claim = LockClaimRequest(lock: drawLock(number), lease: lease, value: Array("\(now)".utf8))
        if drawn(number, below: 3) > 0 { claim.waitMilliseconds = 50 + drawn(number, below: 2000) }
        if let unsettled = coordination.holders[number].unsettledClaim { claim = unsettled }
        coordination.holders[number].unsettledClaim = nil
        let id = acquire(number, claim, isBackground: false)
        guard let id, claim.waitMilliseconds > 0, drawn(number, below: 2) == 0 else { return }
        // Repeat the claim with a short wait, either during the original wait or just as it expires.
        let wait = claim.waitMilliseconds * 1000
        let moment =
            drawn(number, below: 2) == 0 ? drawn(number, below: wait) : wait - 2000 + drawn(number, below: 3000)
        claim.waitMilliseconds = 1 + drawn(number, below: 500)
        events.schedule(
            .leaseHolder(
                HolderEvent(
                    holder: number, life: coordination.holders[number].life, action: .repeatClaim(claim, of: id))),
            at: now + moment)
    }

    @discardableResult
    private func acquire(_ number: Int, _ claim: LockClaimRequest, isBackground: Bool) -> RequestID? {
        ask(
            number, .write(.lock(.acquire(claim)), .none), .acquire(claim),
            timeout: claim.waitMilliseconds + 300 + drawn(number, below: 700), isBackground: isBackground)
    }

    private func release(_ number: Int, _ lease: LeaseID) {
        let known = drawTokens(number).first
        let lock = drawn(number, below: 4) == 0 ? drawLock(number) : known?.lock ?? drawLock(number)
        let token = drawn(number, below: 2) == 0 && known?.lock == lock ? known?.token : nil
        change(number, .lock(.release(lock, lease, token: token)))
    }

    private func setGuard(_ number: Int) {
        let lock = drawLock(number)
        let isAbove = drawn(number, below: 3) == 0
        let path = isAbove ? CoordinationWorkload.guardedRoot : CoordinationWorkload.guardedPath(of: lock)
        let isRemoval = drawn(number, below: isAbove ? 2 : 5) == 0
        change(number, .pathGuard(isRemoval ? .remove(path) : .set(path, lock: lock)), tokens: drawTokens(number))
    }

    /// Writes to a guarded path with the current token, a stale token or none.
    private func writeGuarded(_ number: Int) {
        let tokens = drawTokens(number)
        let path = CoordinationWorkload.guardedPath(of: tokens.first?.lock ?? drawLock(number))
        let operation: Operation
        switch drawn(number, below: 20) {
        case 0: operation = .delete(DeleteOperation(key: path, recursive: true))
        case 1: operation = .delete(DeleteOperation(key: child(path, 0)))
        case 2: operation = .delete(DeleteOperation(key: CoordinationWorkload.guardedRoot, recursive: true))
        case 3...5: operation = .increment(IncrementOperation(key: child(path, 2), amount: 1))
        case 6...8:
            operation = .createSequential(
                CreateSequentialOperation(parent: path, prefix: [], value: nil, width: 3, createsParents: true))
        default:
            operation = .put(
                PutOperation(
                    key: child(path, drawn(number, below: 2)), value: Array("\(now)".utf8), createsParents: true))
        }
        change(number, operation, tokens: tokens)
    }

    private func drawTokens(_ number: Int) -> [LockToken] {
        let tokens = coordination.holders[number].tokens
        guard let last = tokens.last, drawn(number, below: 8) > 0 else { return [] }
        switch drawn(number, below: 8) {
        case 0...1: return [tokens[Int(drawn(number, below: UInt64(tokens.count)))]]
        case 2: return CoordinationWorkload.locks.compactMap { lock in tokens.last { $0.lock == lock } }
        default: return [last]
        }
    }

    // MARK: Sending requests

    private func change(_ number: Int, _ operation: Operation, tokens: [LockToken] = []) {
        switch operation {
        case .lease, .lock: jobRaces.renewalsUntil = now + 15_000
        default: break
        }
        ask(
            number, .write(operation, .none, tokens: tokens), .change(operation),
            timeout: 200 + drawn(number, below: 1500))
    }

    @discardableResult
    func ask(
        _ number: Int, _ body: ReplicaRequest.Body, _ purpose: HolderRequest.Purpose, timeout: UInt64,
        isBackground: Bool = false
    ) -> RequestID? {
        guard let member = drawMember(&coordination.holders[number].random) else {
            if !isBackground { pause(number, longest: 200_000) }
            return nil
        }
        let id = coordination.nextRequest()
        coordination.holders[number].requestsLeft -= 1
        let holder = coordination.holders[number]
        let term = member.running?.withReplica { $0.isLeader ? $0.raftTerm : nil }
        coordination.requests[id] = HolderRequest(
            holder: number, life: holder.life, purpose: purpose, lease: holder.lease, isBackground: isBackground,
            member: member.position, sentAt: now, position: coordination.history.nextPosition(), ledTerm: term ?? nil)
        traceEvent("lease holder \(number) asks \(member.name): \(body)")
        submit(
            member, ReplicaRequest(id: id, timeoutMilliseconds: timeout, body: body),
            by: ClusterSimulation.leaseHolder)
        return id
    }

    func pause(_ number: Int, longest: UInt64) {
        let moment = HolderEvent(holder: number, life: coordination.holders[number].life)
        events.schedule(.leaseHolder(moment), at: now + 1 + drawn(number, below: longest))
    }
}
