package import ConcordChecker
import Foundation

/// A cluster client that records its operations in the history. Each thread has its own.
package final class WorkloadClient {
    /// The outcome of an operation, recorded as its completion event.
    package enum Completion: Equatable {
        case ok(HistoryValue = .null, revision: Int64? = nil)
        /// The operation had no effect and never will.
        case fail(String)
        /// The operation may have taken effect, or may do so later.
        case info(String)

        var value: HistoryValue? {
            if case .ok(let value, _) = self { value } else { nil }
        }
    }

    /// The request timeout. It is longer than an election, so that most requests survive one.
    package static let answerTime = Duration.seconds(2)

    package let index: Int
    package var random: RunRandom
    let recorder: HistoryRecorder
    private let ports: [UInt16]
    /// It is empty unless the harness has started the members.
    let addresses: [LocalCluster.MemberAddress]
    /// Includes the client that sets up the run.
    package let clientsCount: Int
    private let http = HTTPClient()
    private let remote: RemoteCluster?
    /// The time at which each member last failed to respond, by port.
    private var silentSince: [UInt16: ContinuousClock.Instant] = [:]
    /// How long to avoid an unresponsive member. It equals the longest pause, since each retry costs a full timeout.
    private static let avoidedTime = Duration.seconds(5)
    /// The mean pause before an operation.
    private let pause: Duration
    /// The process ID in the history. It changes after an unknown outcome, because that operation stays pending
    /// forever.
    private(set) var process: Int
    private var idempotencyKeysCount = 0
    /// How long a write with an idempotency key is retried. Many unknown outcomes make the tree checker give up.
    private static let retryTime = Duration.seconds(60)
    /// Members are chosen by a generator of their own, so that retries do not shift the choice of operations.
    private var routing: RunRandom
    /// A port of the member to which the current operation last went. The history names that member.
    var askedPort: UInt16?

    /// - Parameter ports: the members' client ports.
    /// - Parameter pause: the mean pause before each operation.
    /// - Parameter addresses: in the same order as `ports`.
    package init(
        _ index: Int, of clientsCount: Int, ports: [UInt16], recorder: HistoryRecorder, seed: UInt64, pause: Duration,
        addresses: [LocalCluster.MemberAddress] = [], remote: RemoteCluster? = nil
    ) {
        self.remote = remote
        self.index = index
        self.clientsCount = clientsCount
        self.ports = ports
        self.addresses = addresses
        self.recorder = recorder
        self.pause = pause
        random = RunRandom(seed: seed, stream: UInt64(index) + 1000)
        routing = RunRandom(seed: seed, stream: UInt64(index) + 2000)
        process = index
    }

    /// Picks a random member, usually avoiding those that recently failed to respond. Otherwise clients would spend
    /// most of a run waiting for paused members.
    package func anyPort() -> UInt16 {
        let answering = ports.filter { silentSince[$0].map { .now - $0 > Self.avoidedTime } ?? true }
        let candidates = answering.isEmpty || routing.oneIn(20) ? ports : answering
        var port = candidates[routing.below(candidates.count)]
        if let aimed = recorder.aimedMember, !routing.oneIn(4) { port = ports[aimed] }
        askedPort = port
        return port
    }

    package func port(_ member: Int) -> UInt16 { ports[member % ports.count] }

    /// The ZooKeeper port of the member that has the client port `port`.
    func zooKeeperPort(of port: UInt16) -> UInt16 {
        guard let found = addresses.first(where: { $0.clientPort == port }) else {
            preconditionFailure("the client does not know the member's ZooKeeper port")
        }
        return found.zooKeeperPort
    }

    /// The path below which the workloads of `RemoteCluster` keep their nodes. It is empty on a local cluster.
    var root: String { remote?.root ?? "" }

    package var membersCount: Int { ports.count }

    /// Sends a request without retrying.
    package func send(
        _ method: String, _ target: String, headers: [(name: String, value: String)] = [], body: HistoryValue? = nil,
        port: UInt16? = nil, within time: Duration = answerTime
    ) -> Effect {
        let headers = headers + (body == nil ? [] : [(name: "Content-Type", value: "application/json")])
        let request = HTTPClient.Request(method, target, headers: headers, body: body.map { Array($0.json.utf8) })
        return send(request, to: port ?? anyPort(), within: time)
    }

    /// Sends a PUT with a plain-text body, without retrying.
    package func put(_ target: String, _ text: String, headers: [(name: String, value: String)] = []) -> Effect {
        let request = HTTPClient.Request("PUT", target, headers: headers, body: Array(text.utf8))
        return send(request, to: anyPort(), within: Self.answerTime)
    }

    /// Sends a write with an idempotency key, and repeats it at any member while its outcome is unknown. It also
    /// repeats some answered writes, as if the answer had been lost.
    func sendIdempotent(
        _ method: String, _ target: String, header: (String, String)? = nil, text: String? = nil,
        json: HistoryValue? = nil
    ) -> Effect {
        idempotencyKeysCount += 1
        var request = HTTPClient.Request(method, target, body: (json?.json ?? text).map { Array($0.utf8) })
        request.headers = [("Idempotency-Key", "\(index)-\(idempotencyKeysCount)")]
        if let header { request.headers.append(header) }
        if json != nil { request.headers.append(("Content-Type", "application/json")) }
        var effect = send(request, to: anyPort(), within: Self.answerTime)
        if case .none = effect { return effect }
        if effect.isEvaluated, !routing.oneIn(20) { return effect }
        let first = askedPort
        eventually(within: Self.retryTime) {
            let retry = send(request, to: anyPort(), within: Self.answerTime)
            if retry.isEvaluated { effect = retry } else { askedPort = first }
            return effect.isEvaluated
        }
        return effect
    }

    func note(_ port: UInt16, hasAnswered: Bool) { silentSince[port] = hasAnswered ? nil : .now }

    private func send(_ request: HTTPClient.Request, to port: UInt16, within time: Duration) -> Effect {
        reply(to: request, at: port, within: time).effect
    }

    /// Sends a request of any API without retrying.
    func reply(to request: HTTPClient.Request, at port: UInt16, within time: Duration) -> Reply {
        askedPort = port
        let reply = remote?.send(request, to: Int(port), within: time) ?? http.send(request, to: port, within: time)
        if case .answered = reply { silentSince[port] = nil } else { silentSince[port] = .now }
        return reply
    }

    /// Records an invocation, runs `body` and records the completion.
    @discardableResult
    package func perform(
        _ function: String, key: String? = nil, _ argument: HistoryValue = .null, isPaced: Bool = true,
        _ body: () -> Completion
    ) -> Completion {
        if isPaced { wait(random.duration(0...(2 * (pause / .seconds(1))))) }
        let key = key.map { HistoryValue.text($0) }
        let process = HistoryValue.int(Int64(process))
        recorder.record(HistoryEvent(.invoke, process: process, function, argument, key: key))
        askedPort = nil
        let completion = body()
        var event: HistoryEvent
        switch completion {
        case .ok(let value, let revision):
            event = HistoryEvent(.ok, process: process, function, value, key: key, revision: revision)
        case .fail(let reason):
            event = HistoryEvent(.fail, process: process, function, argument, key: key, error: .text(reason))
        case .info(let reason):
            event = HistoryEvent(.info, process: process, function, argument, key: key, error: .text(reason))
            self.process += clientsCount
        }
        event.member = askedPort.flatMap(member(at:))
        recorder.record(event)
        return completion
    }

    private func member(at port: UInt16) -> String? {
        let index = ports.firstIndex(of: port) ?? addresses.firstIndex { $0.consulPort == port }
        return index.map { "m\($0 + 1)" }
    }

    /// Records what `body` does under another process ID, because a process has only one stream at a time.
    /// - Parameter lane: 0 for the client's usual ID.
    func inLane(_ lane: Int, _ body: () -> Void) {
        // No run has this many unknown outcomes, each of which takes an ID.
        let offset = lane * 1_000_000 * clientsCount
        process += offset
        body()
        process -= offset
    }

    /// Records a message received on a stream.
    func deliver(
        _ function: String, _ value: HistoryValue, key: String? = nil, revision: Int64? = nil, from port: UInt16? = nil
    ) {
        var event = HistoryEvent(
            .ok, process: .int(Int64(process)), function, value, key: key.map { .text($0) }, revision: revision)
        event.member = port.flatMap(member(at:))
        recorder.record(event)
    }

    /// Names the period without a fault or an election in which a response has just arrived; `nil` during a fault.
    func calm(_ effect: Effect) -> HistoryValue? {
        switch effect {
        case .done(let answer), .refused(_, let answer):
            recorder.calmPeriod.map { .text("\($0)/\(answer.headers["concord-epoch"] ?? "")") }
        case .none, .unknown: nil
        }
    }

    package func wait(_ time: Duration) {
        if time > .zero { Thread.sleep(forTimeInterval: time / .seconds(1)) }
    }
}

