public import ConcordClient
public import Foundation
import Synchronization

/// A Concord cluster for tests. It runs the server's own consensus, state machine and API in this process, in virtual
/// time, behind ordinary `ConcordClient`s. The same seed gives the same run.
///
/// ```swift
/// try await VirtualCluster.run(seed: 1) { cluster in
///     try await cluster.client.put("/mode", "blue")
///     try await cluster.killLeader()
///     #expect(try await cluster.client.get("/mode").node.value == "blue")
/// }
/// ```
///
/// The code under test may use tasks and actors freely, but must take its time from ``clock``. `Task.sleep(for:)`, the
/// main actor, threads and I/O are outside the run: virtual time does not wait for them.
public final class VirtualCluster: Sendable {
    /// The seed from which all delays, timeouts, ids and the order of tasks are drawn.
    public let seed: UInt64
    /// The servers. Every client tries them in this order.
    public let members: [VirtualMember]
    /// The test's own client, for setting up and checking. No partition cuts it off from any member.
    public let client: ConcordClient
    /// The virtual clock.
    public let clock: VirtualClock
    private let engine: Engine
    private let processes = Mutex<[VirtualProcess]>([])

    /// Starts a cluster, waits for its first leader and runs `body`. Afterwards all members and processes are killed.
    /// - Parameters:
    ///   - seed: selects the run.
    ///   - members: the number of servers, from 1 to 7.
    ///   - timeLimit: the virtual time after which the run is given up, at most 365 days.
    ///   - body: the test. The cluster must not be used after it has ended.
    /// - Throws: any error thrown by `body`; ``TimeLimitExceeded``; `CancellationError`; or `invalidArgument`.
    @discardableResult
    public static func run<Value: Sendable>(
        seed: UInt64, members: Int = 3, timeLimit: Duration = .seconds(600),
        _ body: @escaping @Sendable (VirtualCluster) async throws -> Value
    ) async throws -> Value {
        guard TestKitLimits.members.contains(members) else {
            throw ConcordError(.invalidArgument, detail: "a virtual cluster must have 1 to 7 members")
        }
        guard timeLimit > .zero, timeLimit <= TestKitLimits.timeMax else {
            throw ConcordError(.invalidArgument, detail: "the time limit must be positive and at most 365 days")
        }
        return try await VirtualCluster(seed: seed, membersCount: members).run(timeLimit, body)
    }

    private init(seed: UInt64, membersCount: Int) throws(ConcordError) {
        let engine = Engine(seed: seed, membersCount: membersCount)
        let testHost = engine.world.withLock { world in
            let host = world.addHost("test")
            host.side = nil
            return host.number
        }
        self.seed = seed
        self.engine = engine
        members = (0..<membersCount).map { VirtualMember(engine, number: $0) }
        client = try engine.client(on: testHost, options: ConcordClient.Options())
        clock = VirtualClock(engine: engine, testHost: testHost)
    }

    /// Adds a process with a client of its own.
    /// - Throws: `invalidArgument` if an option is invalid.
    public func process(
        _ name: String, options: ConcordClient.Options = ConcordClient.Options()
    ) throws(ConcordError) -> VirtualProcess {
        let process = try VirtualProcess(engine, name: name, options: options, testClient: client)
        processes.withLock { $0.append(process) }
        return process
    }

    // MARK: Time

    /// The virtual time since the cluster was created.
    public var now: Duration { engine.now }

    /// The true date, which the wall clocks of all hosts follow. Every run begins on 1 January 2030 at midnight UTC.
    public var date: Date {
        let milliseconds = engine.world.withLock { $0.timeline.wallStart + Int64($0.timeline.milliseconds) }
        return Date(timeIntervalSince1970: Double(milliseconds) / 1000)
    }

    /// Makes all wall clocks jump, so that a test of a daily job need not wait for a day.
    ///
    /// No virtual time passes, so no lease expires. A client that waits for an occurrence notices within a second.
    /// - Parameter date: from 1970 to the year 9999.
    public func setDate(_ date: Date) {
        precondition(
            (0...TestKitLimits.dateSecondsMax).contains(date.timeIntervalSince1970), "the date is out of range")
        let milliseconds = Int64((date.timeIntervalSince1970 * 1000).rounded())
        note("sets the date to \(date.ISO8601Format())")
        engine.world.withLock { $0.timeline.wallStart = milliseconds - Int64($0.timeline.milliseconds) }
    }

    /// Lets `duration` of virtual time pass.
    /// - Throws: `CancellationError` if the task is cancelled.
    public func wait(_ duration: Duration) async throws {
        try await clock.sleep(for: duration)
    }

    /// Lets virtual time pass until `condition` holds. It is checked every 10 ms.
    /// - Throws: any error thrown by `condition`, or `CancellationError`.
    public func wait(
        isolation: isolated (any Actor)? = #isolation, until condition: () async throws -> Bool
    ) async throws {
        while try await !condition() { try await wait(TestKitLimits.pollInterval) }
    }

