import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReplica
import ConcordState
import ConcordText

/// One request of a Consul client. The files in `Calls` are extensions of it.
///
/// A call waits for one thing at a time, and goes on in a closure. A `ConsulReply` that a step throws ends the call.
final class ConsulCall {
    let frontEnd: ConsulFrontEnd
    let request: HTTPRequest
    let target: ConsulTarget
    let exchange: HTTPExchange
    var principal: Principal
    /// Set if an agent has passed the request on.
    let machine: MachineHeader?
    /// Set if the copy of a move has sent the request.
    let moveRun: UInt64?
    private let route: Route
    /// What a blocking query waits to exceed, and until when. The index is 0 for other calls.
    private(set) var knownIndex: UInt64 = 0
    /// Takes the place of the index for a read of one of the agent's services.
    private(set) var knownHash: [UInt8]?
    private(set) var waitsUntil: UInt64 = 0
    private var isAudited = false

    init(
        _ request: HTTPRequest, _ route: Route, _ target: ConsulTarget, _ exchange: HTTPExchange,
        _ frontEnd: ConsulFrontEnd
    )
        throws(ConsulReply)
    {
        moveRun = request.headers.first("concord-move").map { MoveDocument.run($0) ?? 0 }
        do throws(Problem) {
            machine =
                moveRun != nil ? nil : try request.headers.first("concord-machine").map(MachineHeader.init(parsing:))
        } catch {
            throw ConsulReply(400, error.detail)
        }
        self.frontEnd = frontEnd
        self.request = request
        self.route = route
        self.target = target
        self.exchange = exchange
        var bearer = BearerReader(isOfConsul: true)
        // An agent's callers and a copy come to the client port, and do not get the rights of Consul's.
        let certificate = exchange.channel.certificate
        principal =
            ConsulCall.token(of: request, target) ?? bearer.principal(of: request)
            ?? (machine == nil && moveRun == nil ? frontEnd.gateway.caller(certificate, onPort: "consul") : certificate)
        frontEnd.callsCount += 1
    }

    deinit { frontEnd.callsCount -= 1 }

    static func token(of request: HTTPRequest, _ target: ConsulTarget) -> Principal? {
        tokenText(of: request, target).map(TokenText.principal(ofConsul:))
    }

    static func tokenText(of request: HTTPRequest, _ target: ConsulTarget) -> ArraySlice<UInt8>? {
        [target["token"]?[...], request.headers.first("x-consul-token")].compactMap { $0 }.first { !$0.isEmpty }
    }

    var gateway: Gateway { frontEnd.gateway }
    var settings: ConsulSettings { frontEnd.settings }
    var action: Route.Action { route.action }

    /// The key, name or id that follows the route's path.
    var name: [UInt8] { Array(target.path.dropFirst(route.path.utf8CodeUnitCount)) }

    /// The key or service that the path names.
    private var subject: (scope: Right.Scope, key: [UInt8])? {
        switch route.action {
        case .readKeys, .putKey, .deleteKeys: (.consul, name)
        case .catalog(.health), .catalog(.service): (.services, [Key.separator] + name)
        default: nil
        }
    }

    /// The caller's node, which is named by its agent, or else by its address. The bridge of a move acts for any.
    var node: String { machine?.claim.name.text ?? (isOfMove ? target["node"]?.text : nil) ?? callerAddress }

    /// A loopback caller stands for the member's machine.
    var callerAddress: String {
        machine?.address ?? exchange.channel.origin.address.flatMap { ProbeAllowList.isLoopback($0) ? nil : $0 }
            ?? settings.ownHost
    }

    /// Whether this member's state will do while there is no leader.
    var allowsStale: Bool { target.has("stale") && !gateway.member.access.isCatchingUp }

    func start() { if principal.kind != .invalid || !awaitsLogin() { begin() } }

    func begin() {
        gateway.attribute(exchange.channel, to: principal)
        gateway.count(on: exchange.channel) { (principal, subject) }
        attempt { () throws(ConsulReply) in
            try admit()
            if let missing = route.missing, name.isEmpty { throw ConsulReply(400, missing) }
            try dispatch(route.action)
        }
    }

