import Dispatch
import Synchronization

/// The client-side state of a lease that `LeaseKeeper` renews: its guaranteed lifetime and its handlers.
///
/// Only an acknowledged keep-alive extends the lease. The TTL is counted from when the request was sent, so the lease
/// never expires earlier on the server. Once only a fifth of the TTL remains, the lease is permanently treated as lost.
/// That margin gives its scope time to exit before another client can acquire its locks.
///
/// A lease can be given a *pace* below its TTL. It then needs a sign of life from the cluster as often as a lease with
/// that TTL would, and has the same margin.
final class KeptLease: Sendable {
    /// 16 hex digits.
    let id: String
    let ttl: Duration
    /// The `TokenTransport.identity` that asked for the lease. No other may use it.
    let owner: String?
    private let now: @Sendable () -> Duration
    private let usesThreads: Bool
    private let events: EventReporter
    private let state: Mutex<State>

    private struct State {
        /// The cluster keeps the lease at least until then.
        var expiry: Duration
        /// Until then the scope may rely on the lease; at most `expiry`.
        var end: Duration
        var pace: Duration
        /// Why the lease is lost; `nil` until then.
        var lossCause: String?
        var isLost: Bool { lossCause != nil }
        /// Why the latest keep-alive failed, if it did.
        var failure: String?
        var cluster: String?
        /// What the scope depends on, and the revision up to which it is known to be held.
        var holding: (what: Holding, confirmed: UInt64)?
        var keptUntil: Duration?
        /// The revision of the last change to anything the lease owns.
        var revision: UInt64
        /// Whether all requests under the lease were answered and it owns nothing that would outlive its scope.
        var isReusable = true
        /// The time at which renewal of an idle lease stops.
        var idleEnd: Duration?
        /// Whether the keeper has stopped renewing the lease, in which case no scope may take it.
        var isRetired = false
        var onLoss: (@Sendable () -> Void)?
        /// Called when `revision` advances past `changeKnown`.
        var onChange: (@Sendable () -> Void)?
        var changeKnown: UInt64 = 0

        /// Returns the time at which the lease is treated as lost.
        var cutoff: Duration { end - pace / ClientLimits.leaseMarginDivisor }
    }

    /// - Parameter sent: the time at which the grant request was first sent.
    init(
        id: String, ttl: Duration, owner: String?, cluster: String?, sent: Duration, revision: UInt64,
        environment: ClientEnvironment, events: EventReporter
    ) {
        self.id = id
        self.ttl = ttl
        self.owner = owner
        self.now = environment.now
        self.usesThreads = environment.usesThreads
        self.events = events
        self.state = Mutex(State(expiry: sent + ttl, end: sent + ttl, pace: ttl, cluster: cluster, revision: revision))
    }

    /// The guaranteed remaining lifetime; zero once the lease is lost.
    var remaining: Duration {
        let now = now()
        loseIfDue()
        return state.withLock { $0.isLost ? .zero : max(.zero, $0.end - now) }
    }

    var isLost: Bool {
        loseIfDue()
        return state.withLock { $0.isLost }
    }

    /// The revision of the last change to anything the lease owns, as of the latest keep-alive.
    var revision: UInt64 { state.withLock { $0.revision } }

    /// The cluster that granted the lease; `nil` if no member has named it. Another one may use the same id.
    var cluster: String? { state.withLock { $0.cluster } }

    var lossCause: String? { state.withLock { $0.lossCause } }

    /// The time at which the lease is treated as lost unless it is renewed.
    var cutoff: Duration { state.withLock { $0.cutoff } }

    /// Whether the cluster will soon end the lease by itself, unless it is renewed.
    var isAboutToExpire: Bool {
        let now = now()
        return state.withLock { now >= $0.expiry - $0.pace / ClientLimits.leaseMarginDivisor }
    }

