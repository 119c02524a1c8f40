internal import ConcordAPI
internal import ConcordDrivers
internal import ConcordGateway
internal import ConcordHTTP
internal import ConcordLinux
internal import ConcordModel
internal import Synchronization

/// Attaches the machine to the cluster and renews its lease, on a thread that does nothing else.
final class MachineKeeper: Sendable {
    private struct State {
        var view: MachineView?
        /// Until when the lease certainly lasts, with a margin, on a clock that also runs while the machine sleeps.
        var safeUntil: UInt64 = 0
        var token: String?
        var throttle = LogThrottle(intervalMilliseconds: AgentLimits.complaintMilliseconds)
    }

    private let configuration: AgentConfiguration
    private let link: ClusterLink
    private let log: Logger
    private let state = Mutex(State())

    init(_ configuration: AgentConfiguration, _ link: ClusterLink, log: Logger) {
        self.configuration = configuration
        self.link = link
        self.log = log
    }

    /// The agent's own token.
    var token: String? {
        get { state.withLock { $0.token } }
        set { state.withLock { $0.token = newValue } }
    }

    /// What the cluster said when the machine was last attached.
    var attachment: MachineView? { state.withLock { $0.view } }

    /// Turns false a quarter of the TTL before the lease can end.
    var isAttached: Bool { state.withLock { SystemClock.boottimeMilliseconds() < $0.safeUntil } }

    /// Until the machine is attached, the secret is wrong, and the members refuse registrations.
    func header(isFromFile: Bool = false) -> MachineHeader {
        let view = attachment
        return MachineHeader(
            MachineClaim(name: Array(configuration.name.utf8), secret: view?.secret ?? 0, isFromFile: isFromFile),
            address: view?.address ?? configuration.address ?? "127.0.0.1")
    }

    /// A request of the agent itself about its machine.
    func request(_ method: HTTPMethod, query: String = "", body: [UInt8] = []) -> MemberRequest {
        var request = MemberRequest(
            method: method, target: Array("/v1/machines/\(configuration.name)\(query)".utf8), body: body)
        request.add(token: token)
        return request
    }

    /// - Parameter tried: is called after each attempt.
    func run(pausingOn pause: Wakeup, tried: () -> Void) -> Never {
        let (interval, retry) = (configuration.ttlMilliseconds / 4, min(configuration.ttlMilliseconds / 20, 500))
        var lease: LeaseID?
        var isCutOff = false
        while true {
            let began = SystemClock.boottimeMilliseconds()
            var isRenewed = false
            do throws(LinkFailure) {
                if let held = lease { isRenewed = try renew(held) }
                if !isRenewed {
                    lease = nil
                    lease = try attach()
                    if let lease { isRenewed = try renew(lease) }
                }
            } catch {
                warnSparingly("agent_cut_off", error.reason)
                isCutOff = true
            }
            if isRenewed, exchange(&isCutOff, with: false) { log.info("agent_reconnected") }
            tried()
            // The jitter spreads a fleet that a partition has brought into step.
            let wait = isRenewed ? interval : lease == nil && !link.isAway ? AgentLimits.retryMilliseconds : retry
            let next = (isRenewed ? began : SystemClock.boottimeMilliseconds()) + wait - SystemRandom.uint64() % retry
            _ = pause.wait(milliseconds: Int32(next - min(next, SystemClock.boottimeMilliseconds())))
        }
    }

    /// - Returns: false if the lease is no longer the agent's.
    private func renew(_ lease: LeaseID) throws(LinkFailure) -> Bool {
        var request = MemberRequest(
            method: .post, target: Array("/v1/leases/\(HexadecimalText.text(lease.rawValue))/keepalive".utf8))
        request.add(token: token)
        request.add("Concord-Cluster", HexadecimalText.text(attachment?.cluster ?? 0).utf8)
        let sentAt = SystemClock.boottimeMilliseconds()
        let response = try link.call(request, isRepeatable: true, patience: configuration.ttlMilliseconds / 5)
        guard response.status < 500, response.status != 408, response.status != 429 else {
            throw .unanswered(response.complaint)
        }
        let until = response.status == 200 ? sentAt + configuration.ttlMilliseconds * 3 / 4 : 0
        state.withLock { $0.safeUntil = until }
        if until == 0 { log.warning("machine_lease_lost", [("reason", .text(response.complaint))]) }
        return until > 0
    }

    private func attach() throws(LinkFailure) -> LeaseID? {
        let query = "?ttl_ms=\(configuration.ttlMilliseconds)" + (configuration.address.map { "&address=\($0)" } ?? "")
        let response = try link.call(
            request(.put, query: query), isRepeatable: true, patience: AgentLimits.callMilliseconds / 2)
        guard response.status == 200, let view = try? MachineView(decoding: response.body) else {
            let isOld = response.status == 404
            warnSparingly(
                "machine_refused", isOld ? "the members know no agents: upgrade them first" : response.complaint)
            return nil
        }
        link.follow(view.members.compactMap(MemberURL.init))
        state.withLock { $0.view = view }
        log.info("machine_attached", [("name", .text(configuration.name)), ("address", .text(view.address))])
        return view.lease
    }

    /// Warns of the same trouble at most once a minute.
    func warnSparingly(_ event: StaticString, _ reason: String) {
        let now = SystemClock.monotonicMilliseconds()
        guard let repeated = state.withLock({ $0.throttle.admit("\(event) \(reason)", now: now) }) else { return }
        log.warning(event, [("reason", .text(TokenText.redacted(reason))), ("repeated", .number(repeated))])
    }
}
