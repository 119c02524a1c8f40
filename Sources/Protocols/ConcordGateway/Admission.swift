internal import ConcordBytes
internal import ConcordEndpoints
internal import ConcordHTTP
internal import ConcordLinux
internal import ConcordModel
internal import ConcordReplica

/// The requests that the replica is working on, and those that wait their turn (decision 36).
struct Admission {
    struct Queued {
        /// The request itself stays with its connection, so that a disconnect frees it.
        let key: UInt64
        let since: UInt64
        let deadline: UInt64
    }

    var admittedCount = 0
    var admittedBytes = 0
    /// The limit of `admittedCount` while it is lowered because of slow turns, and when it last changed.
    var window: (count: Int, since: UInt64)?
    /// The number of admitted requests that were answered in this turn.
    var answeredCount = 0
    var queue: [Queued] = []
    /// When there was last no backlog, when the queue was last served, and when the event loop had last read all its sockets.
    var emptyAt: UInt64 = 0
    var servedAt: UInt64 = 0
    var inputDrainedAt: UInt64?
    var isInputLagging = false
    /// Whether the last turn left requests waiting, in the queue or in the sockets.
    var wasBacklogged = false
    /// Whether the queue has been occupied for too long to be a burst.
    var isShedding = false
    var nextScan: UInt64 = 0
}

extension ClientConnections {
    /// Starts a complete request, or refuses it before any work is spent on it.
    func begin(_ request: HTTPRequest, on connection: ClientConnection, now: UInt64) {
        let (offset, route) = (connection.output.count, Endpoints.route(of: request))
        connection.request = RequestRecord(
            route: route, method: request.method, path: request.path, bytes: request.bytesCount)
        if let reason = refusal(on: connection, isUrgent: Endpoints.isUrgent(route: route)) {
            refuse(connection, reason, keepAlive: request.keepAlive)
        } else {
            connection.request.startNanoseconds = SystemClock.monotonicNanoseconds()
            take(request, on: connection, now: now)
        }
        if connection.pending == nil { recordResponse(on: connection, at: offset) }
    }

    private func refusal(on connection: ClientConnection, isUrgent: Bool) -> OverloadReason? {
        if connection.request.bytes > OverloadLimits.smallBytes, exceedsRequestBytes(connection, isUrgent: isUrgent) {
            return .requestBytes
        }
        if isUrgent { return nil }
        if connection.isInReserve { return connection.reserveReason }
        // A client that pipelines does not slow down when responses do. Only its newest request is kept.
        return admission.isShedding && !connection.input.isEmpty ? .queue : nil
    }

    /// Responds to the current request with 429.
    func refuse(_ connection: ClientConnection, _ reason: OverloadReason, keepAlive: Bool) {
        let keepAlive = keepAlive && !isStopping && !connection.isInReserve
        let isHead = connection.request.method == .head
        reason.write(isHead: isHead, keepAlive: keepAlive, localMember: localMember, into: &connection.output)
        // A request that has reached the replica keeps its record, because it may still take effect.
        if connection.pending == nil { connection.access.auditRecord = nil }
        metrics.refusals[reason.rawValue] += 1
        connection.request.startNanoseconds = nil
        if !keepAlive { connection.stage = .closing }
    }

    /// Passes a request to the replica, or queues it until there is capacity.
    func submit(_ request: ReplicaRequest, on connection: ClientConnection, now: UInt64) {
        if request.body.waitsForChange { connection.request.startNanoseconds = nil }
        guard needsAdmission(request.body), !connection.access.isAdminSocket else {
            return submittedRequests.append(request)
        }
        if admission.queue.isEmpty {
            if !admission.isInputLagging, hasCapacity { return admit(request, on: connection) }
            if !admission.wasBacklogged { admission.emptyAt = now }
        }
        // At least half of the timeout is left for the work, or a write would end with an unknown outcome.
        let patience = min(OverloadLimits.queueMilliseconds, request.timeoutMilliseconds / 2)
        connection.queuedRequest = Indirect(wrappedValue: request)
        admission.queue.append(.init(key: connection.token.key, since: now, deadline: now + patience))
    }

    /// Keep-alives and an operator's requests go first. Requests that wait for something else would hold capacity
    /// without using it, and have their own limits.
    private func needsAdmission(_ body: ReplicaRequest.Body) -> Bool {
        switch body {
        case .keepAlive, .cluster, .transferLeadership, .backup: false
        // Without a leader, the admitted requests are stuck, but this one can be answered.
        case .read(_, .local, _) where localMember.readiness != .ready: false
        case .read(_, _, let minimum): minimum <= localMember.status.revision
        default: !body.waitsForChange
        }
    }

