import Foundation
import Synchronization

/// Sends puts on a fixed schedule, however slowly they are answered, and watches who leads.
final class ScheduledLoad: Sendable {
    static let interval = Duration.milliseconds(50)
    static let deadline = Duration.seconds(5)
    private static let largeInterval = Duration.seconds(10)
    private static let statusInterval = Duration.milliseconds(200)

    private struct State {
        var requestsCount = 0
        /// When each successful put was answered.
        var successes: [Duration] = []
        /// The terms in which some member has known a leader.
        var terms: Set<UInt64> = []
    }

    let time: Duration
    private let client: EtcdCaller
    private let observer: EtcdCaller
    private let ports: [UInt16]
    private let began = ContinuousClock.now
    private let threads = RunThreads()
    private let state = Mutex(State())

    init(client: EtcdCaller, observer: EtcdCaller, ports: [UInt16], time: Duration) {
        self.client = client
        self.observer = observer
        self.ports = ports
        self.time = time
    }

    /// - Parameter largeBytes: the size of a further value that is written every ten seconds.
    func start(largeBytes: Int?) {
        for port in ports { noteTerm(at: port) }
        schedule(every: Self.interval, from: .zero) { [self] in put("small-\($0 % 100)", bytes: 100, turn: $0) }
        if let largeBytes {
            schedule(every: Self.largeInterval, from: .seconds(2)) { [self] in put("large", bytes: largeBytes, turn: $0)
            }
        }
        for port in ports {
            threads.start("status") { [self] in
                while elapsed < time {
                    noteTerm(at: port)
                    Thread.sleep(forTimeInterval: Self.statusInterval / .seconds(1))
                }
            }
        }
    }

    func wait(until moment: Duration) { Thread.sleep(forTimeInterval: max(0, (moment - elapsed) / .seconds(1))) }

    /// Waits for the last requests.
    func finish() -> Figures {
        threads.join()
        return state.withLock { state in
            Figures(
                requestsCount: state.requestsCount, successes: state.successes, time: time,
                leaderChangesCount: max(0, state.terms.count - 1))
        }
    }

    private var elapsed: Duration { .now - began }

    private func schedule(every interval: Duration, from first: Duration, _ send: @escaping @Sendable (Int) -> Void) {
        threads.start("schedule") { [self] in
            var turn = 0
            while case let due = first + interval * turn, due < time {
                wait(until: due)
                threads.start("put") { [turn] in send(turn) }
                // gRPC's libraries read idle connections in the background, which a server that stops waits for.
                client.refresh()
                observer.refresh()
                turn += 1
            }
        }
    }

    /// The members take turns, as under gRPC's round-robin policy.
    private func put(_ key: String, bytes: Int, turn: Int) {
        let order = ports.indices.map { ports[(turn + $0) % ports.count] }
        let result = client.put(key, [UInt8](repeating: 120, count: bytes), at: order, within: Self.deadline)
        state.withLock { state in
            state.requestsCount += 1
            if case .answered = result.outcome { state.successes.append(elapsed) }
        }
    }

    private func noteTerm(at port: UInt16) {
        guard let term = observer.status(at: port)?.term else { return }
        state.withLock { _ = $0.terms.insert(term) }
    }
}
