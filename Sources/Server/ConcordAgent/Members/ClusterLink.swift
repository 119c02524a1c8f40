internal import ConcordAgentCore
internal import ConcordBytes
internal import ConcordGateway
internal import ConcordHTTP
internal import ConcordLinux

/// What the agent's other threads ask of the link.
enum LinkOrder: Sendable {
    case call(AgentCall)
    /// The members that the cluster has named.
    case follow([MemberURL])
    /// The members that the agent's settings now name.
    case give([MemberURL])
    /// Connections from an address that the machine has lost would only time out.
    case dropConnections
}

enum MemberAnswer {
    typealias Finish = (Result<MemberAnswer, LinkFailure>) -> Void

    case whole(ServiceResponse)
    /// Its taker must at once read the body, or cancel the exchange.
    case begun(HTTPResponse, MemberExchange)

    var status: Int {
        switch self {
        case .whole(let response): response.status
        case .begun(let head, _): head.status
        }
    }

    func readWhole(then finish: @escaping (AgentCall.Answer) -> Void) {
        switch self {
        case .whole(let response): finish(.success(response))
        case .begun(let head, let exchange): exchange.readWhole(after: head, then: finish)
        }
    }
}

/// The agent's way to the members. It carries out the steps of each `MemberOffer`.
final class ClusterLink {
    /// A request that is being offered.
    private final class Errand {
        let request: MemberRequest
        var offer: MemberOffer<MemberURL>
        let use: MemberWires.Use
        let isAwaited: () -> Bool
        let finish: MemberAnswer.Finish

        init(
            _ request: MemberRequest, _ offer: MemberOffer<MemberURL>, use: MemberWires.Use,
            isAwaited: @escaping () -> Bool, finish: @escaping MemberAnswer.Finish
        ) {
            self.request = request
            self.offer = offer
            self.use = use
            self.isAwaited = isAwaited
            self.finish = finish
        }
    }

    private(set) var roster: MemberRoster<MemberURL>
    private var configured: [MemberURL]
    private var named: [MemberURL] = []
    private let loop: AgentLoop
    private let events: AgentEvents
    private let wires: MemberWires
    private var cluster = AnsweringCluster()
    /// The member that the core knows to be the current one.
    private var announced: MemberURL
    /// The members for which the core has been told, or soon will be, whether one runs on this machine.
    private var located: [MemberURL]?

    init(_ members: [MemberURL], tls: TLSContextSource?, _ loop: AgentLoop, _ events: AgentEvents) {
        configured = members
        self.loop = loop
        self.events = events
        wires = MemberWires(tls: tls, events)
        roster = MemberRoster(members, random: SystemRandom.uint64())
        announced = roster.current
    }

    private var now: UInt64 { SystemClock.boottimeMilliseconds() }

    func carryOut(_ order: LinkOrder) {
        switch order {
        case .call(let own):
            call(own.request, own.terms, use: .alone) { [self] in announce([.answered(own.id, $0)]) }
        case .follow(let named):
            self.named = named
            // Tokens never leave TLS, so an agent that was given only https URLs takes no others.
            let usable = named.filter { url in configured.contains { $0.usesTLS == url.usesTLS } }
            roster.follow(usable)
            (configured + usable).forEach(wires.prepare)
            locate(named)
            if loop.isAttached { loop.post(.fault(.givenMembers, roster.faultOfConfigured(among: named))) }
        case .give(let members):
            guard exchange(&configured, with: members) != members else { return }
            roster = MemberRoster(members, random: SystemRandom.uint64())
            loop.post(.given(members.map(\.description)))
            // The members that it knows stay, in case none of the given ones answers.
            if !named.isEmpty { carryOut(.follow(named)) }
        case .dropConnections: wires.drop { _ in true }
        }
    }

    private func locate(_ members: [MemberURL]) {
        guard exchange(&located, with: members) != members else { return }
        let finish = { [self] (isBeside: Bool?) in
            guard located == members else { return }
            if isBeside == nil { located = nil }
            loop.post(.besideMember(isBeside))
        }
        do { try events.offload("resolve", { hostsMember(of: members) }, then: finish) } catch { finish(nil) }
    }

