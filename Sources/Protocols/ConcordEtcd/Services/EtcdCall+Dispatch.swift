internal import ConcordBytes
internal import ConcordGateway
internal import ConcordHTTP2
internal import ConcordModel
internal import ConcordState

// The way from a message to its service.

extension EtcdCall {
    /// Refuses a call that this member does not serve, before its request is read.
    func admit() {
        // A login has its token in the request, and is judged once that is known.
        let excess = method == .authenticate && channel.share.isProvisional ? nil : channel.origin.excess
        if let reason = excess ?? (hasPlace ? nil : .waits) { return refuse(reason) }
        guard method != .check else { return }
        if channel.lacksTLS { return end(GRPCStatus(.unauthenticated, "concord: this port requires TLS")) }
        if gateway.awaitsFirstToken, principal.kind != .local { return end(.lacksFirstToken) }
        if frontEnd.isStopping, method.isLasting { return end(.stopped) }
        if requiresLeader, frontEnd.lacksLeader { end(.noLeader) }
    }

    /// Starts a call that has one request.
    func start(_ message: SharedBytes, _ state: StateMachine) {
        guard accept(bytes: message.range.count, state) else { return }
        if hasUnknownLogin { return afterCheckingLogin { [self] in start(message, $0) } }
        if !method.isLasting { record.startNanoseconds = gateway.environment.nanoseconds() }
        do throws(GRPCStatus) {
            let reader = ProtoReader(message.storage, in: message.range)
            switch method {
            case .range, .rangeStream, .put, .deleteRange, .txn, .importRange:
                try startTransaction(reader, bytes: message.range.count, state)
            case .importStep:
                guard message.range.count <= ModelLimits.valueBytesMax else { throw .requestTooLarge }
                write(.importing(try EtcdImport(reader)))
            default: try dispatch(try ProtoFields(reader, as: method.request), state)
            }
        } catch {
            end(error)
        }
    }

    private func dispatch(_ request: ProtoFields, _ state: StateMachine) throws(GRPCStatus) {
        switch method {
        case .compact: write(.compact(request.signed(1)))
        case .leaseGrant: try grantLease(id: request.signed(2), seconds: request.signed(1))
        case .leaseRevoke: write(.revoke(id: request.signed(1)))
        case .leaseTimeToLive: describeLease(request.signed(1), withKeys: request.bool(2))
        case .leaseLeases: listLeases()
        case .lock, .campaign: try claim(request.bytes(1), lease: request.signed(2), value: request.bytes(3))
        case .unlock: try unlock(request.bytes(1))
        case .proclaim, .resign: try changeLeadership(request)
        case .leader, .observe: follow(leaderOf: request.bytes(1))
        case .memberAdd, .memberRemove, .memberUpdate, .memberPromote:
            throw GRPCStatus(.unimplemented, "concord: \(method.name) is not implemented; use 'concord member'")
        case .downgrade: throw GRPCStatus(.unimplemented, "concord: Downgrade is not implemented")
        case .memberList, .alarm, .status, .defragment, .hash, .hashKV, .snapshot, .moveLeader, .check:
            try maintain(request, state)
        case .authenticate: authenticate(request.bytes(1), password: request.bytes(2))
        case .authStatus, .userGet, .userList, .roleGet, .roleList: readAccess(request)
        default: try changeAccess(request)
        }
    }

    /// Takes the next messages of a stream. The call calls `resume` when it can take more.
    func take(_ messages: [[UInt8]], _ state: StateMachine) {
        guard accept(bytes: messages.reduce(0) { $0 + $1.count }, state) else { return }
        if hasUnknownLogin { return afterCheckingLogin { [self] in take(messages, $0) } }
        do throws(GRPCStatus) {
            if method == .watch { return try watch(messages) }
            var ids: [Int64] = []
            for message in messages { ids.append(try ProtoFields(ProtoReader(message), as: .leaseID).signed(1)) }
            keepAlive(ids, state)
        } catch {
            end(error)
        }
    }

    func resume() {
        guard isOpen else { return }
        isOccupied = false
        _ = hold(requestBytes: 0)
        connection?.resume(self)
    }

    /// The client of a stream sends no more. Its watches go on.
    func endInput() {
        isOccupied = true
        if method != .watch { end(.ok) }
    }

    private func accept(bytes: Int, _ state: StateMachine) -> Bool {
        isOccupied = true
        activeAt = gateway.now
        if let refusal = refusal(in: state) { end(refusal) }
        if isOpen, let reason = hold(requestBytes: bytes) { refuse(reason) }
        // The Go client would take this error on a stream for the end of its watches or leases.
        if isOpen, !method.hasRequestStream, let token = gateway.trackedToken(of: principal, on: channel, asEtcd: true),
            gateway.delay(for: token, isRenewal: false) != nil
        {
            audit(denial: .tooManyRequests)
            end(.tooManyRequests)
        }
        return isOpen
    }
}
