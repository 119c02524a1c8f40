import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordStorage

/// Replicas on one clock, with a network that takes no time. The clock moves from one deadline that a member has asked
/// for to the next, so each timer can be checked to the millisecond.
final class ReplicaCluster {
    struct Sent {
        let at: UInt64
        let from: ReplicaProcess
        let to: ReplicaProcess
        var message: PeerMessage
    }

    final class Call {
        let id: RequestID
        let sentAt: UInt64
        fileprivate(set) var reply: ReplicaReply?
        fileprivate(set) var milliseconds: UInt64 = 0

        init(id: RequestID, sentAt: UInt64) {
            self.id = id
            self.sentAt = sentAt
        }
    }

    private(set) var now: UInt64
    private(set) var members: [ReplicaProcess] = []
    /// The members that neither send nor receive.
    var cutOff: [ReplicaProcess] = []
    /// The members that get no turns.
    var paused: [ReplicaProcess] = []
    /// May change a message, and returns whether it arrives.
    var filter: (inout Sent) -> Bool = { _ in true }
    var afterTurn: (ReplicaProcess, ReplicaEffects) throws -> Void = { _, _ in }
    /// All messages but Raft's, including lost ones.
    var sent: [Sent] = []
    private var calls: [Call] = []
    private var damagedKinds: Set<String> = []
    private var random: SeededRandom
    private let listed: [ListedMember]
    private let configure: (inout ReplicaStart) -> Void

    init(count: Int, seed: UInt64, configure: @escaping (inout ReplicaStart) -> Void) {
        random = SeededRandom(seed: seed)
        now = 100_000 + random.below(1000)
        listed = (0..<count).map { ListedMember(name: "m\($0)", peerAddress: "m\($0):2") }
        self.configure = configure
    }

    func addListed() throws {
        for member in listed { try add(member.name, joins: false) }
    }

    @discardableResult
    func add(_ name: String, joins: Bool) throws -> ReplicaProcess {
        var start = ReplicaStart(
            record: MemberRecord(id: MemberID(UInt128(random.next())), name: name, boot: 1),
            hardState: HardState(term: .zero, votedFor: nil), entries: [], listed: joins ? [] : listed, joins: joins,
            peerAddress: "\(name):2", clientURL: "http://\(name):1", build: "simulated", raft: RaftSettings(),
            seed: random.next(), now: now)
        configure(&start)
        members.append(try ReplicaProcess(start))
        return members[members.count - 1]
    }

    func connect(_ one: ReplicaProcess, _ other: ReplicaProcess) {
        one.inputs.append(.peerConnected(other.identity))
        other.inputs.append(.peerConnected(one.identity))
    }

    func connect(_ member: ReplicaProcess) {
        for other in members where other !== member { connect(member, other) }
    }

    /// Sends a request, which the member takes in its next turn.
    @discardableResult
    func send(
        _ body: ReplicaRequest.Body, to member: ReplicaProcess, timeout: UInt64 = 5000,
        as caller: Principal = .anonymous
    ) -> Call {
        let call = Call(id: RequestID(UInt64(calls.count + 1)), sentAt: now)
        calls.append(call)
        member.inputs.append(
            .request(ReplicaRequest(id: call.id, timeoutMilliseconds: timeout, body: body, principal: caller)))
        return call
    }

    /// Loses all messages of these kinds from now on, and no others.
    func lose(_ kinds: String..., to receiver: ReplicaProcess? = nil) {
        filter = { $0.to !== receiver ?? $0.to || !kinds.contains($0.message.kind) }
    }

    // MARK: Time

    func pass(_ milliseconds: UInt64) throws { _ = try pass(milliseconds) { false } }

    /// - Returns: the time until the condition held, or `nil` if it never did.
    func pass(_ milliseconds: UInt64, until isDone: () -> Bool) throws -> UInt64? {
        let (start, end) = (now, now + milliseconds)
        while true {
            try settle()
            if isDone() { return now - start }
            guard now < end else { return nil }
            now = running.reduce(end) { min($0, $1.deadline) }
        }
    }

    /// Lets time pass in which no member runs.
    func stall(_ milliseconds: UInt64) { now += milliseconds }

    private var running: [ReplicaProcess] {
        members.filter { member in member.halt == nil && !paused.contains { $0 === member } }
    }

