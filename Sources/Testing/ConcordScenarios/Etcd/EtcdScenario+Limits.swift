import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordScripted
import ConcordSimulator
import ConcordState

// The limits on sizes, memory and time, each from both sides.

extension EtcdScenario {
    private static let largeKey: [UInt8] = [0x7A]

    func meetLimit() throws {
        caller = .local
        try endAlarms()
        switch random.below(40) {
        case ..<11: try meetQuota()
        case ..<14: try exceedRate()
        case ..<18: try meetRequestSize()
        case ..<22: try sendSlowly()
        case ..<26: try fallSilent()
        case ..<31: try withLargeRequests(meetRequestMemory)
        case ..<36: try withLargeRequests(meetResponseMemory)
        case ..<38: try withLargeRequests(useLargeValue)
        case ..<39: try nestDeeply()
        default: try fillTable()
        }
    }

    private func put(_ key: [UInt8], bytes count: Int) -> EtcdTransaction {
        EtcdTransaction(then: [.put(EtcdPut(key, value(bytes: count)))])
    }
    private var largeRead: EtcdTransaction {
        EtcdTransaction(then: [.read(EtcdRead(EtcdRange(EtcdScenario.largeKey)))])
    }

    /// It would take too long to show large values to watches, so they are deleted and compacted afterwards.
    private func withLargeRequests(_ body: () throws -> Void) throws {
        try closeStreams()
        let before = facts.settings[.etcdRequestBytesMax]
        if before != nil { try set(.etcdRequestBytesMax, 1 << 20) }
        try body()
        gateway.limits = OverloadLimits()
        try run(EtcdTransaction(then: [.delete(EtcdRange(EtcdScenario.largeKey), returnsPrevious: false)]))
        try run(put([0x62], bytes: 1))
        try compact(Int64(model.revision))
        if let before { try set(.etcdRequestBytesMax, before) }
    }

    // MARK: Sizes

    /// A write runs on a copy of the state first, so that the quota can be just enough for it, or too low by one.
    private func meetQuota() throws {
        var put = EtcdPut(
            requests.range().key, value(bytes: Int(random.below(30))), lease: chance(50) ? facts.grants.first ?? 0 : 0)
        if model.keys(at: .max)[put.key] != nil, chance(40) { (put.keepsValue, put.value) = (true, []) }
        if model.keys(at: .max)[put.key] != nil, chance(30) { (put.keepsLease, put.lease) = (true, 0) }
        let (transaction, isGrant) = (EtcdTransaction(then: [.put(put)]), chance(25) && !model.leases.contains(9))
        var copy = cluster.state
        let operation: EtcdOperation = isGrant ? .grant(id: 9, seconds: 60) : .transaction(transaction)
        _ = copy.apply(
            Command(
                operation: .etcd(operation), principal: Principal.local.bytes, featureLevel: EtcdLimits.featureLevel))
        let (setting, measure): (Setting, KeyPath<StateMachine, UInt64>) =
            chance(30) ? (.stateNodesMax, \.nodesCount) : (.stateBytesMax, \.stateBytes)
        let (before, after) = (cluster.state[keyPath: measure], copy[keyPath: measure])
        let limit = max(after, 2) - random.below(2)
        try set(setting, limit)
        if after > before, after > limit {
            let sent = request(for: transaction)
            let grant = WireMessage().with(1, "TTL", 60).with(2, "ID", 9)
            try call(
                isGrant ? .lease("Grant") : sent.route, isGrant ? grant : sent.message,
                subject: isGrant ? [] : sent.subject
            ) {
                try logged($0) { throw EtcdStatus.noSpace }
            }
        } else if isGrant {
            try grantLease(9, seconds: 60)
        } else {
            try run(transaction)
        }
        try checkStreams()
        try alarm(0, isFull: cluster.state[keyPath: measure] > limit / 100 * 99)
        try set(setting, setting.defaultValue)
    }

    private func meetRequestSize() throws {
        guard setting(.etcdRequestBytesMax) == 1024 else { return }
        // The key and the two prefixes take 6 bytes.
        try run(put([0x62], bytes: 1018 + Int(random.below(2))))
    }

