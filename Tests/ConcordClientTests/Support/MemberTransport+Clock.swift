import ConcordAPI
import ConcordClient

// A member that shares a manual clock with its clients, and what it holds for them.

extension ManualClock {
    /// Returns a member whose time moves with this clock.
    func member() -> MemberTransport {
        let member = MemberTransport()
        onAdvance { [weak member] in member?.advance($0) }
        return member
    }

    /// Advances in small steps, letting the client run after each one.
    func pass(_ duration: Duration, step: Duration = .milliseconds(250)) async {
        var left = duration
        while left > .zero {
            advance(min(step, left))
            left -= step
            // Without `OneThread`, it is the renewal thread that must have had its turn.
            if OneThread.executor == nil { await waitForReads(30) } else { await OneThread.runOthers() }
        }
    }

    /// Advances until the task finishes.
    func pass<Value: Sendable, Failure: Error>(until task: Task<Value, Failure>) async -> Result<Value, Failure> {
        let isDone = Latch()
        let end = Task {
            defer { isDone.open() }
            return await task.result
        }
        while !isDone.isOpen { await pass(.milliseconds(250)) }
        return await end.value
    }

    func client(
        of member: MemberTransport, options: ConcordClient.Options = ConcordClient.Options(),
        accepts: @escaping @Sendable (String, UInt16) async -> Bool = { _, _ in true }
    ) throws -> ConcordClient {
        try ConcordClient(
            endpoints: three, transport: member, options: options, environment: environment(accepts: accepts))
    }
}

extension MemberTransport {
    var leases: [String] { (ask("/v1/leases") as LeaseListDocument?)?.leases.map(\.lease) ?? [] }

    /// The leases of the holder and the waiters, in order.
    func claims(on path: String) -> [String] {
        guard let lock: LockDocument = ask("/v1/locks" + path), let holder = lock.holder else { return [] }
        return [holder.lease] + lock.queue
    }

    func holder(of path: String) -> String? { claims(on: path).first }

    /// The instances of `web`, draining or not.
    var instances: [InstanceDocument] { (ask("/v1/services/web?all") as ServiceDocument?)?.instances ?? [] }
}
