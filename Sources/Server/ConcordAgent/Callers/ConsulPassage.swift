internal import ConcordAPI
internal import ConcordAgentCore
internal import ConcordBytes
internal import ConcordDrivers
internal import ConcordGateway
internal import ConcordHTTP
internal import ConcordLinux

/// Takes requests for keys and sessions to Consul while a move has them there.
///
/// A caller gets Consul's answer only if a member says afterwards that Consul still serves. So every acknowledged write
/// precedes the last reading of the copy. See docs/internals/decisions/0081.
final class ConsulPassage {
    enum Outcome {
        case answered(ServiceResponse)
        /// Nothing has happened, and the members should be asked again.
        case again
        case failed(Problem)
    }

    private let link: ClusterLink
    private let loop: AgentLoop
    private let events: AgentEvents
    private let tls: TLSContextSource?
    private lazy var wires = MemberWires(tls: tls ?? (try? TLSContextSource(.client, files: TLSFiles())), events)
    /// Counts the failures, and so selects one of Consul's URLs.
    private var turn = 0
    private var passingCount = 0
    private var isWatching = false
    /// Counts the times that Consul was found to serve no more, which ends the requests that wait there.
    private var switchesCount = 0

    init(tls: TLSContextSource?, _ link: ClusterLink, _ loop: AgentLoop, _ events: AgentEvents) {
        self.link = link
        self.loop = loop
        self.events = events
        self.tls = tls
    }

    /// - Parameter finish: gets `nil` if no member answers.
    func ask(then finish: @escaping (PassageOrder?) -> Void) {
        let deadline = events.now + AgentLimits.passageMilliseconds
        link.call(
            PassageOrder.question(from: loop.standing.header), OfferTerms(isRepeatable: true), use: .brief,
            while: { [self] in events.now < deadline }
        ) { finish((try? $0.get()).flatMap(PassageOrder.init)) }
    }

    func follow(
        _ order: PassageOrder, with onward: MemberRequest, while isWanted: @escaping () -> Bool,
        then finish: @escaping (Outcome) -> Void
    ) {
        guard order.passage == .pass else {
            events.after(AgentLimits.switchPollMilliseconds) { finish(.again) }
            return
        }
        let (request, switches) = (order.forConsul(onward), switchesCount)
        let isAwaited = { [self] in switches == switchesCount && isWanted() }
        passingCount += 1
        watch()
        let end = { [self] (answer: AgentCall.Answer) in
            passingCount -= 1
            confirm(answer, isRead: request.isRead, then: finish)
        }
        guard let known = request.awaitedIndex else { return send(request, order, while: isAwaited, then: end) }
        // The caller may have its index from the other side, and Consul would wait for one that is higher than its own.
        send(request.withoutWaiting, order, while: isAwaited) { [self] answer in
            guard (try? answer.get())?.number(ofHeader: "X-Consul-Index") == known else { return end(answer) }
            send(request, order, while: isAwaited, then: end)
        }
    }

    /// - Parameter finish: gets why this agent cannot stand in for Consul's, if it cannot.
    func tryConsul(_ order: PassageOrder, hasAnonymousToken: Bool, then finish: @escaping (String?) -> Void) {
        let unreachable = "it cannot reach Consul; check --consul-ca: "
        send(MemberRequest(method: .get, target: Array("/v1/catalog/services".utf8)), order, while: { true }) {
            [self] answer in
            switch answer {
            case .failure(let failure): finish(unreachable + failure.reason)
            case .success(let response) where response.status != 200: finish(unreachable + response.complaint)
            // Consul lists no service to a caller without rights.
            case .success(let response) where hasAnonymousToken || !response.body.contains(UInt8(ascii: ":")):
                finish(nil)
            case .success: tryAnonymousLookup(then: finish)
            }
        }
    }

    private func tryAnonymousLookup(then finish: @escaping (String?) -> Void) {
        var request = MemberRequest(method: .get, target: Array("/v1/services".utf8))
        request.add("Concord-Machine", loop.standing.header.text)
        let deadline = events.now + AgentLimits.passageMilliseconds
        link.call(request, OfferTerms(isRepeatable: true), use: .brief, while: { [self] in events.now < deadline }) {
            answer in
            let isRefused = [401, 403].contains((try? answer.get())?.status)
            finish(
                isRefused
                    ? "Consul answers lookups without a token, and this agent would not; give it --anonymous-token-file"
                    : nil)
        }
    }

    private func confirm(_ answer: AgentCall.Answer, isRead: Bool, then finish: @escaping (Outcome) -> Void) {
        func fail(_ reason: String, hasNoEffect: Bool) {
            let fate = hasNoEffect ? "nothing happened" : "the write may or may not take effect"
            finish(.failed(Problem(.internal, "\(fate): \(reason)")))
        }
        ask { order in
            switch answer {
            case .success(let response) where order?.confirmsAnswer == true: finish(.answered(response))
            case _ where isRead && order?.passage != .pass: finish(.again)
            case .success: fail("no member confirms that Consul still has the keys", hasNoEffect: false)
            case .failure(.unsent(let reason)):
                fail("the keys are in Consul, which is out of reach: \(reason)", hasNoEffect: true)
            case .failure(let failure): fail("Consul has not answered: \(failure.reason)", hasNoEffect: isRead)
            }
        }
    }

    private func send(
        _ request: MemberRequest, _ order: PassageOrder, triedCount: Int = 0, while isAwaited: @escaping () -> Bool,
        then finish: @escaping (AgentCall.Answer) -> Void
    ) {
        let urls = order.peers.compactMap(MemberURL.init)
        guard !urls.isEmpty else { return finish(.failure(.unsent("the move names no URL of it"))) }
        let (used, mayWait) = (turn, request.awaitedIndex != nil)
        let deadline = events.now + AgentLimits.passageMilliseconds
        let exchange = MemberExchange(request, to: urls[used % urls.count], for: .alone, wires, events)
        let isWanted = { [self] in isAwaited() && (mayWait || events.now < deadline) }
        exchange.start(connectMilliseconds: AgentLimits.connectMilliseconds, while: isWanted) { [self] result in
            switch result {
            case .success(let head): exchange.readWhole(after: head, then: finish)
            case .failure(let failure):
                guard isAwaited() else { return finish(.failure(failure)) }
                if turn == used { turn += 1 }
                let isRepeatable = if case .unsent = failure { true } else { request.isRead }
                guard isRepeatable, triedCount + 1 < urls.count else { return finish(.failure(failure)) }
                send(request, order, triedCount: triedCount + 1, while: isAwaited, then: finish)
            }
        }
    }

    /// One question at a time stands for all requests that wait at Consul.
    private func watch() {
        guard passingCount > 0, !exchange(&isWatching, with: true) else { return }
        events.after(AgentLimits.passageWatchMilliseconds) { [self] in
            ask { [self] order in
                if order?.confirmsAnswer != true { switchesCount += 1 }
                isWatching = false
                watch()
            }
        }
    }
}
