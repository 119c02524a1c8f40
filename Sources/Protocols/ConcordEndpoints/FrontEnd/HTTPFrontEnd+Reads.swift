import ConcordBytes
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReplica
import ConcordState

// Linearizable reads of one node, the most frequent request. They share the gateway's read barrier, and are then
// written straight from the state. Only that success is handled here: any other read is submitted like all requests, and
// the replica decides about its rights, its timeout and its share of a turn.

extension HTTPFrontEnd {
    struct WaitingRead {
        let connection: ServedConnection
        let read: NodeRead
        let barrier: UInt64
        let cost: RequestCost
        let since: UInt64
    }

    var readsDeadline: UInt64 { reads.isEmpty ? .max : readsSince + ConnectionLimits.barrierWaitMilliseconds }

    /// - Returns: false if the request is not a `NodeRead`.
    @inline(__always)
    func beginNodeRead(_ request: HTTPRequest, tokenID: [UInt8]?, on connection: ServedConnection) -> Bool {
        let route = connection.request.call.route
        guard routes.isNodeRead(route: route),
            let read = routes.nodeRead(request, localMember: localMember, scratch: &connection.scratch)
        else { return false }
        if gateway.isAuditing { connection.request.audited = AuditRecord(read: request, tokenID: tokenID) }
        let cost = RequestCost(bytes: connection.requestBytes)
        guard read.timeoutMilliseconds >= 2 * ConnectionLimits.barrierWaitMilliseconds,
            !connection.channel.origin.isAdmin,
            let barrier = gateway.admitRead(cost)
        else {
            submit(read, .linearizable, after: 0, on: connection)
            return true
        }
        connection.activity = .barrier
        connection.channel.isOccupied = true
        if reads.isEmpty { readsSince = gateway.now }
        reads.append(WaitingRead(connection: connection, read: read, barrier: barrier, cost: cost, since: gateway.now))
        return true
    }

    /// Answers the reads whose barrier is confirmed, and submits those whose barrier has failed or is late.
    @inline(never) func answerReads(_ state: StateMachine) {
        let isConfirmable = gateway.isBarrierUnderWay && gateway.member.isReady
        guard reads[0].barrier <= gateway.confirmedBarrier || !isConfirmable || gateway.now >= readsDeadline else {
            return
        }
        var waiting: [WaitingRead] = []
        swap(&waiting, &reads)
        let member = localMember
        let mayAnswer = !gateway.member.isDiverged
        waiting.drain { waiting in
            let isConfirmed = waiting.barrier <= gateway.confirmedBarrier
            let age = gateway.now - waiting.since
            guard isConfirmed || !isConfirmable || age >= ConnectionLimits.barrierWaitMilliseconds else {
                return keep(waiting)
            }
            gateway.endRead(waiting.cost)
            let connection = waiting.connection
            guard case .barrier = connection.activity else { return }
            connection.activity = .none
            connection.channel.isOccupied = false
            if isConfirmed, mayAnswer, answer(waiting.read, from: state, member, on: connection) { return }
            // After the barrier, a local read is linearizable.
            submit(waiting.read, isConfirmed ? .local : .linearizable, after: age, on: connection)
        }
        if reads.isEmpty { swap(&waiting, &reads) }
    }

    @inline(never) private func keep(_ waiting: borrowing WaitingRead) {
        if reads.isEmpty { readsSince = waiting.since }
        reads.append(copy waiting)
    }

    /// - Returns: false if the node is missing, large, or not the caller's to read, or if anything else is unusual.
    @inline(__always) private func answer(
        _ read: NodeRead, from state: StateMachine, _ member: LocalMember, on connection: ServedConnection
    ) -> Bool {
        guard !state.isAccessEnabled || mayRead(read.pending.key, in: state, on: connection),
            !gateway.exceedsResponseBytes,
            staysOpen(connection),
            let node = state.node(read.pending.key), node.valueCount <= OverloadLimits.smallBytes
        else { return false }
        let offset = connection.channel.output.count
        routes.write(node, for: read.pending, localMember: member, into: &connection.channel.output)
        finish(connection.request.call, on: connection, at: offset, keepAlive: true)
        release(connection, keepAlive: read.pending.keepAlive)
        return true
    }

    @inline(never) private func mayRead(_ key: Key, in state: StateMachine, on connection: ServedConnection) -> Bool {
        guard let caller = gateway.identify(connection.request.principal, in: state), caller.allows(.kv, .read, key)
        else { return false }
        guard state.enforcesACLs, let revision = state.node(key)?.modifyRevision else { return true }
        return state.showsValue(of: key, writtenAt: revision, to: caller)
    }

    @inline(never) private func submit(
        _ read: NodeRead, _ consistency: ReadConsistency, after milliseconds: UInt64,
        on connection: ServedConnection
    ) {
        let body = ReplicaRequest.Body.read(.node(NodeQuery(key: read.pending.key)), consistency, minimum: .zero)
        let left = read.timeoutMilliseconds - min(milliseconds, read.timeoutMilliseconds - 1)
        submit(body, timeoutMilliseconds: left, read.pending, on: connection)
    }
}
