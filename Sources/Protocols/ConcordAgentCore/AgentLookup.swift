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
    private let waitsForChange: Bool
    private let began: UInt64
    private var hasAskedSurvivors = false
    private var isAskingCluster = false
    /// What the cluster has said instead of an answer.
    private var failure: AgentCall.Answer?

    /// - Parameter waitsForChange: whether the member may rightly take long.
    package init(_ request: MemberRequest, key: [UInt8], waitsForChange: Bool, now: UInt64) {
        self.request = request
        self.key = key
        self.waitsForChange = waitsForChange
        began = now
    }

    /// - Parameter result: that of the previous step, if it was `ask`.
    package mutating func next(
        after result: AgentCall.Answer?, awaySince: UInt64?, _ cache: inout LookupCache, now: UInt64
    ) -> Step {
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
            if age < cache.ageMax, response.position >= known?.response.position ?? 0 {
                if age < known?.ageMilliseconds ?? 0 { cache.record(response, for: key, now: now - min(now, age)) }
                return .end(.success((response.stale(ageMilliseconds: age), true)))
            }
        }
        if cache.ageMax > 0, awaySince != nil || failure != nil,
            let step = stepInOutage(since: awaySince ?? now, &cache, now: now)
        {
            return step
        }
        if let failure { return .end(failure.map { ($0, false) }) }
        let isKnown = cache.last(for: key, now: now) != nil
        var terms = OfferTerms(isRepeatable: true)
        if isKnown, !waitsForChange { terms.deadline = began + AgentLimits.lookupMilliseconds }
        terms.endsWhenAway = isKnown || awaySince == nil
        isAskingCluster = true
        return .ask(request, terms)
    }

    private mutating func stepInOutage(since start: UInt64, _ cache: inout LookupCache, now: UInt64) -> Step? {
        if waitsForChange, failure == nil, now < began + AgentLimits.heldLookupMilliseconds { return .pause }
        let stale = cache.staleAnswer(for: key, now: now)
        if let stale, hasAskedSurvivors || !cache.takeOutdated(key, outageBegan: start, now: now) {
            return .end(.success(stale))
        }
        guard !hasAskedSurvivors else { return nil }
        hasAskedSurvivors = true
        var terms = OfferTerms(isRepeatable: true)
        terms.needsLeader = false
        if stale != nil { terms.deadline = now + AgentLimits.survivorMilliseconds }
        return .ask(request.allowingStale, terms)
    }
}

extension LookupCache {
    package func staleAnswer(for key: [UInt8], now: UInt64) -> AgentLookup.Answer? {
        last(for: key, now: now).map { ($0.stale(ageMilliseconds: $1), true) }
    }
}
