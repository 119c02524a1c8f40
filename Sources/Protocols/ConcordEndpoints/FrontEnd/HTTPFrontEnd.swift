import ConcordAPI
import ConcordBytes
package import ConcordGateway
package import ConcordHTTP
package import ConcordModel
package import ConcordReplica
package import ConcordState

/// Serves an API over HTTP/1.1: parses the requests of its channels for the gateway and writes back the replies.
///
/// Requests on one connection are processed one at a time. The next starts only after the previous reply is buffered,
/// so pipelined requests take effect in the order they were sent.
package final class HTTPFrontEnd: FrontEnd {
    /// A request that the gateway has yet to answer.
    struct Exchange {
        let connection: ServedConnection
        var pending: PendingReply
    }

    /// Returns the body of `/metrics`, which covers the whole member.
    package var renderMetrics: () -> [UInt8] = { [] }
    /// Another protocol on the same port.
    package var guest: HTTPGuest? {
        didSet { largeBody = EndpointLimits.largeBody.adding(guest?.largeBodyPaths ?? []) }
    }
    /// Consul's API, which agents pass on to this port.
    package var serviceOfAgents: (any HTTPService)?
    /// Returns whether another front end has taken the channel over, for a request with the header `Upgrade`.
    package var upgrade: ((HTTPRequest, Channel) -> Bool)?
    package let watches: WatchHub<WatchedSubject>
    let gateway: Gateway
    let metrics: RequestMetrics
    /// The route of requests that match no entry of the table.
    let otherRoute: Int
    var exchanges = SlotTable<Exchange>()
    var lockWaiters = LockWaiters()
    var gathered = GatheredReads()
    /// In the order of their barriers.
    var reads: [WaitingRead] = []
    /// When the oldest of them began, or earlier.
    var readsSince: UInt64 = 0
    /// The number of backups that are requested or being streamed.
    var backupsCount = 0 {
        didSet { lastMember.isAtBackupLimit = backupsCount >= ConnectionLimits.backupsMax }
    }
    /// Set during shutdown, when every response closes its connection.
    private(set) var isStopping = false
    private(set) var connections = SlotTable<ServedConnection>()
    let routes: Endpoints
    /// The API that this port serves instead of Concord's own.
    let service: (any HTTPService)?
    private var largeBody: HTTPLargeBody
    private var lastMember: LocalMember
    /// The `MemberView.version` that `lastMember` shows. Most turns serve no request, and do not refresh it.
    private var memberVersion = UInt64.max

    package init(_ routes: Endpoints, _ gateway: Gateway, service: (any HTTPService)? = nil) {
        self.routes = routes
        self.service = service
        largeBody = service == nil ? EndpointLimits.largeBody : HTTPLargeBody(paths: [], bytesMax: 0)
        self.gateway = gateway
        lastMember = LocalMember(status: gateway.member.status, readiness: .init(gateway.member))
        lastMember.zones = gateway.environment.zones
        watches = WatchHub(gateway)
        otherRoute = (service?.table ?? Endpoints.table).count
        metrics = RequestMetrics(routesCount: otherRoute + 1)
        watches.delegate = self
    }

    package var nextDeadline: UInt64 {
        min(
            watches.isIdle ? .max : watches.nextDeadline, readsDeadline,
            min(lockWaiters.nextDeadline, gathered.nextDeadline))
    }
    package var isIdle: Bool {
        watches.isIdle && watches.count == 0 && reads.isEmpty && lockWaiters.nextDeadline == .max
            && gathered.nextDeadline == .max
    }
    package var isWatching: Bool { watches.count > 0 }
    /// Ended watches do not count, since clients can resume them elsewhere.
    package var isBusy: Bool { connections.elements.contains { !$0.isIdle && !$0.hasEndedWatches } }

    // MARK: Channels

    package func open(_ channel: Channel) {
        connections.insert(ServedConnection(channel, largeBody: largeBody, now: gateway.now), at: channel.slot)
    }

    package func wake(_ channel: Channel) -> Bool {
        guard let connection = connections[channel.slot] else { return false }
        let unsent = channel.output.count
        parse(connection)
        channel.expectsOutput = channel.isOccupied && channel.output.count == unsent
        connection.updateHeldBytes()
        limitInput(of: connection)
        channel.isQuiet = channel.isOccupied && channel.input.isEmpty && channel.wantsInput
        return connection.keepsUp
    }

    package func didSend(on channel: Channel) {
        guard let connection = connections[channel.slot] else { return }
        // A half-closed watcher counts as gone, because an idle stream would not detect the disconnect.
        let isAwaited =
            connection.hasRequestInFlight && !connection.isWatching && !connection.isBlocked
            || connection.isBackpressured
        if channel.hasInputEnded, channel.output.isEmpty, !channel.isRunnable,
            !isAwaited || connection.departureTime <= gateway.now
        {
            return gateway.close(channel)
        }
        switch connection.activity {
        case .watches: watches.didSend(on: channel)
        case .backup(let transfer): continueBackup(transfer, on: connection)
        case .none, .replica, .barrier, .job, .login, .service: break
        }
        if connection.isBackpressured, !channel.isFull {
            connection.isBackpressured = false
            gateway.markRunnable(channel)
            gateway.markDirty(channel)
        }
        // While parsing is paused, reading stops once the input buffer reaches its limit.
        let takesMore = channel.input.count < ConnectionLimits.inputBytesMax && !channel.isReadPaused
        channel.wantsInput = (connection.keepsUp || takesMore) && !channel.isFull
    }

    package func deadline(of channel: Channel) -> UInt64 {
        guard let connection = connections[channel.slot], !hasLostLogin(connection) else { return 0 }
        return connection.deadline
    }

    package func timeOut(_ channel: Channel) {
        guard let connection = connections[channel.slot], channel.stage == .open, channel.output.isEmpty else { return }
        if connection.departureTime <= gateway.now { return }
        let isHead = connection.parser.isReadingHeadRequest(channel.input)
        if let reason = channel.origin.excess {
            refuse(Call(route: otherRoute), reason, on: connection, isHead: isHead, keepAlive: false)
        } else if connection.isMidRequest {
            let problem = Problem(.timeout, "the request arrived too slowly; send it without pauses")
            fail(Call(route: otherRoute), problem, on: connection, isHead: isHead)
        }
    }

    package func close(_ channel: Channel) {
        guard let connection = connections.remove(at: channel.slot) else { return }
        endActivity(of: connection, abortReason: "the client went away, or was too slow")
        connection.parser.abandon()
    }

    private func endActivity(of connection: ServedConnection, abortReason: String) {
        switch connection.activity {
        case .replica(let ticket):
            exchanges.remove(at: ticket.slot)
            endWait(on: connection)
            audit(AuditResult(), on: connection)
            gateway.abandon(ticket)
        case .watches:
            watches.remove(connection.channel)
            endWait(on: connection)
        case .backup(let transfer): endBackup(transfer, on: connection, abortReason: abortReason)
        case .barrier: audit(AuditResult(), on: connection)
        case .service(let exchange): exchange.end()
        case .none, .job, .login: break
        }
        releaseBackup(of: connection)
        connection.activity = .none
    }

    package func stop(_ phase: StopPhase) {
        switch phase {
        case .draining:
            isStopping = true
            watches.endAll(.stopping)
        case .closing:
            for connection in connections.elements where connection.isIdle {
                connection.channel.stage = .closing
                gateway.markDirty(connection.channel)
            }
        case .ended:
            for connection in connections.elements {
                endActivity(of: connection, abortReason: "this member stopped before the backup was sent")
            }
        }
    }

    // MARK: The member

    /// This member's status, as reported in replies and by local endpoints.
    var localMember: LocalMember {
        if memberVersion != gateway.member.version { refreshMember() }
        lastMember.setClock(wallMilliseconds: gateway.wallMilliseconds)
        return lastMember
    }

    @inline(never) private func refreshMember() {
        lastMember.follow(gateway)
        memberVersion = gateway.member.version
    }

    package func observe(_ changes: ChangedSubjects?) {
        if let changes { watches.note(changes) }
    }

    package func advance(_ state: StateMachine) {
        if !reads.isEmpty { answerReads(state) }
        if !watches.isIdle { watches.serve(state) }
        if lockWaiters.nextDeadline <= gateway.now { answerSupersededWaits() }
        if gathered.nextDeadline <= gateway.now { submitGathered() }
    }

    package func writeMetrics(to page: inout MetricsText) {
        let names =
            (service?.table ?? Endpoints.table).map { ("\($0.method.name)", $0.pathTemplate) } + [("other", "other")]
        let labels = names.map { [(name: "method", value: $0), (name: "endpoint", value: $1)] }
        let prefix = "concord_\(service?.name ?? "http")_request"
        page.begin(.counter, "\(prefix)s_total", "HTTP responses by route and status.")
        metrics.writeCounts(to: &page) { labels[$0] + [("code", "\($1)")] }
        page.begin(.histogram, "\(prefix)_duration_seconds", "Time from a complete request to its response.")
        metrics.writeDurations(to: &page) { labels[$0] }
    }

    // MARK: Input

    private func parse(_ connection: ServedConnection) {
        let channel = connection.channel
        var answered = 0
        while case .open = channel.stage, !connection.hasRequestInFlight {
            if channel.isFull { return connection.isBackpressured = true }
            if answered == ConnectionLimits.requestsPerTurn { return gateway.markRunnable(channel) }
            connection.parser.limits.bodyBytesMax = max(
                Int(gateway.member.status.valueBytesMax) + HTTPLimits.bodyOverheadBytes, HTTPLimits.bodyBytesDefault)
            switch connection.parser.parse(&channel.input) {
            case .needMore: return connection.updatePhase(now: gateway.now)
            case .sendContinue: channel.output.write { $0.writeContinueResponse() }
            case .request(let request):
                answered += 1
                begin(request, on: connection)
                connection.updatePhase(now: gateway.now, isNewRequest: true)
            case .failed(let failure):
                if passHTTP2(on: connection) { continue }
                let isHead = connection.parser.hasRefusedHead
                fail(Call(route: otherRoute), Problem(failure), on: connection, isHead: isHead)
            }
        }
    }

    /// Discards the connection's unfinished and pipelined requests if there is no memory for them.
    private func limitInput(of connection: ServedConnection) {
        guard connection.unparsedBytes > OverloadLimits.smallBytes, connection.channel.frontEnd === self else { return }
        let route =
            connection.parser.unfinishedRequest.map { service?.route(of: $0) ?? routes.route(of: $0) } ?? otherRoute
        gateway.account(connection.channel)
        let isUrgent = service == nil && routes.kind(ofRoute: route).isUrgent
        if let request = connection.parser.unfinishedRequest { attributeEarly(request, on: connection) }
        guard gateway.exceedsRequestBytes(for: connection.channel, share: isUrgent ? .urgent : .ordinary) else {
            return
        }
        let isHead = connection.parser.isReadingHeadRequest(connection.channel.input)
        connection.channel.input = ByteQueue()
        connection.parser.abandon()
        connection.updateHeldBytes()
        if connection.isWatching || connection.holdsBackup {
            gateway.close(connection.channel)
        } else if connection.hasRequestInFlight || connection.channel.isFull {
            connection.closesAfterResponse = true
            if !connection.hasRequestInFlight { connection.channel.stage = .closing }
        } else if connection.channel.stage == .open {
            refuse(Call(route: route), .requestBytes, on: connection, isHead: isHead, keepAlive: false)
        }
    }
}

extension HTTPFrontEnd: WatchHubDelegate {
    package func watchWasDenied(_ denial: AccessDenial, on channel: Channel) {
        guard let connection = connections[channel.slot] else { return }
        audit(AuditResult(denial), on: connection)
    }

    package func watchesDidEnd(on channel: Channel) {
        guard let connection = connections[channel.slot] else { return }
        connection.hasEndedWatches = true
        endWait(on: connection)
        var end = ByteWriter()
        if connection.isChunked { end.endChunkedBody() }
        channel.append(end.bytes)
        release(connection, keepAlive: false)
    }
}
