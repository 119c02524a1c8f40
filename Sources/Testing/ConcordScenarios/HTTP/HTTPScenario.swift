import ConcordBytes
import ConcordEndpoints
import ConcordEtcd
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import ConcordState

/// Takes one member's HTTP port to its limits, and predicts every response, the logs, the metrics and the buffers.
///
/// The steps come in a drawn order. Each has connections of its own, and must leave nothing behind in the member.
final class HTTPScenario: Scenario {
    /// The clock that times requests.
    final class Stopwatch {
        var nanoseconds: UInt64 = 0
    }

    /// The revision and the epoch of replies that the scenario makes up.
    static let madeUp: (revision: UInt64, epoch: UInt64) = (70, 9)

    let cluster: ScenarioCluster<Link>
    let stopwatch = Stopwatch()
    var random: SeededRandom
    var paths: Paths?
    var trace: ((String) -> Void)?
    private(set) var stepsCount = 0

    var records = Records()
    /// Who opens the next connection.
    var identity = Identity.anonymous
    /// Whether all connections come from one address, so that they are one user of the member's pools.
    var sharesAddress = false
    /// The status that the front end was given instead of the replica's.
    var pretendedStatus: StatusView?
    var isStopping = false
    private var sharedLink: Link?
    private var pathsCount = 0

    init(seed: UInt64) {
        var random = SeededRandom(seed: seed ^ 0x4854_5450)
        cluster = ScenarioCluster(membersCount: random.draw(from: [1, 3]), hurryPercent: 0, seed: random.next()) {
            [stopwatch] in $0.nanoseconds = { stopwatch.nanoseconds }
        }
        cluster.port.serveEtcd()
        self.random = random
    }

    func run() throws {
        try begin()
        let steps =
            Episode.steps(cheapEpisodes).filter { _ in chance(70) }
            + Episode.steps(costlyEpisodes + gatewayEpisodes).filter { _ in chance(30) }
        for episode in steps.shuffled(using: &random).joined() {
            try pass(random.below(200_000_000_000))
            try play(episode)
        }
        try play(lastEpisode)
        try checkMetrics()
    }

    func runAlone(_ episode: Episode) throws {
        try begin()
        try pass(random.below(200_000_000_000))
        try play(episode)
        try checkMetrics()
    }

    private func begin() throws {
        try cluster.form()
        gateway.isAuditing = includes(85)
    }

    private func play(_ episode: Episode) throws {
        stepsCount += 1
        try naming(episode) {
            try episode.run()
            if isStopping { try checkNotices() } else { try cleanUp() }
        }
    }

    private func cleanUp() throws {
        for link in cluster.links {
            try expectSilence(on: link)
            gateway.close(link.channel)
        }
        let areFreed = exchange(&cluster.links, with: []).map { link in
            { [weak channel = link.channel] in channel == nil }
        }
        sharedLink = nil
        sharesAddress = false
        cluster.holdsRequests = false
        cluster.port.enforcesDeadlines = false
        gateway.limits = OverloadLimits()
        try cluster.turn()
        let counts = [
            gateway.buffered.requests, gateway.buffered.responses, gateway.admittedCount, gateway.queuedCount,
            cluster.port.channels.count, captureBudget?.usedBytes,
        ]
        try require(counts.allSatisfy { $0 == 0 }, "without clients, the member still counts \(counts)")
        try require(!gateway.isBusy && !gateway.isWatching && !gateway.isShedding, "the member is not at rest")
        try require(areFreed.allSatisfy { $0() }, "the member keeps a closed connection")
        try require(cluster.port.frontEnds.allSatisfy(\.isIdle), "without clients, a front end is not idle")
        try require(cluster.port.nextDeadline == .max, "without clients, the member still asks for a turn")
        try checkNotices()
    }

    // MARK: Helpers of the steps

    var gateway: Gateway { cluster.port.gateway }
    var revision: UInt64 { cluster.state.revision.rawValue }
    var captureBudget: BatchBudget? { (cluster.port.frontEnds.first as? HTTPFrontEnd)?.watches.captureBudget }

    /// Returns a path of six bytes that has not been used.
    func freshPath() -> String {
        pathsCount += 1
        return "/n\(1000 + pathsCount)"
    }

    /// Returns a text whose period divides no buffer size, so that a misplaced piece shows.
    func filler(_ count: Int) -> String {
        let pattern = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ012345678"
        return String(repeating: pattern, count: count / 61) + pattern.prefix(count % 61)
    }

    func store(_ bytesCount: Int, under parent: String = "") throws -> Stored {
        let node = Stored(path: parent + freshPath(), value: filler(bytesCount), revision: revision + 1)
        try ask(node.put, node.created)
        return node
    }

    func set(_ setting: String, _ value: Int) throws {
        let document = #"{"settings":{"\#(setting)":\#(value)}}"#
        try ask(Request("PUT /v1/cluster/settings", document), .json(document).logging("\(setting) \(value)"))
    }

