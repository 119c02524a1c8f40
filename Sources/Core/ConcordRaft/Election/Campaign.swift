/// The answers to a member's requests for votes.
struct Campaign: Sendable {
    /// The members that have granted the current pre-vote.
    var preVotes: [MemberID] = []
    /// The durable votes for this member in the current term; `nil` unless it is that term's candidate. They are still
    /// collected while it asks for pre-votes again, because they may just be late.
    var votes: [MemberID]?
    /// The members that were for this election, and have yet to answer the request for their vote.
    var awaited: [MemberID] = []
    /// The members that have answered that request, for or against.
    var answered: [MemberID] = []
}

/// The candidates of the latest term that a member has heard of, itself included.
///
/// On long links and slow disks, several members campaign before they hear of each other, and every split vote costs
/// four syncs. So after a contested election, only the best candidate tries again at the usual time.
struct ContestedElection: Sendable {
    private var term = Term.zero
    private var best: (last: LastEntry, id: MemberID)?
    /// When the latest rival appeared; `nil` while there is only one candidate.
    private var contestedAt: UInt64?
    /// How many pre-votes for the next term the best candidate has got from this member.
    private var grantsCount = 0

    /// Whether the best candidate may be storing its next vote. If it asks a second time, it has found no quorum.
    var isBestTryingAgain: Bool { grantsCount == 1 }

    mutating func add(_ candidate: MemberID, last: LastEntry, in term: Term, now: UInt64) {
        if term > self.term { self = ContestedElection(term: term) }
        if let best, best.id != candidate { contestedAt = now }
        if best.map({ (last, candidate) > $0 }) ?? true {
            best = (last, candidate)
            grantsCount = 0
        }
    }

    mutating func grantedPreVote(to member: MemberID, for term: Term) {
        if term > self.term, member == best?.id { grantsCount += 1 }
    }

    /// Since when this member has had to let a better candidate go first; `nil` if it need not.
    func deferringSince(_ member: MemberID, in term: Term) -> UInt64? {
        term == self.term && best?.id != member ? contestedAt : nil
    }

    /// A term that has had a leader is decided.
    mutating func end() { contestedAt = nil }
}

extension ContestedElection {
    fileprivate init(term: Term) {
        self.init()
        self.term = term
    }
}
