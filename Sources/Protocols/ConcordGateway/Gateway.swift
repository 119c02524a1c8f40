import ConcordBytes
package import ConcordModel
package import ConcordReplica
package import ConcordState

/// The only way from a client to the replica. It owns what all protocols share: admission, read barriers, the memory
/// budgets, rate limits and the audit log. See docs/internals/decisions/0046.
///
/// `Member` makes the calls of a turn.
package final class Gateway {
    /// The facts that cannot be passed in once a turn. A test or a simulation makes them up.
    package struct Environment {
        package var nanoseconds: () -> UInt64
        package var randomBytes: (_ count: Int) -> [UInt8]
        package var zones: ZoneDatabase
        /// `nil` leaves all responses as they are.
        package var compression: HTTPCompression?
        /// The memory of the process. The exact figure takes long, because the allocator first gives back what is free.
        package var residentBytes: (_ isExact: Bool) -> Int
        package var logins: LoginEnvironment

        package init(
            nanoseconds: @escaping () -> UInt64, randomBytes: @escaping (Int) -> [UInt8],
            compression: HTTPCompression? = nil, zones: ZoneDatabase = ZoneDatabase(),
            residentBytes: @escaping (Bool) -> Int = { _ in 0 }, logins: LoginEnvironment = LoginEnvironment()
        ) {
            self.logins = logins
            self.residentBytes = residentBytes
            self.compression = compression
            self.zones = zones
            self.nanoseconds = nanoseconds
            self.randomBytes = randomBytes
        }

        /// No time passes within a turn, and all random bytes are equal.
        package static var fixed: Environment {
            Environment(nanoseconds: { 0 }, randomBytes: { [UInt8](repeating: 7, count: $0) })
        }
    }

    package let environment: Environment
    package var limits = OverloadLimits() {
        didSet { pools.follow(limits) }
    }
    package let pools = MemberPools()
    package var member: MemberView
    /// The start of this turn, in milliseconds on the monotonic clock and on the wall clock.
    package private(set) var now: UInt64
    package private(set) var wallMilliseconds: UInt64 = 0
    /// Whether `audit` has any effect, so that front ends can save the work of describing requests.
    package var isAuditing = false
    package var metrics = GatewayMetrics()

    /// What `feed` gives to the replica.
    package var requests: [ReplicaRequest] = []
    package var abandoned: [RequestID] = []
    package var jobs: [Job] = []
    /// Those that wait for another machine, and so need a thread of their own.
    package var networkJobs: [Job] = []
    package var notices: [GatewayNotice] = []

    /// Returns a copy of the replica, for the rare request that reports on it. `Member` sets it.
    package var currentReplica: () -> Replica? = { nil }

    /// Whether this is the member's last turn, so that no call may wait any longer.
    var isOutOfTime = false
    var activity: Activity
    var tickets = TicketTable()
    var admission = Admission()
    var barriers = Barriers()
    var channels = SlotTable<Channel>()
    var channelSlots = SlotAllocator()
    package internal(set) var buffered = BufferedBytes()
    /// Whether buffers are charged to their users. Until a budget first runs short, requests are spared that work.
    var chargesBuffers = false
    private var rates = TokenRates()
    var callers = KnownCallers()
    var sightings = PendingSightings()
    /// The token for which each certificate name has last stood here.
    var certifiedTokens: [[UInt8]: [UInt8]] = [:]
    private var frontEnds: [any FrontEnd] = []
    /// Whether every front end `isIdle`, so that a turn need not call them.
    package private(set) var areFrontEndsIdle = false
    private var nextScan: UInt64 = 0
    var nextSlowReaderScan: UInt64 = 0
    let copies = CopyTable()
    var nextMemoryScan: UInt64 = 0
    package private(set) lazy var responses = ResponseQueue(self)
    package private(set) lazy var logins = LoginDesk(self)
    /// Whether `responses` has any, so that most turns need not ask it.
    var hasWaitingResponses = false

    package init(member: MemberView, environment: Environment, now: UInt64) {
        self.member = member
        self.environment = environment
        self.now = now
        activity = Activity(now: now)
    }

    /// Gives a front end its calls in every turn.
    package func add(_ frontEnd: any FrontEnd) {
        frontEnds.append(frontEnd)
        wakeFrontEnds()
    }

    /// A front end calls this when it stops being idle.
    package func wakeFrontEnds() { areFrontEndsIdle = false }

    /// The gateway and its front ends keep each other alive until this call.
    package func releaseFrontEnds() {
        for channel in channels.elements { close(channel) }
        frontEnds = []
        tickets = TicketTable()
        for entry in copies.entries.elements { entry.revoke() }
        jobs = []
        networkJobs = []
    }

    // MARK: A turn

    package var nextDeadline: UInt64 {
        if !requests.isEmpty || !abandoned.isEmpty || barriers.isWanted { return 0 }
        if admission.canServe(limits) || hasWaitingResponses && responses.canServe { return 0 }
        var deadline = needsScan ? nextScan : .max
        guard !areFrontEndsIdle else { return deadline }
        for frontEnd in frontEnds { deadline = min(deadline, frontEnd.nextDeadline) }
        return deadline
    }

    package var isWatching: Bool { !areFrontEndsIdle && frontEnds.contains { $0.isWatching } }
    package var isBusy: Bool { frontEnds.contains { $0.isBusy } }
    private var needsScan: Bool { admission.queuedCount > 0 || exceedsResponseBytes || hasWaitingResponses }

    package func beginTurn(now: UInt64, wallMilliseconds: UInt64) {
        self.now = now
        self.wallMilliseconds = wallMilliseconds
        guard needsScan, now >= nextScan else { return }
        nextScan = now + OverloadLimits.scanMilliseconds
        refuseOverdueRequests()
        dropSlowReaders()
        if hasWaitingResponses { responses.sweep() }
    }

    package func prepare(_ state: StateMachine) {
        for frontEnd in frontEnds { frontEnd.prepare(state) }
        submitBarrier()
    }

    /// Calls `prepare`, and gives the replica the requests of this turn.
    package func feed(_ replica: inout Replica, intercept: (inout [ReplicaRequest]) -> Void = { _ in }) {
        if !areFrontEndsIdle { prepare(replica.state) }
        if !requests.isEmpty { intercept(&requests) }
        abandoned.drain { replica.step(.abandon($0)) }
        for position in requests.indices { Self.submit(&requests[position], to: &replica) }
        requests.discardFirst(requests.count)
    }

    /// - Parameter request: is not changed. Any other way of passing an array's element copies or moves it.
    @inline(never) private static func submit(_ request: inout ReplicaRequest, to replica: inout Replica) {
        replica.submit(request)
    }

    package func observe(_ replica: inout Replica, _ changes: ChangedSubjects?) {
        member.refresh(&replica, now: now)
        guard !areFrontEndsIdle else { return }
        for frontEnd in frontEnds { frontEnd.observe(changes) }
    }

    package func advance(_ replica: inout Replica) {
        if !areFrontEndsIdle || hasWaitingResponses || now >= nextMemoryScan && holdsMuch { advance(replica.state) }
    }

    package func advance(_ state: StateMachine) {
        if now >= nextMemoryScan, holdsMuch { reclaimMemory(state) }
        if hasWaitingResponses { responses.serve() }
        for frontEnd in frontEnds { frontEnd.advance(state) }
        areFrontEndsIdle = !barriers.isWanted && frontEnds.allSatisfy(\.isIdle)
    }

    package func stop(_ phase: StopPhase) {
        for frontEnd in frontEnds { frontEnd.stop(phase) }
    }

    // MARK: Work for another thread

    /// Runs `work` beside the event loop, and then `finish` in a later turn. Jobs finish in the order of these calls.
    package func offload<Result: Sendable>(
        _ work: @escaping @Sendable () -> Result, then finish: @escaping (Result) -> Void
    ) {
        jobs.append(Job(work, then: finish))
    }

    /// Stands in for the worker, where there is none.
    /// - Returns: false if there was no job.
    @discardableResult package func runOldestJob() -> Bool {
        guard !jobs.isEmpty else { return false }
        let job = jobs.removeFirst()
        job.run()
        job.finish()
        return true
    }

    /// Frees a value on the worker. A copy of the state may be the last owner of very many nodes.
    package func discard(_ value: some Sendable) {
        offload({ withExtendedLifetime(value) {} }, then: { _ in })
    }

    /// For how long the member has had no leader; `nil` while there is one.
    package var leaderlessMilliseconds: UInt64? { member.leaderlessSince.map { now - min($0, now) } }

    package func randomNumber() -> UInt64 { environment.randomBytes(8).reduce(0) { $0 << 8 | UInt64($1) } }

    // MARK: Callers

    /// Verifies a caller against the state that will answer it. Returns `nil` if its claim is false.
    package func identify(_ principal: Principal, in state: StateMachine, asEtcd: Bool = false) -> Identity? {
        callers.identify(principal, in: state, clock: member.access.clock, asEtcd: asEtcd)
    }

    /// Reading these from `member` in another module would copy it.
    package var status: StatusView { member.status }
    package var isDiverged: Bool { member.isDiverged }
    package var awaitsFirstToken: Bool { member.awaitsFirstToken }

    func token(of principal: Principal, asEtcd: Bool = false) -> AccessToken? {
        member.access.identify(principal, asEtcd: asEtcd, &callers)?.token
    }

    private func provesToken(_ principal: Principal, asEtcd: Bool = false) -> Bool {
        member.access.identify(principal, asEtcd: asEtcd, &callers)?.hasToken == true
    }

    /// Returns the caller's token if the audit log or a rate limit needs it. Rights do not depend on this.
    package func trackedToken(of principal: Principal, on channel: Channel, asEtcd: Bool = false) -> AccessToken? {
        guard !principal.bytes.isEmpty else { return nil }
        let version = member.access.version
        if !isAuditing, channel.unlimited.version == version, channel.unlimited.principal.bytes == principal.bytes {
            return nil
        }
        let token = token(of: principal, asEtcd: asEtcd)
        if token?.requestsPerSecond == 0 { channel.unlimited = (principal, version) }
        return token
    }

    /// Counts a request towards the rate limit of its token, which all ports share.
    /// - Returns: `nil` if the request may proceed, or the milliseconds until one may.
    package func delay(for token: AccessToken, isRenewal: Bool) -> UInt64? {
        rates.delay(for: token, isRenewal: isRenewal, now: now)
    }

    /// Returns who a client is that shows no token. Unless a token is bound to its certificate, it counts as having one
    /// named `port:NAME`, so that a token bound to that name gives one port's anonymous clients rights of their own.
    package func caller(_ certificate: Principal = .anonymous, onPort name: String, asEtcd: Bool = false) -> Principal {
        guard member.access.isEnabled, !provesToken(certificate, asEtcd: asEtcd) else {
            return certificate
        }
        let port = Principal(certificate: Array("port:\(name)".utf8))
        return provesToken(port) ? port : certificate
    }

    package func audit(_ entry: AuditEntry) {
        guard isAuditing else { return }
        var entry = entry
        // This member may have learned of the token only while the request waited.
        entry.tokenID = entry.tokenID ?? token(of: entry.principal)?.id
        notices.append(.audit(entry))
    }
}
