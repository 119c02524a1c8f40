import ConcordBytes
package import ConcordGateway
import ConcordModel
package import ConcordReplica
package import ConcordState

/// Serves ZooKeeper's protocol for one member. See docs/internals/decisions/0043.
///
/// Reads are answered from the member's state after a read barrier. Writes and renewals go through the gateway.
package final class ZooKeeperFrontEnd: FrontEnd {
    /// A request that the gateway has not answered yet.
    enum Submission {
        case renewal([ZooKeeperConnection], requestedAt: UInt64)
        /// The first `count` requests of the connection's queue, or its start or end.
        case command(ZooKeeperConnection, count: Int, requestedAt: UInt64, [AuditedStep])
        /// The leader's view of the members, for `mntr`.
        case members(ZooKeeperConnection)
    }

    package var settings: ZooKeeperSettings
    package internal(set) var counters = ZooKeeperCounters()
    /// Returns the process's open file descriptors and their limit, for `mntr`.
    package var descriptors: (() -> (open: Int, limit: Int))?
    /// Kerberos reads files and may ask a directory, so it gets a thread of its own. By default it uses the worker.
    package var runKerberosStep: ((Job) -> Void)?
    var kerberosStepsCount = 0
    let gateway: Gateway
    let startedAt: UInt64
    let metrics = RequestMetrics(routesCount: ZooKeeperFrontEnd.operations.count + 1)
    private(set) var connections: [UInt64: ZooKeeperConnection] = [:]
    /// Unlike the dictionary, this has the same order in every process, which a simulation needs.
    private(set) var connectionsBySlot = SlotTable<ZooKeeperConnection>()
    private var lastID: UInt64 = 0
    var submissions = SlotTable<Submission>()
    var watches: WatchTable
    var childLists = ChildLists()
    /// No request is served while there are any.
    let changes: ChangeQueue
    /// What is left to send of the last change that was taken from `changes`, which is not empty until then.
    var announcements: [Announcement] = []
    /// The connections whose sessions are to be renewed at the end of `advance`.
    var renewals: [ZooKeeperConnection] = []
    /// What is left of `ZooKeeperLimits.workPerTurn`.
    var workLeft = 0
    private var workEnd: UInt64 = 0

    private(set) var nanoseconds: UInt64 = 0
    /// Set for a graceful shutdown. Each connection is closed once its requests are answered.
    private var isStopping = false
    private var runnable: ArraySlice<ZooKeeperConnection> = []
    /// The connections that wait for a read barrier or for `changes`, and the barrier that was confirmed when they were
    /// last woken; `nil` wakes them anyway.
    private var parked: (connections: [ZooKeeperConnection], barrier: UInt64?) = ([], nil)
    /// When no connection was last left runnable for lack of time.
    private var caughtUpAt: UInt64 = 0
    private var nextSweep: UInt64 = 0

    package init(settings: ZooKeeperSettings, _ gateway: Gateway) {
        self.settings = settings
        self.gateway = gateway
        startedAt = gateway.now
        changes = ChangeQueue(gateway)
        watches = WatchTable(gateway)
    }

    package var connectionsCount: Int { connections.count }
    package var watchesCount: Int { watches.count }
    package var isWatching: Bool { watches.count > 0 }
    package var isBusy: Bool { !connections.isEmpty || hasWork }
    package var nextDeadline: UInt64 { hasWork ? 0 : connections.isEmpty ? .max : nextSweep }
    private var hasWork: Bool { !runnable.isEmpty || !renewals.isEmpty || changes.canAnnounce || watches.hasAbandoned }

    /// The time of the latest `advance`. The turn's own may be older than a request, if the process was paused.
    var now: UInt64 { nanoseconds / 1_000_000 }

    /// Why the member serves no sessions, if it does not.
    var outageReason: String? {
        if gateway.member.isDiverged { return "this member's state is being replaced" }
        return gateway.member.isInOutage ? "this member has no leader" : nil
    }

    // MARK: Channels

    package func open(_ channel: Channel) {
        lastID += 1
        let connection = ZooKeeperConnection(
            id: lastID, channel, randomBytes: gateway.environment.randomBytes(16), now: gateway.now)
        connections[lastID] = connection
        connectionsBySlot.insert(connection, at: channel.slot)
        // The client tries another member.
        guard let reason = channel.origin.excess else { return }
        gateway.metrics.countRefusal(reason)
        gateway.close(channel, because: "there are too many connections")
    }

    /// The slot of a closed channel may belong to another by now.
    private func connection(on channel: Channel) -> ZooKeeperConnection? {
        channel.stage == .closed ? nil : connectionsBySlot[channel.slot]
    }

    package func wake(_ channel: Channel) -> Bool {
        if let connection = connection(on: channel) { schedule(connection) }
        return false
    }

    package func didSend(on channel: Channel) {
        guard let connection = connection(on: channel) else { return }
        if connection.hasWaitingRequests, channel.sentBytes != connection.sentBytes { schedule(connection) }
        connection.sentBytes = channel.sentBytes
        // Input that waits for its turn to be parsed is bounded by one read.
        let isUnparsed = connection.isRunnable && !channel.input.isEmpty
        channel.wantsInput = !isUnparsed && connection.hasRoomForRequests(in: gateway)
    }

    /// The session lives on.
    package func close(_ channel: Channel) {
        guard let connection = connectionsBySlot.remove(at: channel.slot) else { return }
        connections[connection.id] = nil
        if let reason = channel.closeReason { report(connection, reason) }
        renew(connection)
        connection.discardRequests()
        watches.abandon(by: connection.id)
        if connections.isEmpty { childLists = ChildLists() }
    }

    package func stop(_ phase: StopPhase) {
        if phase == .closing { isStopping = true }
        guard phase == .ended else { return }
        for case .command(_, _, _, let steps) in submissions.elements { audit(steps, .failed(.outcomeUnknown)) }
    }

    // MARK: The gateway

    package func deliver(_ reply: ReplicaReply, for ticket: Ticket, queuedMilliseconds: UInt64) {
        switch submissions.remove(at: ticket.slot) {
        case .renewal(let renewed, let requestedAt): finishRenewal(of: renewed, requestedAt: requestedAt, reply.result)
        case .command(let connection, let count, let requestedAt, let steps):
            connection.isWaiting = false
            for index in connection.queue.indices.prefix(count) {
                connection.queue[index].call.queuedMilliseconds += queuedMilliseconds
            }
            audit(steps, reply.result)
            finishCommand(of: connection, count: count, requestedAt: requestedAt, reply.result)
            schedule(connection)
        case .members(let connection):
            connection.isWaiting = false
            connection.members = if case .cluster(let view) = reply.result { view.members } else { [] }
            schedule(connection)
        case nil: break
        }
    }

    /// The protocol has no error for overload, so the writes are submitted again.
    package func refuse(_ ticket: Ticket) {
        guard case .command(let connection, _, _, _) = submissions.remove(at: ticket.slot) else { return }
        gateway.metrics.countRefusal(.queue)
        connection.isWaiting = false
        schedule(connection)
    }

    package func prepare(_ state: StateMachine) {
        // A job may have just replaced the state. The replies to its writes must precede later notifications.
        if state.revision == gateway.member.status.revision { advance(state) }
    }

    /// Notifies watchers, and then parses, submits and answers requests within the budget of one step.
    package func advance(_ state: StateMachine) {
        guard isBusy else { return }
        nanoseconds = gateway.environment.nanoseconds()
        workLeft = ZooKeeperLimits.workPerTurn
        // Notifications go first, so that no reply shows a change before its watch has fired.
        notifyWatchers(state)
        if now >= nextSweep { sweep(state) }
        watches.removeAbandoned()
        if changes.isEmpty, parked.barrier != gateway.confirmedBarrier {
            for connection in parked.connections {
                connection.isParked = false
                schedule(connection)
            }
            parked = ([], gateway.confirmedBarrier)
        }
        workEnd = gateway.environment.nanoseconds() + ZooKeeperLimits.stepNanoseconds
        while !runnable.isEmpty, mayWork, let connection = runnable.popFirst() {
            connection.isRunnable = false
            run(connection, state)
        }
        if runnable.isEmpty {
            runnable = []
            caughtUpAt = now
        }
        requestRenewals()
    }

    /// The count alone would underrate requests that touch cold memory, such as those that set a million watches.
    var mayWork: Bool { workLeft > 0 && gateway.environment.nanoseconds() <= workEnd }

    func schedule(_ connection: ZooKeeperConnection) {
        guard !connection.isRunnable, connection.isOpen else { return }
        connection.isRunnable = true
        runnable.append(connection)
    }

    private func park(_ connection: ZooKeeperConnection) {
        if !changes.isEmpty { parked.barrier = nil }
        guard !connection.isParked else { return }
        connection.isParked = true
        parked.connections.append(connection)
    }

    // MARK: Requests

    private func run(_ connection: ZooKeeperConnection, _ state: StateMachine) {
        guard connection.isOpen else { return }
        defer { gateway.markDirty(connection.channel) }
        // Parsing goes on during a burst of notifications, because it is what renews a session.
        parse(connection, state)
        if connection.channel.input.count > OverloadLimits.smallBytes,
            gateway.exceedsRequestBytes(for: connection.channel, share: .unfinished)
        {
            return gateway.dropSlowReader(connection.channel)
        }
        guard changes.isEmpty else { return park(connection) }
        while connection.isOpen, let pending = connection.queue.first {
            guard mayWork else { return schedule(connection) }
            guard case .answered(let error) = serve(pending, on: connection, state) else { break }
            workLeft -= 1
            finish(pending, error, on: connection)
            guard connection.isOpen else { return }
            connection.removeFirstRequest()
            parse(connection, state)
        }
        guard connection.queue.isEmpty, !connection.isRunnable else { return }
        if connection.channel.hasInputEnded || isStopping { close(connection) }
    }

    /// Moves the complete packets from the input to the queue.
    private func parse(_ connection: ZooKeeperConnection, _ state: StateMachine) {
        while connection.channel.input.count >= 4, !isStopping, connection.attachment != nil || !connection.hasGreeted,
            connection.hasRoomForRequests(in: gateway)
        {
            let length = (0..<4).reduce(0) { $0 << 8 | Int(connection.channel.input[$1]) }
            if !connection.hasGreeted, let word = FourLetterWord(prefix: length) {
                return enqueue(.command(word), xid: 0, bytesCount: 0, on: connection)
            }
            let limit =
                connection.hasGreeted
                ? Int(state.setting(.valueBytesMax)) + ZooKeeperLimits.packetOverheadBytes
                : ZooKeeperLimits.greetingBytesMax
            guard length <= limit else {
                return refuse(connection, "a packet is too large, or not ZooKeeper's protocol")
            }
            guard connection.channel.input.count >= 4 + length else { return }
            connection.channel.input.consume(4)
            let packet = connection.channel.input.take(length)
            var reader = JuteReader(packet)
            workLeft -= 1 + length / 256
            if !connection.hasGreeted, let request = try? ConnectRequest(packet) {
                enqueue(.connect(request), xid: 0, bytesCount: length, on: connection)
            } else if connection.hasGreeted, let xid = try? reader.readInt(), let type = try? reader.readInt() {
                enqueue(Request(type: type, body: &reader), xid: xid, type: type, bytesCount: length, on: connection)
            } else {
                return refuse(connection, "a packet is too short")
            }
        }
    }

    private func enqueue(
        _ request: Request, xid: Int32, type: Int32 = 0, bytesCount: Int, on connection: ZooKeeperConnection
    ) {
        let operations = ZooKeeperFrontEnd.operations
        let route = operations.firstIndex { $0.rawValue == type } ?? operations.count
        connection.enqueue(
            .init(
                xid: xid, request: request, bytesCount: bytesCount,
                call: Call(route: route, startNanoseconds: nanoseconds),
                barrier: request.readsState ? gateway.requestBarrier() : 0))
        connection.hasGreeted = true
        connection.heardAt = now
        connection.deservesRenewal = true
        connection.packets.received += 1
        counters.packetsReceived += 1
        if isRenewalDue(connection) { renew(connection) }
    }

    private enum Progress {
        case waiting
        case answered(ZooKeeperError?)

        init(isAnswered: Bool) { self = isAnswered ? .answered(nil) : .waiting }
    }

    /// Takes the first request of a connection as far as it can go now.
    private func serve(
        _ pending: ZooKeeperConnection.Pending, on connection: ZooKeeperConnection, _ state: StateMachine
    )
        -> Progress
    {
        if case .command(let word) = pending.request {
            return Progress(isAnswered: answer(word, on: connection, state))
        }
        if let reason = outageReason { refuse(connection, reason) }
        guard connection.isOpen, !connection.isWaiting, now >= connection.notBefore else { return .waiting }
        guard pending.barrier <= gateway.confirmedBarrier else {
            park(connection)
            return .waiting
        }
        switch pending.request {
        case .connect(let request): return Progress(isAnswered: serve(request, on: connection, state))
        case .closeSession: return Progress(isAnswered: closeSession(pending, on: connection, state))
        default: break
        }
        let first = connection.queue.startIndex
        guard isAttached(connection, state), admitRequest(at: first, of: connection) else { return .waiting }
        if case .write = pending.request, pending.result == nil {
            submitWrites(of: connection, state)
            return .waiting
        }
        guard mayReply(on: connection), !offloadRead(pending, on: connection, state),
            !offloadLogin(pending.request, on: connection)
        else { return .waiting }
        if case .setWatches(let zxid, let list) = pending.request {
            // The notifications that are due precede the reply.
            let rest = restoreWatches(list, after: zxid, on: connection, state)
            guard connection.isOpen else { return .waiting }
            connection.queue[first].request = .setWatches(after: zxid, rest)
            if !rest.isEmpty { schedule(connection) }
            guard rest.isEmpty else { return .waiting }
        }
        connection.releaseNotifications(through: pending.revision)
        let before = connection.channel.output.count
        defer { workLeft -= max(connection.channel.output.count - before, 0) / 1024 }
        return .answered(answer(pending, on: connection, state))
    }

    /// Applies the rate limit of the client's token. Pings are exempt, so that a busy client keeps its session.
    func admitRequest(at index: Int, of connection: ZooKeeperConnection) -> Bool {
        guard !connection.queue[index].isAdmitted,
            let token = gateway.trackedToken(of: connection.principal, on: connection.channel)
        else { return true }
        if case .ping = connection.queue[index].request { return true }
        if let delay = gateway.delay(for: token, isRenewal: false) {
            if index == connection.queue.startIndex { connection.notBefore = now + delay }
            return false
        }
        connection.queue[index].isAdmitted = true
        return true
    }

    // MARK: Connections

    private func sweep(_ state: StateMachine) {
        nextSweep = now + ZooKeeperLimits.sweepMilliseconds
        parked.connections.removeAll { !$0.isOpen }
        // A later barrier also serves the requests that waited for a failed one.
        if !parked.connections.isEmpty, !gateway.isBarrierUnderWay { gateway.requestBarrier() }
        // Reads need no admission, so their overload shows only as connections that wait for their turn.
        if now >= caughtUpAt + OverloadLimits.standingQueueMilliseconds, runnable.count > 1 {
            gateway.metrics.countRefusal(.queue)
        }
        let outageReason = outageReason
        // A state that has diverged may have given wrong lists.
        if outageReason != nil { childLists = ChildLists() }
        for connection in connectionsBySlot.elements {
            if now - connection.heardAt > max(connection.timeoutMilliseconds, connection.isOpen ? 0 : 1000) {
                gateway.close(connection.channel)
            }
            guard connection.isOpen else { continue }
            if isRenewalDue(connection) { renew(connection) }
            if connection.notBefore > 0, connection.notBefore <= now || isStopping {
                connection.notBefore = 0
                schedule(connection)
            }
            if let outageReason, connection.attachment != nil { refuse(connection, outageReason) }
            if connection.attachment == nil, connection.isParked, changes.isEmpty,
                now - connection.heardAt >= ZooKeeperLimits.connectMilliseconds(isReady: gateway.member.isReady)
            {
                refuse(connection, "this member cannot reach a leader")
            }
            guard connection.isOpen, connection.queue.isEmpty else { continue }
            if isStopping { close(connection) }
            if connection.attachment != nil { _ = isAttached(connection, state) }
        }
    }
}
