import ConcordBytes
package import ConcordModel
package import ConcordReplica
import ConcordState

/// Serves ZooKeeper's protocol for one member. It has no sockets, clock or randomness. See docs/decisions/0043.
///
/// In each turn, the server passes in the input, calls `advance`, and gives `takeRequests` to the replica. It then
/// delivers the replica's replies, calls `advance` again, and sends the output of `takeDirty`.
package final class ZooKeeperFrontEnd {
    /// A request that the replica has not answered yet.
    enum Submission {
        case barrier(UInt64)
        case renewal([ZooKeeperConnection], requestedAt: UInt64)
        /// The first `count` requests of the connection's queue, or its start or end.
        case command(ZooKeeperConnection, count: Int, requestedAt: UInt64, [ZooKeeperAuditRecord])
    }

    package let settings: ZooKeeperSettings
    package internal(set) var counters = ZooKeeperCounters()
    /// Set for a graceful shutdown. Each connection is closed once its requests are answered.
    package var isStopping = false
    /// Returns `nil` if a token may send another request, or else the milliseconds until it may.
    package var rateLimit: (Principal) -> UInt64? = { _ in nil }
    package var audit: ((ZooKeeperAuditRecord) -> Void)?
    /// Tells the operator why a client was turned away, which the protocol cannot tell the client.
    package var report: (_ address: String, _ reason: String) -> Void = { _, _ in }

    private(set) var connections: [UInt64: ZooKeeperConnection] = [:]
    private(set) var now: UInt64 = 0
    var watches = WatchTable()
    /// The changes up to this revision have been read from the history.
    var notifiedRevision = Revision.zero
    /// The changes whose watches have yet to fire. No request is served while there are any.
    var unannounced: ArraySlice<ZNodeChange> = []
    /// The restrictive ACLs of the nodes that `unannounced` deletes.
    var deletedACLs: [Key: ACL] = [:]
    /// The connections whose sessions are to be renewed at the end of `advance`.
    var renewals: [ZooKeeperConnection] = []
    /// The buffers of all connections at the last sweep, plus the output since.
    var bufferedBytes = 0
    /// What is left of `ZooKeeperLimits.workPerTurn`.
    var workLeft = 0

    private let requestID: (UInt64) -> RequestID
    private var lastRequest: UInt64 = 0
    private var requests: [ReplicaRequest] = []
    private var submissions: [RequestID: Submission] = [:]
    private var barriers = (requested: UInt64(0), completed: UInt64(0), isWanted: false, hasFailed: false)
    private var awaitingBarrier: [ZooKeeperConnection] = []
    private var runnable: ArraySlice<ZooKeeperConnection> = []
    private var dirty: [ZooKeeperConnection] = []
    private var nextSweep: UInt64 = 0

    /// - Parameter requestID: maps each number to an id that no other request to the replica has.
    package init(settings: ZooKeeperSettings, requestID: @escaping (UInt64) -> RequestID) {
        (self.settings, self.requestID) = (settings, requestID)
    }

    package var connectionsCount: Int { connections.count }

    /// While there are any, the replica must track its changes, so that no event is compacted unread.
    package var watchesCount: Int { watches.count }

    /// Whether `advance` has nothing to do.
    package var isIdle: Bool { connections.isEmpty && !hasWork }

    package var nextDeadline: UInt64 { hasWork || !requests.isEmpty ? 0 : connections.isEmpty ? .max : nextSweep }

    private var hasWork: Bool { !runnable.isEmpty || !renewals.isEmpty || !unannounced.isEmpty || watches.hasAbandoned }

    // MARK: The server's side

    package func add(_ connection: ZooKeeperConnection) { connections[connection.key] = connection }

    /// Call this when a connection has new input, or has sent some of its output.
    package func wake(_ connection: ZooKeeperConnection) {
        guard !connection.isRunnable, connection.stage == .open else { return }
        connection.isRunnable = true
        runnable.append(connection)
    }

    /// Call this when the socket has been closed. The session lives on.
    package func remove(_ connection: ZooKeeperConnection) {
        guard connections.removeValue(forKey: connection.key) != nil else { return }
        renew(connection)
        close(connection, .closed)
    }

    package func takeRequests() -> [ReplicaRequest] {
        defer { requests = [] }
        return requests
    }

    /// Returns the connections whose output, stage or wish for input may have changed.
    package func takeDirty() -> [ZooKeeperConnection] {
        defer { dirty = [] }
        for connection in dirty { connection.isDirty = false }
        return dirty
    }

    package func deliver(_ reply: ReplicaReply) {
        switch submissions.removeValue(forKey: reply.id) {
        case .barrier(let number):
            guard case .answer = reply.result else { return barriers.hasFailed = true }
            barriers.completed = max(barriers.completed, number)
            let waiting = awaitingBarrier
            awaitingBarrier = []
            for connection in waiting {
                connection.awaitsBarrier = false
                wake(connection)
            }
        case .renewal(let renewed, let requestedAt): finishRenewal(of: renewed, requestedAt: requestedAt, reply.result)
        case .command(let connection, let count, let requestedAt, let records):
            connection.isWriting = false
            record(records, reply.result)
            finishCommand(of: connection, count: count, requestedAt: requestedAt, reply.result)
            wake(connection)
        case nil: break
        }
    }

    /// Notifies watchers, and then parses, submits and answers requests within one turn's budget.
    package func advance(_ member: borrowing ZooKeeperMember, now: UInt64) {
        self.now = now
        workLeft = ZooKeeperLimits.workPerTurn
        // Notifications go first, so that no reply shows a change before its watch has fired.
        notifyWatchers(member)
        if now >= nextSweep { sweep(member) }
        watches.removeAbandoned()
        while workLeft > 0, unannounced.isEmpty, let connection = runnable.popFirst() {
            connection.isRunnable = false
            run(connection, member)
        }
        if runnable.isEmpty { runnable = [] }
        requestRenewals()
        guard barriers.isWanted else { return }
        (barriers.requested, barriers.isWanted) = (barriers.requested + 1, false)
        submit(.read(.access(.barrier), .linearizable, minimum: .zero), .barrier(barriers.requested))
    }

    // MARK: Requests

    private func run(_ connection: ZooKeeperConnection, _ member: borrowing ZooKeeperMember) {
        guard connection.stage == .open else { return }
        markDirty(connection)
        parse(connection, member)
        while connection.stage == .open, let pending = connection.queue.first {
            guard workLeft > 0 else { return wake(connection) }
            guard serve(pending, on: connection, member) else { break }
            workLeft -= 1
            counters.countReply(after: now - pending.receivedAt)
            guard connection.stage == .open else { return }
            connection.queue.removeFirst()
            connection.queuedBytes -= pending.bytesCount
            if connection.queue.isEmpty { connection.queue = [] }
            if connection.queue.first?.revision == nil { connection.releaseNotifications() }
            parse(connection, member)
        }
        if connection.queue.isEmpty, connection.hasInputEnded || isStopping { close(connection, .closing) }
    }

    /// Moves the complete packets from the input to the queue.
    private func parse(_ connection: ZooKeeperConnection, _ member: borrowing ZooKeeperMember) {
        while connection.input.count >= 4, connection.hasRoomForRequests, !isStopping,
            connection.attachment != nil || !connection.hasGreeted
        {
            let length = (0..<4).reduce(0) { $0 << 8 | Int(connection.input[$1]) }
            if !connection.hasGreeted, let word = FourLetterWord(prefix: length) {
                return enqueue(.command(word), xid: 0, bytesCount: 0, on: connection)
            }
            let limit =
                connection.hasGreeted
                ? Int(member.state.setting(.valueBytesMax)) + ZooKeeperLimits.packetOverheadBytes
                : ZooKeeperLimits.greetingBytesMax
            guard length <= limit else {
                return refuse(connection, "a packet is too large, or not ZooKeeper's protocol")
            }
            guard connection.input.count >= 4 + length else { return }
            connection.input.consume(4)
            let packet = connection.input.take(length)
            var reader = JuteReader(packet)
            workLeft -= length / 1024
            if !connection.hasGreeted, let request = try? ConnectRequest(packet) {
                enqueue(.connect(request), xid: 0, bytesCount: length, on: connection)
            } else if connection.hasGreeted, let xid = try? reader.readInt(), let type = try? reader.readInt() {
                enqueue(Request(type: type, body: &reader), xid: xid, bytesCount: length, on: connection)
            } else {
                return refuse(connection, "a packet is too short")
            }
        }
    }

    private func enqueue(_ request: Request, xid: Int32, bytesCount: Int, on connection: ZooKeeperConnection) {
        let barrier = request.readsState ? barriers.requested + 1 : 0
        if barrier > 0 { barriers.isWanted = true }
        connection.queue.append(
            .init(xid: xid, request: request, bytesCount: bytesCount, receivedAt: now, barrier: barrier))
        connection.queuedBytes += bytesCount
        (connection.hasGreeted, connection.heardAt, connection.deservesRenewal) = (true, now, true)
        counters.packetsReceived += 1
        if isRenewalDue(connection) { renew(connection) }
    }

    /// Takes the first request of a connection as far as it can go now.
    /// - Returns: whether it has been answered.
    private func serve(
        _ pending: ZooKeeperConnection.Pending, on connection: ZooKeeperConnection, _ member: borrowing ZooKeeperMember
    ) -> Bool {
        if case .command(let word) = pending.request { return answer(word, on: connection, member) }
        if let reason = member.refusal { refuse(connection, reason) }
        guard connection.stage == .open, !connection.isWriting, now >= connection.notBefore,
            hasPassed(barrier: pending.barrier, connection)
        else { return false }
        if case .connect(let request) = pending.request { return serve(request, on: connection, member) }
        if case .closeSession = pending.request { return closeSession(pending, on: connection, member) }
        guard isAttached(connection, member), admitRequest(at: connection.queue.startIndex, of: connection) else {
            return false
        }
        if case .write = pending.request, pending.result == nil {
            submitWrites(of: connection)
            return false
        }
        guard mayReply(on: connection) else { return false }
        connection.releaseNotifications(through: pending.revision)
        let before = connection.output.count
        answer(pending, on: connection, member)
        let added = max(connection.output.count - before, 0)
        (bufferedBytes, workLeft) = (bufferedBytes + added, workLeft - added / 1024)
        return true
    }

    private func hasPassed(barrier: UInt64, _ connection: ZooKeeperConnection) -> Bool {
        guard barrier > barriers.completed else { return true }
        guard !connection.awaitsBarrier else { return false }
        connection.awaitsBarrier = true
        awaitingBarrier.append(connection)
        return false
    }

    /// Applies the rate limit of the client's token. Pings are exempt, so that a busy client keeps its session.
    func admitRequest(at index: Int, of connection: ZooKeeperConnection) -> Bool {
        guard connection.principal != .anonymous, !connection.queue[index].isAdmitted else { return true }
        if case .ping = connection.queue[index].request { return true }
        if let delay = rateLimit(connection.principal) {
            if index == connection.queue.startIndex { connection.notBefore = now + delay }
            return false
        }
        connection.queue[index].isAdmitted = true
        return true
    }

    func submit(
        _ body: ReplicaRequest.Body, _ submission: Submission, as principal: Principal = .anonymous,
        timeoutMilliseconds: UInt64 = ZooKeeperLimits.leaderMilliseconds
    ) {
        lastRequest += 1
        let id = requestID(lastRequest)
        submissions[id] = submission
        requests.append(
            ReplicaRequest(id: id, timeoutMilliseconds: timeoutMilliseconds, body: body, principal: principal))
    }

    // MARK: Connections

    func markDirty(_ connection: ZooKeeperConnection) {
        guard !connection.isDirty else { return }
        connection.isDirty = true
        dirty.append(connection)
    }

    /// Ends a connection. The client learns only that it must connect again, which leaves its open requests undecided.
    func close(_ connection: ZooKeeperConnection, _ stage: ZooKeeperConnection.Stage) {
        guard connection.stage != .closed else { return }
        if connection.stage == .open { connection.heardAt = now }
        (connection.stage, connection.input, connection.queue, connection.queuedBytes) = (stage, ByteQueue(), [], 0)
        connection.releaseNotifications()
        if stage == .closed { connection.output = ByteQueue() }
        watches.abandon(by: connection.key)
        markDirty(connection)
    }

    func refuse(_ connection: ZooKeeperConnection, _ reason: String) {
        if connection.stage == .open { report(connection.address, reason) }
        close(connection, .closing)
    }

    private func sweep(_ member: borrowing ZooKeeperMember) {
        nextSweep = now + ZooKeeperLimits.sweepMilliseconds
        bufferedBytes = 0
        // A later barrier also serves the requests that waited for a failed one.
        if barriers.hasFailed { (barriers.isWanted, barriers.hasFailed) = (true, false) }
        awaitingBarrier.removeAll { $0.stage != .open }
        for connection in connections.values {
            bufferedBytes += connection.bufferedBytes
            if now - connection.heardAt > max(connection.timeoutMilliseconds, connection.stage == .open ? 0 : 1000) {
                close(connection, .closed)
            }
            guard connection.stage == .open else { continue }
            if isRenewalDue(connection) { renew(connection) }
            if connection.notBefore > 0, connection.notBefore <= now || isStopping {
                connection.notBefore = 0
                wake(connection)
            }
            if let reason = member.refusal, connection.attachment != nil { refuse(connection, reason) }
            if connection.attachment == nil, connection.awaitsBarrier,
                now - connection.heardAt >= ZooKeeperLimits.connectMilliseconds
            {
                refuse(connection, "this member cannot reach a leader")
            }
            guard connection.stage == .open, connection.queue.isEmpty else { continue }
            if isStopping { close(connection, .closing) }
            if connection.attachment != nil { _ = isAttached(connection, member) }
        }
        guard bufferedBytes > ZooKeeperLimits.bufferedBytesMax else { return }
        for connection in connections.values.sorted(by: { $0.bufferedBytes > $1.bufferedBytes }) {
            guard bufferedBytes > ZooKeeperLimits.bufferedBytesMax else { break }
            shed(connection)
        }
    }

    func shed(_ connection: ZooKeeperConnection) {
        bufferedBytes -= connection.bufferedBytes
        report(connection.address, "the buffers of all connections are full, and this client reads or sends too slowly")
        close(connection, .closed)
    }
}
