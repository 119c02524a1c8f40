import ConcordGateway

/// How a request may be offered to the members.
package struct OfferTerms: Sendable {
    /// Whether it may go to another member after one has received it.
    package let isRepeatable: Bool
    /// How long each member gets. Without a limit, that is for as long as other requests find it well.
    let patience: UInt64
    /// When to give up without blaming the member.
    var deadline = UInt64.max
    /// Whether to give up when another request finds the cluster away.
    var endsWhenAway = false
    /// Whether an answer shows that the cluster is back.
    var needsLeader = true

    package init(isRepeatable: Bool, patience: UInt64 = .max) {
        self.isRepeatable = isRepeatable
        self.patience = patience
    }

    /// For a request that a member answers from its own state.
    package static var ofSurvivors: OfferTerms {
        var terms = OfferTerms(isRepeatable: true, patience: AgentLimits.connectMilliseconds)
        terms.needsLeader = false
        return terms
    }
}

/// Offers one request to one member after the other, until one serves it. Its owner calls `next`, asks that member, and
/// reports with `note`, unless `isWorthWaiting` turns false first, which it reports as the failure `abandoned`.
package struct MemberOffer<Member: Hashable & Sendable>: Sendable {
    package enum Step: Sendable {
        case ask(Member, connectMilliseconds: UInt64)
        case end(AgentCall.Answer)
    }

    private let terms: OfferTerms
    private var untried: ArraySlice<Member>
    private var asked: (member: Member, at: UInt64)?
    /// What the request gets if no further member serves it. A member's word is worth more than another's silence.
    private var answer = AgentCall.Answer.failure(.abandoned)
    private var isOver = false

    package init(_ terms: OfferTerms, to roster: MemberRoster<Member>) {
        self.terms = terms
        untried = terms.needsLeader ? roster.membersInTurn : roster.survivorFirst
    }

    package mutating func next(in roster: inout MemberRoster<Member>, now: UInt64) -> Step {
        guard !isOver else { return .end(answer) }
        guard let member = untried.popFirst() else {
            roster.noteAway(now: now)
            return .end(answer)
        }
        guard isWanted(roster, now: now) else { return .end(.failure(.abandoned)) }
        asked = (member, now)
        return .ask(
            member, connectMilliseconds: min(terms.patience, terms.deadline - now, AgentLimits.connectMilliseconds))
    }

    package func isWorthWaiting(_ roster: MemberRoster<Member>, now: UInt64) -> Bool {
        guard let asked else { return false }
        // A survivor is silent to the requests that need a leader, and may still be about to answer this one.
        let isDue = terms.needsLeader || now - asked.at >= AgentLimits.survivorMilliseconds
        return now - asked.at < terms.patience && !(isDue && roster.wasSilent(asked.member, after: asked.at))
            && isWanted(roster, now: now)
    }

    private func isWanted(_ roster: MemberRoster<Member>, now: UInt64) -> Bool {
        now < terms.deadline && !(terms.endsWhenAway && roster.awaySince != nil)
    }

    /// - Parameter result: below the status 500, a response may lack its body.
    /// - Returns: whether this has shown the member to be silent, so that its connections are of no use.
    @discardableResult
    package mutating func note(_ result: AgentCall.Answer, in roster: inout MemberRoster<Member>, now: UInt64) -> Bool {
        guard let (member, askedAt) = asked else { preconditionFailure("no member has been asked") }
        if case .failure = result, !terms.needsLeader { roster.forgetSurvivor(member) }
        switch result {
        case .success(let response):
            answer = result
            isOver = !response.lacksLeader || !terms.isRepeatable
            if response.lacksLeader { roster.pass(over: member, silence: nil) }
            if response.status < 500 { roster.noteAnswer(of: member, askedAt: askedAt, showsLeader: terms.needsLeader) }
            return false
        case .failure where !isWanted(roster, now: now):
            answer = .failure(.abandoned)
            isOver = true
            return false
        case .failure(var failure):
            if case .abandoned = failure { failure = .unanswered("\(member) did not answer in time") }
            if case .unanswered = failure, !terms.isRepeatable { isOver = true }
            if case .failure = answer { answer = .failure(failure) }
            // A request that only follows another's finding must not renew it, or the reads would never settle.
            guard !roster.wasSilent(member, after: askedAt) else { return false }
            roster.pass(over: member, silence: now)
            return true
        }
    }
}

extension AgentCall {
    package var terms: OfferTerms { OfferTerms(isRepeatable: true, patience: patienceMilliseconds) }
}
