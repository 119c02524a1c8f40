import Foundation
import Synchronization

/// A reverse proxy between clients and members, with one port for each member. It may terminate TLS.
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
        var errorPages = 0
        /// The members' answers that were passed on: with 401, with a success, and with a successful registration.
        var refusedTokens = 0
        var successes = 0
        var registrations = 0
        /// The position of the member that gave the last success.
        var lastMember: Int?
    }

    private struct State {
        var cuts = 0
        /// How often the connections that a cut held were closed instead of resumed.
        var closingsCount = 0
        /// If set, the next renewal begins a cut, and its answer is this late.
        var renewalDelay: Duration?
        var isImpatient = false
        var showsErrorPages = false
        var lossPercent = 0
        var random: RunRandom
        var counts = Counts()
    }

    /// HAProxy's `timeout server` and `timeout http-keep-alive`, scaled down to the jobs' leases.
    private static let patience = Duration.milliseconds(400)
    private static let turn = Duration.milliseconds(50)
    private static let badGateway = "502 Bad Gateway"
    private static let errorStatuses = [badGateway, "503 Service Unavailable", "403 Forbidden", "404 Not Found"]

    private let tls: TLSTerminator?
    private let members: [UInt16]
    private let listeners: [LoopbackSocket]
    private let state: Mutex<State>
    private let connections = Atomic(0)
    private let stopping = RunSignal()
    private let threads = RunThreads()

    /// - Parameter random: decides which answers are lost.
    /// - Parameter tls: if given, clients must use TLS and send a token.
    package init(to ports: [UInt16], _ random: RunRandom, tls: TLSTerminator? = nil) throws {
        self.tls = tls
        members = ports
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

    /// Ends the open streams, and answers each request with an HTML page, whose status is drawn.
    func setErrorPages(_ showsErrorPages: Bool) { state.withLock { $0.showsErrorPages = showsErrorPages } }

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
            threads.start("relay") { self.relay(ProxyClient(socket: client, tls: self.tls?.accept()), to: port) }
        }
    }

    /// Returning closes both sockets.
    private func relay(_ client: ProxyClient, to port: UInt16) {
        var member: LoopbackSocket?
        /// The first line of the request that waits for its answer.
        var unanswered: String?
        var lastMoved = ContinuousClock.now
        while !stopping.isSet {
            var poll = SocketPoll()
            let request = poll.add(client.socket, reading: true)
            let answer = member.map { poll.add($0, reading: true) }
            poll.wait(milliseconds: Int32(Self.turn / .milliseconds(1)))
            if poll.isReady(request) {
                let bytes = client.receive()
                let line = String(decoding: bytes?.prefix { $0 != UInt8(ascii: "\r") } ?? [], as: UTF8.self)
                let delay = lateness(of: line)
                guard delay != nil || waitWhileCut(), let bytes, client.send([]) else { return }
                guard !bytes.isEmpty else { continue }
                if tls != nil, Self.lacksToken(bytes, line: line) { return client.refuse("401 Unauthorized") }
                let page = drawErrorPage()
                // A request behind a 502 may have taken effect. A renewal must not, so that its lease ends.
                if let page, page != Self.badGateway || Self.isRenewal(line) { return client.refuse(page) }
                member = member ?? (try? HTTPClient.connect(to: port, until: .now + .seconds(1)).get())
                guard let member else { return client.refuse("503 Service Unavailable") }
                state.withLock { $0.counts.requests += 1 }
                guard HTTPClient.write(bytes, to: member, until: .now + .seconds(5)) == nil, !drawsLoss(\.broken)
                else { return }
                if let page { return client.refuse(page) }
                let isAnswered = delay.map { answerLate(from: member, to: client, after: $0) } ?? false
                unanswered = isAnswered ? nil : unanswered ?? line
                lastMoved = .now
            } else if !waitWhileCut() {
                return
            } else if member != nil, state.withLock({ $0.showsErrorPages }) {
                return unanswered != nil ? client.refuse(Self.badGateway) : ()
            } else if let member, let answer, poll.isReady(answer) {
                guard case .moved(let bytes) = member.receive() else {
                    return unanswered != nil ? client.refuse(Self.badGateway) : ()
                }
                guard passOn(bytes, to: client) else { return }
                if let line = unanswered.take() { count(bytes, answering: line, from: port) }
                lastMoved = .now
            } else if .now - lastMoved > Self.patience, state.withLock({ $0.isImpatient }) {
                state.withLock { if unanswered != nil { $0.counts.timedOut += 1 } else { $0.counts.idleClosed += 1 } }
                return unanswered != nil ? client.refuse("504 Gateway Time-out") : ()
            }
        }
    }

    /// - Returns: `false` if the answer is lost.
    private func passOn(_ answer: [UInt8], to client: ProxyClient) -> Bool {
        guard drawsLoss(\.lostAnswers) else { return client.send(answer) }
        let count = state.withLock { $0.random.oneIn(2) ? 0 : $0.random.below(answer.count) }
        client.send(Array(answer.prefix(count)))
        return false
    }

    private func count(_ answer: [UInt8], answering line: String, from port: UInt16) {
        state.withLock { state in
            if answer.starts(with: "HTTP/1.1 401".utf8) { state.counts.refusedTokens += 1 }
            guard answer.starts(with: "HTTP/1.1 2".utf8) else { return }
            state.counts.successes += 1
            state.counts.lastMember = members.firstIndex(of: port)
            if line.hasPrefix("PUT /v1/services/") { state.counts.registrations += 1 }
        }
    }

    /// The members would serve such a request, because the harness's own have no token either.
    private static func lacksToken(_ request: [UInt8], line: String) -> Bool {
        guard line.hasSuffix(" HTTP/1.1"), let end = Data(request).range(of: Data("\r\n\r\n".utf8)) else {
            return false
        }
        let head = String(decoding: request[..<end.lowerBound], as: UTF8.self).lowercased()
        return Data(head.utf8).range(of: Data("\nauthorization:".utf8)) == nil
    }

    private static func isRenewal(_ line: String) -> Bool { line.contains("/keepalive") }

    private func drawErrorPage() -> String? {
        state.withLock { state in
            guard state.showsErrorPages else { return nil }
            state.counts.errorPages += 1
            return Self.errorStatuses.randomElement(using: &state.random)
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
    private func lateness(of line: String) -> Duration? {
        state.withLock { state in
            guard state.renewalDelay != nil, Self.isRenewal(line) else { return nil }
            state.cuts += 1
            return state.renewalDelay.take()
        }
    }

    /// - Returns: whether the member had answered by then.
    private func answerLate(from member: LoopbackSocket, to client: ProxyClient, after delay: Duration) -> Bool {
        stopping.wait(for: delay)
        guard case .moved(let bytes) = member.receive() else { return false }
        client.send(bytes)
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
}
