import ConcordBytes
import ConcordRaft

/// Interns member states, messages and logs, and memoizes each member state's response to each input.
///
/// A response depends only on the member and the input, so it is computed once for all cluster states that contain the
/// member. This is what makes the exploration fast.
struct ExplorerInterner {
    /// The properties of a member that invariants and steps need, stored separately because the member is large.
    struct Facts {
        var digest: UInt128
        /// The interned IDs of the in-memory log and the durable log.
        var log: UInt32
        var durableLog: UInt32
        var role: Role
        var term: UInt64
        var durableTerm: UInt64
        var hasLeader: Bool
        var hasWrites: Bool
        /// Whether the member is a follower that refuses votes because its leader may be alive.
        var protectsLeader: Bool
        /// Whether the member is a leader that refuses proposals during a leadership transfer.
        var handsOver: Bool
    }

    /// The effect of an input on a member. Members and messages are given as interned IDs.
    struct Result {
        var member: UInt32
        var sent: [UInt32] = []
        var committed: [Entry] = []
        var ready: [ReadyBarrier] = []
        var lost: [UInt64] = []
        var wonTerm: UInt64?
        /// Whether entries that conflict with the leader's log were removed.
        var truncated = false
        /// Whether the input had no effect.
        var isIdle = false
        /// Whether the input is a message that can never have an effect.
        var isObsolete = false
        var problem: String?
    }

    private(set) var members: [Facts] = []
    private(set) var values: [ExplorerMember] = []
    private(set) var messages: [Message] = []
    private(set) var messageDigests: [UInt128] = []
    private var links: [UInt32] = []
    private(set) var logs: [[Entry]] = []
    private var results: [Result] = []
    private var memberNumbers: [UInt128: UInt32] = [:]
    private var messageNumbers: [UInt128: UInt32] = [:]
    private var logNumbers: [UInt128: UInt32] = [:]
    private var resultNumbers: [UInt64: UInt32] = [:]
    private var matches: [UInt64: Bool] = [:]

    mutating func add(_ value: ExplorerMember) -> UInt32 {
        var hash = SipHashStream()
        value.digest(into: &hash)
        let digest = hash.finish()
        if let known = memberNumbers[digest] { return known }
        let number = UInt32(members.count)
        memberNumbers[digest] = number
        values.append(value)
        members.append(
            Facts(
                digest: digest, log: add(log: value.raft.wholeLog), durableLog: add(log: value.disk.entries),
                role: value.raft.raftStatus.role, term: value.raft.raftStatus.term.rawValue,
                durableTerm: value.disk.hardState.term.rawValue,
                hasLeader: value.raft.raftStatus.leader != nil, hasWrites: !value.writes.isEmpty,
                protectsLeader: value.raft.raftStatus.role == .follower && value.raft.hasActiveLeader,
                handsOver: value.raft.transferTarget != nil))
        return number
    }

    mutating func add(_ message: Message) -> UInt32 {
        let digest = message.fingerprint
        if let known = messageNumbers[digest] { return known }
        let number = UInt32(messages.count)
        precondition(number < StepCode.detailsMax, "too many distinct messages for a step code")
        messageNumbers[digest] = number
        messages.append(message)
        messageDigests.append(digest)
        links.append(UInt32(message.from.rawValue * 4 + message.to.rawValue))
        return number
    }

    /// Returns an ID for the message's pair of sender and receiver.
    func link(of message: UInt32) -> UInt32 { links[Int(message)] }

    func number(of message: Message) -> UInt32? { messageNumbers[message.fingerprint] }

    mutating func add(log: [Entry]) -> UInt32 {
        var hash = SipHashStream()
        log.digest(into: &hash)
        let digest = hash.finish()
        if let known = logNumbers[digest] { return known }
        let number = UInt32(logs.count)
        logNumbers[digest] = number
        logs.append(log)
        return number
    }

    /// Returns the memoized result of one step by `member`.
    mutating func result(of member: UInt32, _ kind: StepCode.Kind, _ detail: UInt32 = 0) -> Result {
        results[resultNumber(of: member, kind, detail)]
    }

    /// Whether the message can never have an effect on `member`.
    mutating func isObsolete(_ message: UInt32, at member: UInt32) -> Bool {
        results[resultNumber(of: member, .deliver, message)].isObsolete
    }

