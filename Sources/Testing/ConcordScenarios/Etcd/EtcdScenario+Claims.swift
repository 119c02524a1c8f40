import ConcordSimulator
import ConcordBytes
import ConcordModel

// The Lock and Election services. The oldest key below a name holds, whoever has written it.

extension EtcdScenario {
    /// A Lock or Campaign that has written its key.
    struct Waiter {
        let exchange: EtcdExchange
        let claim: EtcdKeyValue
        /// Whether the end of the call deletes the key, unless that has been written again.
        var withdraws: Bool
        /// The key whose next change wakes the call, and the revision at which the call has seen it.
        var awaited: (key: [UInt8], after: UInt64)?
    }

    struct Observer {
        let exchange: EtcdExchange
        var revision: UInt64
        /// The revision of the last value that was sent.
        var shown: UInt64 = 0
    }

    func useClaims() throws {
        // The clients of the KV service use a key below the first name.
        let name: [UInt8] = chance(75) ? [0x61] : [0x6C]
        switch random.below(20) {
        case ..<8: try claim(name, by: chance(50) ? .lock("Lock") : .election("Campaign"))
        case ..<11: try unlock(chance(90) ? claims(of: name).first?.key ?? name : [])
        case ..<15: try changeLeadership(resigns: chance(40))
        case ..<17: try showLeader(of: name)
        case ..<19: try observe(name)
        default: if !streams.waiters.isEmpty { try dropWaiter(at: Int(random.below(UInt64(streams.waiters.count)))) }
        }
    }

    private func range(below name: [UInt8]) -> EtcdRange { EtcdRange(name + [0x2F], end: name + [0x30]) }

    /// Oldest first.
    private func claims(of name: [UInt8], at revision: UInt64 = .max) -> [EtcdKeyValue] {
        model.keys(at: revision).values.filter { range(below: name).holds($0.key) }.sorted {
            $0.created != $1.created ? $0.created < $1.created : $0.key.lexicographicallyPrecedes($1.key)
        }
    }

    // MARK: Claims

    private func claim(_ name: [UInt8], by route: EtcdRoute) throws {
        let (lease, value) = (chance(25) ? 0 : drawLease(), value(bytes: Int(random.below(3))))
        let request = WireMessage().with(1, "name", name).with(2, "lease", lease).with(3, "value", value)
        func enqueue(_ exchange: EtcdExchange, hasLeft: Bool) throws -> Waiter? {
            let granted = lease != 0 ? lease : try grant(0, seconds: 60, for: exchange)
            guard lease != 0 || !hasLeft else { return nil }
            var put = EtcdPut(
                name + "/\(String(granted, radix: 16))".utf8, route.name == "Lock" ? [] : value, lease: granted)
            put.returnsPrevious = true
            try logged(exchange) { _ = try perform(EtcdTransaction(then: [.put(put)]), as: caller) }
            return model.keys(at: .max)[put.key].map {
                Waiter(exchange: exchange, claim: $0, withdraws: $0.version == 1)
            }
        }
        if chance(10) {
            let exchange = try leave(route, request, subject: name)
            if let waiter = try? enqueue(exchange, hasLeft: true) { withdraw(waiter) }
            return
        }
        try call(route, request, subject: name) { try enqueue($0, hasLeft: false).flatMap(resume) }
    }

    /// - Returns: the response, or `nil` if the call waits again.
    private func resume(_ waiter: Waiter) throws -> WireMessage? {
        let (exchange, claim, name) = (waiter.exchange, waiter.claim, waiter.exchange.subject)
        do {
            try users.require(exchange.caller, reads: [range(below: name)])
        } catch {
            withdraw(waiter)
            throw error
        }
        let claims = claims(of: name)
        guard claims.contains(where: { $0.key == claim.key && $0.created == claim.created }) else {
            throw EtcdStatus(2, "mutex: session is expired")
        }
        if let ahead = claims.last(where: { $0.created < claim.created }) {
            streams.waiters.append(
                Waiter(exchange: exchange, claim: claim, withdraws: true, awaited: (ahead.key, model.revision)))
            return nil
        }
        facts.leaders.append((claim.key, claim.created, claim.lease))
        guard exchange.route.name == "Campaign" else { return header().with(2, "key", claim.key) }
        let leader = WireMessage().with(1, "name", name).with(2, "key", claim.key)
            .with(3, "rev", unsigned: claim.created).with(4, "lease", claim.lease)
        return header().with(2, "leader", [leader])
    }

    func withdraw(_ waiter: Waiter) {
        guard waiter.withdraws, model.keys(at: .max)[waiter.claim.key] == waiter.claim else { return }
        let removal = EtcdTransaction(then: [.delete(EtcdRange(waiter.claim.key), returnsPrevious: true)])
        _ = try? perform(removal, as: waiter.exchange.caller)
    }

