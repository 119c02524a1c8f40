import ConcordBytes
import ConcordClient
import ConcordScripted
import ConcordTestKit
import Synchronization

/// Runs the library's jobs, events, holds and registrations on a cluster of the test kit.
///
/// Each fault is one that the library promises to outlast or to report. So, unlike a run under random faults, the trial
/// knows what must have happened, and by when.
final class ProgramTrial: Sendable {
    /// A value that the tasks share. They all run on one thread, which the compiler cannot know.
    final class Cell<Value: Sendable>: Sendable {
        private let stored: Mutex<Value>

        init(_ value: Value) { stored = Mutex(value) }

        var value: Value {
            get { stored.withLock { $0 } }
            set { stored.withLock { $0 = newValue } }
        }
    }

    let cluster: VirtualCluster
    private let random: Cell<SeededRandom>
    private let ledgers = Cell<[EventLedger]>([])

    /// - Parameter trace: gets the events of each part that fails.
    /// - Returns: the problems.
    static func run(seed: UInt64, trace: ((String) -> Void)?) -> [String] {
        let parts: [(name: String, body: @Sendable (ProgramTrial) async throws -> Void)] = [
            ("jobs", { try await JobRounds($0).run() }), ("events", { try await $0.sufferOutages() }),
            ("a hold", { try await $0.holdLock() }), ("a registration", { try await RegistrationRounds($0).run() }),
        ]
        var random = SeededRandom(seed: seed ^ 0x5052_4F47)
        return parts.compactMap { name, body in
            let latest = Cell<VirtualCluster?>(nil)
            do {
                let members = random.chance(percent: 25) ? 3 : 1
                try VirtualCluster.runBlocking(seed: random.next(), members: members, timeLimit: .seconds(600)) {
                    latest.value = $0
                    let trial = ProgramTrial($0)
                    try await body(trial)
                    if let problem = trial.ledgers.value.flatMap(\.problems).first { throw Violation(problem) }
                }
                return nil
            } catch {
                for event in latest.value?.trace ?? [] { trace?("\(event)") }
                return "in the trial of \(name): \(error is TimeLimitExceeded ? "it never ends" : "\(error)")"
            }
        }
    }

    private init(_ cluster: VirtualCluster) {
        self.cluster = cluster
        random = Cell(SeededRandom(seed: ~cluster.seed))
    }

    func below(_ bound: Int) -> Int { Int(random.value.below(UInt64(bound))) }

    func draw<Element>(_ elements: [Element]) -> Element { elements[below(elements.count)] }

    /// Its calls time out sooner than the outages end.
    func addProcess() throws -> (process: VirtualProcess, events: EventLedger) {
        let events = EventLedger()
        ledgers.value.append(events)
        var options = ConcordClient.Options()
        options.timeout = .seconds(3)
        options.attemptTimeout = .milliseconds(300)
        options.onEvent = { events.add($0) }
        return (try cluster.process("process \(ledgers.value.count)", options: options), events)
    }

    func expect(_ holds: Bool, _ complaint: @autoclosure () -> String) throws {
        if !holds { throw Violation("at \(cluster.now), \(complaint())") }
    }

    func expect(_ what: String, within time: Duration, _ holds: () async throws -> Bool) async throws {
        let end = cluster.now + time
        while try await !holds() {
            try expect(cluster.now < end, "it is not so within \(time) that \(what)")
            try await cluster.wait(.milliseconds(100))
        }
    }

    /// Kills the members now.
    /// - Returns: the task that restarts them.
    @discardableResult
    func kill(_ members: [VirtualMember], for time: Duration) -> Task<Void, any Error> {
        for member in members { member.kill() }
        return Task { [cluster] in
            try await cluster.wait(time)
            for member in members { member.restart() }
        }
    }

    /// Does what an operator does, of which the lease's holder learns only from the cluster.
    func end(_ lease: String, evicts: Bool = false) async throws {
        let target = "/v1/leases/\(lease)" + (evicts ? "/evict" : "")
        _ = try await cluster.client.send(TransportRequest(method: evicts ? "POST" : "DELETE", target: target))
    }

    /// Returns the code of the task's error, or `nil` if it has returned.
    func code<Value>(of task: Task<Value, any Error>) async throws -> ConcordError.Code? {
        do {
            _ = try await task.value
            return nil
        } catch let error as ConcordError {
            return error.code
        }
    }
}