    private mutating func resultNumber(of member: UInt32, _ kind: StepCode.Kind, _ detail: UInt32) -> Int {
        let input = StepCode(kind.isDelivery ? .deliver : kind, 0, detail)
        let key = UInt64(member) << 32 | UInt64(input.rawValue)
        if let known = resultNumbers[key] { return Int(known) }
        var value = values[Int(member)]
        let outcome = ExplorerInterner.run(&value, input, messages)
        let next = add(value)
        var result = Result(member: next)
        result.sent = outcome.sent.map { add($0) }
        result.committed = outcome.committed
        result.ready = outcome.ready
        result.lost = outcome.lost
        result.wonTerm = outcome.wonTerm?.rawValue
        result.problem = outcome.problem
        result.isIdle =
            next == member && result.sent.isEmpty && result.ready.isEmpty && result.lost.isEmpty
            && result.problem == nil
        let (before, after) = (members[Int(member)], members[Int(next)])
        result.truncated = kind != .crash && !logs[Int(after.log)].starts(with: logs[Int(before.log)])
        if input.kind == .deliver, result.isIdle {
            result.isObsolete = values[Int(member)].neverReacts(to: messages[Int(detail)])
        }
        results.append(result)
        resultNumbers[key] = UInt32(results.count - 1)
        return results.count - 1
    }

    private static func run(
        _ member: inout ExplorerMember, _ input: StepCode, _ messages: [Message]
    ) -> ExplorerMember.Outcome {
        switch input.kind {
        case .campaign, .deliver, .deliverCopy, .deliverOutOfOrder: member.receive(messages[Int(input.detail)])
        case .timeout: member.timeout()
        case .minimumTimeout: member.minimumTimeout()
        case .finishWrite: member.finishWrite()
        case .crash: member.crash(StepCode.Survivors(detail: input.detail))
        case .heartbeat: member.heartbeat()
        case .resign: member.resign()
        case .transfer: member.transfer(to: MemberID(UInt128(input.detail) + 1))
        case .propose: member.propose(UInt8(truncatingIfNeeded: input.detail))
        case .readBarrier: member.readBarrier(UInt64(input.detail))
        }
    }

    /// Checks log matching (dissertation figure 3.2): if two logs have an entry with the same index and term, they are
    /// identical up to that entry.
    mutating func logsMatch(_ left: UInt32, _ right: UInt32) -> Bool {
        if left == right { return true }
        let key = UInt64(min(left, right)) << 32 | UInt64(max(left, right))
        if let known = matches[key] { return known }
        let (one, other) = (logs[Int(left)], logs[Int(right)])
        let last = (0..<min(one.count, other.count)).last { one[$0].term == other[$0].term }
        let isMatch = last.map { one[...$0] == other[...$0] } ?? true
        matches[key] = isMatch
        return isMatch
    }

    /// Whether `log` begins with the first `count` entries of `other`.
    func agree(_ log: UInt32, _ other: UInt32, count: Int) -> Bool {
        let (one, two) = (logs[Int(log)], logs[Int(other)])
        return one.count >= count && two.count >= count && one[..<count] == two[..<count]
    }
}

extension ExplorerMember {
    /// Whether a message that has no effect now can never have one. This relies on two facts: the durable term never
    /// decreases, and a member never resumes campaigning or leading in the same term.
    fileprivate func neverReacts(to message: Message) -> Bool {
        let term = message.term
        guard disk.hardState.term >= term else { return false }
        switch message.body {
        case .voteResponse, .heartbeatResponse, .barrierResponse, .newerTerm:
            return true
        case .appendResponse:
            return raft.raftStatus.term > term || raft.raftStatus.role != .leader
        case .preVoteResponse(let response):
            return response.requestedTerm <= disk.hardState.term
        case .preVoteRequest, .voteRequest, .append, .heartbeat, .barrierRequest, .leaderResigned, .lastEntryRequest,
            .lastEntryResponse, .timeoutNow:
            return false
        }
    }
}

extension Raft {
    fileprivate var wholeLog: [Entry] {
        guard lastIndex > .zero else { return [] }
        return entries(in: LogIndex(1)...lastIndex)
    }
}