    /// Marks the lease as lost and calls its handlers if the cutoff has passed.
    func loseIfDue() {
        let now = now()
        guard state.withLock({ !$0.isLost && now >= $0.cutoff }) else { return }
        lose(
            because: "the lease could not be renewed in time" + (state.withLock { $0.failure }.map { ": \($0)" } ?? ""))
    }

    /// Marks the lease as lost and calls its handlers.
    /// - Parameter holding: if given, nothing happens unless the scope still depends on it.
    func lose(because cause: String, of holding: Holding? = nil) {
        var isNews = false
        var path: String?
        let handlers = state.withLock { state -> [(@Sendable () -> Void)?] in
            guard holding == nil || holding == state.holding?.what else { return [] }
            // No scope depends on a lease that is idle or has been given up.
            isNews = !state.isLost && !state.isRetired && state.idleEnd == nil
            path = state.holding?.what.path
            state.lossCause = state.lossCause ?? cause
            defer { (state.onLoss, state.onChange) = (nil, nil) }
            return [state.onLoss, state.onChange]
        }
        for handler in handlers { call(handler) }
        if isNews { reportLoss(of: path, because: cause) }
    }

    func reportLoss(of path: String?, because cause: String) {
        var details = ["lease": id, "reason": cause]
        details["path"] = path
        events.report(ConcordEvent(.leaseLost, .error, "lost \(path ?? "the lease \(id)"): \(cause)", details))
    }

    /// Calls a handler on a separate thread. Handlers cancel tasks, which runs application code that may block. That
    /// must delay neither the renewal of other leases nor the caller that detected the loss.
    private func call(_ handler: (@Sendable () -> Void)?) {
        guard let handler else { return }
        if usesThreads {
            // Serial queues do not use the cooperative pool, whose threads may all be blocked.
            DispatchQueue(label: "concord-lease").async(execute: handler)
        } else {
            Task.detached { handler() }
        }
    }

    /// Extends the lease after a member acknowledges the keep-alive sent at time `sent`.
    /// - Parameter confirmed: what was found to be held after that keep-alive.
    func renew(sent: Duration, revision: UInt64, cluster: String?, confirmed: Holding?) {
        let onChange = state.withLock { state -> (@Sendable () -> Void)? in
            guard !state.isLost else { return nil }
            state.expiry = max(state.expiry, sent + ttl)
            state.end = max(state.end, sent + state.pace)
            state.failure = nil
            // The cluster may have been upgraded since the grant.
            state.cluster = state.cluster ?? cluster
            if let holding = state.holding, holding.what == confirmed {
                state.holding?.confirmed = max(holding.confirmed, revision)
            }
            guard revision > state.revision else { return nil }
            state.revision = revision
            return revision > state.changeKnown ? state.onChange : nil
        }
        call(onChange)
    }

    /// Calls `handler` once on another thread when the lease is lost, or immediately if it is already lost.
    func onLoss(_ handler: @escaping @Sendable () -> Void) {
        let isLost = state.withLock { state in
            if !state.isLost { state.onLoss = handler }
            return state.isLost
        }
        if isLost { handler() }
    }

    /// Calls `handler` when anything the lease owns changes after `revision`, or when the lease is lost.
    func onChange(since revision: UInt64, _ handler: @escaping @Sendable () -> Void) {
        let isDue = state.withLock { state in
            state.onChange = handler
            state.changeKnown = revision
            return state.isLost || state.revision > revision
        }
        if isDue { handler() }
    }

    func removeHandlers() {
        state.withLock { ($0.onLoss, $0.onChange) = (nil, nil) }
    }

    /// - Parameter isTimeout: a keep-alive times out only at the cutoff, however late it was sent. An earlier failure
    ///   says more.
    func noteFailure(_ text: String, isTimeout: Bool = false) {
        state.withLock { if !isTimeout || $0.failure == nil { $0.failure = text } }
    }

