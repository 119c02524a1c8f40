public import ConcordClient
import ConcordAPI
import ConcordGateway
import ConcordReplica
import Synchronization

/// A machine in a ``VirtualCluster``: a ``VirtualMember`` or a ``VirtualProcess``.
///
/// The conformance to `Sendable` is unchecked only because the class has subclasses. All its properties are constants.
public class VirtualHost: @unchecked Sendable {
    /// The name in the trace.
    public let name: String
    let engine: Engine
    let number: Int

    init(_ engine: Engine, number: Int) {
        self.engine = engine
        self.number = number
        name = engine.world.withLock { $0.hosts[number].name }
    }

    /// Sets the host's wall clock ahead of ``VirtualCluster/date``, or behind it, by at most 365 days.
    public func setClockOffset(_ offset: Duration) {
        let limited = min(max(offset, .zero - TestKitLimits.timeMax), TestKitLimits.timeMax)
        engine.note("has its wall clock \(limited) ahead", on: number)
        engine.world.withLock { $0.hosts[number].clockOffset = Int64(limited / .milliseconds(1)) }
    }

    /// Freezes the host, like SIGSTOP. It sends and receives nothing and its timers do not fire, but its clock runs on.
    public func pause() {
        engine.note("is paused", on: number)
        engine.world.withLock { $0.hosts[number].isPaused = true }
    }

    /// Lets a paused host continue, like SIGCONT. The timers and messages that it has missed all arrive now.
    public func resume() {
        engine.note("resumes", on: number)
        engine.world.withLock { $0.hosts[number].resume() }
    }
}

/// A server in a ``VirtualCluster``.
public final class VirtualMember: VirtualHost, @unchecked Sendable {
    /// Ends the member's process, like SIGKILL. Its connections break, and its disk stays.
    public func kill() {
        engine.world.withLock { $0.members[number].kill() }
    }

    /// Starts the member from its disk. If it is still running, it is killed first.
    public func restart() {
        kill()
        engine.world.withLock { $0.members[number].start() }
    }

    /// The lines of `/metrics` about schedules; empty while the member is down.
    package func scheduleMetrics() -> String {
        engine.world.withLock { world in
            guard let server = world.members[number].server else { return "" }
            var page = MetricsText()
            page.addSchedules(
                server.replica.state, wallMilliseconds: server.wallMilliseconds, zones: server.gateway.environment.zones
            )
            return page.text
        }
    }

    /// The ids of the doctor's findings on this member.
    package func findings() -> [String] {
        engine.world.withLock { world in
            guard let server = world.members[number].server else { return [] }
            return Diagnosis(
                server.replica, server.gateway, wallMilliseconds: server.wallMilliseconds, namesTokens: true
            )
            .findings.map(\.id)
        }
    }

    /// Gives a zone the rules of another, in this member's database only.
    package func replaceZone(_ name: String, with other: String) {
        engine.world.withLock { $0.members[number].zones.replace(name, with: other) }
    }
}

/// An instance of your program in a ``VirtualCluster``, with its own client and its own faults.
public final class VirtualProcess: VirtualHost, @unchecked Sendable {
    /// The client through which this process reaches the cluster.
    public let client: ConcordClient
    /// The test's client, which can revoke leases while this process is cut off.
    private let testClient: ConcordClient
    /// Cancels the tasks that were started; `nil` once the process is killed.
    private let cancellations = Mutex<[@Sendable () -> Void]?>([])

    @TaskLocal static var current: VirtualProcess?

    init(_ engine: Engine, name: String, options: ConcordClient.Options, testClient: ConcordClient) throws(ConcordError)
    {
        let number = engine.world.withLock { $0.addHost(name).number }
        client = try engine.client(on: number, options: options)
        self.testClient = testClient
        super.init(engine, number: number)
    }

    /// Runs `body` in a new task of this process. The task is outside any lock or lease scope of the caller.
    @discardableResult
    public func start<Value: Sendable>(
        _ body: @escaping @Sendable (ConcordClient) async throws -> Value
    ) -> Task<Value, any Error> {
        // The task is not detached, because testing libraries find the current test through task-local values.
        let task = ConcordClient.outsideScopes {
            Task(executorPreference: engine.executor) { [self] in
                // A paused process starts nothing.
                await engine.sleep(.zero, on: number)
                try Task.checkCancellation()
                return try await VirtualProcess.$current.withValue(self) { try await body(client) }
            }
        }
        if cancellations.withLock({ $0?.append { task.cancel() } == nil }) { task.cancel() }
        return task
    }

    /// Crashes the process. Its tasks are cancelled and can no longer reach the cluster, so its locks and ephemeral
    /// nodes stay until their leases expire.
    public func kill() {
        guard let cancellations = cancellations.withLock({ $0.take() }) else { return }
        engine.note("is killed", on: number)
        client.shutdown()
        // The client is closed, so this only cancels its scopes.
        client.revokeLeases(of: client)
        for cancel in cancellations { cancel() }
        engine.world.withLock { $0.hosts[number].resume() }
    }

    /// Ends all leases of this process now. Its scopes are cancelled, and its locks pass on without waiting for them.
    public func loseLeases() {
        engine.note("loses its leases", on: number)
        testClient.revokeLeases(of: client)
    }

    /// Loses the answers to the next `count` requests, including keep-alives. Each request takes effect, and then its
    /// connection breaks.
    public func loseAnswers(next count: Int) {
        engine.world.withLock { $0.clients[number]?.answersToLose = count }
    }

    /// Loses this share of all answers from now on. Zero ends the fault.
    public func loseAnswers(percent: Int) {
        engine.world.withLock { $0.clients[number]?.lostAnswersPercent = UInt64(clamping: percent) }
    }

    /// What a process gets in place of the cluster's answers.
    public enum RefusalKind: Hashable, Sendable {
        /// Its token is not accepted, as when the new file comes late after a rotation.
        case token
        /// A proxy answers with a page of its own, and this HTTP status from 400 to 599.
        case errorPage(status: Int)
    }

    /// Breaks this process's connections, and refuses all its requests from now on. `nil` ends the fault.
    public func refuseRequests(with kind: RefusalKind?) {
        let reply: TransportReply? =
            switch kind {
            case nil: nil
            case .token:
                TransportReply(
                    status: 401, body: Array(#"{"code":"unauthenticated","detail":"the token is not known"}"#.utf8))
            case .errorPage(let status): TransportReply(status: status, body: Array("<h1>\(status)</h1>".utf8))
            }
        precondition((400...599).contains(reply?.status ?? 400), "an error page has a status from 400 to 599")
        engine.note(reply == nil ? "is admitted again" : "is refused from now on", on: number)
        engine.world.withLock { world in
            world.clients[number]?.refusal = reply
            if reply != nil { world.endExchanges(of: number, .interrupted("the connection was closed")) }
        }
    }
}