    /// Moves the front end's clock. The member gets a turn only if it has asked for one.
    func pass(_ milliseconds: UInt64) throws {
        cluster.frontEndTime += milliseconds
        try cluster.settle()
    }

    // MARK: Connections

    func connect(isAdmin: Bool = false, excess: OverloadReason? = nil, isDeaf: Bool = false) throws -> Link {
        if gateway.now < cluster.frontEndTime { try cluster.turn() }
        let origin = Channel.Origin(
            address: "10.0.0.\(sharesAddress ? 3 : 3 + cluster.links.count)", isAdmin: isAdmin, excess: excess)
        let link = Link(cluster.port.connect(from: origin), isAdmin ? .local : identity, gateway)
        if isDeaf { link.allowance = 0 }
        cluster.links.append(link)
        return link
    }

    /// Returns the connection of the requests that need none of their own.
    func shared() throws -> Link {
        if let sharedLink, sharedLink.channel.stage == .open, sharedLink.identity == identity { return sharedLink }
        let link = try connect()
        sharedLink = link
        return link
    }

    /// - Parameter bytesCount: how much of the requests is sent; `resume` sends more.
    func send(_ requests: Request..., on link: Link, upTo bytesCount: Int = .max) throws {
        for request in requests { link.append(request, at: cluster.frontEndTime) }
        trace?("\(link.channel.key): \(requests)")
        try resume(link, for: bytesCount)
    }

    func resume(_ link: Link, for bytesCount: Int) throws {
        if gateway.now < cluster.frontEndTime { try cluster.turn() }
        link.release(bytesCount)
        try cluster.settle()
    }

    /// Lets a client read what it has left unread.
    func read(_ link: Link, upTo bytesCount: Int = .max) throws {
        link.allowance = bytesCount
        gateway.markDirty(link.channel)
        try cluster.settle()
    }

    /// Closes a connection from the client's side.
    /// - Parameter abandoned: the request that the replica must be told to forget.
    func leave(_ link: Link, abandoning abandoned: ReplicaRequest? = nil) throws {
        gateway.close(link.channel)
        let ids = exchange(&gateway.abandoned, with: [])
        try require(ids == [abandoned?.id].compactMap(\.self), "a client has left, and \(ids) are abandoned")
        try cluster.settle()
    }

    @discardableResult func ask(_ request: Request, _ reply: Reply, on link: Link? = nil) throws -> Response {
        let link = try link ?? shared()
        try send(request, on: link)
        return try expect(reply, on: link)
    }

    // MARK: In place of the replica

    /// Sends a request, and takes it on its way to the replica.
    func hold(_ request: Request, on link: Link) throws -> ReplicaRequest {
        let wasHolding = exchange(&cluster.holdsRequests, with: true)
        defer { cluster.holdsRequests = wasHolding }
        try send(request, on: link)
        return try takeHeld("\(request), which got \(link.unread)")
    }

    func takeHeld(_ name: @autoclosure () -> String) throws -> ReplicaRequest {
        try require(cluster.heldRequests.count == 1, "the replica gets \(cluster.heldRequests.count) for \(name())")
        return cluster.heldRequests.removeFirst()
    }

    /// Lets held requests, and all later ones, reach the replica.
    func release(_ requests: [ReplicaRequest]) throws {
        cluster.heldRequests += requests
        cluster.holdsRequests = false
        try cluster.settle()
    }

    func reply(to request: ReplicaRequest, _ result: ReplicaReply.Result) -> ReplicaReply {
        ReplicaReply(
            id: request.id, result: result, revision: Revision(Self.madeUp.revision), epoch: Epoch(Self.madeUp.epoch))
    }

    func answer(_ request: ReplicaRequest, _ result: ReplicaReply.Result, withholdsGrant: Bool = false) throws {
        var reply = reply(to: request, result)
        reply.withholdsGrant = withholdsGrant
        cluster.replies.append(reply)
        try cluster.settle()
    }

    /// Lets a held request time out, which its client must learn.
    func expire(_ request: ReplicaRequest, on link: Link, closes: Bool = false) throws {
        try answer(request, .failed(.timeout))
        try expect(.timedOut.madeUp.setting(\.closes, closes), on: link)
    }

    /// - Returns: what the replica would have got.
    @discardableResult func ask(
        _ request: Request, answering result: ReplicaReply.Result, _ reply: Reply, on link: Link? = nil
    ) throws -> ReplicaRequest {
        let link = try link ?? shared()
        let held = try hold(request, on: link)
        try answer(held, result)
        try expect(reply.madeUp, on: link)
        return held
    }

    /// Gives the front end another status until its next turn.
    func pretend(_ status: StatusView, _ body: () throws -> Void) throws {
        // A new view counts its versions from 0, so the front end must see a later one before and after it.
        try ask(.live, .alive)
        gateway.member = MemberView(status: status)
        pretendedStatus = status
        try body()
        pretendedStatus = nil
        gateway.member = MemberView(status: cluster.status)
        try cluster.turn()
        try ask(.live, .alive)
    }
}
