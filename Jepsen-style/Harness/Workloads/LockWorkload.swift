package import ConcordChecker
import Synchronization

/// Uses locks to fence an external resource and a guarded node. Holders write to both with their tokens. They usually
/// release the lock, but sometimes abandon it, or stall past their lease and then write.
package final class LockWorkload: Workload {
    /// There are fewer locks than clients, so that clients have to queue.
    private static let locksCount = 5
    private static let nodes = "/jepsen/guarded"

    private let resources = (0..<locksCount).map { _ in FencedResource() }
    private let ttl: Duration

    /// - Parameter ttl: the TTL of the holders' leases.
    package init(ttl: Duration = .seconds(3)) { self.ttl = ttl }

    package func prepare(_ client: WorkloadClient) throws {
        try client.requireEndpoint("/v1/leases")
        try client.requireEndpoint(client.root.isEmpty ? "/v1/locks" : "/v1/locks?prefix=\(client.root)")
        try client.makeDirectory(client.root + Self.nodes)
        for number in 0..<Self.locksCount {
            try client.makeGuard(client.root + Self.node(number), lock: client.root + Self.lock(number))
        }
    }

    package func cleanUp(_ client: WorkloadClient) -> Bool {
        (0..<Self.locksCount).allSatisfy {
            client.removeGuard(client.root + Self.node($0), lock: client.root + Self.lock($0))
        }
    }

    fileprivate static func lock(_ number: Int) -> String { "/jepsen/lock\(number)" }

    /// The node that accepts writes only from the lock's holder.
    fileprivate static func node(_ number: Int) -> String { "\(nodes)/\(number)" }

    package func actor(_ index: Int) -> any WorkloadActor { LockActor(resources, ttl: ttl) }

    /// Checks the locks and then the holders' leases.
    package func check(_ history: History, limits: CheckLimits) -> Verdict {
        guard history.hasAnswer("acquire", with: "token") else { return .unknown("no lock was granted") }
        let locks = LockChecker.check(history.operations)
        guard case .valid = locks else { return locks }
        guard history.hasAnswer("fenced-write", with: nil, below: Self.nodes) else {
            return .unknown("no holder of a lock could write to the node that it guards")
        }
        return LeaseChecker.check(history.operations)
    }
}

/// A resource that rejects any token older than the newest it has accepted.
package final class FencedResource: Sendable {
    private struct State {
        var highestToken: Int64 = 0
        var writesCount: Int64 = 0
    }

    private let state = Mutex(State())

    package init() {}

    /// - Returns: the write's sequence number, or `nil` if it was rejected.
    package func write(token: Int64) -> Int64? {
        state.withLock { state in
            guard token >= state.highestToken else { return nil }
            state.highestToken = token
            state.writesCount += 1
            return state.writesCount
        }
    }
}

private final class LockActor: WorkloadActor {
    private let resources: [FencedResource]
    private let ttl: Duration
    private var lease: HeldLease?

    /// How long an acquire waits. It is shorter than the lease's remaining time after a renewal.
    private var waitTime: Duration { ttl / 2 }

    init(_ resources: [FencedResource], ttl: Duration) {
        self.resources = resources
        self.ttl = ttl
    }

    func step(_ client: WorkloadClient) {
        if lease == nil { lease = client.grantLease(ttl: ttl) }
        guard let held = lease else { return }
        let number = client.random.below(resources.count)
        let path = LockWorkload.lock(number)
        if client.random.oneIn(5) { read(path, client) }
        guard let token = acquire(path, held, client) else { return renew(client) }
        let isAlive = work(number, token, client)
        // Simulate a crashed client, which releases nothing and lets its lease expire.
        if client.random.oneIn(60) { lease = nil }
        if isAlive, lease != nil { release(path, token, client) }
    }

