import Synchronization

/// A reverse proxy between clients and members, with one port for each member.
package final class ClientProxy: Sendable {
    package struct Counts {
        package var requests = 0
        /// Connections that broke just after a request, so that its retry races with it.
        package var broken = 0
        /// Connections that broke in place of an answer, or within it.
        package var lostAnswers = 0
        var lateRenewals = 0
        var held = 0
        var timedOut = 0
        var idleClosed = 0
    }

    private struct State {
        var cuts = 0
        /// How often the connections that a cut held were closed instead of resumed.
        var closingsCount = 0
        /// If set, the next renewal begins a cut, and its answer is this late.
        var renewalDelay: Duration?
        var isImpatient = false
        var lossPercent = 0
        var random: RunRandom
        var counts = Counts()
    }

    /// HAProxy's `timeout server` and `timeout http-keep-alive`, scaled down to the jobs' leases.
    private static let patience = Duration.milliseconds(400)
    private static let turn = Duration.milliseconds(50)

    private let listeners: [LoopbackSocket]
    private let state: Mutex<State>
    private let connections = Atomic(0)
    private let stopping = RunSignal()
    private let threads = RunThreads()

    /// - Parameter random: decides which answers are lost.
    package init(to ports: [UInt16], _ random: RunRandom) throws {
        state = Mutex(State(random: random))
        listeners = try ports.map { _ in try LoopbackSocket.listening() }
        for (listener, port) in zip(listeners, ports) { threads.start("proxy") { self.serve(listener, port) } }
    }

    package var ports: [UInt16] { listeners.map(\.port) }

    /// How many connections clients have opened.
    var connectionsCount: Int { connections.load(ordering: .relaxed) }

    /// Forwards nothing and keeps connections open, until each `cut` has had its `mend`. No request that a client sends
    /// after this call reaches a member before then.
    package func cut() { state.withLock { $0.cuts += 1 } }

    /// Cuts like `cut`, but only just after the next renewal of a lease, whose answer arrives `delay` late.
    /// - Parameter patience: how long to wait for that renewal.
    func cutAfterRenewal(answeredAfter delay: Duration, patience: Duration) {
        state.withLock { $0.renewalDelay = delay }
        let deadline = ContinuousClock.now + patience
        while state.withLock({ $0.renewalDelay != nil }), .now < deadline, !stopping.wait(for: .milliseconds(5)) {}
        state.withLock { if $0.renewalDelay.take() != nil { $0.cuts += 1 } }
    }

    /// - Parameter closingHeld: whether the connections that the cut has stalled are closed instead of resumed.
    package func mend(closingHeld: Bool = false) {
        state.withLock { state in
            state.cuts -= 1
            if closingHeld { state.closingsCount += 1 }
        }
    }

    /// An impatient proxy answers slow requests with 504, and closes idle connections.
    func setImpatient(_ isImpatient: Bool) { state.withLock { $0.isImpatient = isImpatient } }

    /// Breaks the connection of about this share of the requests, after they were forwarded.
    package func setLoss(percent: Int) { state.withLock { $0.lossPercent = percent } }

    /// Returns what has happened to connections since the last call.
    package func takeCounts() -> Counts { state.withLock { exchange(&$0.counts, with: Counts()) } }

    /// The same since the start, if `takeCounts` is never called.
    var counts: Counts { state.withLock { $0.counts } }

    package func stop() {
        stopping.set()
        threads.join()
    }

    private func serve(_ listener: LoopbackSocket, _ port: UInt16) {
        while !stopping.isSet {
            guard listener.wait(reading: true, until: .now + Self.turn), let client = listener.accepted() else {
                continue
            }
            connections.add(1, ordering: .relaxed)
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
            if poll.isReady(request) {
                let transfer = client.receive()
                let delay = lateness(of: transfer)
                guard delay != nil || waitWhileCut(), case .moved(let bytes) = transfer else { return }
                member = member ?? (try? HTTPClient.connect(to: port, until: .now + .seconds(1)).get())
                guard let member else { return refuse(client, "503 Service Unavailable") }
                state.withLock { $0.counts.requests += 1 }
                guard write(bytes, to: member), !drawsLoss(\.broken) else { return }
                isUnanswered = delay.map { !answerLate(from: member, to: client, after: $0) } ?? true
                lastMoved = .now
            } else if !waitWhileCut() {
                return
            } else if let member, let answer, poll.isReady(answer) {
                guard case .moved(let bytes) = member.receive() else {
                    return isUnanswered ? refuse(client, "502 Bad Gateway") : ()
                }
                guard !drawsLoss(\.lostAnswers) else {
                    let count = state.withLock { $0.random.oneIn(2) ? 0 : $0.random.below(bytes.count) }
                    _ = client.send(Array(bytes.prefix(count)))
                    return
                }
                guard write(bytes, to: client) else { return }
                isUnanswered = false
                lastMoved = .now
            } else if .now - lastMoved > Self.patience, state.withLock({ $0.isImpatient }) {
                state.withLock { if isUnanswered { $0.counts.timedOut += 1 } else { $0.counts.idleClosed += 1 } }
                return isUnanswered ? refuse(client, "504 Gateway Time-out") : ()
            }
        }
    }

    /// - Returns: whether the connection goes on.
    private func waitWhileCut() -> Bool {
        let closings = state.withLock { state -> Int? in
            guard state.cuts > 0 else { return nil }
            state.counts.held += 1
            return state.closingsCount
        }
        guard let closings else { return true }
        while state.withLock({ $0.cuts > 0 }), !stopping.wait(for: .milliseconds(10)) {}
        return state.withLock { $0.cuts == 0 && $0.closingsCount == closings }
    }

    /// Begins the cut that waits for a renewal, if this is one, and returns how late its answer is to be.
    private func lateness(of request: LoopbackSocket.Transfer) -> Duration? {
        state.withLock { state in
            guard state.renewalDelay != nil, case .moved(let bytes) = request,
                String(decoding: bytes.prefix { $0 != UInt8(ascii: "\r") }, as: UTF8.self).contains("/keepalive")
            else { return nil }
            state.cuts += 1
            return state.renewalDelay.take()
        }
    }

    /// - Returns: whether the member had answered by then.
    private func answerLate(from member: LoopbackSocket, to client: LoopbackSocket, after delay: Duration) -> Bool {
        stopping.wait(for: delay)
        guard case .moved(let bytes) = member.receive() else { return false }
        _ = write(bytes, to: client)
        if bytes.starts(with: "HTTP/1.1 200".utf8) { state.withLock { $0.counts.lateRenewals += 1 } }
        return true
    }

    /// Half of the losses hit a request, and half an answer.
    private func drawsLoss(_ count: WritableKeyPath<Counts, Int>) -> Bool {
        state.withLock { state in
            guard state.lossPercent > 0, state.random.below(200) < state.lossPercent else { return false }
            state.counts[keyPath: count] += 1
            return true
        }
    }

    private func write(_ bytes: [UInt8], to socket: LoopbackSocket) -> Bool {
        HTTPClient.write(bytes, to: socket, until: .now + .seconds(5)) == nil
    }

    private func refuse(_ client: LoopbackSocket, _ status: String) {
        let body = "<html><body><h1>\(status)</h1></body></html>\n"
        let head = "HTTP/1.1 \(status)\r\ncontent-length: \(body.utf8.count)\r\ncontent-type: text/html\r\n"
        _ = client.send(Array("\(head)connection: close\r\n\r\n\(body)".utf8))
    }
}