    /// Passes inputs to the core, and tells it if the member has changed.
    func announce(_ inputs: [AgentInput] = []) {
        let hasChanged = announced != roster.current
        announced = roster.current
        loop.post(hasChanged ? inputs + [.memberChanged] : inputs)
    }

    // MARK: Choosing a member

    /// From now on, returns to the home member when that is ready again, and finds a survivor in an outage.
    func beginTending() {
        keepRepeating(returnHome)
        keepRepeating { [self] done in
            guard roster.needsSurvivor else { return done() }
            call(.signOfLife, .ofSurvivors, use: .alone) { _ in done() }
        }
    }

    private func keepRepeating(_ step: @escaping (_ done: @escaping () -> Void) -> Void) {
        step { [self] in events.after(AgentLimits.watchMilliseconds) { [self] in keepRepeating(step) } }
    }

    private func returnHome(then done: @escaping () -> Void) {
        let (began, patience) = (now, AgentLimits.homecomingMilliseconds)
        guard loop.isAttached, let home = roster.homeToTry(now: began) else { return done() }
        let request = MemberRequest(method: .get, target: Array("/readyz".utf8))
        let exchange = MemberExchange(request, to: home, for: .alone, wires, events)
        exchange.start(connectMilliseconds: patience, while: { [self] in now < began + patience }) { [self] head in
            exchange.cancel()
            roster.noteHome(isReady: (try? head.get()).map(cluster.isReady) == true, now: began)
            done()
        }
    }

    // MARK: Requests

    /// Sends a request and reads its whole response.
    func call(
        _ request: MemberRequest, _ terms: OfferTerms, use: MemberWires.Use,
        while isAwaited: @escaping () -> Bool = { true }, then finish: @escaping (AgentCall.Answer) -> Void
    ) {
        send(request, terms, use: use, while: isAwaited) { result in
            switch result {
            case .success(let answer): answer.readWhole(then: finish)
            case .failure(let failure): finish(.failure(failure))
            }
        }
    }

    /// - Parameter isAwaited: whether the caller still waits. One that has left tells nothing about the member.
    func send(
        _ request: MemberRequest, _ terms: OfferTerms, use: MemberWires.Use, while isAwaited: @escaping () -> Bool,
        then finish: @escaping MemberAnswer.Finish
    ) {
        proceed(Errand(request, MemberOffer(terms, to: roster), use: use, isAwaited: isAwaited, finish: finish))
    }

    private func proceed(_ errand: Errand) {
        guard errand.isAwaited() else { return errand.finish(.failure(.abandoned)) }
        switch errand.offer.next(in: &roster, now: now) {
        case .end(let answer): errand.finish(answer.map(MemberAnswer.whole))
        case .ask(let member, let timeout): ask(member, errand, use: errand.use, connectMilliseconds: timeout)
        }
    }

    private func ask(_ member: MemberURL, _ errand: Errand, use: MemberWires.Use, connectMilliseconds: UInt64) {
        let exchange = MemberExchange(cluster.shunningAncestors(errand.request), to: member, for: use, wires, events)
        let isWanted = { [self] in errand.offer.isWorthWaiting(roster, now: now) && errand.isAwaited() }
        exchange.start(connectMilliseconds: connectMilliseconds, while: isWanted) { [self] result in
            switch result {
            case .failure where exchange.needsOwnConnection:
                ask(member, errand, use: .alone, connectMilliseconds: connectMilliseconds)
            case .failure(let failure): note(.failure(failure), of: member, errand)
            case .success(let head):
                cluster.note(head)
                if head.status >= 500 {
                    return exchange.readWhole(after: head) { [self] in note($0, of: member, errand) }
                }
                errand.offer.note(.success(ServiceResponse(status: 200, headers: [], body: [])), in: &roster, now: now)
                errand.finish(.success(.begun(head, exchange)))
            }
        }
    }

    private func note(_ result: AgentCall.Answer, of member: MemberURL, _ errand: Errand) {
        if case .failure = result, !errand.isAwaited() { return errand.finish(.failure(.abandoned)) }
        let isSilent = errand.offer.note(result, in: &roster, now: now)
        if isSilent { wires.drop { $0 == member } }
        proceed(errand)
    }
}
