internal import ConcordAgentCore
internal import ConcordGateway
internal import ConcordLinux

/// Carries out the steps of each `AgentLookup`.
final class Lookups {
    typealias Finish = (Result<AgentLookup.Answer, LinkFailure>) -> Void

    private let link: ClusterLink
    private let events: AgentEvents
    private var cache: LookupCache
    private(set) var staleCount: UInt64 = 0

    init(_ link: ClusterLink, staleMilliseconds: UInt64, _ events: AgentEvents) {
        self.link = link
        self.events = events
        cache = LookupCache(bytesMax: AgentLimits.cachedBytesMax, ageMaxMilliseconds: staleMilliseconds)
    }

    private var now: UInt64 { SystemClock.boottimeMilliseconds() }

    func answer(
        _ request: MemberRequest, key: [UInt8], wait: UInt64?, while isWanted: @escaping () -> Bool,
        then finish: @escaping Finish
    ) {
        let lookup = AgentLookup(request, key: key, wait: wait, now: now)
        proceed(lookup, after: nil, use: wait == nil ? .brief : .waiting, isWanted, finish)
    }

    private func proceed(
        _ lookup: AgentLookup, after result: AgentCall.Answer?, use: MemberWires.Use, _ isWanted: @escaping () -> Bool,
        _ finish: @escaping Finish
    ) {
        var lookup = lookup
        let step = lookup.next(after: result, link.roster, &cache, now: now)
        let resume = { [self, lookup] (result: AgentCall.Answer?) in
            proceed(lookup, after: result, use: use, isWanted, finish)
        }
        switch step {
        case .pause:
            guard isWanted() else { return finish(.failure(.abandoned)) }
            events.after(AgentLimits.pollMilliseconds) { resume(nil) }
        case .ask(let request, let terms): link.call(request, terms, use: use, while: isWanted, then: resume)
        case .end(let answer):
            if case .success((_, isStale: true)) = answer { staleCount += 1 }
            finish(answer)
        }
    }

    func step(of delivery: ReportDelivery, after result: AgentCall.Answer?, _ standing: AgentStanding)
        -> ReportDelivery.Step
    {
        delivery.next(after: result, link.roster, &cache, standing, now: now)
    }

    func forget() { cache.removeAll() }

    func last(for key: [UInt8]) -> AgentLookup.Answer? { cache.staleAnswer(for: key, now: now) }
}
