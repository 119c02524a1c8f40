internal import ConcordBytes
internal import ConcordGateway
internal import ConcordHTTP2
internal import ConcordModel
internal import ConcordReplica
internal import ConcordState

/// What calls hold, for one connection or for all. A call counts until nothing refers to it any more.
final class CallLedger {
    var callsCount = 0
    var requestBytes = 0
    var responseBytes = 0
}

/// One call of an etcd client, whichever way it came. The services in `Services` are extensions of it.
///
/// A call waits for one thing at a time, and goes on in a closure. That is not run if the call has ended meanwhile.
final class EtcdCall {
    unowned let frontEnd: EtcdFrontEnd
    let method: EtcdMethod
    let channel: Channel
    private(set) var principal: Principal
    private var unknownLogin: Login?
    /// Whether the client wants an error rather than silence from a member without a leader.
    let requiresLeader: Bool
    /// `nil` once the client has gone, or has been sent everything.
    private(set) var connection: (any EtcdConnection)?
    /// The stream of a call that came by gRPC.
    unowned var stream: GRPCStream?
    /// Set when the call ends. The client gets it after the outbox.
    private(set) var status: GRPCStatus?
    /// Whether the call is busy with earlier messages, or takes no more.
    var isOccupied = false
    var watches: CallWatches?
    /// Set if the copy of a move has made the call.
    var moveRun: UInt64?
    /// Runs once if the outbox becomes empty.
    var onDrain: (() -> Void)?
    /// Runs once, when the call ends.
    var onEnd: ((GRPCStatus) -> Void)?
    /// The key or name that the logs show.
    var subject: [UInt8] = []
    var record: Call
    private(set) var outbox = Outbox()
    /// When the client last read something or completed a message, or had no reason to.
    var activeAt: UInt64
    /// When the client stops waiting.
    private var deadline = UInt64.max
    /// Whether a write has gone to the replica.
    private(set) var mayHaveWritten = false
    /// Set while a read has found no memory for its response, and while it runs again.
    private var responseWait: ResponseWait?
    private let ledgers: (own: CallLedger, all: CallLedger)
    private var requestBytes = 0
    /// The pools that the call is charged to. Most calls are small and alone, and are spared that work.
    private var chargedCalls: MemberPool?
    private var chargedBytes: MemberPool?

    init(_ method: EtcdMethod, as credentials: Credentials, requiresLeader: Bool, on connection: any EtcdConnection) {
        frontEnd = connection.frontEnd
        self.method = method
        channel = connection.channel
        principal = credentials.principal
        // A client that logs in again may still send its old login.
        if method != .authenticate, method != .check { unknownLogin = credentials.unknownLogin }
        self.requiresLeader = requiresLeader
        self.connection = connection
        record = Call(route: method.rawValue)
        activeAt = frontEnd.gateway.now
        ledgers = (connection.ledger, frontEnd.ledger)
        ledgers.own.callsCount += 1
        ledgers.all.callsCount += 1
        gateway.attribute(channel, to: principal, asEtcd: true)
        guard ledgers.own.callsCount > CallLimits.includedCallsMax else { return }
        chargedCalls = frontEnd.calls
        channel.share.take(1, of: frontEnd.calls)
    }

    deinit {
        ledgers.own.callsCount -= 1
        ledgers.all.callsCount -= 1
        ledgers.all.requestBytes -= requestBytes
        if let chargedCalls { channel.share.take(-1, of: chargedCalls) }
        if let chargedBytes { channel.share.take(-requestBytes, of: chargedBytes) }
    }

    var gateway: Gateway { frontEnd.gateway }
    var isOpen: Bool { status == nil }
    /// Whether a stream must wait until its client has read more.
    var isFull: Bool {
        outbox.heldBytes >= (gateway.exceedsResponseBytes(for: channel) ? 1 : frontEnd.settings.budgets.streamBytes)
    }

