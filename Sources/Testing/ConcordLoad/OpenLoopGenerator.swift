import ConcordBytes
import ConcordLinux
import Foundation

/// Sends requests on a fixed schedule, whether or not earlier ones have been answered. A request for a busy connection
/// is pipelined, so a slow server cannot lower the load.
package final class OpenLoopGenerator {
    package struct Outcome {
        /// The requests that the kernel has taken.
        package var sent = 0
        /// The time from when each successful request was due.
        package var latencyNanoseconds = Histogram()
        package var refused = 0
        package var failed = 0
        /// Only `measure` sets these: the time from when each request was due until it was issued, and the duration.
        package var lateNanoseconds = Histogram()
        package var seconds = 0.0
    }

    private final class Client {
        let connection: HTTPConnection
        var output = ByteQueue()
        var scanner = HTTPResponseScanner()
        /// When each unanswered request was due.
        var due: [UInt64] = []
        /// The numbers of the requests that wait for `output` to drain.
        var unsent: ArraySlice<Int> = []
        /// The number of requests in `output`, in `run`.
        var outputCount = 0

        init(_ connection: HTTPConnection) { self.connection = connection }
    }

    /// How long `measure` waits for responses after the last request was due.
    private static let drainNanoseconds: UInt64 = 60_000_000_000
    private static let burstMax = 4
    /// The longest sleep during which responses go unnoticed.
    private static let napNanoseconds: UInt64 = 50_000

    private let loop: EventLoop
    private let scratch = ScratchBuffer()
    private let clients: [Client]
    private let requests: [[UInt8]]
    private var outcome = Outcome()

    package init(_ plan: LoadPlan) throws {
        loop = try EventLoop()
        requests = LoadRequests(plan).all
        clients = try HTTPConnections(plan.clients, to: plan.endpoints).all.map(Client.init)
        for (index, client) in clients.enumerated() {
            try loop.watch(client.connection.stream.socket.number, token: UInt64(index), interest: .readable)
        }
    }

    /// Responses that arrive after `seconds` do not count.
    package func run(rate: Double, seconds: Double) throws -> Outcome {
        let start = SystemClock.monotonicNanoseconds()
        var (now, next, ready) = (start, 0, [ReadyDescriptor]())
        var turn = 0
        while Double(now - start) < seconds * 1e9 {
            let dueCount = Int(Double(now - start) / 1e9 * rate)
            // One system call for each request would limit the rate, so a generator that lags sends several at once.
            let burst = min(1 + (dueCount - next) / EventLoop.readyMax, OpenLoopGenerator.burstMax)
            for _ in 0..<EventLoop.readyMax where next < dueCount {
                let numbers = next..<min(next + burst, dueCount)
                send(numbers, to: clients[turn % clients.count]) { min(now, start + UInt64(Double($0) / rate * 1e9)) }
                next = numbers.upperBound
                turn += 1
            }
            try loop.wait(until: next < dueCount ? 0 : now / 1_000_000 + 1, into: &ready)
            now = SystemClock.monotonicNanoseconds()
            for event in ready { try receive(clients[Int(event.token)], now: now) }
        }
        return outcome
    }

    /// Unlike `run`, skips no request and waits for every response, so that the slowest are not omitted.
    /// - Parameter isOver: ends the schedule early.
    package func measure(rate: Int, seconds: Double, until isOver: () -> Bool = { false }) throws -> Outcome {
        outcome = Outcome()
        var schedule = OpenLoopSchedule(rate: rate, seconds: seconds, start: SystemClock.monotonicNanoseconds())
        var (now, blocked, ready) = (schedule.start, Set<Int>(), [ReadyDescriptor]())
        while schedule.next != nil || answered < schedule.issued {
            if isOver() { schedule.stop() }
            for _ in 0..<EventLoop.readyMax {
                guard let (number, due) = schedule.take(at: now) else { break }
                let index = number % clients.count
                clients[index].due.append(due)
                clients[index].unsent.append(number)
                outcome.lateNanoseconds.record(SystemClock.monotonicNanoseconds() - due)
                if !flush(clients[index]) { blocked.insert(index) }
            }
            if !blocked.isEmpty { blocked = blocked.filter { !flush(clients[$0]) } }
            try wait(until: schedule.next, into: &ready)
            now = SystemClock.monotonicNanoseconds()
            for event in ready { try receive(clients[Int(event.token)], now: now) }
            guard schedule.next != nil || now < schedule.end + OpenLoopGenerator.drainNanoseconds else {
                throw BenchFailure(description: "\(rate) requests a second left a backlog of over a minute")
            }
        }
        outcome.seconds = Double(max(now, schedule.end) - schedule.start) / 1e9
        return outcome
    }

    private var answered: Int { Int(outcome.latencyNanoseconds.count) + outcome.refused + outcome.failed }

    /// epoll's timeout counts whole milliseconds, which would delay requests by more than they take. Shorter waits
    /// therefore sleep in small steps, which leave the processor to the servers.
    private func wait(until due: UInt64?, into ready: inout [ReadyDescriptor]) throws {
        let now = SystemClock.monotonicNanoseconds()
        let left = due.map { $0 > now ? $0 - now : 0 } ?? 1_000_000
        try loop.wait(until: left < 1_000_000 ? 0 : now / 1_000_000 + 1, into: &ready)
        if ready.isEmpty, left > 0, left < 1_000_000 {
            usleep(UInt32(min(left, OpenLoopGenerator.napNanoseconds) / 1000))
            try loop.wait(until: 0, into: &ready)
        }
    }

    /// - Returns: whether the kernel has taken all of the client's requests.
    private func flush(_ client: Client) -> Bool {
        while true {
            if client.output.isEmpty {
                guard let number = client.unsent.popFirst() else { return true }
                client.output.append(requests[number % requests.count])
                outcome.sent += 1
            }
            _ = client.connection.stream.socket.send(from: &client.output)
            if !client.output.isEmpty { return false }
        }
    }

    /// Skips the requests if the kernel has not taken the previous ones. The report then shows a lower offered rate.
    private func send(_ numbers: Range<Int>, to client: Client, due: (Int) -> UInt64) {
        if client.output.isEmpty {
            for number in numbers {
                client.output.append(requests[number % requests.count])
                client.due.append(due(number))
            }
            client.outputCount = numbers.count
        }
        _ = client.connection.stream.socket.send(from: &client.output)
        if client.output.isEmpty { outcome.sent += client.outputCount }
    }

    private func receive(_ client: Client, now: UInt64) throws {
        switch client.connection.stream.socket.receive(into: &client.connection.input, scratch: scratch) {
        case .moved, .blocked: break
        case .ended, .failed: throw BenchFailure(description: "a member closed a connection")
        }
        while !client.due.isEmpty, case .response(let status) = client.scanner.next(&client.connection.input) {
            let due = client.due.removeFirst()
            switch status {
            case 200...299: outcome.latencyNanoseconds.record(now - due)
            case 429: outcome.refused += 1
            default: outcome.failed += 1
            }
        }
    }
}

/// The evenly spaced times at which requests are due, in nanoseconds.
package struct OpenLoopSchedule: Sendable {
    package let start: UInt64
    package private(set) var issued = 0
    private let rate: Int
    private var count: Int

    package init(rate: Int, seconds: Double, start: UInt64) {
        self.rate = rate
        self.start = start
        count = Int((max(0, seconds) * Double(rate)).rounded(.up))
    }

    /// When the next request is due, or `nil` after the last.
    package var next: UInt64? { issued < count ? due(issued) : nil }
    package var end: UInt64 { due(count) }

    /// Returns the next request if it is due. Its due time does not depend on how late it is taken.
    package mutating func take(at now: UInt64) -> (number: Int, due: UInt64)? {
        guard let next, next <= now else { return nil }
        issued += 1
        return (issued - 1, next)
    }

    package mutating func stop() { count = issued }

    private func due(_ number: Int) -> UInt64 { start + UInt64(number) * 1_000_000_000 / UInt64(rate) }
}