    /// - Returns: the token, if the lock was granted.
    private func acquire(_ path: String, _ held: HeldLease, _ client: WorkloadClient) -> Int64? {
        let isWaiting = !client.random.oneIn(5)
        let wait = HistoryValue.text("\(Int(waitTime / .milliseconds(1)))ms")
        let body = HistoryValue.object(["lease": .text(held.id), "wait": isWaiting ? wait : nil])
        let completion = client.perform("acquire", key: path, .object(["lease": .text(held.id)])) {
            let limit = waitTime + WorkloadClient.answerTime
            return client.send("POST", "/v1/locks\(client.root)\(path)", body: body, within: limit)
                .completion { .object(["token": $0.document["token"]]) }
        }
        switch completion {
        case .ok(let value, _):
            if value["refused"] == .text("lease_expired") { lease = nil }
            return value["token"]?.int
        case .fail: return nil
        case .info:
            // The acquire may still be in flight, and only ending the lease reliably cancels it.
            endLease(client)
            return nil
        }
    }

    /// - Returns: whether the lease may still be alive.
    private func work(_ number: Int, _ token: Int64, _ client: WorkloadClient) -> Bool {
        for _ in 0..<(1 + client.random.below(4)) {
            // Stall only rarely, because all waiters are blocked until the lease expires.
            if client.random.oneIn(100) { client.wait(ttl * (1 + client.random.below(2))) }
            writeOutside(number, token, client)
            writeGuarded(number, token, client)
            renew(client)
            if lease == nil { return false }
        }
        return true
    }

    private func writeOutside(_ number: Int, _ token: Int64, _ client: WorkloadClient) {
        client.perform("fenced-write", key: LockWorkload.lock(number), .object(["token": .int(token)])) {
            let count = resources[number].write(token: token)
            return count.map { .ok(revision: $0) } ?? .ok(.object(["refused": .text("stale_token")]))
        }
    }

    /// Writes to the guarded node, where the cluster itself must reject stale tokens.
    private func writeGuarded(_ number: Int, _ token: Int64, _ client: WorkloadClient) {
        let (node, lock) = (LockWorkload.node(number), LockWorkload.lock(number))
        let header = WorkloadClient.fencingHeader(token, lock: client.root + lock)
        client.perform("fenced-write", key: node, .object(["token": .int(token), "lock": .text(lock)])) {
            client.put("/v1/kv\(client.root)\(node)", "\(token)", headers: [header]).completion()
        }
    }

    private func release(_ path: String, _ token: Int64, _ client: WorkloadClient) {
        guard let held = lease else { return }
        let completion = client.perform("release", key: path, .object(["token": .int(token)])) {
            client.send("DELETE", "/v1/locks\(client.root)\(path)?lease=\(held.id)&token=\(token)").completion()
        }
        if case .ok = completion { return }
        endLease(client)
    }

    /// Sends a keep-alive if more than a quarter of the TTL has passed.
    private func renew(_ client: WorkloadClient) {
        guard var held = lease, held.age > held.ttl / 4 else { return }
        let state = client.keepAlive(&held)
        if case .ended = state { lease = nil } else { lease = held }
    }

    private func endLease(_ client: WorkloadClient) {
        if let held = lease { client.revoke(held) }
        lease = nil
    }

    private func read(_ path: String, _ client: WorkloadClient) {
        client.perform("lock", key: path) {
            switch client.send("GET", "/v1/locks\(client.root)\(path)") {
            case .done(let answer):
                let document = answer.document
                let holders = document["holder"].flatMap { $0 == .null ? nil : $0 }.map { holder in
                    HistoryValue.object(["token": holder["token"], "lease": holder["lease"]])
                }
                let queue = (document["queue"]?.list ?? []).map { HistoryValue.object(["lease": $0]) }
                return .ok(
                    .object(["holders": .list(holders.map { [$0] } ?? []), "queue": .list(queue)]),
                    revision: answer.revision)
            // A lock that nobody holds or waits for does not exist.
            case .refused(let reason, _), .none(let reason), .unknown(let reason): return .fail(reason)
            }
        }
    }
}