    /// - Parameter text: the value of `grpc-timeout`, which is up to eight digits and a unit. Any other is ignored.
    func setTimeout(_ text: ArraySlice<UInt8>) {
        let digits = text.dropLast()
        guard (1...8).contains(digits.count), digits.allSatisfy(\.isASCIIDigit) else { return }
        let count = digits.reduce(0 as UInt64) { $0 * 10 + UInt64($1 & 0x0F) }
        switch text.last {
        case UInt8(ascii: "H"): deadline = gateway.now + count * 3_600_000
        case UInt8(ascii: "M"): deadline = gateway.now + count * 60_000
        case UInt8(ascii: "S"): deadline = gateway.now + count * 1000
        case UInt8(ascii: "m"): deadline = gateway.now + count
        case UInt8(ascii: "u"): deadline = gateway.now + count / 1000 + 1
        case UInt8(ascii: "n"): deadline = gateway.now + count / 1_000_000 + 1
        default: return
        }
        frontEnd.sweep(by: deadline)
    }

    /// Charges the call with a request, instead of its earlier ones.
    /// - Returns: the limit that this exceeds.
    func hold(requestBytes count: Int) -> OverloadReason? {
        if let pool = chargedBytes.take() { channel.share.take(-requestBytes, of: pool) }
        ledgers.all.requestBytes += count - requestBytes
        requestBytes = count
        guard count > OverloadLimits.smallBytes else { return nil }
        let pool = gateway.pools.requests
        chargedBytes = pool
        channel.share.take(count, of: pool)
        let total = ledgers.all.requestBytes + gateway.buffered.requests
        return gateway.allows(total, in: pool, limit: pool.limit, on: channel) ? nil : .requestBytes
    }

    /// Whether there is room for this call, which is new.
    var hasPlace: Bool {
        guard let pool = chargedCalls else { return true }
        // A connection with few calls may go further, so that others of the same user cannot lock it out.
        let own = ledgers.own.callsCount
        let hasFew = own <= CallLimits.callsMax / 2 / max(frontEnd.connectionsCount, 10)
        return own <= CallLimits.callsPerConnectionMax
            && gateway.admits(0, of: pool, limit: hasFew ? pool.limit : CallLimits.callsMax, on: channel)
    }

    // MARK: Waiting

    /// Goes on with a state that includes every write that was complete before now.
    /// - Parameter isOptional: whether this member's state will do if there is no leader.
    func afterBarrier(isOptional: Bool = false, _ body: @escaping (StateMachine) -> Void) {
        let isOptional = isOptional && !gateway.member.access.isCatchingUp
        guard !isOptional || gateway.member.isReady else { return withState(body) }
        frontEnd.barriers.append(self, isOptional: isOptional, body)
    }

    /// Whether the call must wait until this member is sure that it has not merely missed the password of its login.
    var hasUnknownLogin: Bool { unknownLogin != nil }

    func afterCheckingLogin(_ body: @escaping (StateMachine) -> Void) {
        afterBarrier { [self] state in
            if let login = unknownLogin.take() {
                principal =
                    frontEnd.principal(of: login, by: state.access.token(named: login.id), for: method) ?? .invalid
            }
            gateway.attribute(channel, to: principal, asEtcd: true)
            body(state)
        }
    }

    /// Goes on with this member's state.
    func withState(_ body: @escaping (StateMachine) -> Void) { frontEnd.barriers.appendReady(self, body) }

    /// Goes on with a state in which the caller has what it needs. This member may lag, so it denies nothing before a
    /// read barrier.
    /// - Parameter local: this member's state, if that will do.
    func authorize(_ need: EtcdNeed, in local: StateMachine? = nil, _ body: @escaping (StateMachine) -> Void) {
        if let local, !gateway.member.access.isCatchingUp, denial(of: need, in: local) == nil { return body(local) }
        afterBarrier { [self] state in
            if let denial = denial(of: need, in: state) { end(denial) } else { body(state) }
        }
    }

    func denial(of need: EtcdNeed, in state: StateMachine) -> GRPCStatus? {
        guard state.isAccessEnabled else { return nil }
        return state.denial(of: need, to: gateway.identify(principal, in: state, asEtcd: true)).map {
            GRPCStatus($0, of: principal)
        }
    }