    /// The time that a turn may spend on waiting input, and again on new input.
    var inputNanoseconds: UInt64 {
        admission.isInputLagging || admission.isShedding
            ? OverloadLimits.inputNanoseconds : ServerLimits.turnNanoseconds
    }

    var hasCapacity: Bool {
        admission.admittedCount < admission.window?.count ?? limits.admittedRequestsMax
            && admission.admittedBytes < limits.admittedBytesMax
    }

    /// Adapts the number of admitted requests to the duration of the turn that has just ended.
    package func adaptAdmission(turnMilliseconds: UInt64, now: UInt64) {
        let load = min(admission.admittedCount + admission.answeredCount, admission.window?.count ?? .max)
        admission.answeredCount = 0
        if turnMilliseconds >= OverloadLimits.slowTurnMilliseconds, load >= OverloadLimits.admittedRequestsMin {
            admission.window = (max(OverloadLimits.admittedRequestsMin, load / 2), now)
        } else if let (count, since) = admission.window, now >= since + OverloadLimits.recoveryMilliseconds {
            admission.window = count + count / 8 < limits.admittedRequestsMax ? (count + count / 8, now) : nil
        }
    }

    private func admit(_ request: ReplicaRequest, on connection: ClientConnection) {
        connection.isAdmitted = true
        admission.admittedCount += 1
        admission.admittedBytes += connection.request.bytes
        submittedRequests.append(request)
    }

    func releaseAdmission(of connection: ClientConnection) {
        guard connection.isAdmitted else { return }
        connection.isAdmitted = false
        admission.admittedCount -= 1
        admission.answeredCount += 1
        admission.admittedBytes -= connection.request.bytes
    }

    /// Admits queued requests in order of arrival. While sockets are unread, it does so only now and then. That moves
    /// the backlog from the kernel into the queue, where keep-alives and health checks can pass it.
    package func serveQueue(isInputDrained: Bool, now: UInt64) {
        let drainedAt = admission.inputDrainedAt ?? now
        admission.inputDrainedAt = isInputDrained ? nil : drainedAt
        admission.isInputLagging = !isInputDrained && now >= drainedAt + OverloadLimits.inputLagMilliseconds
        // A queue that has run empty does not end the overload while requests wait to be read.
        admission.wasBacklogged =
            admission.isInputLagging || !admission.queue.isEmpty || admission.isShedding && hasRunnable
        if !admission.wasBacklogged { admission.emptyAt = now }
        admission.isShedding = now >= admission.emptyAt + OverloadLimits.standingQueueMilliseconds
        guard !admission.queue.isEmpty,
            isInputDrained || now >= admission.servedAt + OverloadLimits.inputLagMilliseconds
        else { return }
        admission.servedAt = now
        var served = 0
        while served < admission.queue.count, hasCapacity {
            let queued = admission.queue[served]
            served += 1
            guard !expire(queued, now: now), let connection = connections[queued.key],
                var request = connection.queuedRequest.take()?.wrappedValue
            else { continue }
            connection.request.queuedMilliseconds = now - queued.since
            request.timeoutMilliseconds -= now - queued.since
            admit(request, on: connection)
        }
        admission.queue.removeFirst(served)
        if admission.queue.isEmpty, isInputDrained, !hasRunnable { admission.wasBacklogged = false }
    }

    var nextOverloadScan: UInt64 { admission.queue.isEmpty && !exceedsResponseBytes ? .max : admission.nextScan }

    func scanForOverload(now: UInt64) {
        guard now >= nextOverloadScan else { return }
        admission.nextScan = now + OverloadLimits.scanMilliseconds
        admission.queue = admission.queue.filter { !expire($0, now: now) }
        dropSlowReaders(now: now)
    }

    /// Refuses a request that has waited too long.
    /// - Returns: whether the request is gone.
    private func expire(_ queued: Admission.Queued, now: UInt64) -> Bool {
        guard let connection = connections[queued.key] else { return true }
        guard now > queued.deadline else { return false }
        if localMember.readiness != .ready, let id = connection.queuedRequest.take()?.wrappedValue.id {
            // Unlike 429, this sends the client to another member.
            let failure = RequestFailure.noLeader(retryAfterMilliseconds: ReplicaLimits.noLeaderRetryMilliseconds)
            let status = localMember.status
            deliver(
                ReplicaReply(id: id, result: .failed(failure), revision: status.revision, epoch: status.epoch), now: now
            )
            return true
        }
        let (offset, keepAlive) = (connection.output.count, connection.pending?.reply.keepAlive ?? false)
        connection.pending = nil
        connection.queuedRequest = nil
        refuse(connection, .queue, keepAlive: keepAlive)
        recordResponse(on: connection, at: offset)
        finishAnswer(on: connection, keepAlive: keepAlive, now: now)
        markDirty(connection)
        return true
    }
}
