import ConcordBytes
import ConcordEtcd
import ConcordGateway
import ConcordModel
import ConcordScripted
import ConcordSimulator

// An episode takes a new member to a limit that is too large for the model, or follows it turn by turn. It checks
// counts and statuses, and leaves the contents of the answers to the steps.

extension EtcdScenario {
    /// The clock by which the member limits its work. It moves only when it is read.
    final class WorkClock {
        var nanoseconds: UInt64 = 0
        var nanosecondsPerLook: UInt64 = 0

        func look() -> UInt64 {
            nanoseconds += nanosecondsPerLook
            return nanoseconds
        }
    }

    /// These are so low that a few dozen events reach each of them.
    private static var episodeBudgets: EtcdBudgets {
        var budgets = EtcdBudgets()
        budgets.scanStride = 4
        budgets.eventBytes = 2000
        budgets.streamBytes = 10_000
        budgets.pendingEvents = 40
        return budgets
    }

    var limitEpisodes: [Episode] {
        [
            Episode(
                "a claim that is given up early is withdrawn", onNewMember(EtcdScenario.withdrawEarly, inlineSteps: 0)),
            Episode("no call waits for a turn without need", onNewMember(EtcdScenario.answerPromptly)),
            Episode("a turn begins only the calls for which it has time", onNewMember(EtcdScenario.paceCalls)),
            Episode("a turn serves only the watches for which it has time", onNewMember(EtcdScenario.paceWatches)),
            Episode("a turn scans only the events for which it has time", onNewMember(EtcdScenario.paceScans)),
            Episode(
                "a watch that falls behind needs only the history of its own events",
                onNewMember(EtcdScenario.outrunHistory)),
            Episode("the keep-alives of a turn share their requests", onNewMember(EtcdScenario.batchRenewals)),
            Episode("a connection has at most 10,000 calls", onNewMember(EtcdScenario.meetCallLimit)),
            Episode(
                "watches count towards their limit by the size of their ranges",
                onNewMember(EtcdScenario.meetWatchLimit)
            ).large,
            Episode(
                "a request is accepted up to its limits of depth and size", onNewMember(EtcdScenario.meetRequestLimits)),
            Episode("the worker builds and frees a response with many items", onNewMember(EtcdScenario.meetItemLimits)),
            Episode("a write waits one second for admission", onNewMember(EtcdScenario.waitForAdmission)),
            Episode(
                "the member frees what a client leaves unread or unfinished", onNewMember(EtcdScenario.leaveUnread)),
            Episode("a full stream collects no events, and takes bounded input", onNewMember(EtcdScenario.fillStream)),
            Episode("each message of a stream has its own time and memory", onNewMember(EtcdScenario.feedStreams)),
            Episode("the worker translates large JSON documents", onNewMember(EtcdScenario.loadGateway)),
            Episode("a download must keep up a minimum rate", onNewMember(EtcdScenario.readSnapshotsSlowly)),
            Episode(
                "a member refuses calls before its first token, and streams as it stops",
                onNewMember(EtcdScenario.startAndStop)
            ),
        ]
    }

    private func onNewMember(_ script: @escaping (EtcdScenario) -> () throws -> Void, inlineSteps: Int? = nil) -> ()
        throws -> Void
    {
        { [seed] in
            var budgets = EtcdScenario.episodeBudgets
            budgets.inlineSteps = inlineSteps ?? budgets.inlineSteps
            let scenario = EtcdScenario(seed: seed, SeededRandom(seed: seed), budgets, membersCount: 1, hurryPercent: 0)
            try scenario.cluster.form()
            try script(scenario)()
            for link in scenario.cluster.links { scenario.gateway.close(link.channel) }
            try scenario.expectGauge("calls", 0)
            try scenario.expectGauge("watches", 0)
        }
    }

    // MARK: Calls

    /// The gRPC connection that an episode uses unless it names another.
    var mainLink: EtcdLink {
        let link = sharedLinks[false] ?? connect(speaksJSON: false)
        sharedLinks[false] = link
        return link
    }