    /// Why this state serves no call.
    func refusal(in state: StateMachine) -> GRPCStatus? {
        if gateway.isDiverged { return .noLeader }
        return state.isImportingEtcd && method.usesKeys ? GRPCStatus(.importUnderWay) : nil
    }

    /// Runs work on a copy of the state, beside the event loop.
    func offload<Result: Sendable>(
        _ work: @escaping @Sendable (StateMachine) -> Result, then finish: @escaping (Result) -> Void
    ) {
        guard !frontEnd.reads.isFull(for: channel) else { return refuse(.queue) }
        frontEnd.reads.append(self, { state in { work(state) } }) { [self] result in if isOpen { finish(result) } }
    }

    /// Passes a request to the replica, and ends the call if it fails. A reset does not take the request back.
    func submit(_ body: ReplicaRequest.Body, then finish: @escaping (ReplicaReply) -> Void) {
        let entry = gateway.isAuditing ? auditEntry(of: body) : nil
        var (body, principal) = (body, principal)
        switch body {
        case .write(let operation, let retry, _):
            mayHaveWritten = true
            if let moveRun, moveRun > 0 { body = .write(operation, retry, tokens: [LockToken(ofMove: moveRun)]) }
        default: principal = sharedPrincipal
        }
        frontEnd.submit(body, as: principal, cost: RequestCost(bytes: requestBytes)) { [self] reply, queued in
            record.queuedMilliseconds += queued
            guard let reply else { return end(gateway.member.isReady ? .tooManyRequests : .noLeader) }
            let failure = GRPCStatus(reply.result, of: self.principal)
            if let entry { audit(entry, reply, failure) }
            if let failure { end(failure, isAudited: entry != nil) } else { finish(reply) }
        }
    }

    // MARK: Responses

    func response(at revision: UInt64) -> Response { Response(frontEnd.header(at: max(revision, 1))) }

    /// Returns whether a read may send a large response now. Otherwise it runs `again` in its turn, because etcd's
    /// clients do not retry a refusal.
    /// - Parameter response: `nil` if it has yet to be made.
    func admits(_ response: Response?, else again: @escaping (StateMachine) -> Void) -> Bool {
        if let response, response.heldBytes <= OverloadLimits.smallBytes { return true }
        // The client gets an error in place of a response that is too large.
        guard isOpen, let way = connection, response?.size ?? 0 <= way.responseBytesMax else { return true }
        let bytes = response.map(way.peakBytes) ?? 0
        if responseWait?.isServed == true || gateway.responses.hasRoom(for: bytes, on: channel) {
            charge(responseBytes: bytes)
            return true
        }
        gateway.metrics.countRefusal(.responseBytes)
        responseWait = gateway.responses.wait(for: bytes, on: channel, while: { [self] in isOpen }) { [self] hasRoom in
            if hasRoom { withState(again) } else { end(.tooManyRequests) }
        }
        return false
    }

    /// Lets further responses of this turn see this one. The connection's next run puts its own count in its place.
    func charge(responseBytes bytes: Int) {
        channel.held.responses += bytes
        gateway.account(channel)
    }

    /// Sends a message of a stream.
    func send(_ response: consuming Response) {
        guard isOpen else { return }
        enqueue(response)
        connection?.respond(to: self)
    }

    /// Ends the call with its only message.
    func reply(_ response: consuming Response) {
        guard response.size <= connection?.responseBytesMax ?? 0 else {
            return end(mayHaveWritten ? .resultsTooLarge : .responseTooLarge)
        }
        if isOpen { enqueue(response) }
        end(.ok)
    }

    func reply(at revision: UInt64, _ fields: (inout Response) -> Void = { _ in }) {
        var response = response(at: revision)
        fields(&response)
        reply(response)
    }

    func refuse(_ reason: OverloadReason) {
        gateway.metrics.countRefusal(reason)
        end(.tooManyRequests)
    }

