import ConcordAgentCore
import ConcordGateway
import ConcordHTTP
import Testing

/// How an agent chooses among the members, and what it answers without them.
@Suite struct MemberOfferTests {
    private var roster = MemberRoster(["a", "b", "c"], random: 1)
    private static let served = AgentCall.Answer.success(ServiceResponse(status: 200, headers: [], body: [1]))
    private static let leaderless = AgentCall.Answer.success(
        ServiceResponse(status: 500, headers: [], body: Array("No cluster leader".utf8)))

    /// Returns the members that were asked, followed by the status or the failure.
    @discardableResult
    private mutating func offer(isRepeatable: Bool, at now: UInt64 = 10, _ results: AgentCall.Answer...) -> [String] {
        var (offer, rest, seen) = (
            MemberOffer(OfferTerms(isRepeatable: isRepeatable), to: roster), results[...], [String]()
        )
        while true {
            switch offer.next(in: &roster, now: now) {
            case .ask(let member, _):
                seen.append(member)
                offer.note(rest.popFirst() ?? .failure(.unsent("down")), in: &roster, now: now + 1)
            case .end(.success(let response)): return seen + ["\(response.status)"]
            case .end(.failure(let failure)): return seen + [failure.reason]
            }
        }
    }

    @Test mutating func `a write goes to another member only if the first has not received it`() {
        #expect(offer(isRepeatable: false, .failure(.unsent("refused")), Self.served) == ["b", "c", "200"])
        #expect(offer(isRepeatable: false, at: 20, .failure(.abandoned)) == ["c", "c did not answer in time"])
        #expect(offer(isRepeatable: false, at: 30, Self.leaderless) == ["a", "500"])
        #expect(roster.current == "b" && roster.awaySince == nil)
    }

    @Test mutating func `the cluster is away when no member serves, and a member's word is passed on`() {
        #expect(offer(isRepeatable: true, Self.leaderless) == ["b", "c", "a", "500"])
        #expect(roster.awaySince == 10)
        offer(isRepeatable: true, at: 20, Self.served)
        #expect(roster.awaySince == nil)
    }

    @Test mutating func `a request stops waiting for a member that another one has found silent`() {
        var waiting = MemberOffer(OfferTerms(isRepeatable: true), to: roster)
        _ = waiting.next(in: &roster, now: 5)
        #expect(waiting.isWorthWaiting(roster, now: 1_000_000))
        offer(isRepeatable: true, .failure(.abandoned), Self.served)
        #expect(!waiting.isWorthWaiting(roster, now: 12))
        let isNews = waiting.note(.failure(.abandoned), in: &roster, now: 12)
        #expect(!isNews && roster.current == "c")
    }

    @Test mutating func `an agent goes home when that member is ready, and asks it less and less often`() {
        offer(isRepeatable: true, .failure(.abandoned), Self.served)
        roster.noteHome(isReady: false, now: 0)
        roster.noteHome(isReady: false, now: 10_000)
        #expect([29_999, 30_000].map { roster.homeToTry(now: $0) } == [nil, "b"])
        roster.noteHome(isReady: true, now: 30_000)
        #expect(roster.current == "b" && roster.homeToTry(now: .max) == nil)
    }

    // MARK: Lookups

    private var cache = LookupCache(bytesMax: 10_000, ageMaxMilliseconds: 60_000)

    /// - Parameter survivor: the member that answers the search for one.
    private func members(awaySince: UInt64?, survivor: String? = nil) -> MemberRoster<String> {
        var roster = MemberRoster(["a", "b", "c"], random: 1)
        guard let now = awaySince else { return roster }
        for (terms, alive) in [(OfferTerms(isRepeatable: true), nil), (.ofSurvivors, survivor)] {
            var offer = MemberOffer(terms, to: roster)
            while case .ask(let member, _) = offer.next(in: &roster, now: now) {
                offer.note(member == alive ? Self.served : .failure(.unsent("down")), in: &roster, now: now)
            }
        }
        return roster
    }

