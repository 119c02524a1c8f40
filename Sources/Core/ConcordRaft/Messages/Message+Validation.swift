// The invariants of every message. The handshake establishes a peer's identity, but the peer may still have bugs, so a
// message that violates an invariant is rejected entirely.

extension Message {
    /// Terms, indices, clocks and rounds stay below this, so that no sum of two of them overflows.
    static let numberBound: UInt64 = 1 << 62

    var isWellFormed: Bool {
        guard term.isInBounds else { return false }
        switch body {
        case .preVoteRequest(let request):
            return !request.isByTransfer && request.isWellFormed(term: term)
        case .voteRequest(let request):
            return request.isWellFormed(term: term)
        case .preVoteResponse(let response), .voteResponse(let response):
            return response.requestedTerm.isInBounds && response.requestedTerm > .zero
        case .append(let request):
            return term > .zero && request.isWellFormed(term: term)
        case .appendResponse(let response):
            return term > .zero && response.isWellFormed(term: term)
        case .heartbeat(let heartbeat):
            return term > .zero && heartbeat.round < Message.numberBound
                && heartbeat.clusterClock < Message.numberBound
        case .heartbeatResponse(let response):
            return term > .zero && response.round < Message.numberBound
        case .barrierResponse(let response):
            return response.index?.isInBounds ?? true
        case .lastEntryResponse(let answer):
            let (index, last) = (answer.last.index, answer.last.term)
            return index.isInBounds && last <= term && (index == .zero) == (last == .zero)
        case .timeoutNow(let order):
            // A leader's log is never empty: it contains at least the no-op of its term.
            return term > .zero && order.lastIndex.isInBounds && order.lastIndex > .zero
        case .barrierRequest, .leaderResigned, .lastEntryRequest, .newerTerm:
            return true
        }
    }
}

extension Message.VoteRequest {
    /// A candidate cannot yet have an entry from the term it is campaigning for.
    fileprivate func isWellFormed(term: Term) -> Bool {
        lastIndex.isInBounds && lastTerm < term && (lastIndex == .zero) == (lastTerm == .zero)
    }
}

extension Message.AppendRequest {
    /// Checks that the entries follow `previousIndex` without gaps, that terms and clocks never decrease, and that no
    /// entry has a higher term than the sender.
    fileprivate func isWellFormed(term: Term) -> Bool {
        guard previousIndex.isInBounds, commit.isInBounds, previousTerm <= term else { return false }
        guard round < Message.numberBound, clusterClock < Message.numberBound else { return false }
        guard (previousIndex == .zero) == (previousTerm == .zero) else { return false }
        guard entries.count <= RaftLimits.appendEntriesMax else { return false }
        var (lastIndex, lastTerm, lastClock) = (previousIndex, max(previousTerm, Term(1)), UInt64(0))
        for at in entries.indices {
            let (index, entryTerm, clock) = (entries[at].index, entries[at].term, entries[at].clock)
            guard index == lastIndex.next, entryTerm >= lastTerm, clock >= lastClock else { return false }
            if entries[at].kind == .configuration, Configuration(payload: entries[at].payload) == nil { return false }
            (lastIndex, lastTerm, lastClock) = (index, entryTerm, clock)
        }
        return lastIndex.isInBounds && lastTerm <= term && lastClock < Message.numberBound
    }
}

extension Message.AppendResponse {
    fileprivate func isWellFormed(term: Term) -> Bool {
        guard round < Message.numberBound else { return false }
        switch result {
        case .matched(let index):
            return index.isInBounds
        case .conflict(let previousIndex, let hintIndex, let hintTerm):
            return previousIndex.isInBounds && previousIndex > .zero && hintIndex <= previousIndex && hintTerm <= term
        }
    }
}

extension Term {
    fileprivate var isInBounds: Bool { rawValue < Message.numberBound }
}

extension LogIndex {
    fileprivate var isInBounds: Bool { rawValue < Message.numberBound }
}
