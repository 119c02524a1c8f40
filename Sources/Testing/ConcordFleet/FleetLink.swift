import ConcordAgentCore
import ConcordBytes
import ConcordGateway
import ConcordHTTP

/// One agent's way to the members. It carries out offers and lookups on the network of the run.
final class FleetLink {
    private let machine: FleetHost
    private let cluster: FleetCluster
    private var roster: MemberRoster<Int>
    private var answering = AnsweringCluster()
    private var isFindingSurvivor = false
    /// The services for which the cache may have an answer.
    var askedServices: Set<String> = []
    private var cache: LookupCache

    /// The system's keep-alives end a connection whose other end has vanished.
    private static let connectionMilliseconds: UInt64 = 16_000

    init(of machine: FleetHost, _ cluster: FleetCluster, members: [Int], staleMilliseconds: UInt64) {
        self.machine = machine
        self.cluster = cluster
        roster = MemberRoster(members, random: cluster.random.next())
        cache = LookupCache(bytesMax: AgentLimits.cachedBytesMax, ageMaxMilliseconds: staleMilliseconds)
    }

    var current: Int { roster.current }

    func mayReturnHome(before time: UInt64) -> Bool { roster.homeToTry(now: time) != nil }

    /// - Returns: what is wrong with the members that the agent was given.
    func follow(_ urls: [String]) -> String? {
        let named = urls.map { FleetCluster.position(ofName: $0.dropFirst(7)) }
        roster.follow(named)
        return roster.faultOfConfigured(among: named)
    }

    func call(_ request: MemberRequest, _ terms: OfferTerms, then finish: @escaping (AgentCall.Answer) throws -> Void) {
        proceed(MemberOffer(terms, to: roster), request, finish)
    }

    private func proceed(
        _ offer: MemberOffer<Int>, _ request: MemberRequest, _ finish: @escaping (AgentCall.Answer) throws -> Void
    ) {
        var offer = offer
        switch offer.next(in: &roster, now: cluster.now) {
        case .end(let answer): cluster.after(0, machine.inProcess { try finish(answer) })
        case .ask(let member, _):
            let isWanted = { [self, offer] in offer.isWorthWaiting(roster, now: cluster.now) }
            ask(member, answering.shunningAncestors(request), while: isWanted) { [self] result in
                if case .success(let response) = result { answering.note(response) }
                offer.note(result.map(ServiceResponse.init), in: &roster, now: cluster.now)
                proceed(offer, request, finish)
                try machine.noteMember()
            }
        }
    }

    /// Like a real agent, it looks several times a second whether the answer is still worth waiting for.
    private func ask(
        _ member: Int, _ request: MemberRequest, while isWanted: @escaping () -> Bool,
        then finish: @escaping (Result<HTTPResponse, LinkFailure>) throws -> Void
    ) {
        var (isOver, answer) = (false, HTTPResponse?.none)
        let (source, began) = (machine.address, cluster.now)
        let refusesAbsent = cluster.sites != nil || cluster.refusesAtFormerMembers
        if refusesAbsent && cluster.member(at: member, for: source) == nil || machine.hasExpiredCertificate {
            return cluster.after(5, machine.inProcess { try finish(.failure(.unsent("refused"))) })
        }
        let look = machine.inProcess { [self] in
            guard !isOver, answer != nil || !isWanted() || cluster.now > began + Self.connectionMilliseconds else {
                return
            }
            isOver = true
            try finish(answer.map { .success($0) } ?? .failure(.abandoned))
        }
        poll(look, while: { !isOver })
        let isReport = request.method == .post && request.target.starts(with: "/v1/machines/".utf8)
        guard !machine.isCutOff, !(machine.losesReports && isReport) else { return }
        cluster.call(request, from: source, to: member, patience: Self.connectionMilliseconds) { [machine] response in
            if !machine.isCutOff, source == machine.address { answer = response }
            try look()
        }
    }

    private func poll(_ look: @escaping () throws -> Void, while isOpen: @escaping () -> Bool) {
        let again = machine.inProcess { [self] in
            try look()
            if isOpen() { poll(look, while: isOpen) }
        }
        cluster.after(AgentLimits.pollMilliseconds, again)
    }

    func returnHome() {
        let began = cluster.now
        guard let home = roster.homeToTry(now: began) else { return }
        let request = MemberRequest(method: .get, target: Array("/readyz".utf8))
        ask(home, request, while: { [self] in cluster.now < began + AgentLimits.homecomingMilliseconds }) { [self] in
            roster.noteHome(isReady: (try? $0.get()).map(answering.isReady) == true, now: began)
            try machine.noteMember()
        }
    }

    func deliver(
        _ delivery: ReportDelivery, after result: AgentCall.Answer? = nil, _ request: MemberRequest,
        _ terms: OfferTerms,
        then finish: @escaping (AgentCall.Answer) throws -> Void
    ) {
        guard let standing = machine.core?.standing else { return }
        switch delivery.next(after: result, roster, &cache, standing, now: cluster.now) {
        case .ask: call(request, terms) { [self] in deliver(delivery, after: $0, request, terms, then: finish) }
        case .end(let answer, let input):
            let end = machine.inProcess { [machine] in
                if let input { try machine.step(input) }
                try finish(answer)
            }
            cluster.after(0, end)
        }
    }

    // MARK: Lookups

    func findSurvivor() {
        guard roster.needsSurvivor, !isFindingSurvivor else { return }
        isFindingSurvivor = true
        call(.signOfLife, .ofSurvivors) { [self] _ in isFindingSurvivor = false }
    }

    func lookUp(
        _ request: MemberRequest, key: [UInt8], wait: UInt64?,
        then finish: @escaping (Result<AgentLookup.Answer, LinkFailure>) throws -> Void
    ) {
        proceed(AgentLookup(request, key: key, wait: wait, now: cluster.now), after: nil, finish)
    }

    private func proceed(
        _ lookup: AgentLookup, after result: AgentCall.Answer?,
        _ finish: @escaping (Result<AgentLookup.Answer, LinkFailure>) throws -> Void
    ) {
        var lookup = lookup
        switch lookup.next(after: result, roster, &cache, now: cluster.now) {
        case .pause:
            cluster.after(
                AgentLimits.pollMilliseconds, machine.inProcess { [self] in proceed(lookup, after: nil, finish) })
        case .ask(let request, let terms): call(request, terms) { [self] in proceed(lookup, after: $0, finish) }
        case .end(let answer): cluster.after(0, machine.inProcess { try finish(answer) })
        }
    }
}