    private func admit() throws(ConsulReply) {
        if let token = gateway.trackedToken(of: principal, on: exchange.channel),
            gateway.delay(for: token, isRenewal: route.action == .renewSession) != nil
        {
            var entry = auditEntry(failure: nil)
            entry.result = "overloaded"
            entry.isDenial = true
            gateway.audit(entry)
            throw ConsulReply(
                429, "nothing happened: this token is limited to \(token.requestsPerSecond) requests a second")
        }
        if gateway.member.awaitsFirstToken, request.method != .get {
            // A member that has just started may not know yet that the cluster has tokens.
            throw gateway.member.isReady ? ConsulCall.lacksFirstToken : .noLeader
        }
        guard request.body.count <= ConsulLimits.valueBytesMax else { throw .bodyTooLarge(request.body.count) }
        try refuseOtherScopes()
        if isOfMove, let denial = gateway.member.access.denial(of: Right(.cluster, .admin), to: principal) {
            throw ConsulReply(denial, of: principal)
        }
        if isOfMove, let node = target["node"] { _ = try node.asName("node") }
        if route.action.takesConsistency { try checkConsistency() }
        if route.action.takesWait { try readWait() }
    }

    /// Answering from this cluster's own data would be wrong.
    private func refuseOtherScopes() throws(ConsulReply) {
        guard target["ns"]?.isEmpty ?? true, request.headers.first("x-consul-namespace")?.isEmpty ?? true else {
            throw .unsupported("namespaces")
        }
        let partition = target["partition"] ?? Array(request.headers.first("x-consul-partition") ?? [])
        guard partition.isEmpty || partition.text == "default" else { throw .unsupported("partitions") }
        guard target["peer"]?.isEmpty ?? true, target["sameness-group"]?.isEmpty ?? true else {
            throw .unsupported("peering and sameness groups")
        }
    }

    func checkConsistency() throws(ConsulReply) {
        guard target.has("consistent"), target.has("stale") || target.has("cached") else { return }
        let other = target.has("stale") ? "stale" : "cached"
        throw ConsulReply(400, "Cannot specify ?\(other) with ?consistent, conflicting semantics.")
    }

    func readWait() throws(ConsulReply) {
        let wait = target["wait"].flatMap { $0.isEmpty ? nil : $0 }.map(GoDuration.nanoseconds) ?? 0
        guard let asked = wait.map(GoDuration.milliseconds) else { throw ConsulReply(400, "Invalid wait time") }
        guard let index = target["index"].flatMap({ $0.isEmpty ? nil : $0[...] }).map(DecimalDigits.number) ?? 0 else {
            throw ConsulReply(400, "Invalid index")
        }
        if route.action == .agent(.service), let hash = target["hash"], !hash.isEmpty { knownHash = hash }
        guard index > 0 || knownHash != nil else { return }
        let milliseconds =
            asked == 0 ? ConsulCallLimits.waitMillisecondsMax : min(asked, ConsulCallLimits.waitMillisecondsMax)
        knownIndex = index
        // A copy only asks whether anything has changed since its index.
        guard !isOfMove else { return }
        waitsUntil = gateway.now + milliseconds + gateway.randomNumber() % (milliseconds / 16 + 1)
    }

    private static let lacksFirstToken = ConsulReply(
        403, "Permission denied: the cluster has no token yet; run 'concord token init' on a member's machine")

    func refusal(ofDatacenter name: [UInt8]) -> ConsulReply? {
        guard !name.isEmpty, !name.elementsEqual(settings.datacenter.utf8) else { return nil }
        return ConsulReply(
            500, "No path to datacenter: Concord does not support other datacenters than \(settings.datacenter)")
    }

    /// Consul notices another datacenter only when it passes a call on, so every other fault comes first.
    var datacenterRefusal: ConsulReply? {
        route.action.takesDatacenter ? refusal(ofDatacenter: target["dc"] ?? []) : nil
    }

    // MARK: Steps

    /// Runs one step of the call.
    func attempt(_ step: () throws(ConsulReply) -> Void) {
        do { try step() } catch { respond(error) }
    }

    /// Goes on with a state that includes every write that was complete before now.
    func afterBarrier(_ body: @escaping (StateMachine) throws(ConsulReply) -> Void) {
        if let datacenterRefusal { return respond(datacenterRefusal) }
        awaitBarrier(isOptional: request.method == .get && allowsStale, body)
    }

    private func awaitBarrier(isOptional: Bool, _ body: @escaping (StateMachine) throws(ConsulReply) -> Void) {
        let step = { [self] (state: StateMachine) in
            do throws(ConsulReply) {
                try requireOwnKeys(in: state)
                try body(state)
            } catch {
                // A member that lags may not know a new token or right yet.
                guard isOptional, error.response.status == 403 else { return respond(error) }
                awaitBarrier(isOptional: false, body)
            }
        }
        if isOptional, !gateway.member.isReady { return frontEnd.barriers.appendReady(self, step) }
        if gateway.member.isInOutage { return respond(.noLeader) }
        frontEnd.barriers.append(self, isOptional: isOptional, step)
    }

