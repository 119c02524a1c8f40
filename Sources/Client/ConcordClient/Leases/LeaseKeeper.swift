import ConcordAPI
import Foundation
import Synchronization

/// Renews leases and cancels scopes whose lease may be about to expire, or whose lock or node is gone. It runs on a
/// dedicated thread, so a program keeps its locks even if it blocks the whole cooperative thread pool.
///
/// A lease is renewed about three times per TTL. A keep-alive that is unanswered after a tenth of the TTL, or 5 s, is
/// also sent to the next member, in case the first one has stalled.
final class LeaseKeeper: Sendable {
    private let executor: RequestExecutor
    private let jobs = KeeperExecutor()
    private let state = Mutex(State())

    private struct State {
        var renewals: [Renewal] = []
        var inFlight = 0
        var hasThread = false
        /// The sleep between two turns, if the keeper runs as a task.
        var timer: Task<Void, Never>?
    }

    /// The time and target member of a lease's next keep-alive.
    private struct Renewal {
        let lease: KeptLease
        var next: Duration
        var member: Int
        /// The send time of the latest acknowledged keep-alive.
        var answeredSent = Duration.zero
        var failures = 0
        var answeredBy: ConcordEndpoint?
    }

    init(executor: RequestExecutor) {
        self.executor = executor
    }

    /// Renews the lease until it is lost, dropped or idle for too long.
    /// - Parameter sent: the time from which its TTL counts.
    func keep(_ lease: KeptLease, sent: Duration) {
        let next = sent + pause(lease.ttl)
        let first = executor.ring.first
        let needsThread = state.withLock { state in
            state.renewals.append(Renewal(lease: lease, next: next, member: first, answeredBy: executor.ring[first]))
            defer { state.hasThread = true }
            return !state.hasThread
        }
        if needsThread { start() } else { wake() }
    }

    /// The leases that are being renewed.
    var leases: [KeptLease] { state.withLock { $0.renewals.map(\.lease) } }

    /// Makes the lease's scope notice a loss as soon as it would with a TTL of `pace`.
    func setPace(of lease: KeptLease, to pace: Duration) {
        lease.setPace(pace)
        let next = executor.environment.now() + pause(lease.pace)
        update(lease) { $0.next = min($0.next, next) }
        wake()
    }

    /// Stops renewing the lease.
    func drop(_ lease: KeptLease) {
        lease.retire()
        state.withLock { $0.renewals.removeAll { $0.lease === lease } }
    }

    /// Returns just under a third of the TTL, with jitter so that clients do not renew in lockstep after an election.
    private func pause(_ ttl: Duration) -> Duration {
        let permille = 280 + Int(executor.environment.random() % 50)
        return ttl * permille / 1000
    }

    private func patience(_ ttl: Duration) -> Duration {
        min(ttl / ClientLimits.keepAlivePatienceDivisor, .milliseconds(ClientLimits.keepAlivePatienceMillisecondsMax))
    }

    // MARK: Renewal thread

    private func start() {
        guard executor.environment.usesThreads else {
            Task.detached { await self.runAsTask() }
            return
        }
        let thread = Thread { self.run() }
        thread.name = "concord-leases"
        thread.start()
    }

    private func run() {
        while let pause = turn() {
            jobs.wait(pause)
            jobs.run()
        }
    }

    /// All tasks share one thread here, so `wake` cannot run between a turn and the start of its timer.
    private func runAsTask() async {
        while let pause = turn() {
            let timer = Task { await executor.environment.sleep(pause) }
            state.withLock { $0.timer = timer }
            await timer.value
        }
    }

    private func wake() {
        if executor.environment.usesThreads { jobs.wake() } else { state.withLock { $0.timer }?.cancel() }
    }

    /// Sends the keep-alives that are due and marks overdue leases as lost.
    /// - Returns: how long to sleep, or `nil` if no work remains and the thread can exit.
    private func turn() -> Duration? {
        let now = executor.environment.now()
        for lease in leases { lease.loseIfDue() }
        let (due, next) = state.withLock { state -> ([(KeptLease, Int)], Duration?) in
            state.renewals.removeAll { $0.lease.retireIfUnwanted(at: now) }
            guard !state.renewals.isEmpty || state.inFlight > 0 else {
                state.hasThread = false
                return ([], nil)
            }
            let due = takeDue(&state, now)
            let next = state.renewals.map { min($0.next, $0.lease.cutoff) }.min() ?? .seconds(60) + now
            return (due, next)
        }
        for (lease, member) in due { send(lease, to: member, now) }
        // Cap the sleep, because system timers stop while the machine is suspended but leases keep expiring.
        return next.map { min(max($0 - now, .milliseconds(1)), executor.environment.keeperPauseMax) }
    }

