import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordSimulator

// Requests that the replica fails or leaves unanswered, and the ways in which a member stops serving.

extension EtcdScenario {
    private static let failures: [(failure: RequestFailure, status: EtcdStatus)] = [
        (.timeout, .timeout), (.outcomeUnknown, .timeout), (.noLeader(retryAfterMilliseconds: 1), .noLeader),
        (.recovering, .noLeader), (.diverged, .noLeader), (.overloaded, .overloaded), (.noSpace, .noSpace),
        (.readOnly, EtcdStatus(14, etcd: "unhealthy cluster")),
    ]

    func failRequest() throws {
        caller = .local
        let (failure, status) = random.draw(from: EtcdScenario.failures)
        let put = request(for: EtcdTransaction(then: [.put(EtcdPut([0x61], []))]))
        cluster.holdsRequests = true
        defer { cluster.holdsRequests = false }
        switch random.below(5) {
        case 0:
            let exchange = try hold(put.route, put.message, subject: put.subject)
            try fail(with: failure)
            audit(exchange, failure == .outcomeUnknown ? "unknown" : status.name)
            try expectEnd(status, of: exchange)
        case 1:
            guard let id = facts.grants.first else { return }
            let exchange = try hold(.lease("KeepAlive"), WireMessage().with(1, "ID", id))
            try fail(with: failure)
            // A client renews again only after Unavailable.
            try expectEnd(status == .overloaded ? .timeout : status, of: exchange)
        case 2: try outlastBarrier()
        default: try leaveJob()
        }
        cluster.holdsRequests = false
        try cluster.settle()
    }

    private func hold(_ route: EtcdRoute, _ request: WireMessage, subject: [UInt8] = []) throws -> EtcdExchange {
        let exchange = start(route, [request], subject: subject)
        try cluster.settle()
        try expectSilence(of: exchange)
        return exchange
    }

    private func fail(with failure: RequestFailure) throws {
        cluster.replies = exchange(&cluster.heldRequests, with: []).map {
            ReplicaReply(
                id: $0.id, result: .failed(failure), revision: cluster.status.revision, epoch: cluster.status.epoch)
        }
        try cluster.settle()
    }

    /// A linearizable read waits 7 s for its barrier, while other reads need none.
    private func outlastBarrier() throws {
        let read = EtcdTransaction(then: [.read(EtcdRead(requests.range()))])
        let local = WireMessage(read.success[0], isSerializable: true)
        try call(.keys("Range"), local) { try answer(read, of: $0, floor: 0) }
        let mixed = [local, WireMessage(read.success[0])].shuffled(using: &random).map {
            WireMessage().with(1, "request_range", [$0])
        }
        let (route, request) = random.draw(from: [
            (EtcdRoute.keys("Range"), WireMessage(read.success[0])), (.keys("Txn"), WireMessage(read)),
            (.keys("Txn"), WireMessage()), (.keys("Txn"), WireMessage().with(2, "success[]", mixed)),
            (.keys("Txn"), WireMessage(EtcdTransaction(then: [.nested(read)]), isSerializable: true)),
            (.member("List"), WireMessage().with(1, "linearizable", true)), (.lease("Leases"), WireMessage()),
            (.election("Leader"), WireMessage()), (.auth("UserList", "user/list"), WireMessage()),
        ])
        try listMembers(isLinearizable: false)
        let exchange = try hold(route, request)
        try advanceFrontEnd(by: 6800)
        try expectSilence(of: exchange)
        try advanceFrontEnd(by: 200)
        try expectEnd(.timeout, of: exchange)
    }

    /// A client leaves while the worker thread is busy with its call, which then has no effect.
    private func leaveJob() throws {
        cluster.holdsRequests = false
        cluster.holdsJobs = true
        let user = WireMessage().with(1, "name", text: "w").with(2, "password", text: "p")
        let isSnapshot = chance(50)
        let exchanges = try (0..<2).map { _ in
            try isSnapshot ? hold(.maintenance("Snapshot"), WireMessage()) : hold(.auth("UserAdd", "user/add"), user)
        }
        if isSnapshot {
            for exchange in exchanges { audit(exchange, "ok") }
            try countingRefusal("waits") {
                let third = start(.maintenance("Snapshot"), [WireMessage()])
                try cluster.settle()
                try expectEnd(.overloaded, of: third)
            }
        }
        for exchange in exchanges.prefix(isSnapshot ? 1 : 2) { try cancel(exchange) }
        cluster.holdsJobs = false
        try cluster.settle()
        if isSnapshot { try checkSnapshot(of: exchanges[1]) }
    }

