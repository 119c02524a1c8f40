import ConcordModel

/// A reference model of locks, written from the documentation.
struct LockModel {
    struct Wait: Equatable {
        var lease: LeaseID
        var value: [UInt8]?
        /// In milliseconds of cluster time.
        var deadline: UInt64
    }

    struct Lock: Equatable {
        var holder: LeaseID
        var token: Revision
        var value: [UInt8]?
        var queue: [Wait] = []
    }

    private(set) var present: [Key: Lock] = [:]
    /// The successive states of each lock, by starting revision. `nil` means that the lock was free.
    private var past: [Key: [(since: Revision, lock: Lock?)]] = [:]
    private(set) var grants: [LockClaim: Set<Revision>] = [:]
    /// The revisions at which each claim left the queue without a grant while its lease was still alive.
    private(set) var waitsEnded: [LockClaim: [Revision]] = [:]
    private(set) var passedOnCount = 0
    /// The leases whose claims have changed since the caller last cleared this list.
    var changedLeases: [LeaseID] = []

    /// Applies the operation to the model. Returns a violation if the product's result disagrees.
    mutating func perform(
        _ operation: LockOperation, _ result: OperationResult, at revision: Revision, clock: UInt64
    ) -> String? {
        switch operation {
        case .acquire(let request):
            defer { remember(request.lock, at: revision) }
            return claim(request, result, at: revision, clock: clock)
        case .release(let lock, let lease, let token):
            defer { remember(lock, at: revision) }
            let isRight = token.map { present[lock]?.token == $0 && present[lock]?.holder == lease } ?? true
            endClaim(of: lease, to: lock, at: revision, ending: [])
            return isRight ? nil : "a lock was released with the wrong token"
        case .expireWaits(let waits):
            for wait in waits {
                let claim = LockClaim(lock: wait.lock, lease: wait.lease)
                guard
                    let place = present[wait.lock]?.queue.firstIndex(where: {
                        $0.lease == wait.lease && $0.deadline == wait.deadline
                    })
                else { continue }
                present[wait.lock]?.queue.remove(at: place)
                waitsEnded[claim, default: []].append(revision)
                changedLeases.append(wait.lease)
                remember(wait.lock, at: revision)
            }
            return waits.allSatisfy { $0.deadline <= clock } ? nil : "a wait expired before its deadline, at \(clock)"
        case .schedule: return "a schedule was changed, which no simulated client asks for"
        }
    }

    private mutating func remember(_ lock: Key, at revision: Revision) {
        guard past[lock]?.last?.lock != present[lock] || past[lock] == nil else { return }
        past[lock, default: []].append((revision, present[lock]))
    }

    func lock(_ lock: Key, at revision: Revision) -> Lock? {
        past[lock]?.last { $0.since <= revision }?.lock
    }

    private mutating func claim(
        _ request: LockClaimRequest, _ result: OperationResult, at revision: Revision, clock: UInt64
    ) -> String? {
        let (lock, lease) = (request.lock, request.lease)
        let token = Revision(UInt64(result.number ?? 0))
        switch result.status {
        case .lockGranted:
            let isFree = present[lock] == nil
            grant(lock, Wait(lease: lease, value: request.value, deadline: 0), at: token, queue: [])
            if !isFree { return "somebody holds the lock already" }
            return token == revision ? nil : "the token is not the revision of the grant"
        case .lockHeldAlready:
            return present[lock]?.holder == lease && present[lock]?.token == token ? nil : "the lease has no such hold"
        case .lockQueued:
            guard let held = present[lock], held.holder != lease else { return "the claim was queued needlessly" }
            let deadline = clock + request.waitMilliseconds
            if let place = held.queue.firstIndex(where: { $0.lease == lease }) {
                present[lock]?.queue[place].deadline = max(deadline, held.queue[place].deadline)
            } else {
                present[lock]?.queue.append(Wait(lease: lease, value: request.value, deadline: deadline))
                changedLeases.append(lease)
            }
            return nil
        default: return "a claim got an unexpected result"
        }
    }

    private mutating func grant(_ lock: Key, _ wait: Wait, at token: Revision, queue: [Wait]) {
        present[lock] = Lock(holder: wait.lease, token: token, value: wait.value, queue: queue)
        grants[LockClaim(lock: lock, lease: wait.lease), default: []].insert(token)
        changedLeases.append(wait.lease)
    }

    // MARK: Ending claims

    mutating func end(_ lease: LeaseID, at revision: Revision, ending: Set<LeaseID>) {
        for lock in present.keys.sorted() {
            endClaim(of: lease, to: lock, at: revision, ending: ending)
            remember(lock, at: revision)
        }
    }

    mutating func evict(_ lease: LeaseID, at revision: Revision) {
        for lock in present.keys.sorted() where present[lock]?.holder != lease {
            endClaim(of: lease, to: lock, at: revision, ending: [lease])
            remember(lock, at: revision)
        }
    }

    private mutating func endClaim(of lease: LeaseID, to lock: Key, at revision: Revision, ending: Set<LeaseID>) {
        guard var held = present[lock] else { return }
        guard held.holder == lease else {
            guard let place = held.queue.firstIndex(where: { $0.lease == lease }) else { return }
            present[lock]?.queue.remove(at: place)
            changedLeases.append(lease)
            if ending.isEmpty { waitsEnded[LockClaim(lock: lock, lease: lease), default: []].append(revision) }
            return
        }
        changedLeases.append(lease)
        held.queue.removeAll { ending.contains($0.lease) }
        guard let next = held.queue.first else {
            present[lock] = nil
            return
        }
        passedOnCount += 1
        grant(lock, next, at: revision, queue: Array(held.queue.dropFirst()))
    }

    // MARK: Comparing

    /// Describes how the product's view of a lock differs from the model, or returns `nil` if they match.
    func difference(from view: LockView) -> String? {
        let own = present[view.lock]
        if view.holder?.lease != own?.holder || view.holder?.token != own?.token || view.holder?.value != own?.value {
            return "lock \(view.lock) is held by \(view.holder.map { "\($0)" } ?? "nobody"), not by "
                + "\(own.map { "lease \($0.holder.rawValue)" } ?? "nobody")"
        }
        guard view.queue == own?.queue.map(\.lease) ?? [] else {
            return "lock \(view.lock) has another queue: \(view.queue.map(\.rawValue))"
        }
        return nil
    }
}
