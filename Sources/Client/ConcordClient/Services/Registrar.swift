import ConcordAPI
import Synchronization

/// Keeps one instance registered, acquiring a new lease whenever the previous one is lost.
final class Registrar: Sendable {
    private let leases: LeasePool
    private let instance: ServiceInstance
    private let service: String
    private let checks: [ServiceCheck]
    private let localChecks: LocalChecks
    private let ttl: Duration
    private let waitsForPort: Bool
    /// The instance's request path.
    private let target: String
    private let notify: @Sendable (String) -> Void
    private let state = Mutex(State())
    let progress = RegistrationProgress()

    private struct State {
        /// The lease under which the instance is registered, or is about to be.
        var lease: KeptLease?
        /// A lease that was lost in an outage. The cluster may still list the instance under it.
        var lapsed: KeptLease?
        /// Marks the instance as draining, and ends with the drain period.
        var drain: Task<Void, Never>?
        var isDraining: Bool { drain != nil }
        /// Whether `notify` has been told of an obstacle, and not yet of its end.
        var isObstructed = false
        var wasRegistered = false
        /// The status of each local check in its latest event.
        var checkStatuses: [String: HealthStatus] = [:]
    }

    init(
        leases: LeasePool, instance: ServiceInstance, service: String, checks: [ServiceCheck], ttl: Duration,
        waitsForPort: Bool, target: String, notify: @escaping @Sendable (String) -> Void
    ) {
        self.leases = leases
        self.instance = instance
        self.service = service
        self.checks = checks
        self.localChecks = LocalChecks(checks, leases.executor.environment)
        self.ttl = ttl
        self.waitsForPort = waitsForPort
        self.target = target
        self.notify = notify
    }

    private var executor: RequestExecutor { leases.executor }
    private var isDraining: Bool { state.withLock { $0.isDraining } }

    /// Registers the instance, and re-registers it after each lost lease, until the task is cancelled.
    /// - Returns: the error that prevents registration, or `nil` if the task was cancelled.
    func run() async -> ConcordError? {
        defer {
            localChecks.stop()
            endLapsed()
        }
        var formerLease: KeptLease?
        while true {
            await waitUntilListening()
            guard !Task.isCancelled, !isDraining else { return nil }
            localChecks.start()
            do throws(ConcordError) {
                let lease = try await leases.take(ttl)
                // The grant may have waited out an outage, during which this machine's address may have changed.
                guard await isListening() else {
                    leases.giveBack(lease)
                    continue
                }
                lease.preventReuse()
                do throws(ConcordError) {
                    // Lease ids of different clusters cannot be compared. There, the later registration wins.
                    if let formerLease, formerLease.cluster == nil || formerLease.cluster == lease.cluster {
                        try await requireNoSuccessor(of: formerLease.id)
                    }
                    // From here on the instance may be registered under this lease, even if no reply arrives.
                    formerLease = lease
                    try await keepRegistered(lease)
                    if let cause = lease.lossCause { noteFailure(cause) }
                    if !keepsLapsed(lease) { await leases.endAndWait(lease) }
                } catch {
                    if !keepsLapsed(lease) { leases.end(lease) }
                    throw error
                }
            } catch {
                guard isTransient(error) else { return error.code == .cancelled ? nil : error }
                noteFailure(error.detail)
                await executor.environment.sleep(.milliseconds(ClientLimits.backoffMillisecondsMax))
            }
        }
    }

    /// Postpones the revocation of a lost lease until the next one has the instance, so that the list has no gap.
    private func keepsLapsed(_ lease: KeptLease) -> Bool {
        guard lease.isLost, !Task.isCancelled, state.withLock({ $0.lapsed == nil }) else { return false }
        leases.keeper.drop(lease)
        state.withLock { $0.lapsed = lease }
        return true
    }

    private func endLapsed() {
        if let lease = state.withLock({ $0.lapsed.take() }) { leases.end(lease) }
    }