    func checkWaiters() throws {
        for waiter in exchange(&streams.waiters, with: []) {
            let isWoken = waiter.awaited.map { key, after in events(after: after).contains { $0.current.key == key } }
            if isWoken == true {
                try expect(waiter.exchange) { try resume(waiter) }
            } else {
                streams.waiters.append(waiter)
            }
        }
        for waiter in streams.waiters { try expectSilence(of: waiter.exchange) }
    }

    func events(after revision: UInt64) -> ArraySlice<EtcdEvent> {
        model.events[(model.events.lastIndex { $0.current.modified <= revision }.map { $0 + 1 } ?? 0)...]
    }

    private func dropWaiter(at position: Int) throws {
        let waiter = streams.waiters.remove(at: position)
        try cancel(waiter.exchange)
        withdraw(waiter)
        try checkStreams()
    }

    /// A step needs this if it could wake a call at a revision that cannot be foreseen.
    func dropWaiters() throws { while !streams.waiters.isEmpty { try dropWaiter(at: 0) } }

    private func unlock(_ key: [UInt8]) throws {
        try call(.lock("Unlock"), WireMessage().with(1, "key", key), subject: key) { exchange in
            guard !key.isEmpty else { throw EtcdStatus.emptyKey }
            let removal = EtcdTransaction(then: [.delete(EtcdRange(key), returnsPrevious: false)])
            try logged(exchange) { _ = try perform(removal, as: caller) }
            return header()
        }
    }

    // MARK: Leaders

    private func changeLeadership(resigns: Bool) throws {
        var (key, created, lease) = facts.leaders.last ?? ([0x61, 0x2F, 0x39], 0, 0)
        if chance(20) { created = random.draw(from: [0, created + 1]) }
        if chance(20) { lease = drawLease() }
        let (value, hasLeader) = (value(bytes: 2), chance(93))
        let leader = WireMessage().with(1, "name", [0x61] as [UInt8]).with(2, "key", key)
            .with(3, "rev", unsigned: created).with(4, "lease", lease)
        let request = WireMessage().with(1, "leader", hasLeader ? [leader] : []).with(2, "value", value)
        try call(.election(resigns ? "Resign" : "Proclaim"), request, subject: key) { exchange in
            guard hasLeader else { throw EtcdStatus(2, #""leader" field must be provided"#) }
            let notLeader = EtcdStatus(2, "election: not leader")
            guard resigns || created != 0 else { throw notLeader }
            let change = EtcdTransaction(
                if: [EtcdComparison(EtcdRange(key), .create, .equal, number: Int64(created))],
                then: [
                    resigns ? .delete(EtcdRange(key), returnsPrevious: false) : .put(EtcdPut(key, value, lease: lease))
                ])
            let result = try logged(exchange) { try perform(change, as: caller) }
            if !resigns, case .transaction(false, _) = result { throw notLeader }
            return header()
        }
    }

    private func showLeader(of name: [UInt8]) throws {
        try call(.election("Leader"), WireMessage().with(1, "name", name), subject: name) { _ in
            try users.require(caller, reads: [range(below: name)])
            guard let leader = claims(of: name).first else { throw EtcdStatus(2, "election: no leader") }
            return header().with(2, "kv", [WireMessage(leader)])
        }
    }

    /// With a short history, an observer may miss a leader.
    private func observe(_ name: [UInt8]) throws {
        guard !hasShortHistory else { return }
        if streams.observers.count == 2 { try cancel(streams.observers.removeFirst().exchange) }
        try call(.election("Observe"), WireMessage().with(1, "name", name), subject: name) { exchange in
            var observer = Observer(exchange: exchange, revision: model.revision)
            try show(to: &observer, at: model.revision)
            streams.observers.append(observer)
            return nil
        }
    }

    private func show(to observer: inout Observer, at revision: UInt64) throws {
        try users.require(observer.exchange.caller, reads: [range(below: observer.exchange.subject)])
        let leader = claims(of: observer.exchange.subject, at: revision).first
        if let leader, leader.modified != observer.shown {
            try expect(header(at: revision).with(2, "kv", [WireMessage(leader)]), on: observer.exchange)
        }
        observer.shown = leader?.modified ?? 0
    }

    /// An observer is shown every leader and every value, however briefly they lasted.
    func checkObservers() throws {
        for var observer in exchange(&streams.observers, with: []) {
            try expect(observer.exchange) {
                let watched = range(below: observer.exchange.subject)
                for event in events(after: observer.revision) where watched.holds(event.current.key) {
                    try show(to: &observer, at: event.current.modified)
                }
                observer.revision = model.revision
                try expectSilence(of: observer.exchange)
                streams.observers.append(observer)
                return nil
            }
        }
    }
}