    private func useLargeValue() throws {
        switch random.below(4) {
        case 0:
            let key = value(bytes: 65_534 + Int(random.below(2)))
            try run(put(key, bytes: 1))
            try run(EtcdTransaction(then: [.delete(EtcdRange(key), returnsPrevious: false)]))
        default:
            try run(put(EtcdScenario.largeKey, bytes: 300_000))
            for speaksJSON in [true, false] {
                // The member goes on once the client reads again.
                let link = connect(speaksJSON: speaksJSON)
                let sent = request(for: largeRead)
                link.isDeaf = true
                let exchanges = (0..<(speaksJSON ? 1 : 3)).map { _ in start(sent.route, [sent.message], on: link) }
                try cluster.settle()
                try require(link.channel.output.count < 500_000, "the member encodes what its client does not read")
                try listen(on: link)
                for exchange in exchanges { try expect(exchange) { try answer(largeRead, of: exchange, floor: 0) } }
            }
            if chance(50) { try takeSnapshot() }
        }
    }

    func listen(on link: EtcdLink) throws {
        link.isDeaf = false
        gateway.markDirty(link.channel)
        try cluster.turn()
    }

    private func nestDeeply() throws {
        var transaction = put([0x62], bytes: 1)
        for _ in 0..<127 + random.below(2) { transaction = EtcdTransaction(then: [.nested(transaction)]) }
        try run(transaction, on: drawLink(speaksJSON: false))
    }

    /// Fills a user with roles, a role with permissions, or the list of alarms.
    private func fillTable() throws {
        switch random.below(3) {
        case 0:
            try addUser("u", password: "")
            for number in 0...16 {
                try addRole("r\(number)")
                try grant("r\(number)", to: "u")
            }
            for number in 0...16 { try deleteRole("r\(number)") }
        case 1:
            try addRole("t")
            for number in 0...65 { try grantPermission(to: "t", on: EtcdRange([1, UInt8(number % 65)]), kind: 0) }
        default:
            for number in 0...66 { try alarm(1, member: UInt64(number % 66)) }
            try endAlarms()
        }
    }

    // MARK: Memory

    /// Small requests always get in.
    private func meetRequestMemory() throws {
        gateway.limits.requestBytesMax = 30_000
        for _ in 0..<2 { try run(put(EtcdScenario.largeKey, bytes: 8000)) }
        try countingRefusal("request_bytes") {
            let sent = request(for: put(EtcdScenario.largeKey, bytes: 31_000))
            try call(sent.route, sent.message, on: drawLink(speaksJSON: false)) { _ in throw EtcdStatus.overloaded }
        }
        gateway.limits.requestBytesMax = 1
        try run(put(EtcdScenario.largeKey, bytes: 3000), on: drawLink(speaksJSON: false))
    }

    /// One connection gets half of the memory. An unread response lasts 60 s, or 1 s while the memory is used up.
    /// A read waits for memory for 60 s.
    private func meetResponseMemory() throws {
        try run(put(EtcdScenario.largeKey, bytes: 6000))
        let isUsedUp = chance(50)
        let (link, sent) = (connect(speaksJSON: false), request(for: largeRead))
        link.setWindows(isOpen: false)
        let unread = start(sent.route, [sent.message], on: link)
        try cluster.settle()
        gateway.limits.responseBytesMax = isUsedUp ? 5000 : 10_000
        let waiting = start(sent.route, [sent.message], on: isUsedUp ? connect(speaksJSON: chance(50)) : link)
        try countingRefusal("response_bytes") { try cluster.settle() }
        try run(isUsedUp ? EtcdTransaction() : largeRead)
        try advanceFrontEnd(by: isUsedUp ? 800 : 59_800)
        for exchange in [unread, waiting] { try expectSilence(of: exchange) }
        if chance(30) {
            link.setWindows(isOpen: true)
            try cluster.settle()
            for exchange in [unread, waiting] { try expect(exchange) { try answer(largeRead, of: exchange, floor: 0) } }
            return
        }
        try countingRefusal("response_bytes") { try advanceFrontEnd(by: 200) }
        try require(unread.status == .reset, "\(unread.summary), although its client does not read")
        try retire(unread, .ok)
        guard isUsedUp else { return try expectEnd(.overloaded, of: waiting) }
        try expect(waiting) { try answer(largeRead, of: waiting, floor: 0) }
    }

