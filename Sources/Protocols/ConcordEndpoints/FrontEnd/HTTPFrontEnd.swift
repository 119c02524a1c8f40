internal import ConcordAPI
internal import ConcordBytes
package import ConcordEndpoints
internal import ConcordHTTP
package import ConcordLinux
package import ConcordReplica

/// Manages all client connections: parses their requests for the replica and writes back its replies.
///
/// Requests on one connection are processed one at a time. The next starts only after the previous reply is buffered,
/// so pipelined requests take effect in the order they were sent.
package final class ClientConnections {
    /// New requests, and requests whose client has disconnected. The event loop drains both lists every turn.
    package var submittedRequests: [ReplicaRequest] = []
    var abandonedRequests: [RequestID] = []
    /// This member's status, as reported in replies and by local endpoints.
    package var localMember: LocalMember
    /// Set during shutdown, when every response closes its connection.
    var isStopping = false
    let backups: BackupThread
    /// The number of backups that are requested or being streamed.
    var backupsCount = 0
    var finishedBackups: [FinishedBackup] = []

    var watches = WatchHub()
    var access = MemberAccess()
    var tls: ServerTLS.Port?
    var threads: IOThreads?
    var handshakes = HandshakeQueue()
    var tlsFailures = LogThrottle(intervalMilliseconds: 10_000)
    package var limits = OverloadLimits()
    var admission = Admission()
    package internal(set) var buffered = BufferedBytes()
    let metrics = Metrics()
    var slowRequests: SlowRequestLog?
    var renderMetrics: () -> [UInt8] = { [] }

    private let poller: Poller
    let endpoints: Endpoints
    private(set) var connections = SlotMap<ClientConnection>()
    let connectionsMax: Int
    /// The number of connections from each address, without those in the reserve.
    private var hosts: [RemoteHost: Int] = [:]
    /// The connections accepted beyond a limit, oldest first. Each can serve one urgent request.
    private var reserve: [ClientConnection] = []
    private var lastRequest: UInt64 = 0
    private(set) var dirty: [ClientConnection] = []
    private var runnable: [ClientConnection] = []
    private var wheel: TimingWheel

    /// The maximum number of locally answered requests per connection and turn.
    private static let requestsPerTurn = 32

    package init(
        poller: Poller, endpoints: Endpoints, backups: BackupThread, localMember: LocalMember,
        connectionsMax: Int = ServerLimits.clientConnectionsMax, now: UInt64
    ) {
        self.connectionsMax = connectionsMax
        self.poller = poller
        self.backups = backups
        self.endpoints = endpoints
        self.localMember = localMember
        wheel = TimingWheel(now: now)
    }

    package var count: Int { connections.count }
    var hasRunnable: Bool { !runnable.isEmpty }
    /// Whether there is work to do without waiting for I/O.
    var hasWork: Bool {
        !runnable.isEmpty || hasReadyWatch || !handshakes.isEmpty || !admission.queue.isEmpty && hasCapacity
    }
    /// Whether any client still awaits a response. Ended watches do not count, since clients can resume them elsewhere.
    var isBusy: Bool {
        connections.elements.contains { !$0.isIdle && $0.stage != .lingering && !$0.hasEndedWatches }
    }

    // MARK: Events

    /// Takes ownership of a new connection. At the connection limit, it goes into the reserve.
    package func accept(_ socket: consuming StreamSocket, isAdmin: Bool = false, now: UInt64) {
        let isFull = !isAdmin && connections.count - reserve.count >= connectionsMax
        let key = connections.reserve()
        do throws(SystemError) {
            let connection = try ClientConnection(socket, key: key, poller: poller, now: now)
            connections.fill(key, with: connection)
            connection.access.isAdminSocket = isAdmin
            if isFull {
                addToReserve(connection, .connections, now: now)
            } else if let host = connection.host {
                let isAllowed = hosts[host, default: 0] < limits.connectionsPerAddress ?? .max
                if isAllowed { hosts[host, default: 0] += 1 } else { addToReserve(connection, .address, now: now) }
            }
            watch(connection, now: now)
        } catch {
            connections.remove(key)
        }
    }

    package func handle(_ event: ReadyDescriptor, scratch: borrowing ScratchBuffer, now: UInt64) {
        guard let connection = connections[Token(rawValue: event.token).key] else { return }
        if event.isClosed && !connection.interest.contains(.readable) { return drop(connection, now: now) }
        if connection.socket.isHandshaking { return queueHandshake(of: connection) }
        if event.isReadable && connection.interest.contains(.readable) {
            connection.isReadPaused = pausesReading(connection)
            if !connection.isReadPaused { receive(on: connection, scratch: scratch, now: now) }
        }
        markDirty(connection)
    }

    private func pausesReading(_ connection: ClientConnection) -> Bool {
        admission.isShedding && (connection.isAdmitted || connection.queuedRequest != nil)
    }

    private func receive(on connection: ClientConnection, scratch: borrowing ScratchBuffer, now: UInt64) {
        var taken = 0
        while taken < ServerLimits.receiveBytesPerTurn / 4 {
            guard let count = connection.receive(scratch: scratch, now: now) else {
                connection.hasPeerClosed = true
                break
            }
            taken += count
            if connection.stage == .open { advance(connection, now: now) }
            // A short read means that the socket is drained.
            if count < scratch.count || connection.hasRequestInFlight { break }
            if connection.isRunnable || connection.isBackpressured { break }
        }
        limitInput(of: connection, now: now)
    }

    /// Parses input left over from earlier turns, until this turn's time budget runs out.
    package func runWaiting(scratch: borrowing ScratchBuffer, now: UInt64, untilNanoseconds end: UInt64) {
        let waiting = runnable
        runnable.removeAll(keepingCapacity: true)
        for (position, connection) in waiting.enumerated() {
            if position > 0, SystemClock.monotonicNanoseconds() > end {
                runnable.insert(contentsOf: waiting[position...], at: 0)
                return
            }
            connection.isRunnable = false
            guard connections[connection.token.key] === connection else { continue }
            if connection.isReadPaused, connection.input.isEmpty {
                receive(on: connection, scratch: scratch, now: now)
            } else {
                advance(connection, now: now)
                // Input that arrived with a TLS handshake has not been checked yet.
                limitInput(of: connection, now: now)
            }
            connection.isReadPaused = connection.isReadPaused && pausesReading(connection)
            markDirty(connection)
        }
    }

    package func deliver(_ reply: ReplicaReply, now: UInt64) {
        if reply.id == ClientConnections.barrierRequest { return barrierAnswered(reply) }
        guard let connection = connections[index: Int(SlotMap<ClientConnection>.index(of: reply.id.rawValue))],
            connection.pending?.id == reply.id, var pending = connection.pending?.reply
        else { return }
        connection.pending = nil
        releaseAdmission(of: connection)
        if var request = pending.postponedRequest, case .answer = reply.result {
            request.keepAlive = pending.keepAlive
            return resume(request, on: connection, now: now)
        }
        audit(reply, for: pending, on: connection)
        if isStopping || connection.isInReserve { pending.keepAlive = false }
        let offset = connection.output.count
        endpoints.write(reply, for: pending, localMember: localMember, into: &connection.output)
        limitResponse(to: reply, on: connection, at: offset, keepAlive: pending.keepAlive)
        recordResponse(on: connection, at: offset)
        if dropIfOutOfMemory(connection, now: now) { return }
        markDirty(connection)
        if case .watch(let starts) = reply.result, let watched = pending.watched, !pending.isHead {
            return beginWatches(watched, starts, on: connection, now: now)
        }
        if case .backup(let source) = reply.result, !pending.isHead {
            beginBackup(source, on: connection, id: reply.id, keepAlive: pending.keepAlive, now: now)
            return
        }
        releaseBackup(of: connection, isComplete: false, now: now)
        finishAnswer(on: connection, keepAlive: pending.keepAlive, now: now)
    }

    /// Called once a response is fully buffered, to let the connection's next request start.
    func finishAnswer(on connection: ClientConnection, keepAlive: Bool, now: UInt64) {
        connection.updatePhase(now: now, isNewRequest: true)
        if !keepAlive { connection.stage = .closing }
        markRunnable(connection)
    }

    /// Flushes the output of this turn, once per connection.
    package func flush(now: UInt64) {
        let waiting = dirty
        dirty.removeAll(keepingCapacity: true)
        for connection in waiting {
            connection.isDirty = false
            guard connections[connection.token.key] === connection else { continue }
            // Output that is held back for the next turn must not run into the send timeout.
            let mayWait = now < connection.lastSent + ServerLimits.sendMilliseconds / 2
            if connection.isReadPaused && connection.isRunnable && mayWait { continue }
            if dropIfOutOfMemory(connection, now: now) { continue }
            guard connection.flush(now: now) else {
                drop(connection, now: now)
                continue
            }
            noteFlush(of: connection, now: now)
            if connection.output.isEmpty {
                if connection.stage == .closing { connection.startLingering(now: now) }
                // Treat a half-closed watcher as gone: an idle stream would not detect the disconnect.
                let isAwaited = connection.hasRequestInFlight && connection.watches.isEmpty
                if connection.hasPeerClosed && !isAwaited && !connection.isRunnable {
                    drop(connection, now: now)
                    continue
                }
            }
            continueBackup(of: connection)
            if !connection.watches.isEmpty {
                connection.releaseBuffers()
                markReady(connection)
            }
            if connection.isBackpressured && connection.output.count < ServerLimits.outputBytesMax {
                connection.isBackpressured = false
                markRunnable(connection)
            }
            if !connection.updateInterest() { drop(connection, now: now) }
        }
    }

    // MARK: Timeouts

    var nextDeadline: UInt64 {
        min(wheel.nextDeadline ?? .max, nextOverloadScan, isWatched ? watches.progress.nextAt : .max)
    }

    package func tick(now: UInt64) {
        scanForOverload(now: now)
        for key in wheel.advance(to: now) {
            guard let connection = connections[key] else { continue }
            if connection.deadline > now {
                watch(connection, now: now)
            } else if connection.isInReserve {
                evict(connection, now: now)
            } else if connection.stage == .open && connection.isMidRequest && connection.output.isEmpty {
                metrics.routes[Metrics.otherRoute].count(status: 408)
                let problem = Problem(.timeout, "the request arrived too slowly; send it without pauses")
                endpoints.write(problem, keepAlive: false, localMember: localMember, into: &connection.output)
                connection.stage = .closing
                connection.updatePhase(now: now)
                watch(connection, now: now)
                markDirty(connection)
            } else {
                drop(connection, now: now)
            }
        }
    }

    /// Schedules a timeout check at least once a second, because a deadline moves earlier when an idle connection
    /// starts a request.
    private func watch(_ connection: ClientConnection, now: UInt64) {
        wheel.insert(connection.token.key, deadline: min(connection.deadline, now + 1000))
    }

    /// Closes the connections that have no request in progress.
    func closeIdle(now: UInt64) {
        for connection in connections.elements where connection.isIdle {
            connection.startLingering(now: now)
            if !connection.updateInterest() { drop(connection, now: now) }
        }
    }

    // MARK: Requests

    private func advance(_ connection: ClientConnection, now: UInt64) {
        var answered = 0
        while connection.stage == .open && !connection.hasRequestInFlight {
            if connection.output.count >= ServerLimits.outputBytesMax {
                connection.isBackpressured = true
                break
            }
            if answered == ClientConnections.requestsPerTurn {
                markRunnable(connection)
                break
            }
            switch connection.parser.parse(&connection.input) {
            case .needMore:
                connection.updatePhase(now: now)
                return
            case .sendContinue:
                connection.output.write { $0.writeContinueResponse() }
            case .request(let request):
                answered += 1
                begin(request, on: connection, now: now)
                connection.updatePhase(now: now, isNewRequest: true)
            case .failed(let failure):
                let offset = connection.output.count
                endpoints.write(failure, localMember: localMember, into: &connection.output)
                recordResponse(on: connection, at: offset)
                connection.stage = .closing
                connection.updatePhase(now: now)
            }
        }
    }

    func take(_ request: HTTPRequest, on connection: ClientConnection, isAfterBarrier: Bool = false, now: UInt64) {
        if refusePlaintext(request, on: connection) { return }
        switch decide(request, on: connection, isAfterBarrier: isAfterBarrier, now: now) {
        case .respond(var reply):
            reply.fillMetrics(renderMetrics)
            if isStopping || connection.isInReserve { reply.keepAlive = false }
            endpoints.write(reply, localMember: localMember, into: &connection.output)
            if !reply.keepAlive { connection.stage = .closing }
        case .submit(let body, _, let reply) where body.waitsForChange && isAtWaitingLimit:
            refuse(connection, .waits, keepAlive: reply.keepAlive)
        case .submit(let body, let timeoutMilliseconds, let reply):
            lastRequest += 1
            // The request id embeds the connection's slot index, which routes the reply back.
            let index = SlotMap<ClientConnection>.index(of: connection.token.key)
            let id = RequestID(lastRequest << SlotMap<ClientConnection>.indexBits | index)
            connection.pending = (id, reply)
            if case .backup = body { reserveBackup(on: connection) }
            submit(
                ReplicaRequest(
                    id: id, timeoutMilliseconds: timeoutMilliseconds, body: body, principal: connection.access.principal
                ), on: connection, now: now)
        }
    }

    // MARK: Reserve for urgent requests

    /// Evicts the oldest connection if necessary, so that silent connections cannot keep a health check out.
    private func addToReserve(_ connection: ClientConnection, _ reason: OverloadReason, now: UInt64) {
        if reserve.count == ServerLimits.reserveConnectionsMax { evict(reserve[0], now: now) }
        connection.reserveDeadline = now + ServerLimits.reserveMilliseconds
        connection.reserveReason = reason
        reserve.append(connection)
    }

    private func evict(_ connection: ClientConnection, now: UInt64) {
        if connection.stage == .open { refuse(connection, connection.reserveReason, keepAlive: false) }
        _ = connection.flush(now: now)
        drop(connection, now: now)
    }

    // MARK: Work queues

    func markDirty(_ connection: ClientConnection) {
        account(connection)
        guard !connection.isDirty else { return }
        connection.isDirty = true
        dirty.append(connection)
    }

    func markRunnable(_ connection: ClientConnection) {
        guard !connection.isRunnable, connection.stage == .open, !connection.input.isEmpty || connection.isReadPaused
        else { return }
        connection.isRunnable = true
        runnable.append(connection)
    }

    func drop(_ connection: ClientConnection, now: UInt64) {
        audit(AuditResult(), on: connection)
        if let pending = connection.pending, connection.queuedRequest == nil {
            abandonedRequests.append(pending.id)
        }
        releaseBackup(of: connection, isComplete: false, now: now)
        releaseWatches(of: connection)
        releaseAdmission(of: connection)
        releaseMemory(of: connection)
        if connection.isInReserve {
            reserve.removeAll { $0 === connection }
        } else if let host = connection.host, let count = hosts[host] {
            hosts[host] = count > 1 ? count - 1 : nil
        }
        connections.remove(connection.token.key)
    }
}