    /// - Parameter right: `nil` if any right will do.
    func require(_ right: Right?, in state: StateMachine) throws(ConsulReply) {
        if gateway.member.awaitsFirstToken { throw ConsulCall.lacksFirstToken }
        guard let denial = state.denial(ofConsul: right, to: principal, clock: gateway.member.access.clock) else {
            return
        }
        throw ConsulReply(denial, of: principal)
    }

    /// Does some work here if it is small, and otherwise beside the event loop.
    func compute<Value: Sendable>(
        isLarge: Bool, _ work: @escaping @Sendable () throws(ConsulReply) -> Value,
        then finish: @escaping (Value) throws(ConsulReply) -> Void
    ) throws(ConsulReply) {
        guard isLarge else { return try finish(work()) }
        guard !frontEnd.jobs.isFull(for: exchange.channel) else { throw .overloaded }
        frontEnd.jobs.append(for: exchange.channel, while: { [self] in isOpen }, { _ in { Result(catching: work) } }) {
            [self] result in
            attempt { () throws(ConsulReply) in try finish(result.get()) }
        }
    }

    /// Answers from the state, without an index and without blocking.
    /// - Parameter isRead: whether the reply has the headers of a read.
    func respond(from state: StateMachine, isRead: Bool = true, _ plain: @escaping Rendering) throws(ConsulReply) {
        let render = compressing(plain) ?? plain
        let finish = { [self] (reply: ConsulReply) in isRead ? respond(read: reply) : respond(reply) }
        if let reply = settings.attempt({ try render(state, &$0) }) { return finish(reply) }
        guard !frontEnd.jobs.isFull(for: exchange.channel) else { throw .overloaded }
        let bytesMax = gateway.limits.builtBytesMax
        let prepare: (StateMachine) -> @Sendable () -> ConsulReply = { [settings] state in
            { settings.run(on: state, bytesMax: bytesMax) { try render(state, &$0) } ?? .tooMuchWork }
        }
        frontEnd.jobs.append(for: exchange.channel, while: { [self] in isOpen }, prepare, then: finish)
    }

    /// - Returns: `nil` unless the caller asks for compressed replies.
    func compressing(_ render: @escaping Rendering) -> Rendering? {
        guard let compression = gateway.environment.compression, request.headers.acceptsGzip else { return nil }
        return { state, budget in try render(state, &budget).compressed(by: compression, &budget) }
    }

    /// Parses the body, and goes on with what `read` makes of it.
    func withBody<Value: Sendable>(
        _ read: @escaping @Sendable (GoJSON) throws(ConsulReply) -> Value,
        then finish: @escaping (Value) throws(ConsulReply) -> Void
    ) throws(ConsulReply) {
        let body = request.body.isEmpty && route.action == .createSession ? Array("{}".utf8) : request.body
        let work: @Sendable () throws(ConsulReply) -> Value = { () throws(ConsulReply) in
            let parsed = Result { () throws(Problem) in try GoJSON(parsing: body) }
            return try read(parsed.mapError { ConsulReply(400, "Request decode failed: \($0.detail)") }.get())
        }
        try compute(isLarge: body.count > ConsulCallLimits.inlineBodyBytes, work, then: finish)
    }

    /// Passes a request to the replica, and ends the call if it fails. A write goes on if its client leaves.
    /// - Parameter notFound: the reply if its subject does not exist.
    func submit(
        _ body: ReplicaRequest.Body, notFound: ConsulReply? = nil,
        then finish: @escaping (ReplicaReply.Result) throws(ConsulReply) -> Void
    ) {
        if let datacenterRefusal { return respond(datacenterRefusal) }
        frontEnd.submit(showingRun(body), for: self) { [self] result in
            if !isOfMove, case .outcome(let outcome) = result, case .refused(let refusal) = outcome.verdict,
                refusal.code == .moveRule
            {
                // The barrier ends the call, unless the move has finished meanwhile.
                return afterBarrier { [self] _ in submit(body, notFound: notFound, then: finish) }
            }
            let failure = failure(of: result, notFound: notFound)
            if case .write(let operation, _, _) = body { audit(operation, result, failure) }
            guard failure == nil, let result else { return respond(failure ?? .overloaded) }
            attempt { () throws(ConsulReply) in try finish(result) }
        }
    }

    private func showingRun(_ body: ReplicaRequest.Body) -> ReplicaRequest.Body {
        guard let moveRun, moveRun > 0, case .write(let operation, let retry, _) = body else { return body }
        return .write(operation, retry, tokens: [LockToken(ofMove: moveRun)])
    }

    func write(_ operation: ConsulOperation, notFound: ConsulReply? = nil, answering reply: ConsulReply) {
        submit(.write(.consul(operation), .none), notFound: notFound) { [self] _ in respond(reply) }
    }

    func write(_ operation: MachineOperation, notFound: ConsulReply? = nil, answering reply: ConsulReply) {
        submit(.write(.service(.machine(operation)), .none), notFound: notFound) { [self] _ in respond(reply) }
    }