    // MARK: Time

    /// A token may use up a second's worth of its rate at once. The next call is refused, and audited as a denial.
    private func exceedRate() throws {
        let valid = facts.tokens.filter { users.name(of: $0) != nil }
        guard users.isEnabled, let token = valid.last, let name = users.name(of: token) else { return }
        func limit(to rate: UInt64) throws {
            try administer(.access(.updateToken(id: Array(name.utf8), TokenSettings(requestsPerSecond: rate))))
        }
        try closeStreams()
        let rate = 1 + random.below(3)
        let (route, request) = (EtcdRoute.auth("UserGet", "user/get"), WireMessage().with(1, "name", text: name))
        let roles = try users.user(name).roles.sorted()
        try limit(to: rate)
        caller = token
        for _ in 0..<2 {
            for _ in 0..<rate {
                try call(route, request) { _ in roles.reduce(header()) { $0.with(2, "roles[]", text: $1) } }
            }
            try call(route, request) { exchange in
                audit(exchange, EtcdStatus.overloaded.name, isDenial: true)
                throw EtcdStatus.overloaded
            }
            try advanceFrontEnd(by: 1000)
        }
        try limit(to: 0)
    }

    /// A client closes its windows while others write. Then it gets all that it has missed.
    func stall() throws {
        let link = connect(speaksJSON: false)
        try openWatches(on: link)
        guard let stream = streams.watches.last else { return }
        try check(stream)
        stream.isPaused = true
        link.setWindows(isOpen: false)
        caller = .local
        for _ in 0..<3 {
            if chance(50) { try writeAtOnce() } else { try useKeys() }
            try checkStreams()
        }
        if chance(50) {
            stream.askForProgress()
            link.send(
                WireMessage().with(3, "progress_request", [WireMessage()]).framed, on: stream.exchange, isLast: false)
            try cluster.settle()
        }
        try expectSilence(of: stream.exchange)
        stream.isPaused = false
        guard chance(15) else {
            link.setWindows(isOpen: true)
            return try cluster.settle()
        }
        records.hasLostEvents = true
        try cancel(streams.watches.removeLast().exchange)
    }

    /// A request has 10 s to arrive, while a stream may pause between its requests.
    private func sendSlowly() throws {
        let route = random.draw(from: [EtcdRoute.keys("Txn"), .lease("KeepAlive")])
        let body = WireMessage().framed
        let exchange = start(route, body: [], on: connect(speaksJSON: false), isWhole: false)
        try cluster.settle()
        if route.isLasting { try advanceFrontEnd(by: 20_000) }
        exchange.link.send(Array(body.dropLast()), on: exchange, isLast: false)
        try cluster.settle()
        try advanceFrontEnd(by: 9800)
        try expectSilence(of: exchange)
        try advanceFrontEnd(by: 200)
        try expectEnd(EtcdStatus(own: 14), of: exchange)
    }

    /// A silent connection is pinged once after 60 s, and closed after 120 s unless it answers.
    private func fallSilent() throws {
        let link = connect(speaksJSON: false)
        try cluster.settle()
        link.isMute = chance(50)
        for (milliseconds, pingsCount) in [(59_800, 0), (200, 1), (59_800, 1)] {
            try advanceFrontEnd(by: UInt64(milliseconds))
            try require(
                link.pingsCount == pingsCount && link.channel.stage == .open,
                "a connection has \(link.pingsCount) pings")
        }
        try advanceFrontEnd(by: 200)
        try require(
            link.isMute ? link.channel.stage == .closed : link.pingsCount == 2,
            "after 120 s, a connection is \(link.channel.stage) with \(link.pingsCount) pings")
        try disconnect(link, isAbrupt: true)
    }
}
