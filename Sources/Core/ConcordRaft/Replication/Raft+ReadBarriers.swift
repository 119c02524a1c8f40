// Read barriers implement ReadIndex: linearizable reads without log entries (dissertation §6.4). The leader records its
// commit index, then confirms with a quorum that it was still the leader at that time.

/// The barriers that a follower has asked its leader for.
struct FollowerBarriers: Sendable {
    struct Request: Sendable {
        var id: UInt64
        var at: UInt64
    }

    /// The pending requests, oldest first.
    private(set) var requests: [Request] = []

    var isFull: Bool { requests.count >= RaftLimits.barriersMax }
    var oldestRequestedAt: UInt64? { requests.first?.at }

    mutating func add(_ id: UInt64, now: UInt64) {
        requests.append(Request(id: id, at: now))
    }

    /// - Returns: whether `id` was waiting.
    mutating func remove(_ id: UInt64) -> Bool {
        guard let position = requests.firstIndex(where: { $0.id == id }) else { return false }
        requests.remove(at: position)
        return true
    }

    /// Returns the barriers that were last requested at or before `time`, and counts them as requested now.
    mutating func renew(requestedUntil time: UInt64, now: UInt64) -> [UInt64] {
        let older = requests.prefix { $0.at <= time }.map(\.id)
        requests.removeFirst(older.count)
        for id in older { add(id, now: now) }
        return older
    }

    mutating func takeAll() -> [UInt64] {
        defer { requests = [] }
        return requests.map(\.id)
    }
}

extension Raft {
    mutating func addBarrier(_ barrier: UInt64, requester: MemberID) {
        guard !leaderState.barriers.isFull else {
            refuseBarrier(barrier, requester: requester)
            return
        }
        leaderState.barriers.add(id: barrier, requester: requester)
    }

    private mutating func refuseBarrier(_ barrier: UInt64, requester: MemberID) {
        if requester == id {
            output.lostBarriers.append(barrier)
        } else {
            send(.barrierResponse(.init(id: barrier, index: nil)), to: requester)
        }
    }

    mutating func askLeader(_ barrier: UInt64) {
        guard let leader, !pendingBarriers.isFull else {
            output.lostBarriers.append(barrier)
            return
        }
        pendingBarriers.add(barrier, now: now)
        send(.barrierRequest(.init(id: barrier)), to: leader)
    }

    mutating func handleBarrierRequest(from member: MemberID, id barrier: UInt64) {
        guard role == .leader else {
            refuseBarrier(barrier, requester: member)
            return
        }
        // The request shows that its sender was still in this term after the reads began, as an answer to a round would.
        guard commitIndex >= leaderState.firstIndex, log.configuration.hasQuorum(where: { $0 == id || $0 == member })
        else { return addBarrier(barrier, requester: member) }
        send(.barrierResponse(.init(id: barrier, index: commitIndex)), to: member)
    }

    mutating func handleBarrierResponse(from member: MemberID, _ response: Message.BarrierResponse) {
        guard member == leader, pendingBarriers.remove(response.id) else { return }
        if let index = response.index {
            output.readyBarriers.append(ReadyBarrier(id: response.id, index: index))
        } else {
            output.lostBarriers.append(response.id)
        }
    }

    /// Asks again for barriers that are older than the election timeout, since the request or response may have been
    /// lost. Either response counts, because they may also just be slow.
    mutating func repeatPendingBarriers() {
        guard now >= settings.electionTimeoutMilliseconds, let leader else { return }
        for barrier in pendingBarriers.renew(requestedUntil: now - settings.electionTimeoutMilliseconds, now: now) {
            send(.barrierRequest(.init(id: barrier)), to: leader)
        }
    }

    /// Answers every barrier whose round a quorum has answered.
    mutating func answerConfirmedBarriers() {
        guard !leaderState.barriers.active.isEmpty else { return }
        let confirmed = log.configuration.quorumValue { member in
            if member == id { return leaderState.round }
            return leaderState.position(of: member).map { leaderState.peers[$0].confirmedRound }
        }
        for barrier in leaderState.barriers.takeConfirmed(by: confirmed ?? 0) {
            if barrier.waiting.requester == id {
                output.readyBarriers.append(ReadyBarrier(id: barrier.waiting.id, index: barrier.index))
            } else {
                send(
                    .barrierResponse(.init(id: barrier.waiting.id, index: barrier.index)),
                    to: barrier.waiting.requester)
            }
        }
    }
}