    /// Writes a call with its messages, without giving the member a turn.
    @discardableResult func send(_ route: EtcdRoute, _ messages: [WireMessage], on link: EtcdLink? = nil)
        -> EtcdExchange
    {
        let link = link ?? mainLink
        return start(route, body: messages.flatMap { link.speaksJSON ? Array($0.json.utf8) : $0.framed }, on: link)
    }

    /// Makes a call that must end with a status, or stay open if that is `nil`.
    @discardableResult func ask(
        _ route: EtcdRoute, _ messages: WireMessage..., on link: EtcdLink? = nil, gets status: EtcdStatus? = .ok
    ) throws -> EtcdExchange {
        let exchange = send(route, messages, on: link)
        try settle(exchange, with: status)
        return exchange
    }

    func settle(_ exchange: EtcdExchange, with status: EtcdStatus?) throws {
        try cluster.settle()
        try require(
            status?.admits(exchange.status) ?? (exchange.status == nil) && exchange.flaw == nil,
            "\(exchange.summary), not \(status.map { "\($0)" } ?? "none") \(exchange.flaw ?? "")")
    }

    func putRequest(_ key: String, bytes count: Int = 1) -> WireMessage {
        WireMessage(.put(EtcdPut(Array(key.utf8), value(bytes: count))))
    }

    func addLease(_ id: Int64) throws {
        try ask(.lease("Grant"), WireMessage().with(1, "TTL", 60 + id).with(2, "ID", id))
    }

    func watchRequest(_ key: String, end: String = "", from start: UInt64 = 0, notifies: Bool = false) -> WireMessage {
        let creation = WireMessage(EtcdRange(Array(key.utf8), end: Array(end.utf8)))
            .with(3, "start_revision", unsigned: start).with(4, "progress_notify", notifies).with(8, "fragment", true)
        return WireMessage().with(1, "create_request", [creation])
    }

    /// Opens a stream with equal watches, and takes the answers to their creation.
    func watch(_ request: WireMessage, count: Int = 1, on link: EtcdLink? = nil) throws -> EtcdExchange {
        let exchange = send(.watch, Array(repeating: request, count: count), on: link)
        try settle(exchange, with: nil)
        try expect(exchange.messages.count, count, "the answers to creations")
        exchange.messages = []
        return exchange
    }

    /// Takes the responses of a watch stream, and returns how many events each has.
    func takeBatches(of exchange: EtcdExchange) -> [Int] {
        defer { exchange.messages = [] }
        return exchange.messages.map { WireMessage(protobuf: $0).messages(11, "events").count }
    }

    /// Runs the body while the replica gets no requests. They reach it together in the next turn.
    func holdingRequests<Result>(_ body: () throws -> Result) throws -> Result {
        cluster.holdsRequests = true
        defer { cluster.holdsRequests = false }
        let result = try body()
        try cluster.settle()
        return result
    }

    /// Lets what has been sent arrive, and then moves the front end's clock.
    func advanceClock(by milliseconds: UInt64) throws {
        try cluster.settle()
        cluster.frontEndTime += milliseconds
        try cluster.settle()
    }

    // MARK: Counts

    func gauge(_ name: String) -> Int {
        samples { cluster.port.frontEnds.last?.writeMetrics(to: &$0) }["concord_etcd_" + name] ?? -1
    }

    /// A queue lets go of its last call in the turn after serving it.
    func expectGauge(_ name: String, _ count: Int) throws {
        for _ in 0..<2 {
            try cluster.turn()
        }
        try expect(gauge(name), count, "the metric of \(name)")
    }

    func countJobs(_ body: () throws -> Void) throws -> Int {
        let before = cluster.jobsCount
        try body()
        try cluster.settle()
        return cluster.jobsCount - before
    }

    /// Runs until all is at rest, and returns how much each turn has added to a measure.
    func countByTurn(_ measure: @escaping () -> Int) throws -> [Int] {
        var values: [Int] = []
        mainLink.betweenTurns = { [clock] in
            values.append(measure())
            clock.nanoseconds += 2 * OverloadLimits.turnNanoseconds
        }
        defer { mainLink.betweenTurns = nil }
        try cluster.settle()
        return zip(values.dropFirst(), values).map(-)
    }
}
