package import ConcordGateway

/// Decides how one lookup is answered: by the cluster, or while that is away by its last answer or by a surviving
/// member, whichever knows more. Its owner calls `next` until that ends it.
package struct AgentLookup: Sendable {
    package typealias Answer = (response: ServiceResponse, isStale: Bool)

    package enum Step: Sendable {
        /// Wait for `AgentLimits.pollMilliseconds`.
        case pause
        case ask(MemberRequest, OfferTerms)
        case end(Result<Answer, LinkFailure>)
    }

    private let request: MemberRequest
    private let key: [UInt8]
    private let wait: UInt64?
    private let began: UInt64
    private var hasAskedSurvivors = false
    private var isAskingCluster = false
    /// What the cluster has said instead of an answer.
    private var failure: AgentCall.Answer?

    /// - Parameter wait: for how many milliseconds the lookup waits for a change, if it does.
    package init(_ request: MemberRequest, key: [UInt8], wait: UInt64?, now: UInt64) {
        self.request = request
        self.key = key
        self.wait = wait
        began = now
    }

    /// - Parameter result: that of the previous step, if it was `ask`.
    package mutating func next(
        after result: AgentCall.Answer?, _ roster: MemberRoster<some Hashable & Sendable>, _ cache: inout LookupCache,
        now: UInt64
    ) -> Step {
        let awaySince = roster.awaySince
        if let result, isAskingCluster {
            isAskingCluster = false
            if case .success(let response) = result, !response.lacksLeader {
                cache.record(response, for: key, now: now)
                return .end(.success((response, false)))
            }
            failure = result
        } else if case .success(let response) = result,
            response.status == 200 || response.number(ofHeader: "X-Consul-Index") != nil
        {
            let age = max(now - min(now, awaySince ?? now), response.number(ofHeader: "X-Consul-Lastcontact") ?? 0)
            let known = cache.last(for: key, now: now)
            defer { cache.noteCompared(key, now: now) }
            if age < cache.ageMax, response.position >= known?.response.position ?? 0 {
                if age < known?.ageMilliseconds ?? 0 { cache.record(response, for: key, now: now - min(now, age)) }
                return .end(.success((response.stale(ageMilliseconds: age), true)))
            }
        }
        if cache.ageMax > 0, awaySince != nil || failure != nil,
            let step = stepInOutage(roster, cache, now: now)
        {
            return step
        }
        if let failure { return .end(failure.map { ($0, false) }) }
        let isKnown = cache.last(for: key, now: now) != nil
        var terms = OfferTerms(isRepeatable: true)
        if isKnown, wait == nil { terms.deadline = began + AgentLimits.lookupMilliseconds }
        terms.endsWhenAway = isKnown || awaySince == nil
        isAskingCluster = true
        // An answer that only says "not modified" would leave nothing to repeat.
        return .ask(isKnown || wait != nil || cache.ageMax == 0 ? request : request.unconditional, terms)
    }

    private mutating func stepInOutage(
        _ roster: MemberRoster<some Hashable & Sendable>, _ cache: LookupCache, now: UInt64
    ) -> Step? {
        if let wait, failure == nil, now < began + min(wait, AgentLimits.heldLookupMilliseconds) { return .pause }
        let stale = cache.staleAnswer(for: key, now: now)
        let mayImprove = roster.survivor != nil && cache.isOutdated(key, outageBegan: roster.awaySince ?? now)
        if let stale, hasAskedSurvivors || !mayImprove { return .end(.success(stale)) }
        guard !hasAskedSurvivors else { return nil }
        hasAskedSurvivors = true
        var terms = OfferTerms.ofSurvivors
        if stale != nil { terms.deadline = now + AgentLimits.survivorMilliseconds }
        return .ask(request.allowingStale.unconditional, terms)
    }
}

extension LookupCache {
    package func staleAnswer(for key: [UInt8], now: UInt64) -> AgentLookup.Answer? {
        last(for: key, now: now).map { ($0.stale(ageMilliseconds: $1), true) }
    }
}