    /// Returns whether the error is transient. A service keeps running through a cluster outage.
    private func isTransient(_ error: ConcordError) -> Bool {
        let transient: [ConcordError.Code] = [
            .leaseExpired, .leaseNotFound, .timeout, .unreachable, .noLeader, .overloaded, .noSpace,
        ]
        return transient.contains(error.code) || (error.status ?? 0) >= 500 && error.status != 501
            || error.isRefusal && state.withLock { $0.wasRegistered }
    }

    private func waitUntilListening() async {
        let pause = Duration.milliseconds(ClientLimits.listeningPollMilliseconds)
        var reminderAt: Duration? =
            executor.environment.now() + .milliseconds(ClientLimits.listeningReminderMilliseconds)
        while !Task.isCancelled, !isDraining, !(await isListening()) {
            progress.advance(to: .waitingForPort)
            if let due = reminderAt, executor.environment.now() >= due {
                reminderAt = nil
                state.withLock { $0.isObstructed = true }
                let cause = "waiting for \(instance.authority) to accept connections"
                notify("not registered yet: \(cause)")
                reportTrouble("is not registered yet", cause)
            }
            await executor.environment.sleep(pause)
        }
        if progress.status == .waitingForPort { progress.advance(to: .registering) }
    }

    /// Only the first failure of an outage is told.
    private func noteFailure(_ cause: String) {
        guard !Task.isCancelled else { return }
        progress.advance(to: .failing(cause))
        guard setObstructed(true) else { return }
        notify("cannot keep \(instance.id) registered, and will keep trying: \(cause)")
        reportTrouble("may not be registered", cause)
    }

    private func noteSuccess() {
        let isNews = progress.advance(to: .registered)
        if setObstructed(false) {
            notify("\(instance.id) is registered")
            executor.events.reportTrouble(event(.registered, .info, "is registered"))
        } else if isNews {
            executor.events.report(event(.registered, .info, "is registered"))
        }
    }

    private func reportTrouble(_ trouble: String, _ cause: String) {
        executor.events.reportTrouble(event(.registrationFailing, .warning, "\(trouble): \(cause)", ["reason": cause]))
    }

    /// - Parameter predicate: the message without its subject, which is the instance.
    private func event(
        _ kind: ConcordEvent.Kind, _ level: ConcordEvent.Level, _ predicate: String, _ details: [String: String] = [:]
    ) -> ConcordEvent {
        ConcordEvent(
            kind, level, "\(instance.id) of \(service) \(predicate)",
            details.merging(["service": service, "instance": instance.id]) { $1 })
    }

    /// Returns whether that is a change.
    private func setObstructed(_ isObstructed: Bool) -> Bool {
        state.withLock { state in
            defer { state.isObstructed = isObstructed }
            return state.isObstructed != isObstructed
        }
    }

    private func isListening() async -> Bool {
        guard waitsForPort else { return true }
        return await executor.environment.accepts(instance.address, UInt16(clamping: instance.port))
    }

    /// Returns when the lease is lost or the task is cancelled. Re-registers whenever another client changes something
    /// the lease owns; the reply shows whether the instance still belongs to this lease.
    private func keepRegistered(_ lease: KeptLease) async throws(ConcordError) {
        defer { state.withLock { $0.lease = nil } }
        // Callers may find the instance before the reply arrives, so a drain counts from here on.
        let wasDrained = state.withLock { state in
            state.lease = lease
            return state.isDraining
        }
        if wasDrained { return }
        var known = try await register(lease)
        state.withLock { $0.wasRegistered = true }
        endLapsed()
        var reported: [String: HealthStatus] = [:]
        while !Task.isCancelled {
            let change = OneShot()
            let failure = await report(localChecks.results(until: change), &reported, lease)
            if let failure, !Task.isCancelled {
                // The instance may have been removed or taken over, which registering again repairs or reveals.
                guard isTransient(failure) || failure.code == .notFound || failure.code == .conflict else {
                    throw failure
                }
                if isTransient(failure) { noteFailure(failure.detail) }
                await executor.environment.sleep(.milliseconds(ClientLimits.backoffMillisecondsMax))
            } else {
                if failure == nil { noteSuccess() }
                lease.onChange(since: known) { change.fire() }
                await change.wait()
            }
            guard !Task.isCancelled, !lease.isLost else { return }
            guard lease.revision > known || failure.map({ !isTransient($0) }) == true else { continue }
            known = isDraining ? lease.revision : max(try await register(lease), lease.revision)
            // The change may have been a new registration, or a delayed report of an older status.
            reported = [:]
        }
    }

