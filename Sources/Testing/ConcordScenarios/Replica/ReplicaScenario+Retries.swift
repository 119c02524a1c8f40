import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordSimulator
import ConcordState
import ConcordStorage

// How a member sends requests again that were lost or refused on their way to the leader.

extension ReplicaScenario {
    var retryEpisodes: [Episode] {
        [
            ("lost request", loseRequests), ("refused write", refuseWrites), ("forwarded writes", forwardTooMany),
            ("delays", delayRetries),
        ]
    }

    /// A leader holds 10,000 forwarded writes for one proposal.
    private func forwardTooMany() throws {
        let (leader, followers) = try form()
        cluster.filter = { sent in
            guard sent.message.kind == "forward" else { return sent.message.kind != "refusal" }
            leader.inputs += Array(repeating: .peerMessage(from: sent.from.id, sent.message), count: 10_000)
            return true
        }
        try write(at: followers[0])
        try expect(times(of: "refusal", from: leader, since: 0).count, 1, "the refusals")
        // During a transfer it holds 64 MiB, of which each write takes 64 bytes more than its own size.
        func command(bytes: Int) -> EncodedCommand {
            let put = PutOperation(key: key("/a"), value: Array(repeating: 0, count: bytes))
            let origin = Origin(member: followers[0].id.rawValue, boot: 0, sequence: 1, done: 0)
            return EncodedCommand(Command(operation: .put(put), origin: origin))
        }
        let large = command(bytes: (1 << 18) - 64 - command(bytes: 0).bytes.count)
        cluster.lose()
        leader.inputs.append(.stepDown)
        for _ in 0...256 { leader.receive(.forward(large), from: followers[0]) }
        try cluster.turn(leader)
        try expect(times(of: "refusal", from: leader, since: 0).count, 2, "the refusals")
    }

    private func loseRequests() throws {
        let (first, followers) = try form()
        let (member, lease) = (followers[0], try grant(at: first))
        var (leader, other) = (first, followers[1])
        let cases: [(message: String, body: ReplicaRequest.Body, answer: String)] = [
            ("forward", put("/b"), "applied"), ("barrier", read(), "notFound"),
            ("positionsRequest", .cluster, "answer"),
            ("keepAliveRequest", renewal(lease), "answer"),
            ("transferRequest", .transferLeadership(to: "nobody"), "unknownMember"),
        ]
        for (position, (message, body, answer)) in cases.enumerated() {
            let (ending, timeout) = ((position + rotate(0, 1, 2)) % 3, 100 + random.below(100))
            var count = 0
            cluster.filter = { sent in
                if sent.message.kind == message { count += 1 }
                return sent.message.kind != message || ending != 0 && count > 1
            }
            let call = cluster.send(body, to: member, timeout: ending == 0 ? timeout : 5000)
            try cluster.pass(10)
            switch ending {
            case 0:
                try expect(
                    call, message == "forward" ? "outcomeUnknown" : "timeout", after: timeout...timeout + Self.slack)
                cluster.lose()
                try cluster.pass(1100)
                continue
            case 1:
                try expect(cluster.send(.transferLeadership(to: other.name), to: leader), leads(other))
                swap(&leader, &other)
                try expect(call, answer, after: 10...10)
            default: try expect(call, answer, after: (message == "barrier" ? 250 : 1000)...1000 + Self.slack)
            }
            try expect(count, 2, "the messages of the kind \(message)")
        }
        cluster.lose("forward")
        let call = cluster.send(put(), to: member)
        try cluster.pass(10)
        cluster.lose()
        cluster.connect(member, other)
        try cluster.pass(10)
        cluster.connect(member, leader)
        try expect(call, "applied", after: 20...20)
    }

