import ConcordBytes
package import ConcordModel
import ConcordRaft
package import ConcordReplica

/// Members on one clock, with a network that takes no time. The clock moves from one deadline that a member has asked
/// for to the next, so each timer can be checked to the millisecond.
package final class ScriptedCluster {
    package struct Sent {
        package let at: UInt64
        package let from: ScriptedMember
        package let to: ScriptedMember
        package var message: PeerMessage
    }

    package final class Call {
        package let id: RequestID
        package let sentAt: UInt64
        package fileprivate(set) var reply: ReplicaReply?
        package fileprivate(set) var milliseconds: UInt64 = 0

        init(id: RequestID, sentAt: UInt64) {
            self.id = id
            self.sentAt = sentAt
        }
    }

    package private(set) var now: UInt64
    package private(set) var members: [ScriptedMember] = []
    /// The members that neither send nor receive.
    package var cutOff: [ScriptedMember] = []
    /// The members that get no turns.
    package var paused: [ScriptedMember] = []
    /// May change a message, and returns whether it arrives.
    package var filter: (inout Sent) -> Bool = { _ in true }
    /// Lets clients send, each time before the members that are due get their turns.
    package var beforeRound: () -> Void = {}
    package var afterTurn: (ScriptedMember, ReplicaEffects) throws -> Void = { _, _ in }
    /// All messages but Raft's, including lost ones.
    package var sent: [Sent] = []
    /// The replies that neither a `Call` nor a front end has awaited.
    package var replies: [ReplicaReply] = []
    private var calls: [Call] = []
    private var damagedTags: Set<UInt8> = []

    package init(now: UInt64) { self.now = now }

    package func add(_ member: ScriptedMember) { members.append(member) }

    package func remove(_ member: ScriptedMember) { members.removeAll { $0 === member } }

    package func connect(_ one: ScriptedMember, _ other: ScriptedMember) {
        one.inputs.append(.peerConnected(other.identity))
        other.inputs.append(.peerConnected(one.identity))
    }

    package func connect(_ member: ScriptedMember) {
        for other in members where other !== member { connect(member, other) }
    }

    package func connectAll() {
        for (position, member) in members.enumerated() {
            for other in members[..<position] { connect(member, other) }
        }
    }

    /// Sends a request, which the member takes in its next turn.
    @discardableResult
    package func send(
        _ body: ReplicaRequest.Body, to member: ScriptedMember, timeout: UInt64 = 5000,
        as caller: Principal = .anonymous
    ) -> Call {
        let call = Call(id: RequestID(UInt64(calls.count + 1)), sentAt: now)
        calls.append(call)
        member.inputs.append(
            .request(ReplicaRequest(id: call.id, timeoutMilliseconds: timeout, body: body, principal: caller)))
        return call
    }

    // MARK: Time

    package func pass(_ milliseconds: UInt64) throws { _ = try pass(milliseconds) { false } }

    /// - Returns: the time until the condition held, or `nil` if it never did.
    package func pass(_ milliseconds: UInt64, until isDone: () -> Bool) throws -> UInt64? {
        let (start, end) = (now, now + milliseconds)
        while true {
            try settle()
            if isDone() { return now - start }
            guard now < end else { return nil }
            now = running.reduce(end) { min($0, $1.deadline) }
        }
    }

    /// Lets time pass in which no member runs.
    package func stall(_ milliseconds: UInt64) { now += milliseconds }

    private var running: [ScriptedMember] {
        members.filter { member in member.halt == nil && !paused.contains { $0 === member } }
    }

    /// Runs until nobody has anything to do at this time.
    package func settle() throws {
        for _ in 0..<20_000 {
            guard try round() else { return }
        }
        throw Violation("a member asks for turns without end")
    }

    /// Gives one turn to each member that has input or has asked for it.
    /// - Returns: whether there was any.
    package func round() throws -> Bool {
        beforeRound()
        var isBusy = false
        for member in running {
            try member.work()
            guard member.deadline <= now else { continue }
            try turn(member)
            isBusy = true
        }
        return isBusy
    }

    package func turn(_ member: ScriptedMember) throws {
        let effects = try member.turn(now: now)
        for reply in effects.replies {
            let position = Int(reply.id.rawValue) - 1
            guard calls.indices.contains(position), calls[position].reply == nil else {
                replies.append(reply)
                continue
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
        guard bytes.count < 1000, damagedTags.insert(bytes[0]).inserted else { return }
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
