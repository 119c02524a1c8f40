import Foundation
import Synchronization

/// Sends puts on a fixed schedule, however slowly they are answered, holds leases, and watches who leads.
final class ScheduledLoad: Sendable {
    static let interval = Duration.milliseconds(50)
    static let deadline = Duration.seconds(5)
    private static let largeInterval = Duration.seconds(10)
    private static let statusInterval = Duration.milliseconds(200)
    private static let holdersCount = 6
    private static let bulkWritersCount = 8
    private static let bulkValueBytes = 500_000
    /// All bulk writers together need 11 s for one value each on the narrowest link.
    private static let bulkDeadline = Duration.seconds(30)

    private struct State {
        var requestsCount = 0
        /// When each successful put was answered.
        var successes: [Duration] = []
        /// The terms in which some member has known a leader.
        var terms: Set<UInt64> = []
        var stoppedHoldersCount = 0
        var bulkWritesCount: Int?
        var abandonedLifetime: Duration?
    }

    let time: Duration
    private let client: EtcdCaller
    private let observer: EtcdCaller
    private let ports: [UInt16]
    private let holders: [ComparedHolder]
    private let began: ContinuousClock.Instant
    private let threads = RunThreads()
    private let state = Mutex(State())

    init(client: EtcdCaller, observer: EtcdCaller, ports: [UInt16], time: Duration) throws {
        self.client = client
        self.observer = observer
        self.ports = ports
        self.time = time
        holders = try (0..<Self.holdersCount).map {
            try ComparedHolder(client: client.another(), ports: Self.order(of: ports, turn: $0))
        }
        began = .now
    }

    /// - Parameter largeBytes: the size of a further value that is written every ten seconds.
    func start(largeBytes: Int?) {
        for port in ports { noteTerm(at: port) }
        schedule(every: Self.interval, from: .zero) { [self] in put("small-\($0 % 100)", bytes: 100, turn: $0) }
        if let largeBytes {
            schedule(every: Self.largeInterval, from: .seconds(2)) { [self] in put("large", bytes: largeBytes, turn: $0)
            }
        }
        for holder in holders {
            threads.start("holder") { [self] in
                if !holder.hold(until: began + time) { state.withLock { $0.stoppedHoldersCount += 1 } }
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

    /// Each writer has its own connections, and sends its next value as soon as the last is answered.
    func startBulkWriters() {
        state.withLock { $0.bulkWritesCount = 0 }
        let value = [UInt8](repeating: 120, count: Self.bulkValueBytes)
        for number in 0..<Self.bulkWritersCount {
            threads.start("bulk") { [self] in
                let writer = client.another()
                let order = Self.order(of: ports, turn: number)
                while elapsed < time {
                    let patience = min(Self.bulkDeadline, time + Self.deadline - elapsed)
                    if writer.put("bulk-\(number)", value, at: order, within: patience).message != nil {
                        state.withLock { $0.bulkWritesCount? += 1 }
                    } else {
                        wait(until: elapsed + Self.interval)
                    }
                }
            }
        }
    }

    /// Takes a lease for a key, never renews it, and measures how long the key stays, up to six TTLs. A lease that
    /// cannot be had counts as one that never ends.
    func abandonLease(at moment: Duration, through ports: [UInt16]) {
        threads.start("abandoned") { [self] in
            wait(until: moment)
            let limit = Figures.abandonedTTL * 6
            var grantedAt = elapsed
            let isAttached = eventually(within: limit) {
                guard let lease = client.grant(Figures.abandonedTTL, at: ports, within: Self.deadline) else {
                    return false
                }
                grantedAt = elapsed
                return client.attach("abandoned", to: lease, at: ports, within: Self.deadline).message != nil
            }
            eventually(within: isAttached ? limit : .zero) {
                client.range("abandoned", at: ports, within: Self.deadline).message?.integer(4) == 0
            }
            state.withLock { $0.abandonedLifetime = isAttached ? elapsed - grantedAt : limit }
        }
    }

    func wait(until moment: Duration) { Thread.sleep(forTimeInterval: max(0, (moment - elapsed) / .seconds(1))) }

    /// Waits for the last requests.
    func finish() -> Figures {
        threads.join()
        return state.withLock { state in
            var figures = Figures(
                requestsCount: state.requestsCount, successes: state.successes, time: time,
                leaderChangesCount: max(0, state.terms.count - 1))
            figures.stoppedHoldersCount = state.stoppedHoldersCount
            figures.bulkWritesCount = state.bulkWritesCount
            figures.abandonedLifetime = state.abandonedLifetime
            return figures
        }
    }

    var elapsed: Duration { .now - began }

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
    private static func order(of ports: [UInt16], turn: Int) -> [UInt16] {
        ports.indices.map { ports[(turn + $0) % ports.count] }
    }

    private func put(_ key: String, bytes: Int, turn: Int) {
        let order = Self.order(of: ports, turn: turn)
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