    /// The error of a call or a scope that depends on this lease.
    func expired(_ bodyOutcome: ConcordError.BodyOutcome? = nil) -> ConcordError {
        let detail =
            switch bodyOutcome {
            case nil: "the lease \(id) may have expired; another client may now hold its locks"
            case .returned: "the lease \(id) was lost before the body returned; the result is discarded"
            case .threw(let error): "the lease \(id) was lost before the body ended with: \(error)"
            }
        return ConcordError(
            .leaseExpired, detail: detail + (lossCause.map { " (\($0))" } ?? ""), bodyOutcome: bodyOutcome)
    }

    // MARK: What the scope holds

    /// Makes the lease count as lost once `holding` is gone.
    func hold(_ holding: Holding) {
        state.withLock { $0.holding = (holding, holding.revision) }
    }

    /// Ends the effect of `hold`, before the scope gives the thing up itself.
    func takeHolding() -> Holding? {
        state.withLock { $0.holding.take()?.what }
    }

    /// Returns what the scope holds, if a keep-alive that reports `revision` leaves that in doubt.
    func doubtfulHolding(at revision: UInt64) -> Holding? {
        state.withLock { $0.holding.flatMap { revision > $0.confirmed ? $0.what : nil } }
    }

    /// The time before which this client does not end the lease, even if its scope has ended.
    var keptUntil: Duration? {
        get { state.withLock { $0.keptUntil } }
        set { state.withLock { $0.keptUntil = newValue } }
    }

    // MARK: Pace

    /// The TTL, unless it has been shortened.
    var pace: Duration { state.withLock { $0.pace } }

    /// From now on, the lease counts as lost if the cluster has not confirmed it within `pace`.
    func setPace(_ pace: Duration) {
        guard pace < ttl else { return }
        let now = now()
        state.withLock { state in
            state.pace = pace
            state.end = min(state.end, now + pace)
            state.isReusable = false
        }
    }

    /// Whether the lease lasts for another period after `sent` without being renewed, and what the scope holds.
    func prospect(at sent: Duration) -> (lasts: Bool, holding: Holding?) {
        state.withLock { ($0.pace < ttl && sent + $0.pace <= $0.expiry, $0.holding?.what) }
    }

    /// Notes that a read, which was sent at that time, has found the lease alive.
    func confirm(sent: Duration) {
        state.withLock { state in
            guard !state.isLost else { return }
            state.end = max(state.end, min(state.expiry, sent + state.pace))
            state.failure = nil
        }
    }

    // MARK: Reuse

    /// Prevents reuse of a lease that may own a node or have a request in flight. Such a lease must be revoked.
    func preventReuse() {
        state.withLock { $0.isReusable = false }
    }

    var isReusable: Bool {
        loseIfDue()
        return state.withLock { $0.isReusable && !$0.isLost && $0.keptUntil == nil }
    }

    /// Marks the lease as idle, to be renewed until `end`.
    func idle(until end: Duration) {
        state.withLock { $0.idleEnd = end }
    }

    /// Reactivates an idle lease.
    /// - Returns: false if the lease is lost, has been idle too long or has less than half its TTL left.
    func wake() -> Bool {
        loseIfDue()
        let now = now()
        return state.withLock { state in
            guard !state.isLost, !state.isRetired, state.end - now >= ttl / 2, let idleEnd = state.idleEnd,
                now < idleEnd
            else {
                return false
            }
            state.idleEnd = nil
            return true
        }
    }

    func retire() {
        state.withLock { $0.isRetired = true }
    }

    /// Retires the lease if it is lost or has been idle too long. A concurrent `wake` then fails even if it read the
    /// clock earlier.
    /// - Returns: whether the keeper must stop renewing the lease.
    func retireIfUnwanted(at now: Duration) -> Bool {
        state.withLock { state in
            if state.isLost || state.idleEnd.map({ now >= $0 }) ?? false { state.isRetired = true }
            return state.isRetired
        }
    }
}