    // MARK: The end

    func end() throws {
        caller = .local
        try checkMetrics()
        switch random.below(4) {
        case 0 where cluster.membersCount > 1, 1 where cluster.membersCount > 1: try loseLeader()
        case 0: try diverge()
        default: try stop()
        }
        try checkNothingIsLeft()
    }

    /// Ends the lasting calls that `isEnded` chooses, and checks that the others go on.
    private func expectStreamsEnd(_ status: EtcdStatus, where isEnded: (EtcdExchange) -> Bool) throws {
        for exchange in records.open where isEnded(exchange) {
            exchange.messages = []
            try expectEnd(status, of: exchange)
        }
        streams.watches.removeAll { isEnded($0.exchange) }
        streams.observers.removeAll { isEnded($0.exchange) }
        try checkStreams()
    }

    func loseLeader() throws {
        try dropWaiters()
        try openWatches(on: nil)
        // A test needs a stream of each kind.
        while paths != nil, Set(records.open.map(\.requiresLeader)).count < 2 {
            try checkStreams()
            try openWatches(on: nil)
        }
        cluster.isCutOff = true
        for _ in 0..<30 where gateway.member.hasLeader { try cluster.tick() }
        try require(!gateway.member.hasLeader, "a member that is cut off keeps its leader")
        try checkHealth(isServing: false)
        try showStatus()
        try openWatches(on: nil)
        try advanceFrontEnd(by: 2800)
        try checkStreams()
        let early = start(.keys("Range"), [WireMessage(EtcdRange([0x61]))])
        try cluster.settle()
        try expectSilence(of: early)
        try advanceFrontEnd(by: 200)
        try expectStreamsEnd(.noLeader) { $0.requiresLeader && $0.route.isLasting }
        for _ in 0..<4 {
            try call(.lease("Grant"), WireMessage().with(1, "TTL", Int64.max)) { exchange in
                throw exchange.requiresLeader ? .noLeader : EtcdStatus(11, etcd: "too large lease TTL")
            }
        }
        try advanceFrontEnd(by: 6800)
        try expectEnd(.noLeader, of: early)
    }

    private func diverge() throws {
        try dropWaiters()
        cluster.isDiverged = true
        try cluster.turn()
        // Only watches need to learn of it at once.
        if !streams.watches.contains(where: { !$0.live.isEmpty }) {
            cluster.frontEndTime += 200
            try cluster.settle()
        }
        try expectStreamsEnd(.noLeader) { _ in true }
        for (route, request, _) in facts.samples.suffix(5) {
            try call(route, request) { _ in throw EtcdStatus.noLeader }
        }
    }

    /// Lasting calls end at once, other calls are answered, and then the connections close.
    func stop() throws {
        try dropWaiters()
        try openWatches(on: nil)
        try checkStreams()
        cluster.holdsRequests = true
        let put = request(for: EtcdTransaction(then: [.put(EtcdPut([0x61], []))]))
        let pending = try hold(put.route, put.message, subject: put.subject)
        for exchange in records.open { exchange.keepsAlive = false }
        gateway.stop(.draining)
        try cluster.turn()
        for link in cluster.links where !link.speaksJSON {
            try require(link.goAwaysCount == 1, "a connection gets \(link.goAwaysCount) GOAWAY frames")
        }
        try expectStreamsEnd(EtcdStatus(14, etcd: "server stopped")) { $0.route.isLasting }
        try expectSilence(of: pending)
        cluster.heldRequests = []
        gateway.stop(.ended)
        try cluster.turn()
        audit(pending, "unknown")
        try expectEnd(.timeout, of: pending)
        let isOver = cluster.links.allSatisfy { $0.speaksJSON || $0.channel.stage == .closed }
        try require(isOver, "a connection outlasts its last call on a member that stops")
    }
}
