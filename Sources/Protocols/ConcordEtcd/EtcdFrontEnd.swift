internal import ConcordBytes
package import ConcordGateway
package import ConcordHTTP
internal import ConcordHTTP2
package import ConcordModel
internal import ConcordRaft
package import ConcordReplica
package import ConcordState

/// Serves etcd's protocol for one member, over gRPC and over the JSON gateway. See docs/internals/decisions/0050.
///
/// It has no port of its own. The HTTP front end hands over a channel for good if it begins with the preface of HTTP/2,
/// and otherwise for one request.
package final class EtcdFrontEnd: FrontEnd {
    let settings: EtcdSettings
    let gateway: Gateway
    let metrics = RequestMetrics(routesCount: EtcdMethod.allCases.count)
    /// What the calls of all connections hold.
    let ledger = CallLedger()
    let calls: MemberPool
    let barriers: BarrierQueue
    let watches: EtcdWatchHub
    let reads: JobQueue
    /// Apart from `reads`, so that strangers who guess passwords cannot hold those up.
    let passwords: JobQueue
    var logins = RecentLogins()
    var renewals = RenewalBatch()
    var submissions = SlotTable<Submission>()
    var snapshotsCount = 0
    /// The writes that got no verdict in time, or found no leader.
    var failedWritesCount: UInt64 = 0
    private(set) var isStopping = false
    /// Since when the member has had no leader.
    private var leaderlessSince: UInt64?
    private var connections = SlotTable<any EtcdConnection>()
    private(set) var connectionsCount = 0
    /// The gRPC connections that get no answer until the member is ready, so that their clients choose another.
    private var unwelcomed: [(channel: Channel, since: UInt64)] = []
    private var leaseIDsCount: UInt64 = 0
    private var runnable: ArraySlice<any EtcdConnection> = []
    private var workEnd: UInt64 = 0
    private var sweptAt: UInt64 = 0
    /// The first timeout among the calls that were swept or have begun since then.
    private var firstTimeout = UInt64.max
    /// The connections that the current sweep has yet to finish.
    private var unswept: ArraySlice<any EtcdConnection> = []
    /// How many more connections and calls this turn may sweep.
    var sweepSteps = CallLimits.sweepStepsPerTurn

    /// A request that the gateway has yet to answer.
    struct Submission {
        /// `nil` stands for a refusal by admission control.
        let finish: (ReplicaReply?, _ queuedMilliseconds: UInt64) -> Void
    }

    package init(settings: EtcdSettings, _ gateway: Gateway) {
        self.settings = settings
        self.gateway = gateway
        calls = gateway.pools.add(
            "places for etcd's calls", .waits, limit: 2 * CallLimits.callsMax, bytesEach: OverloadLimits.waitBytes)
        barriers = BarrierQueue(gateway)
        watches = EtcdWatchHub(gateway, settings)
        reads = JobQueue(gateway)
        passwords = JobQueue(gateway)
    }

    package var isWatching: Bool { watches.count > 0 }
    package var isBusy: Bool { connectionsCount > 0 }
    package var isIdle: Bool { connectionsCount == 0 && ledger.callsCount == 0 && nextDeadline == .max }

    package var nextDeadline: UInt64 {
        if !runnable.isEmpty || watches.hasWork || reads.canStart || passwords.canStart || !renewals.isEmpty {
            return 0
        }
        if !unswept.isEmpty { return 0 }
        return min(barriers.nextDeadline, connectionsCount == 0 ? .max : nextSweep)
    }

    private var nextSweep: UInt64 {
        let interval = gateway.exceedsResponseBytes ? CallLimits.shortSweepMilliseconds : CallLimits.sweepMilliseconds
        let regular = sweptAt + min(interval, settings.progressMilliseconds)
        return min(regular, max(firstTimeout, sweptAt + CallLimits.shortSweepMilliseconds))
    }

    func sweep(by timeout: UInt64) { firstTimeout = min(firstTimeout, timeout) }

    /// Whether calls with the metadata `hasleader` must fail.
    var lacksLeader: Bool { leaderlessSince.map { gateway.now >= $0 + CallLimits.leaderlessMilliseconds } ?? false }

    func header(at revision: UInt64) -> ResponseHeader {
        ResponseHeader(
            cluster: UInt64(truncatingIfNeeded: gateway.member.status.clusterNumber ?? 0),
            member: UInt64(truncatingIfNeeded: gateway.member.id), revision: revision,
            term: gateway.member.status.epoch.rawValue)
    }

    /// Returns an id for a lease that no other cluster has granted. A client that outlives its cluster keeps renewing
    /// its id, and would otherwise take a stranger's lease for its own.
    func newLeaseID() -> Int64 {
        leaseIDsCount += 1
        var hash = SipHashStream()
        hash.add(gateway.member.id)
        hash.add(gateway.member.status.boot)
        hash.add(gateway.wallMilliseconds)
        hash.add(leaseIDsCount)
        return Int64(UInt64(truncatingIfNeeded: hash.finish()) >> 2 | 1 << 62)
    }

    // MARK: Channels

    /// Whether a request is one for etcd's gateway.
    package static func claims(_ request: HTTPRequest) -> Bool { GatewayConnection.claims(request) }

    /// Returns who sends a request for etcd's gateway.
    package func caller(of request: HTTPRequest, on channel: Channel) -> Principal {
        credentials(of: request, for: nil, on: channel).principal
    }

    func credentials(of request: HTTPRequest, for method: EtcdMethod?, on channel: Channel) -> Credentials {
        var reader = CredentialReader()
        let token = request.headers.first("grpc-metadata-token") ?? request.headers.first("authorization")
        return reader.credentials(showing: token, for: method, on: channel, self)
    }

    /// Every call, for tests that must leave none out.
    package static let methods = EtcdMethod.allCases.map {
        (grpcPath: $0.grpcPath, gatewayPath: "/v3/" + $0.route, isLasting: $0.isLasting)
    }

    /// The paths whose requests carry values.
    package static let largeBodyPaths: [StaticString] = [
        "/v3/kv/put", "/v3/kv/txn", "/v3beta/kv/put", "/v3beta/kv/txn", "/v3/concord/import",
    ]

    /// Answers one request of a channel, which it then gives back to `owner`.
    package func serve(_ request: HTTPRequest, on channel: Channel, of owner: any FrontEnd) {
        gateway.handOver(channel, to: self)
        let connection = GatewayConnection(request, on: channel, of: owner, self)
        connections.insert(connection, at: channel.slot)
        schedule(connection)
    }

    /// A channel speaks gRPC unless `serve` says otherwise.
    package func open(_ channel: Channel) {
        connectionsCount += 1
        gateway.wakeFrontEnds()
    }

    package func wake(_ channel: Channel) -> Bool {
        guard channel.stage == .open else { return false }
        if connections[channel.slot] == nil, !gateway.member.hasBeenReady {
            if channel.wantsInput { unwelcomed.append((channel, gateway.now)) }
            channel.wantsInput = false
            return false
        }
        if connections[channel.slot] == nil, let connection = GRPCConnection(channel, self) {
            connections.insert(connection, at: channel.slot)
        }
        guard let connection = connections[channel.slot] else {
            gateway.close(channel, because: "there is no memory for the connection")
            return false
        }
        schedule(connection)
        return false
    }

    package func didSend(on channel: Channel) { connections[channel.slot]?.didSend() }

    package func close(_ channel: Channel) {
        connectionsCount -= 1
        connections.remove(at: channel.slot)?.close()
        guard let reason = channel.closeReason else { return }
        gateway.notices.append(
            .clientDropped(event: "etcd_client_dropped", address: channel.origin.address ?? "", reason: reason))
    }

    package func stop(_ phase: StopPhase) {
        isStopping = true
        for connection in connections.elements { connection.stop() }
        for (channel, _) in exchange(&unwelcomed, with: []) where channel.stage == .open { gateway.close(channel) }
        guard phase == .ended else { return }
        let status = gateway.member.status
        let unknown = ReplicaReply(
            id: RequestID(0), result: .failed(.outcomeUnknown), revision: status.revision, epoch: status.epoch)
        for slot in submissions.slots.indices { submissions.remove(at: slot)?.finish(unknown, 0) }
    }

    func schedule(_ connection: any EtcdConnection) {
        guard !connection.isScheduled else { return }
        connection.isScheduled = true
        runnable.append(connection)
    }

    // MARK: The gateway

    func submit(
        _ body: consuming ReplicaRequest.Body, as principal: Principal, cost: RequestCost?,
        then finish: @escaping (ReplicaReply?, UInt64) -> Void
    ) {
        let ticket = gateway.submit(
            body, as: principal, timeoutMilliseconds: OverloadLimits.callMilliseconds, cost: cost, for: self)
        submissions.insert(Submission(finish: finish), at: ticket.slot)
    }

    package func deliver(_ reply: ReplicaReply, for ticket: Ticket, queuedMilliseconds: UInt64) {
        submissions.remove(at: ticket.slot)?.finish(reply, queuedMilliseconds)
    }

    package func refuse(_ ticket: Ticket) {
        gateway.metrics.countRefusal(.queue)
        submissions.remove(at: ticket.slot)?.finish(nil, 0)
    }

    // MARK: A turn

    package func prepare(_ state: StateMachine) {
        if !runnable.isEmpty { runConnections(state) }
        requestRenewals()
    }

    package func advance(_ state: StateMachine) {
        sweepSteps = CallLimits.sweepStepsPerTurn
        guard !isIdle else { return leaderlessSince = nil }
        leaderlessSince = gateway.member.hasLeader ? nil : leaderlessSince ?? gateway.now
        if !unwelcomed.isEmpty { welcomeConnections() }
        sweep()
        watches.serve(state)
        beginStep()
        while barriers.serveNext(state), mayWork {}
        reads.serve(state)
        passwords.serve(state)
        runConnections(state)
        requestRenewals()
    }

    private func welcomeConnections() {
        let isReady = gateway.member.hasBeenReady
        let count = unwelcomed.prefix { isReady || gateway.now >= $0.since + OverloadLimits.callMilliseconds }.count
        let due = unwelcomed.prefix(count)
        unwelcomed.removeFirst(count)
        for (channel, _) in due where channel.stage == .open {
            channel.wantsInput = true
            if isReady { _ = wake(channel) } else { gateway.close(channel, because: "this member has no leader yet") }
        }
    }

    var mayWork: Bool { gateway.environment.nanoseconds() <= workEnd }

    private func beginStep() { workEnd = gateway.environment.nanoseconds() + OverloadLimits.turnNanoseconds }

    private func runConnections(_ state: StateMachine) {
        beginStep()
        while let connection = runnable.popFirst() {
            connection.isScheduled = false
            connection.run(state)
            guard mayWork else { break }
        }
        if runnable.isEmpty { runnable = [] }
    }

    private func sweep() {
        if unswept.isEmpty {
            guard gateway.now >= nextSweep || gateway.member.isDiverged && watches.count > 0 else { return }
            sweptAt = gateway.now
            firstTimeout = .max
            unswept = ArraySlice(connections.elements)
        }
        while sweepSteps > 0, unswept.first?.sweep() == true {
            unswept.removeFirst()
            sweepSteps -= 1
        }
        if unswept.isEmpty { unswept = [] }
    }
}
