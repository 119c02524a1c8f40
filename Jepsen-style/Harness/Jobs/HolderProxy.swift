import Synchronization

/// A reverse proxy between holders and members, with one port for each member.
final class HolderProxy: Sendable {
    struct Counts {
        var held = 0
        var timedOut = 0
        var idleClosed = 0
    }

    private struct State {
        var cuts = 0
        var isImpatient = false
        var counts = Counts()
    }

    /// HAProxy's `timeout server` and `timeout http-keep-alive`, scaled down to the jobs' leases.
    private static let patience = Duration.milliseconds(400)
    private static let turn = Duration.milliseconds(50)

    private let listeners: [LoopbackSocket]
    private let state = Mutex(State())
    private let stopping = RunSignal()
    private let threads = RunThreads()

    init(to ports: [UInt16]) throws {
        listeners = try ports.map { _ in try LoopbackSocket.listening() }
        for (listener, port) in zip(listeners, ports) { threads.start("proxy") { self.serve(listener, port) } }
    }

    var ports: [UInt16] { listeners.map(\.port) }

    /// Forwards nothing and keeps connections open, until each `cut` has had its `mend`.
    func cut() { state.withLock { $0.cuts += 1 } }

    func mend() { state.withLock { $0.cuts -= 1 } }

    /// An impatient proxy answers slow requests with 504, and closes idle connections.
    func setImpatient(_ isImpatient: Bool) { state.withLock { $0.isImpatient = isImpatient } }

    /// Returns what has happened to connections since the last call.
    func takeCounts() -> Counts { state.withLock { exchange(&$0.counts, with: Counts()) } }

    func stop() {
        stopping.set()
        threads.join()
    }

    private func serve(_ listener: LoopbackSocket, _ port: UInt16) {
        while !stopping.isSet {
            guard listener.wait(reading: true, until: .now + Self.turn), let client = listener.accepted() else {
                continue
            }
            threads.start("relay") { self.relay(client, to: port) }
        }
    }

    /// Returning closes both sockets.
    private func relay(_ client: LoopbackSocket, to port: UInt16) {
        var member: LoopbackSocket?
        var isUnanswered = false
        var lastMoved = ContinuousClock.now
        while !stopping.isSet {
            var poll = SocketPoll()
            let request = poll.add(client, reading: true)
            let answer = member.map { poll.add($0, reading: true) }
            poll.wait(milliseconds: Int32(Self.turn / .milliseconds(1)))
            if state.withLock({ $0.cuts > 0 }) {
                state.withLock { $0.counts.held += 1 }
                while state.withLock({ $0.cuts > 0 }), !stopping.wait(for: .milliseconds(10)) {}
            } else if poll.isReady(request) {
                guard case .moved(let bytes) = client.receive() else { return }
                member = member ?? (try? HTTPClient.connect(to: port, until: .now + .seconds(1)).get())
                guard let member else { return refuse(client, "503 Service Unavailable") }
                guard HTTPClient.write(bytes, to: member, until: .now + .seconds(5)) == nil else { return }
                isUnanswered = true
                lastMoved = .now
            } else if let member, let answer, poll.isReady(answer) {
                guard case .moved(let bytes) = member.receive() else {
                    return isUnanswered ? refuse(client, "502 Bad Gateway") : ()
                }
                guard HTTPClient.write(bytes, to: client, until: .now + .seconds(5)) == nil else { return }
                isUnanswered = false
                lastMoved = .now
            } else if .now - lastMoved > Self.patience, state.withLock({ $0.isImpatient }) {
                state.withLock { if isUnanswered { $0.counts.timedOut += 1 } else { $0.counts.idleClosed += 1 } }
                return isUnanswered ? refuse(client, "504 Gateway Time-out") : ()
            }
        }
    }

    private func refuse(_ client: LoopbackSocket, _ status: String) {
        let body = "<html><body><h1>\(status)</h1></body></html>\n"
        let head = "HTTP/1.1 \(status)\r\ncontent-length: \(body.utf8.count)\r\ncontent-type: text/html\r\n"
        _ = client.send(Array("\(head)connection: close\r\n\r\n\(body)".utf8))
    }
}