extension Effect {
    fileprivate var isEvaluated: Bool {
        switch self {
        case .done, .refused: true
        case .none, .unknown: false
        }
    }

    /// The completion of a write that has no result and no reason to be refused.
    var unconditional: WorkloadClient.Completion {
        if case .refused(let code, _) = self { .fail(code) } else { completion() }
    }

    /// Converts the outcome of a read to a completion. A read has no effect, so an unknown outcome is a failure.
    /// - Parameter missing: the result for `not_found`.
    func reading(missing: HistoryValue, _ value: (HistoryValue) -> HistoryValue) -> WorkloadClient.Completion {
        switch self {
        case .done(let answer): .ok(value(answer.document), revision: answer.revision)
        case .refused("not_found", let answer): .ok(missing, revision: answer.revision)
        case .refused(let reason, _), .none(let reason), .unknown(let reason): .fail(reason)
        }
    }

    /// Converts the outcome of a write to a completion. A refusal is recorded as `ok` with its error code.
    package func completion(_ value: (Answer) -> HistoryValue = { _ in .null }) -> WorkloadClient.Completion {
        switch self {
        case .done(let answer): .ok(value(answer), revision: answer.revision)
        case .refused(let code, let answer): .ok(.object(["refused": .text(code)]), revision: answer.revision)
        case .none(let reason): .fail(reason)
        case .unknown(let reason): .info(reason)
        }
    }
}
