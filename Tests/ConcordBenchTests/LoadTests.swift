import ConcordBench
import ConcordBytes
import ConcordLinux
import ConcordLoad
import ConcordText
import Synchronization
import Testing

/// A stub server that sends canned responses on each connection and then closes it.
private final class Responder: Sendable {
    let endpoint: HostAndPort
    let accepted = Atomic<Int>(0)
    private let isStopped = Atomic<Bool>(false)
    private let thread = Mutex<Thread?>(nil)

    /// - Parameter answers: the responses for each connection. If empty, connections are closed immediately.
    init(answers: [String]) throws {
        let any = try #require(SocketAddress.literal(HostAndPort(host: "127.0.0.1", port: 0)))
        let listener = Mutex<ListeningSocket?>(try ListeningSocket(any, name: "a test"))
        let port = try listener.withLock { try $0?.localPort() ?? 0 }
        endpoint = HostAndPort(host: "127.0.0.1", port: port)
        let running = try Thread.start(name: "responder") { [self] in
            guard let listener = listener.withLock({ $0.take() }) else { return }
            while !isStopped.load(ordering: .relaxed) {
                guard (try? listener.descriptor.waitReadable(milliseconds: 10)) == true,
                    let socket = try? listener.accept()
                else { continue }
                accepted.add(1, ordering: .relaxed)
                serve(BlockingStream(socket), answers)
            }
        }
        thread.withLock { $0 = running }
    }

    private func serve(_ stream: consuming BlockingStream, _ answers: [String]) {
        let scratch = ScratchBuffer()
        var input = ByteQueue()
        for answer in answers {
            let deadline = SystemClock.monotonicMilliseconds() + 5000
            guard (try? stream.receive(into: &input, scratch: scratch, deadline: deadline)) == true else { return }
            input.consume(input.count)
            _ = try? stream.sendAll([UInt8](answer.utf8), deadline: deadline)
        }
    }

    func stop() {
        isStopped.store(true, ordering: .relaxed)
        thread.withLock { $0.take() }?.join()
    }
}

@Suite struct LoadTests {
    private func plan(_ work: LoadPlan.Work, clients: Int, at responder: Responder) -> LoadPlan {
        LoadPlan(work: work, clients: clients, seconds: 0.3, keys: 3, endpoints: [responder.endpoint], seed: 1)
    }

    @Test func `a run finishes with only errors if the server closes every connection`() throws {
        let responder = try Responder(answers: [])
        defer { responder.stop() }
        let outcome = try Load.run(plan(.put, clients: 8, at: responder), threads: 1)
        #expect(outcome.errors > 8, "each client tries again")
        #expect(outcome.latencyNanoseconds.count == 0)
    }

    @Test func `a client reconnects after a broken connection`() throws {
        let answer = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"
        let responder = try Responder(answers: [answer, answer, "nonsense\r\n\r\n"])
        defer { responder.stop() }
        let outcome = try Load.run(plan(.get, clients: 1, at: responder), threads: 1)
        #expect(outcome.errors > 1)
        #expect(outcome.latencyNanoseconds.count >= 2 * outcome.errors)
    }

    @Test func `acquiring and releasing a lock count as one operation`() throws {
        let answer = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"
        let responder = try Responder(answers: Array(repeating: answer, count: 5))
        defer { responder.stop() }
        let work = LoadPlan.Work.lock(leases: ["a"], isShared: false)
        let outcome = try Load.run(plan(work, clients: 1, at: responder), threads: 1)
        // Five responses per connection complete two operations and half of a third.
        #expect(outcome.errors > 0)
        #expect(outcome.latencyNanoseconds.count >= 2 * outcome.errors)
        #expect(outcome.latencyNanoseconds.count <= 2 * outcome.errors + 2)
    }

    @Test func `a throughput ratio is the median of the per-round ratios`() {
        var (own, other) = (Contest.Entry(service: "own"), Contest.Entry(service: "other"))
        #expect(own.ratio(to: other) == nil)
        own.operationsPerSecond = [100, 10, 50]
        other.operationsPerSecond = [50, 5, 100]
        #expect(own.ratio(to: other) == 2)
        other.operationsPerSecond = [0, 0, 0]
        #expect(own.ratio(to: other) == nil)
    }
}