    /// Returns the steps of a lookup that begins at the time 0. Each takes 3 s.
    private mutating func lookUp(awaySince: UInt64?, wait: UInt64? = nil, _ results: AgentCall.Answer...)
        -> [String]
    {
        let request = MemberRequest(method: .get, target: Array("/v1/services".utf8))
        var lookup = AgentLookup(request, key: [1], wait: wait, now: 0)
        let roster = members(awaySince: awaySince)
        var (rest, seen, result) = (results[...], [String](), AgentCall.Answer?.none)
        while seen.count < 9 {
            switch lookup.next(after: result.take(), roster, &cache, now: 3000 * UInt64(seen.count)) {
            case .pause: seen.append("pause")
            case .ask(let asked, _):
                seen.append(asked.target == request.target ? "cluster" : "survivor")
                result = rest.popFirst() ?? .failure(.unsent("down"))
            case .end(.success(let answer)): return seen + [answer.isStale ? "stale" : "\(answer.response.status)"]
            case .end(.failure(let failure)): return seen + [failure.reason]
            }
        }
        return seen
    }

    @Test mutating func `a new lookup goes to a survivor when the cluster fails, and fails without one`() {
        #expect(lookUp(awaySince: nil, Self.leaderless, Self.served) == ["cluster", "survivor", "stale"])
        #expect(lookUp(awaySince: 0, Self.served) == ["survivor", "stale"])
        #expect(lookUp(awaySince: 0) == ["survivor", "cluster", "down"])
    }

    @Test mutating func `a survivor gets the time for a stale answer although a renewal has given up on it`() throws {
        let request = MemberRequest(method: .get, target: Array("/v1/services".utf8))
        var lookup = AgentLookup(request, key: [1], wait: nil, now: 0)
        var terms: OfferTerms?
        if case .ask(_, let asked) = lookup.next(after: nil, members(awaySince: 0), &cache, now: 5) { terms = asked }
        var waiting = MemberOffer(try #require(terms), to: roster)
        _ = waiting.next(in: &roster, now: 5)
        offer(isRepeatable: true, .failure(.abandoned))
        #expect([1100, 2000].map { waiting.isWorthWaiting(roster, now: $0) } == [true, false])
    }

    @Test mutating func `a known lookup gets its last answer, after a while if it waits for a change`() {
        #expect(lookUp(awaySince: nil, Self.served) == ["cluster", "200"])
        #expect(lookUp(awaySince: nil, .failure(.abandoned)) == ["cluster", "stale"])
        #expect(lookUp(awaySince: 0) == ["stale"])
        #expect(lookUp(awaySince: 0, wait: .max) == ["pause", "pause", "stale"])
        #expect(lookUp(awaySince: 0, wait: 1000) == ["pause", "stale"])
    }

    @Test(arguments: [(9, 9), (6, 7), (nil, 7)] as [(UInt8?, UInt8)])
    mutating func `an answer from long before an outage gives way to a survivor that knows more`(
        survivor: UInt8?, served: UInt8
    ) {
        func answer(_ revision: UInt8) -> ServiceResponse {
            ServiceResponse(status: 200, headers: Array("Concord-Revision: \(revision)\r\n".utf8), body: [revision])
        }
        cache.record(answer(7), for: [1], now: 0)
        var asksCount = 0
        let roster = members(awaySince: 30_000, survivor: survivor == nil ? nil : "a")
        for now: UInt64 in [31_000, 45_000] {
            let request = MemberRequest(method: .get, target: Array("/v1/services".utf8))
            var lookup = AgentLookup(request, key: [1], wait: nil, now: now)
            var step = lookup.next(after: nil, roster, &cache, now: now)
            if case .ask(_, let terms) = step, let survivor {
                var (offer, members) = (MemberOffer(terms, to: roster), roster)
                guard case .ask("a", _) = offer.next(in: &members, now: now) else { break }
                asksCount += 1
                step = lookup.next(after: .success(answer(survivor)), roster, &cache, now: now)
            }
            let body: [UInt8]? = if case .end(.success(let end)) = step { end.response.body } else { nil }
            #expect(body == [served])
        }
        #expect(asksCount == (survivor == nil ? 0 : 1))
    }

    @Test mutating func `without stale answers, only the cluster is asked`() {
        cache = LookupCache(bytesMax: 10_000, ageMaxMilliseconds: 0)
        #expect(lookUp(awaySince: nil, Self.served) == ["cluster", "200"])
        #expect(lookUp(awaySince: 0, wait: .max, Self.leaderless) == ["cluster", "500"])
    }
}
