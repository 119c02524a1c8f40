import ConcordBytes
import ConcordLinux

/// Sends requests on a fixed schedule, whether or not earlier ones have been answered. A request for a busy connection
/// is pipelined, so a slow server cannot lower the load.
final class OpenLoopGenerator {
    struct Outcome {
        /// The requests that the kernel has taken.
        var sent = 0
        /// The time from when each successful request was due.
        var latencyNanoseconds = Histogram()
        var refused = 0
        var failed = 0
    }

    private final class Client {
        let connection: HTTPConnection
        var output = ByteQueue()
        var scanner = HTTPResponseScanner()
        /// When each unanswered request was due.
        var due: [UInt64] = []

        init(_ connection: HTTPConnection) { self.connection = connection }
    }

    private let loop: EventLoop
    private let scratch = ScratchBuffer()
    private let clients: [Client]
    private let requests: [[UInt8]]
    private var outcome = Outcome()

    init(_ plan: LoadPlan) throws {
        loop = try EventLoop()
        requests = LoadRequests(plan).all
        clients = try HTTPConnections(plan.clients, to: plan.endpoints).all.map(Client.init)
        for (index, client) in clients.enumerated() {
            try loop.watch(client.connection.stream.socket.number, token: UInt64(index), interest: .readable)
        }
    }

    /// Responses that arrive after `seconds` do not count.
    func run(rate: Double, seconds: Double) throws -> Outcome {
        let start = SystemClock.monotonicNanoseconds()
        var (now, next, ready) = (start, 0, [ReadyDescriptor]())
        while Double(now - start) < seconds * 1e9 {
            let dueCount = Int(Double(now - start) / 1e9 * rate)
            for number in next..<min(dueCount, next + EventLoop.readyMax) {
                send(number, due: min(now, start + UInt64(Double(number) / rate * 1e9)))
                next += 1
            }
            try loop.wait(until: next < dueCount ? 0 : now / 1_000_000 + 1, into: &ready)
            now = SystemClock.monotonicNanoseconds()
            for event in ready { try receive(clients[Int(event.token)], now: now) }
        }
        return outcome
    }

    /// Skips the request if the kernel has not taken the previous one. The report then shows a lower offered rate.
    private func send(_ number: Int, due: UInt64) {
        let client = clients[number % clients.count]
        if client.output.isEmpty {
            client.output.append(requests[number % requests.count])
            client.due.append(due)
        }
        _ = client.connection.stream.socket.send(from: &client.output)
        if client.output.isEmpty { outcome.sent += 1 }
    }

    private func receive(_ client: Client, now: UInt64) throws {
        switch client.connection.stream.socket.receive(into: &client.connection.input, scratch: scratch) {
        case .moved, .blocked: break
        case .ended, .failed: throw TestCluster.Failure(description: "a member closed a connection")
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