    /// Runs until nobody has anything to do at this time.
    func settle() throws {
        for _ in 0..<2000 {
            var isBusy = false
            for member in running {
                try member.work()
                guard !member.inputs.isEmpty || member.deadline <= now else { continue }
                try turn(member)
                isBusy = true
            }
            guard isBusy else { return }
        }
        throw Violation("a member asks for turns without end")
    }

    func turn(_ member: ReplicaProcess) throws {
        let effects = try member.turn(now: now)
        for reply in effects.replies {
            let position = Int(reply.id.rawValue) - 1
            guard calls.indices.contains(position), calls[position].reply == nil else {
                throw Violation("\(member.name) gives an answer that nobody awaits: \(reply)")
            }
            calls[position].reply = reply
            calls[position].milliseconds = now - calls[position].sentAt
        }
        for (id, message) in effects.messages {
            guard id != member.id else { throw Violation("\(member.name) sends itself \(message)") }
            guard let receiver = members.first(where: { $0.id == id }) else { continue }
            var one = Sent(at: now, from: member, to: receiver, message: message)
            if case .raft = message {} else { try record(one) }
            guard !cutOff.contains(where: { $0 === member || $0 === receiver }), filter(&one) else { continue }
            receiver.inputs.append(.peerMessage(from: member.id, one.message))
        }
        try afterTurn(member, effects)
    }

    /// A message must survive its encoding, and have no other: a damaged one is refused, or is another message.
    private func record(_ one: Sent) throws {
        sent.append(one)
        let bytes = encoded(one.message)
        guard decoded(bytes) == one.message, decoded(bytes.dropLast()) == nil else {
            throw Violation("the encoding changes \(one.message)")
        }
        guard bytes.count < 1000, damagedKinds.insert(one.message.kind).inserted else { return }
        for (position, bits) in bytes.indices.prefix(24).flatMap({ [($0, 1), ($0, 2), ($0, 5)] as [(Int, UInt8)] }) {
            var damaged = bytes
            damaged[position] ^= bits
            guard let other = decoded(damaged), !damaged.starts(with: encoded(other)) else { continue }
            throw Violation("\(other) has a second encoding: \(damaged)")
        }
    }

    private func encoded(_ message: PeerMessage) -> [UInt8] {
        var writer = ByteWriter()
        message.encode(into: &writer)
        return writer.bytes
    }

    private func decoded(_ bytes: [UInt8]) -> PeerMessage? {
        var reader = ByteReader(bytes)
        return try? PeerMessage(decoding: &reader)
    }
}

extension ReplicaCluster.Call {
    /// The kind of the reply, such as `applied`, a refusal's code or a failure.
    var kind: String {
        switch reply?.result {
        case nil: "none"
        case .outcome(let outcome):
            if case .refused(let refusal) = outcome.verdict { "\(refusal.code)" } else { "applied" }
        case .failed(.noLeader(ReplicaLimits.noLeaderRetryMilliseconds)): "noLeader"
        case .failed(.transferRefused(let refusal)): "\(refusal)"
        case .failed(.denied(let denial)): denial == .unauthenticated ? "unauthenticated" : "forbidden"
        case .failed(let failure): "\(failure)"
        case .answer(.notFound): "notFound"
        case .answer, .cluster, .backup, .watch, .leases: "answer"
        case .leader(let leader): "\(leader.name) at \(leader.clientURL ?? "no URL") leads"
        }
    }
}

extension PeerMessage {
    /// The name of the message's case. A follower's request for a read barrier is a `barrier`.
    var kind: String {
        switch self {
        case .raft(let message):
            switch message.body {
            case .barrierRequest: "barrier"
            case .append: "append"
            case .timeoutNow: "timeoutNow"
            default: "raft"
            }
        case .forward: "forward"
        case .keepAliveRequest: "keepAliveRequest"
        case .positionsRequest: "positionsRequest"
        case .transferRequest: "transferRequest"
        case .stateReport: "stateReport"
        case .snapshotChunk(let chunk): chunk.bytes.isEmpty ? "snapshotQuery" : "snapshotChunk"
        case .snapshotStatus: "snapshotStatus"
        case .snapshotRequest: "snapshotRequest"
        case .diskSpace(let isFull): isFull ? "diskFull" : "diskFree"
        case .announce: "announce"
        case .membershipRequest: "membershipRequest"
        case .memberMet: "memberMet"
        case .probeRequests: "probeRequests"
        case .probeReports: "probeReports"
        case .forwardRefused, .forwardRefusedForSpace: "refusal"
        case .positionsResponse, .transferResponse, .formed, .removed, .keepAliveResponse: "response"
        }
    }
}