    private func takeDue(_ state: inout State, _ now: Duration) -> [(KeptLease, Int)] {
        var due: [(KeptLease, Int)] = []
        for index in state.renewals.indices where state.renewals[index].next <= now {
            let renewal = state.renewals[index]
            due.append((renewal.lease, renewal.member))
            state.renewals[index].next = now + patience(renewal.lease.pace)
            state.renewals[index].member = (renewal.member + 1) % executor.ring.count
        }
        state.inFlight += due.count
        return due
    }

    // MARK: Keep-alives

    private func send(_ lease: KeptLease, to member: Int, _ now: Duration) {
        Task(executorPreference: executor.environment.usesThreads ? jobs : nil) { [self] in
            let endpoint = executor.ring[member]
            do {
                try await renew(lease, at: endpoint, sent: now)
                var previous: ConcordEndpoint?
                update(lease) { renewal in
                    guard now >= renewal.answeredSent else { return }
                    renewal.answeredSent = now
                    renewal.next = now + pause(lease.pace)
                    renewal.member = member
                    renewal.failures = 0
                    previous = exchange(&renewal.answeredBy, with: endpoint)
                }
                executor.events.renewed(lease.id, at: endpoint, previous: previous)
            } catch let error as ConcordError {
                if let cause = error.leaseLossCause { lease.lose(because: cause) }
                lease.noteFailure("\(error.code.rawValue): \(error.detail)")
                reportFailure(of: lease, at: endpoint, error.description)
                retry(lease)
            } catch {
                let failure = error as? TransportFailure ?? .closed
                lease.noteFailure("\(endpoint): \(failure.reason)", isTimeout: failure == .timedOut)
                if failure != .closed { reportFailure(of: lease, at: endpoint, failure.reason) }
                if failure != .timedOut, failure != .closed { retry(lease) }
            }
            state.withLock { $0.inFlight -= 1 }
            wake()
        }
    }

    private func reportFailure(of lease: KeptLease, at endpoint: ConcordEndpoint, _ reason: String) {
        guard lease.lossCause == nil, leases.contains(where: { $0 === lease }) else { return }
        executor.events.renewalFailed(of: lease.id, at: endpoint, reason)
    }

    /// Sends a keep-alive. If something that the lease owns has changed, the renewal counts only once a read has shown
    /// that the scope still has its lock or node.
    private func renew(_ lease: KeptLease, at endpoint: ConcordEndpoint, sent: Duration) async throws {
        func ask(_ request: TransportRequest) async throws(TransportFailure) -> TransportReply {
            // A reply after the cutoff would be too late to save the lease.
            let timeout = max(.milliseconds(1), lease.cutoff - executor.environment.now())
            return try await executor.send(request.meant(for: lease.cluster), to: endpoint, timeout: timeout)
        }
        // A renewal would move the end of a lease that is longer than its pace, so a read serves while that is far.
        if case (true, let holding) = lease.prospect(at: sent) {
            guard let holding else { return lease.confirm(sent: sent) }
            if try await holding.isUndisturbed(under: lease, ask(holding.request())) {
                return lease.confirm(sent: sent)
            }
        }
        let reply = try await ask(TransportRequest(method: "POST", target: "/v1/leases/\(lease.id)/keepalive"))
        guard reply.status == 200 else { throw ReplyProblem(reply, isRead: false).error }
        guard let document = JSONDocument.decodeReply(LeaseDocument.self, from: reply.body), document.lease == lease.id
        else { throw ConcordError(.invalidReply, detail: "\(endpoint) did not confirm the keep-alive") }
        let holding = lease.doubtfulHolding(at: document.revision)
        if let holding, try await !holding.isHeld(by: lease, ask(holding.request())) {
            lease.lose(because: holding.lossCause, of: holding)
        }
        lease.renew(sent: sent, revision: document.revision, cluster: reply.cluster, confirmed: holding)
    }

    /// Retries on the next member immediately. Once all members have failed, waits for the next scheduled keep-alive.
    private func retry(_ lease: KeptLease) {
        update(lease) { renewal in
            renewal.failures += 1
            if renewal.failures % executor.ring.count != 0 { renewal.next = .zero }
        }
    }

    private func update(_ lease: KeptLease, _ change: (inout Renewal) -> Void) {
        state.withLock { state in
            guard let index = state.renewals.firstIndex(where: { $0.lease === lease }) else { return }
            change(&state.renewals[index])
        }
    }
}
