import ConcordClient
import Dispatch
import Synchronization
import Testing

/// Tests that need the real renewal thread.
@Suite struct KeeperThreadTests {
    let clock = ManualClock()
    let cluster: MemberTransport

    init() {
        cluster = clock.member()
    }

    @Test func `a slow cancellation handler does not delay the renewal of other leases`() async throws {
        let client = try clock.client(of: cluster)
        let (isCalled, mayReturn) = (Latch(), DispatchSemaphore(value: 0))
        defer { mayReturn.signal() }
        let slow = Task {
            try await client.withLease(ttl: .seconds(10)) { lease in
                cluster.setFault { $0.path.contains(lease.id) ? .lost : nil }
                let isOver = Latch()
                await withTaskCancellationHandler {
                    await isOver.wait()
                } onCancel: {
                    isCalled.open()
                    mayReturn.wait()
                    isOver.open()
                }
            }
        }
        try await client.withLease(ttl: .seconds(10)) { lease in
            while !isCalled.isOpen { await clock.pass(.milliseconds(250)) }
            await clock.pass(.seconds(30))
            try lease.requireValid()
        }
        cluster.setFault(nil)
        mayReturn.signal()
        #expect(code(await clock.pass(until: slow)) == .leaseExpired)
    }

    @Test func `a program that blocks every thread of the pool keeps its lease`() async throws {
        let client = try clock.client(of: cluster)
        try await client.withLease(ttl: .seconds(10)) { lease in
            await withTaskGroup(of: Void.self) { group in
                for index in 0..<64 {
                    group.addTask {
                        // These tasks never suspend, so no other task gets a thread.
                        let deadline = ContinuousClock.now + .seconds(20)
                        while cluster.count("POST /v1/leases/") < 6, ContinuousClock.now < deadline {
                            // Time waits for a renewal that is due.
                            if index == 0, lease.remaining > .seconds(5) { clock.advance(.milliseconds(250)) }
                        }
                    }
                }
            }
            try lease.requireValid()
            #expect(cluster.count("POST /v1/leases/") >= 6)
        }
    }

    @Test func `a task with a stale clock reading does not reuse a retired lease`() async throws {
        let reader = SlowClockReader(clock)
        let client = try ConcordClient(
            endpoints: three, transport: cluster, options: ConcordClient.Options(), environment: reader.environment)
        let idle = try await client.withLock("/x") { $0.lease.id }
        await clock.pass(.seconds(59), step: .seconds(1))
        try await reader.reading(before: .seconds(2)) {
            try await client.withLock("/x") { lock in
                reader.stop()
                #expect(lock.lease.id != idle)
                await clock.pass(.seconds(20))
                try lock.lease.requireValid()
            }
        }
    }
}