    /// Answers in the leader's place.
    private func refuseWrites() throws {
        let (leader, followers) = try form()
        let member = followers[0]
        func refuse(_ refusal: @escaping (Origin) -> PeerMessage) {
            cluster.filter = { sent in
                guard case .forward(let command) = sent.message, let origin = command.origin else { return true }
                member.inputs.append(.peerMessage(from: leader.id, refusal(origin)))
                return false
            }
        }
        refuse { .forwardRefused(boot: $0.boot, sequence: $0.sequence, overloaded: false) }
        let call = cluster.send(put(), to: member, timeout: 500)
        try expect(call, "timeout", after: 500...550)
        try expect(times(of: "forward", from: member, since: call.sentAt), [0, 20, 60, 140, 300, 460], "the attempts")
        refuse { .forwardRefused(boot: $0.boot, sequence: $0.sequence, overloaded: true) }
        try expect(cluster.send(put(), to: member), "overloaded")
        refuse { .forwardRefused(boot: $0.boot + 1, sequence: $0.sequence, overloaded: true) }
        try expect(cluster.send(put(), to: member, timeout: 100), "outcomeUnknown", after: 100...150)
        cluster.filter = { sent in
            guard case .transferRequest(let id, _) = sent.message else { return true }
            member.inputs.append(.peerMessage(from: leader.id, .transferResponse(id: id, .refused(.notLeader))))
            return false
        }
        let transfer = cluster.send(.transferLeadership(to: nil), to: member, timeout: 100)
        try expect(transfer, "timeout", after: 100...150)
        try expect(
            times(of: "transferRequest", from: member, since: transfer.sentAt), every: 20...20, atLeast: 5, "tries")
        // A member that does not lead says so, and appends nothing.
        var isFirst = true
        cluster.filter = { sent in
            guard sent.message.kind == "forward", exchange(&isFirst, with: false) else { return true }
            followers[1].inputs.append(.peerMessage(from: member.id, sent.message))
            return false
        }
        try expect(cluster.send(put(), to: member), "applied", after: 20...20)
    }

    private func delayRetries() throws {
        let (leader, followers) = try form()
        let member = followers[0]
        var refusals = [1, 1]
        cluster.filter = { sent in
            guard case .forward(let command) = sent.message, let origin = command.origin, !refusals.isEmpty else {
                return true
            }
            for _ in 0..<refusals.removeFirst() {
                member.receive(.forwardRefused(boot: 1, sequence: origin.sequence, overloaded: false), from: leader)
            }
            return false
        }
        let first = cluster.send(put(), to: member)
        try cluster.pass(5)
        for call in [first, cluster.send(put(), to: member)] { try expect(call, "applied", after: 20...20) }
        // A new connection ends the delay and its doubling. A repeated refusal does not settle the next attempt.
        refusals = [1, 1, 1, 2, 0, 0]
        cluster.stall(Self.slack)
        let call = cluster.send(put(), to: member, timeout: 1150)
        try cluster.pass(80)
        cluster.connect(member, leader)
        try expect(call, "outcomeUnknown", after: 1150...1200)
        try expect(times(of: "forward", from: member, since: call.sentAt), [0, 20, 60, 80, 100, 1100], "the attempts")
        // At most two barriers are in flight, and a refused one is repeated after 20 ms.
        var barriers: [(id: UInt64, at: UInt64)] = []
        cluster.filter = { sent in
            guard case .raft(let message) = sent.message, case .barrierRequest(let request) = message.body else {
                return true
            }
            barriers.append((request.id, sent.at))
            return barriers.count > 2
        }
        let reads = try sendSingly([.cluster, .cluster, .cluster], to: member)
        let refusal = Message.Body.barrierResponse(.init(id: barriers[0].id, index: nil))
        member.receive(
            .raft(Message(from: leader.id, to: member.id, term: leader.status.raftStatus.term, body: refusal)),
            from: leader)
        for (position, time) in [(0, 20...20), (2, 20...20), (1, 270...320)] as [(Int, ClosedRange<UInt64>)] {
            try expect(reads[position], "answer", after: time)
        }
        try expect(Set(barriers.map(\.id)).count, 4, "the ids of the barriers")
    }
}