    private func failure(of result: ReplicaReply.Result?, notFound: ConsulReply?) -> ConsulReply? {
        switch result {
        case nil: return gateway.member.isReady ? .overloaded : .noLeader
        case .failed(let failure): return ConsulReply(failure, of: principal)
        case .outcome(let outcome):
            guard case .refused(let refusal) = outcome.verdict else { return nil }
            let lacksCheck = [ServiceRule.noSuchCheck, .checkIsProbed].contains { $0.rawValue == refusal.number }
            let isMissing = refusal.code == .notFound || refusal.code == .serviceRule && lacksCheck
            return (isMissing ? notFound : nil) ?? ConsulReply(refusal, of: principal)
        default: return nil
        }
    }

    // MARK: The response

    func respond(_ reply: ConsulReply) {
        if reply.status == 403, gateway.isAuditing, !isAudited, isOpen { gateway.audit(auditEntry(failure: reply)) }
        if reply.status >= 400, route.action.isRegistration, isOpen {
            let reason = "\(route.path): " + TokenText.redacted(reply.response.body[...], cutAt: 1024)
            gateway.notices.append(.registrationRefused(address: callerAddress, reason: reason))
        }
        exchange.respond(reply.response)
    }

    /// A read can be refused if there is no memory for its response.
    func respond(read reply: ConsulReply, index: UInt64? = nil) {
        gateway.makeRoom(forResponseOf: reply.response.body.count, on: exchange.channel)
        guard
            reply.response.body.count <= OverloadLimits.smallBytes
                || gateway.admitsResponse(of: reply.response.body.count, on: exchange.channel)
        else {
            gateway.metrics.countRefusal(.responseBytes)
            return respond(.overloaded)
        }
        respond(
            reply.addingIndex(
                index ?? gateway.member.status.revision.consulIndex,
                leaderlessMilliseconds: gateway.leaderlessMilliseconds))
    }

    /// The audit log gets keys and names, but no values, queries or session secrets.
    private func auditEntry(failure: ConsulReply?) -> AuditEntry {
        let hidesName = [.destroySession, .renewSession, .readSession].contains(route.action)
        let path = "\(route.path)" + (hidesName ? "" : name.shownInLog)
        var entry = AuditEntry(
            principal: principal, on: exchange.channel, method: "consul \(request.method.name)",
            path: path)
        entry.result = failure.map { $0.status == 403 ? "forbidden" : "failed" } ?? "ok"
        entry.isDenial = failure?.status == 403
        return entry
    }

    private func audit(_ operation: Operation, _ result: ReplicaReply.Result?, _ failure: ConsulReply?) {
        guard gateway.isAuditing else { return }
        isAudited = true
        var entry = auditEntry(failure: failure)
        if case .failed(.outcomeUnknown) = result { entry.result = "unknown" }
        if case .outcome(let outcome) = result, case .applied(let results) = outcome.verdict {
            entry.revision = outcome.revision
            if results.first?.status == .consulChanged, results.first?.number == 0 { entry.result = "conflict" }
        }
        if case .consul(let operation) = operation, !entry.isDenial { entry.details = operation.auditDetails }
        if case .service(.machine(.depart(let name, let departure, _))) = operation, !entry.isDenial {
            entry.details = ["machine \(name.text) \(departure.name)"]
        }
        gateway.audit(entry)
    }
}

extension ConsulCall: QueuedCall {
    var isOpen: Bool { exchange.isOpen }

    func check(_ state: StateMachine) {
        if gateway.member.isDiverged { return respond(.noLeader) }
        attempt { () throws(ConsulReply) in try requireOwnKeys(in: state) }
    }

    func timeOut() { respond(.noLeader) }
}

extension [UInt8] {
    fileprivate var shownInLog: String { TokenText.redacted(self[...], cutAt: ConsulCallLimits.auditedKeyBytesMax) }
}

extension ConsulOperation {
    fileprivate var auditDetails: [String] {
        switch self {
        case .transaction(let steps):
            steps.filter(\.verb.isWrite).map { "\($0.verb.name) \($0.key.shownInLog)" }
        case .register(let registration):
            ["node \(registration.node.text)" + (registration.serviceID.map { ", service \($0.text)" } ?? "")]
                + registration.checks.map { "check \($0.name) \($0.probe?.shownTarget ?? "report")" }
        case .deregister(let node, nil), .maintain(let node, _, _): ["node \(node.text)"]
        case .deregister(let node, .service(let name)?), .deregister(let node, .check(let name)?):
            ["\(name.text) on node \(node.text)"]
        case .createSession, .destroySession: []
        }
    }
}
