package import ConcordRaft

/// One transition of the three-member cluster: an action, and whether the member's disk is slow during it.
package struct ExplorerStep: Equatable, Sendable {
    package var action: ExplorerAction
    /// Whether the member's writes stay in flight after this step instead of becoming durable immediately.
    package var isSlow: Bool

    package init(_ action: ExplorerAction, isSlow: Bool) {
        self.action = action
        self.isSlow = isSlow
    }
}

/// Members are numbered from 0.
package enum ExplorerAction: Equatable, Sendable {
    /// The member's election timer fires and `granter` grants its pre-vote, all in one step.
    case campaign(Int, granter: Int)
    /// The member's election timer fires.
    case timeout(Int)
    /// The minimum election timeout elapses since the last leader contact, but the election timer does not fire yet.
    case minimumTimeout(Int)
    case deliver(Message)
    /// A message is delivered and also stays in flight.
    case deliverCopy(Message)
    /// A message overtakes those that its sender sent before.
    case deliverOutOfOrder(Message)
    /// The oldest write in flight becomes durable.
    case finishWrite(Int)
    /// The member loses power and restarts. The first `writes` writes in flight survive. If `entries` is set, that many
    /// entries of the next write also survive.
    case crash(Int, writes: Int, entries: Int?)
    case heartbeat(Int)
    /// The leader steps down within its term, as it does when no quorum answers it.
    case resign(Int)
    /// The leader is asked to transfer leadership.
    case transfer(Int, to: Int)
    case propose(Int)
    case readBarrier(Int)
}

extension ExplorerStep: CustomStringConvertible {
    package var description: String { action.description + (isSlow ? "; its disk is slow" : "") }
}

extension ExplorerAction: CustomStringConvertible {
    package var description: String {
        switch self {
        case .campaign(let member, let granter): "member \(member + 1) campaigns with the pre-vote of \(granter + 1)"
        case .timeout(let member): "member \(member + 1): the election timer runs out"
        case .minimumTimeout(let member): "member \(member + 1): no leader for T"
        case .deliver(let message): "deliver \(message.summary)"
        case .deliverCopy(let message): "deliver a copy of \(message.summary)"
        case .deliverOutOfOrder(let message): "deliver, before what was sent earlier, \(message.summary)"
        case .finishWrite(let member): "member \(member + 1): a write is durable"
        case .crash(let member, let writes, nil): "member \(member + 1) crashes; \(writes) writes survive"
        case .crash(let member, let writes, let entries?):
            "member \(member + 1) crashes; \(writes) writes and \(entries) entries of the next survive"
        case .heartbeat(let member): "member \(member + 1): a heartbeat is due"
        case .resign(let member): "member \(member + 1) resigns"
        case .transfer(let member, let target): "member \(member + 1) is to hand over to \(target + 1)"
        case .propose(let member): "member \(member + 1): a proposal"
        case .readBarrier(let member): "member \(member + 1): a read barrier"
        }
    }
}

/// A step in 32 bits: the kind, the member, whether its disk is slow, and a number that depends on the kind.
struct StepCode: Equatable {
    enum Kind: UInt32 {
        case campaign
        case timeout
        case minimumTimeout
        case deliver
        case deliverCopy
        case deliverOutOfOrder
        case finishWrite
        case crash
        case heartbeat
        case resign
        case propose
        case readBarrier
        case transfer

        var isDelivery: Bool {
            switch self {
            case .deliver, .deliverCopy, .deliverOutOfOrder: true
            case .campaign, .timeout, .minimumTimeout, .finishWrite, .crash, .heartbeat, .resign, .propose,
                .readBarrier,
                .transfer:
                false
            }
        }
    }

    private static let detailBits: UInt32 = 25
    static let detailsMax = 1 << Int(detailBits)

    let kind: Kind
    let member: Int
    let detail: UInt32
    var isSlow = false

    init(_ kind: Kind, _ member: Int, _ detail: UInt32 = 0) {
        precondition(detail < StepCode.detailsMax && member < 4, "a step does not fit its code")
        self.kind = kind
        self.member = member
        self.detail = detail
    }

    init(rawValue: UInt32) {
        guard let kind = Kind(rawValue: rawValue >> 28) else {
            preconditionFailure("a stored step has an unknown kind")
        }
        self.kind = kind
        member = Int(rawValue >> 26 & 3)
        isSlow = rawValue >> 25 & 1 == 1
        detail = rawValue & (1 << StepCode.detailBits - 1)
    }

    var rawValue: UInt32 {
        kind.rawValue << 28 | UInt32(member) << 26 | (isSlow ? 1 << 25 : 0) | detail
    }

    /// The writes that survive a crash, encoded in the step's `detail`.
    struct Survivors {
        var writes: Int
        var entries: Int?

        var detail: UInt32 { UInt32(writes) << 8 | UInt32((entries ?? -1) + 1) }

        init(writes: Int, entries: Int?) {
            self.writes = writes
            self.entries = entries
        }

        init(detail: UInt32) {
            writes = Int(detail >> 8)
            entries = detail & 0xFF == 0 ? nil : Int(detail & 0xFF) - 1
        }
    }
}

extension Message {
    fileprivate var summary: String {
        "\(from.rawValue)→\(to.rawValue) term \(term.rawValue) \(body.summary)"
    }
}

extension Message.Body {
    fileprivate var summary: String {
        switch self {
        case .preVoteRequest(let request): "pre-vote request\(request.summary)"
        case .preVoteResponse(let response): "pre-vote \(response.granted ? "granted" : "refused")"
        case .voteRequest(let request): "vote request\(request.summary)"
        case .voteResponse(let response): "vote \(response.granted ? "granted" : "refused")"
        case .append(let request):
            "append after (\(request.previousIndex.rawValue), term \(request.previousTerm.rawValue)) of terms "
                + "\(request.entries.map(\.term.rawValue)), commit \(request.commit.rawValue), round \(request.round)"
        case .appendResponse(let response):
            switch response.result {
            case .matched(let index): "matched \(index.rawValue), round \(response.round)"
            case .conflict(let previous, let hint, let hintTerm):
                "conflict at \(previous.rawValue), hint (\(hint.rawValue), term \(hintTerm.rawValue))"
            }
        case .heartbeat(let heartbeat): "heartbeat, round \(heartbeat.round)"
        case .heartbeatResponse(let response): "heartbeat answered, round \(response.round)"
        case .barrierRequest(let request): "barrier request \(request.id)"
        case .barrierResponse(let response):
            "barrier \(response.id): \(response.index.map { "index \($0.rawValue)" } ?? "lost")"
        case .leaderResigned: "leader resigned"
        case .lastEntryRequest: "last-entry request"
        case .lastEntryResponse(let answer):
            "log ends with (\(answer.last.index.rawValue), term \(answer.last.term.rawValue))"
                + (answer.hasPossibleLogLoss ? ", possible log loss" : "")
        case .newerTerm: "newer term"
        case .timeoutNow(let order): "timeout now, log ends with \(order.lastIndex.rawValue)"
        }
    }
}

extension Message.VoteRequest {
    fileprivate var summary: String {
        ", log ends with (\(lastIndex.rawValue), term \(lastTerm.rawValue))" + (isByTransfer ? ", by transfer" : "")
    }
}
