import ConcordClient
import ConcordTestKit

extension ProgramTrial {
    // MARK: Events

    /// A process holds a lock and reads, while its first member dies and then twice none can be reached.
    func sufferOutages() async throws {
        let (process, events) = try addProcess()
        let readAt = Cell(Duration.zero)
        process.start { [cluster] client in
            while true {
                if (try? await client.resolve("none")) != nil { readAt.value = cluster.now }
                try await cluster.wait(.milliseconds(200))
            }
        }
        try await cluster.wait(.milliseconds(500))
        try expect(events.count == 0, "a healthy cluster causes events")
        if cluster.members.count > 1 {
            let restart = kill([cluster.members[0]], for: .seconds(1))
            try await expect("another member is reported to answer", within: .seconds(5)) {
                events.all(.memberChanged).first?.metadata["previous"]?.contains(cluster.members[0].name) == true
            }
            try await restart.value
        }
        for _ in 0..<2 {
            let (ttl, lease) = (Duration.seconds(draw([2, 15])), Cell<String?>(nil))
            let mark = events.count
            let holder = process.start { [cluster] client in
                try await client.withLock("/held", ttl: ttl) { lock in
                    // This leaves a lease on which no scope depends.
                    try await client.withLock("/idle", ttl: .seconds(1)) { _ in }
                    lease.value = lock.lease.id
                    try await cluster.wait(until: { lease.value == nil })
                }
            }
            try await cluster.wait(until: { lease.value != nil })
            let waiter = process.start {
                _ = try await $0.withLock("/held", ttl: .seconds(20), wait: .seconds(4)) { _ in }
            }
            try await cluster.wait(.milliseconds(20))
            let isCrash = below(2) == 0
            try await suffer(outageOf: process, isCrash: isCrash, events, readAt: readAt)
            let refusal = try await code(of: waiter)
            try expect(!isCrash || refusal != .lockTimeout, "an outage looks as if the lock had been held")
            let id = lease.value ?? ""
            let isRevoked = events.all(.leaseLost, since: mark).isEmpty && below(2) == 0
            if isRevoked { try await end(id) }
            lease.value = nil
            let failure = try await code(of: holder)
            let lost = events.all(.leaseLost, since: mark).map { [$0.metadata["lease"], $0.metadata["path"]] }
            try expect(
                lost == (failure == nil ? [] : [[id, "/held"]]) && (failure == .leaseExpired || !isRevoked),
                "the call under the lease \(id) ends with \(failure?.rawValue ?? "success"), and the events tell of \(lost)"
            )
        }
    }

    private func suffer(outageOf process: VirtualProcess, isCrash: Bool, _ events: EventLedger, readAt: Cell<Duration>)
        async throws
    {
        let (mark, began) = (events.count, cluster.now)
        if isCrash { kill(cluster.members, for: .milliseconds(6100)) } else { cluster.partition([process]) }
        // An answer that was on its way may still arrive.
        try await cluster.wait(.milliseconds(10))
        let settled = events.count
        let cache = process.start { _ = try await $0.cache(of: "/", wait: .seconds(30)) }
        try await cluster.wait(.milliseconds(1980))
        try expect(events.all(.clusterUnavailable, since: mark).isEmpty, "an outage is reported within 2 s")
        try await cluster.wait(.seconds(4))
        for kind in [ConcordEvent.Kind.retry, .renewalFailed] {
            let members = events.all(kind, since: settled).map { $0.metadata["endpoint"] }
            try expect(Set(members).count == members.count, "one outage has \(kind) at \(members)")
        }
        let tried = Set(events.all(.retry, since: mark).map { $0.metadata["endpoint"] })
        try expect(tried.count == cluster.members.count, "retries are reported at \(tried.count) members")
        try expect(!isCrash || !events.all(.renewalFailed, since: mark).isEmpty, "no failed renewal is reported")
        let reason = events.all(.clusterUnavailable, since: mark).first?.metadata["reason"] ?? ""
        try expect(cluster.members.allSatisfy { reason.contains($0.name) }, "the outage is reported as '\(reason)'")
        try expect(events.all(.clusterAvailable, since: mark).isEmpty, "the outage is reported to be over")
        cluster.heal()
        try await expect("a read succeeds", within: .seconds(10)) { readAt.value > began + .seconds(1) }
        try await cache.value
        let seconds = events.all(.clusterAvailable, since: mark).first?.metadata["seconds"].flatMap { Int($0) } ?? 0
        try expect(seconds >= 4 && .seconds(seconds) <= cluster.now - began, "the outage has lasted \(seconds) s")
    }

    // MARK: Holds

    private enum HoldEnding: CaseIterable { case returns, outlasts, crashes, isEvicted, isCutOff }

    /// Does what `concord lock --hold 8s --ttl 2s` does. Nothing frees the lock earlier, or keeps it much longer.
    func holdLock() async throws {
        let (hold, pace, ending) = (Duration.seconds(8), Duration.seconds(2), draw(HoldEnding.allCases))
        let (process, events) = try addProcess()
        let lease = Cell<String?>(nil)
        let work = Duration.seconds(ending == .returns ? 1 : 12)
        // The lease may age while it waits for the lock.
        let (other, wait) = (try addProcess().process, Duration.seconds(draw([0, 2])))
        other.start { [cluster] client in try await client.withLock("/hold") { _ in try await cluster.wait(wait) } }
        try await cluster.wait(.milliseconds(20))
        let began = max(cluster.now, cluster.now + wait - .milliseconds(20))
        let holder = process.start { [cluster] client in
            try await client.withLock("/hold", ttl: hold + .milliseconds(500)) { lock in
                try await lock.lease.keep(for: hold, pace: pace)
                lease.value = lock.lease.id
                try await cluster.wait(work)
            }
        }
        try await cluster.wait(until: { lease.value != nil })
        let successor = other.start { [cluster] client in
            try await client.withLock("/hold") { _ in cluster.now }
        }
        try await cluster.wait(.milliseconds(1500 + below(3000)))
        let disturbed = cluster.now
        switch ending {
        case .returns, .outlasts: try await holder.value
        case .crashes: process.kill()
        case .isEvicted: try await end(lease.value ?? "", evicts: true)
        case .isCutOff: cluster.partition([process])
        }
        if ending == .isEvicted || ending == .isCutOff {
            try await expect("the holder that \(ending) stops", within: ending == .isEvicted ? pace / 2 : pace) {
                !events.all(.leaseLost).isEmpty
            }
        }
        let held = try await successor.value - began
        let least = ending == .outlasts ? work : hold
        try expect(
            held >= least && held < least + .milliseconds(1200),
            "the lock of a holder that \(ending) after \(disturbed - began) is free after \(held)")
    }
}