    /// - Returns: the revision of the registration.
    private func register(_ lease: KeptLease) async throws(ConcordError) -> UInt64 {
        // Under a new lease, a reported check starts afresh.
        let body = JSONDocument.encode(instance.request(lease: lease.id, checks: checks.map(localChecks.resumed)))
        let call = RequestExecutor.Call(request: .json("PUT", target, body), isWrite: false, lease: lease)
        let document = try await executor.run(call).decode(InstanceDocument.self)
        // A drain may have overtaken the registration, and found nothing.
        if isDraining, !document.draining { await markDraining(lease) }
        return document.revision
    }

    /// Sends the statuses that the cluster is not known to have, and returns the first error.
    private func report(
        _ results: [(name: String, result: CheckResult)], _ reported: inout [String: HealthStatus], _ lease: KeptLease
    ) async -> ConcordError? {
        for (name, result) in results where reported[name] != result.status {
            reported[name] = nil
            let request = TransportRequest.json("PUT", "\(target)/checks/\(name)?lease=\(lease.id)", result.body)
            do {
                _ = try await executor.run(RequestExecutor.Call(request: request, isWrite: false, lease: lease))
            } catch {
                return error
            }
            reported[name] = result.status
            guard state.withLock({ $0.checkStatuses.updateValue(result.status, forKey: name) }) != result.status else {
                continue
            }
            let status = result.status.rawValue
            executor.events.report(
                event(
                    .checkChanged, result.status == .passing ? .info : .warning,
                    "is \(status) in its check \(name)" + (result.reason.isEmpty ? "" : ": \(result.reason)"),
                    ["check": name, "status": status]))
        }
        return nil
    }

    /// Throws `conflict` if another process took over the instance while this one was disconnected; registering under a
    /// new lease would displace that process. Lease ids increase, so only a higher id indicates a successor.
    private func requireNoSuccessor(of lease: String) async throws(ConcordError) {
        let list = try await executor.allInstances(of: service).instances
        if list.contains(where: { $0.id == instance.id && $0.lease > lease }) {
            throw ConcordError(
                .conflict, detail: "another process has registered \(instance.id) of \(service) in the meantime")
        }
    }

    /// Marks the instance as draining and waits `duration` for callers to notice. Returns immediately if the instance
    /// is not registered. Later calls wait for the first.
    func drain(for duration: Duration) async {
        let drain = state.withLock { state in
            let drain = state.drain ?? Task.detached { [lease = state.lease] in await self.drain(lease, for: duration) }
            state.drain = drain
            return drain
        }
        await drain.value
    }

    private func drain(_ lease: KeptLease?, for duration: Duration) async {
        if progress.advance(to: .draining) { executor.events.report(event(.draining, .info, "is draining")) }
        guard let lease else { return }
        await markDraining(lease)
        await executor.environment.sleep(duration)
    }

    private func markDraining(_ lease: KeptLease) async {
        let request = TransportRequest.json(
            "PUT", "\(target)/drain?lease=\(lease.id)", JSONDocument.encode(DrainRequest(draining: true)))
        let limited = executor.limited(to: .milliseconds(ClientLimits.releaseMilliseconds))
        do {
            _ = try await limited.run(RequestExecutor.Call(request: request, isWrite: false, lease: lease))
        } catch {
            // With these errors, the lease has no instance to drain, or none yet.
            guard progress.status != .ended, ![.notFound, .conflict, .cancelled].contains(error.code) else { return }
            reportTrouble("could not be drained", error.description)
        }
    }
}