    func end(_ status: GRPCStatus, isAudited: Bool = false) {
        guard isOpen else { return }
        self.status = status
        isOccupied = true
        onDrain = nil
        responseWait.take()?.end()
        if let watches = watches.take() { frontEnd.watches.close(watches) }
        onEnd.take()?(status)
        if mayHaveWritten, status.code == .unavailable { frontEnd.failedWritesCount += 1 }
        if !isAudited, status.isDenial { audit(denial: status) }
        gateway.count(on: channel) { (principal, subject.isEmpty ? nil : (.etcd, subject)) }
        gateway.finish(record, result: Int(status.code.rawValue), in: frontEnd.metrics, on: channel) {
            SlowRequest(method: "etcd \(method.name)", path: shownSubject, result: "\(status.code)")
        }
        connection?.respond(to: self)
    }

    /// The client has gone, or has been sent everything.
    func close() {
        connection = nil
        stream = nil
        end(GRPCStatus(.canceled))
        if outbox.itemsCount > CallLimits.inlineItemsMax { gateway.discard(outbox) }
        changeOutbox { $0 = Outbox() }
    }

    /// Ends what cannot last any longer.
    func sweep() {
        guard isOpen else { return }
        guard gateway.now < deadline else { return end(.deadlineExceeded) }
        frontEnd.sweep(by: deadline)
        guard method.isLasting else { return }
        if frontEnd.isStopping { return end(.stopped) }
        if gateway.member.isDiverged || requiresLeader && frontEnd.lacksLeader { return end(.noLeader) }
        if let watches { frontEnd.watches.notifyProgress(on: watches) }
    }

    /// Whether the client has left its response unread for too long.
    var isStalled: Bool {
        guard !outbox.isEmpty else { return false }
        let isCostly = gateway.exceedsResponseBytes(for: channel) && outbox.heldBytes > OverloadLimits.smallBytes
        let short = gateway.isOutOfMemory ? CallLimits.shortSweepMilliseconds : OverloadLimits.slowReaderMilliseconds
        return gateway.now >= activeAt + (isCostly ? short : CallLimits.unreadMilliseconds)
    }

    private func enqueue(_ response: consuming Response) {
        if outbox.isEmpty { activeAt = gateway.now }
        responseWait.take()?.end()
        var response: Response? = response
        changeOutbox { outbox in response.take().map { outbox.append($0) } }
    }

    @inline(__always) private func changeOutbox<Result>(_ body: (inout Outbox) -> Result) -> Result {
        let before = outbox.heldBytes
        defer { ledgers.own.responseBytes += outbox.heldBytes - before }
        return body(&outbox)
    }

    /// Removes the next message whole, for the gateway.
    func takeResponse() -> Response? {
        guard hasOutput else { return nil }
        defer { didRead() }
        return changeOutbox { $0.popFirst() }
    }

    private func didRead() {
        activeAt = gateway.now
        guard outbox.isEmpty, isOpen else { return }
        onDrain.take()?()
        if method.hasRequestStream { connection?.resume(self) }
    }
}

extension EtcdCall: QueuedCall {
    func check(_ state: StateMachine) { if let refusal = refusal(in: state) { end(refusal) } }

    func timeOut() { end(gateway.member.hasLeader ? .timeout : .noLeader) }
}

extension JobQueue {
    /// Nothing happens if the client leaves before the job starts.
    func append<Result: Sendable>(
        _ call: EtcdCall, _ prepare: @escaping (StateMachine) -> @Sendable () -> Result,
        then finish: @escaping (Result) -> Void
    ) {
        append(for: call.channel, while: { call.connection != nil }, prepare, then: finish)
    }
}

extension EtcdCall: GRPCResponder {
    var hasOutput: Bool { outbox.count > 0 }
    var outputCount: Int { outbox.count }

    func produce(_ count: Int, into output: inout ByteQueue) {
        let end = output.storage.count + count
        changeOutbox { $0.move(end, into: &output.storage) }
        didRead()
    }
}

extension EtcdMethod {
    /// Whether the call must wait for the end of an import.
    fileprivate var usesKeys: Bool {
        rawValue <= EtcdMethod.resign.rawValue && self != .leaseLeases || self == .rangeStream
    }
}