    // MARK: Faults

    /// Waits until a majority follows one leader, and returns it.
    /// - Throws: `CancellationError` if the task is cancelled.
    @discardableResult
    public func leader() async throws -> VirtualMember {
        while true {
            if let number = engine.world.withLock({ $0.leader?.host.number }) { return members[number] }
            try await wait(TestKitLimits.pollInterval)
        }
    }

    /// Waits for a leader and kills it.
    /// - Returns: the member, which stays down until it is restarted.
    @discardableResult
    public func killLeader() async throws -> VirtualMember {
        let leader = try await leader()
        leader.kill()
        return leader
    }

    /// Cuts `hosts` off, so that they reach only each other. Each call adds a partition.
    ///
    /// Nothing reports the cut: requests across it time out, and they still arrive once the partition has healed.
    public func partition(_ hosts: [VirtualHost]) {
        precondition(hosts.allSatisfy { $0.engine === engine }, "a host belongs to another cluster")
        engine.world.withLock { $0.partition(hosts.map(\.number)) }
    }

    /// Ends all partitions.
    public func heal() {
        engine.world.withLock { $0.heal() }
    }

    /// Ends one lease now. Its scope is cancelled, and its lock passes on without waiting for the scope.
    public func lose(_ lease: ConcordLease) {
        note("ends the lease \(lease.id)")
        client.revoke(lease)
    }

    /// Decides what the members' probes of a target find from now on. No probe leaves the process, and until this is
    /// called, every target passes. An `unreachable` target lets its probes time out.
    /// - Parameter target: the check's `HOST:PORT`, as in `ServiceInstance.authority`.
    public func setHealth(of target: String, _ status: HealthStatus) {
        note("makes \(target) \(status.rawValue)")
        engine.world.withLock { $0.targets[target] = status }
    }

    /// Decides whether a registration finds its instance's port open, as it does until this is called.
    package func setPort(_ port: UInt16, isOpen: Bool) {
        note("\(isOpen ? "opens" : "closes") the port \(port)")
        engine.world.withLock {
            $0.closedPorts = isOpen ? $0.closedPorts.subtracting([port]) : $0.closedPorts.union([port])
        }
    }

    // MARK: Trace

    /// The last 100,000 events, oldest first.
    public var trace: [TraceEvent] { engine.world.withLock { $0.timeline.trace } }

    /// Adds an event to the trace, in the name of the current task's process.
    public func note(_ text: String) {
        engine.note(text, on: clock.currentHost)
    }

    // MARK: Running

    /// Does the same as `run` on the calling thread, for a simulator that has no tasks of its own.
    package static func runBlocking(
        seed: UInt64, members: Int, timeLimit: Duration,
        _ body: @escaping @Sendable (VirtualCluster) async throws -> Void
    ) throws {
        let cluster = try VirtualCluster(seed: seed, membersCount: members)
        let outcome = Outcome<Void>()
        try cluster.engine.executor.capturingJobs {
            cluster.finish(cluster.start(body, outcome), outcome, within: timeLimit)
        }.get()
    }

    private final class Outcome<Value: Sendable>: Sendable {
        let result = Mutex<Result<Value, any Error>?>(nil)
    }

    private func run<Value: Sendable>(
        _ timeLimit: Duration, _ body: @escaping @Sendable (VirtualCluster) async throws -> Value
    ) async throws -> Value {
        let outcome = Outcome<Value>()
        let task = start(body, outcome)
        return try await withTaskCancellationHandler {
            try await engine.executor.onOwnThread { [self] in finish(task, outcome, within: timeLimit) }.get()
        } onCancel: {
            outcome.result.withLock { $0 = .failure(CancellationError()) }
        }
    }

    private func start<Value: Sendable>(
        _ body: @escaping @Sendable (VirtualCluster) async throws -> Value, _ outcome: Outcome<Value>
    ) -> Task<Void, Never> {
        Task(executorPreference: engine.executor) { @Sendable [self] in
            do {
                try await leader()
                let value = try await body(self)
                outcome.result.withLock { $0 = .success(value) }
            } catch {
                outcome.result.withLock { $0 = .failure(error) }
            }
        }
    }

    private func finish<Value: Sendable>(
        _ task: Task<Void, Never>, _ outcome: Outcome<Value>, within timeLimit: Duration
    )
        -> Result<Value, any Error>
    {
        engine.run(for: timeLimit) { outcome.result.withLock { $0 != nil } }
        let result = outcome.result.withLock { $0 } ?? .failure(TimeLimitExceeded(seed: seed, trace: trace))
        task.cancel()
        shutDown()
        return result
    }

    private func shutDown() {
        client.shutdown()
        client.revokeLeases(of: client)
        for process in processes.withLock({ $0 }) { process.kill() }
        for member in members { member.kill() }
        engine.run(for: TestKitLimits.shutdownTime)
        engine.world.withLock { $0.timeline.discardEvents() }
    }
}
