/// A Raft message. `term` is the sender's current term, except in a pre-vote request, where it is the term that the
/// sender would campaign for.
package struct Message: Equatable, Sendable {
    package var from: MemberID
    package var to: MemberID
    package var term: Term
    package var body: Body

    package init(from: MemberID, to: MemberID, term: Term, body: Body) {
        self.from = from
        self.to = to
        self.term = term
        self.body = body
    }

    package enum Body: Equatable, Sendable {
        case preVoteRequest(VoteRequest)
        case preVoteResponse(VoteResponse)
        case voteRequest(VoteRequest)
        case voteResponse(VoteResponse)
        case append(AppendRequest)
        case appendResponse(AppendResponse)
        case heartbeat(Heartbeat)
        case heartbeatResponse(HeartbeatResponse)
        case barrierRequest(BarrierRequest)
        case barrierResponse(BarrierResponse)
        /// The leader of `term` has stepped down, so an election can start immediately.
        case leaderResigned
        /// Asks for the receiver's last log entry, because the sender may have lost entries.
        case lastEntryRequest
        case lastEntryResponse(LastEntryResponse)
        /// Reports the current term in reply to a lower-term message that has no suitable response type.
        case newerTerm
        /// The leader of `term` asks the receiver to campaign immediately (dissertation §3.10).
        case timeoutNow(TimeoutNow)
    }

    package struct VoteRequest: Equatable, Sendable {
        package var lastIndex: LogIndex
        package var lastTerm: Term
        /// Whether a leadership transfer caused this election, so voters ignore stickiness. Never set in a pre-vote.
        package var isByTransfer: Bool

        package init(lastIndex: LogIndex, lastTerm: Term, isByTransfer: Bool = false) {
            self.lastIndex = lastIndex
            self.lastTerm = lastTerm
            self.isByTransfer = isByTransfer
        }
    }

    package struct VoteResponse: Equatable, Sendable {
        /// The term of the request. The response counts only in the election for that term.
        package var requestedTerm: Term
        package var granted: Bool

        package init(requestedTerm: Term, granted: Bool) {
            self.requestedTerm = requestedTerm
            self.granted = granted
        }
    }

    package struct AppendRequest: Equatable, Sendable {
        package var previousIndex: LogIndex
        package var previousTerm: Term
        /// The leader's commit index. The follower caps it at the last index that this message covers.
        package var commit: LogIndex
        /// The leader's heartbeat round, echoed in the response.
        package var round: UInt64
        package var clusterClock: UInt64
        package var entries: [Entry]

        package init(
            previousIndex: LogIndex, previousTerm: Term, commit: LogIndex, round: UInt64, clusterClock: UInt64,
            entries: [Entry]
        ) {
            self.previousIndex = previousIndex
            self.previousTerm = previousTerm
            self.commit = commit
            self.round = round
            self.clusterClock = clusterClock
            self.entries = entries
        }

        /// Whether this only commits entries that the follower has acknowledged, so that it may overtake other appends.
        /// No round has the number 0.
        package var isCommitNotice: Bool { round == 0 && entries.isEmpty }
    }

    package struct AppendResponse: Equatable, Sendable {
        package enum Result: Equatable, Sendable {
            /// The follower's log is durable and matches the leader's up to this index.
            case matched(LogIndex)
            /// The follower's entry at `previousIndex` is missing or has a different term. The leader can retry at or
            /// below `hintIndex`, the follower's last index with a term of at most `hintTerm`.
            case conflict(previousIndex: LogIndex, hintIndex: LogIndex, hintTerm: Term)
        }

        package var result: Result
        package var round: UInt64

        package init(result: Result, round: UInt64) {
            self.result = result
            self.round = round
        }
    }

    package struct Heartbeat: Equatable, Sendable {
        package var round: UInt64
        package var clusterClock: UInt64

        package init(round: UInt64, clusterClock: UInt64) {
            self.round = round
            self.clusterClock = clusterClock
        }
    }

    package struct HeartbeatResponse: Equatable, Sendable {
        package var round: UInt64

        package init(round: UInt64) {
            self.round = round
        }

        /// Sent unasked while a large message arrives. No round has this number, so it confirms none.
        package static var dataIsArriving: HeartbeatResponse { HeartbeatResponse(round: 0) }
    }

    package struct LastEntryResponse: Equatable, Sendable {
        /// The responder's last entry, which is durable by the time the response is sent.
        package var last: LastEntry
        /// Whether the responder may have lost entries too, in which case its log may once have been longer.
        package var hasPossibleLogLoss: Bool
        /// A hash of the latest configuration in the responder's log.
        package var configuration: UInt128

        package init(last: LastEntry, hasPossibleLogLoss: Bool, configuration: UInt128) {
            self.last = last
            self.hasPossibleLogLoss = hasPossibleLogLoss
            self.configuration = configuration
        }
    }

    package struct TimeoutNow: Equatable, Sendable {
        /// The leader's last index, which must equal the receiver's.
        package var lastIndex: LogIndex

        package init(lastIndex: LogIndex) {
            self.lastIndex = lastIndex
        }
    }

    package struct BarrierRequest: Equatable, Sendable {
        package var id: UInt64

        package init(id: UInt64) {
            self.id = id
        }
    }

    package struct BarrierResponse: Equatable, Sendable {
        package var id: UInt64
        /// The read index, or `nil` if the responder is not the leader or cannot serve the request. Retry on `nil`.
        package var index: LogIndex?

        package init(id: UInt64, index: LogIndex?) {
            self.id = id
            self.index = index
        }
    }
}
