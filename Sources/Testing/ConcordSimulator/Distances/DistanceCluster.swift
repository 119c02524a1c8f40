import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted

/// Production members in virtual time, where only distances and syncs take time. Times are in microseconds.
struct DistanceCluster {
    private enum Event {
        case input(ReplicaInput)
        case timer
        /// The sync in progress has finished.
        case synced
    }

    private struct Site {
        var member: Member
        /// How far this member's clock is ahead, so that the members' milliseconds do not all begin together.
        let clockOffset: UInt64
        var isReachable = true
        var timerAt = UInt64.max
        /// The completions of the sync in progress, and of the writes that will share the next one.
        var syncing: [ReplicaInput] = []
        var unsynced: [ReplicaInput] = []
        /// When the last message to each peer arrives. A connection delivers in order.
        var lastArrivals: [UInt64]
    }

    /// The connect timeouts of the server's `PeerProbe`, which asks whether a disconnected leader is dead.
    private static let probeTimeouts: [UInt64] = [20_000, 40_000, 80_000, 160_000]
    /// Far more than any election takes. A cluster that needs longer has stopped making progress.
    private static let waitMax: UInt64 = 120_000_000
    /// How long a client waits before it repeats a request that failed.
    static let retryPause: UInt64 = 10_000

    private(set) var now: UInt64 = 0
    private let layout: DistanceLayout
    private var random: SeededRandom
    private var members: [Site] = []
    private var events = EventQueue<(member: Int, event: Event)>()
    private var lastRequest: UInt64 = 0
    /// The reply to the only request in flight.
    private var reply: ReplicaReply?

    init(_ layout: DistanceLayout, membersCount: Int, seed: UInt64) {
        self.layout = layout
        random = SeededRandom(seed: seed)
        let names = (0..<membersCount).map { "m\($0)" }
        for (number, name) in names.enumerated() {
            var start = ReplicaStart(
                inMemory: name, id: DistanceCluster.id(number), listed: names, seed: random.next(), now: 0)
            start.raft = RaftSettings(
                heartbeatMilliseconds: layout.heartbeatMilliseconds,
                electionTimeoutMilliseconds: layout.electionTimeoutMilliseconds)
            members.append(
                Site(
                    member: Member(Replica(start), environment: .fixed, now: 0), clockOffset: random.below(1000),
                    lastArrivals: Array(repeating: 0, count: membersCount)))
        }
        for sender in members.indices {
            for peer in members.indices where peer != sender {
                send(.peerConnected(members[sender].member.replica.identity), from: sender, to: peer)
            }
        }
    }

    /// Returns a cluster that can suffer a fault while this one goes on.
    func copy() -> DistanceCluster {
        var copy = self
        for (number, site) in members.enumerated() {
            copy.members[number].member = Member(site.member.replica, environment: .fixed, now: 0)
        }
        return copy
    }

    /// Runs until every member has enabled all features under one leader, and returns that leader.
    mutating func awaitLeader() throws(DistanceFailure) -> Int {
        let deadline = now + DistanceCluster.waitMax
        while now < deadline {
            pass(10_000)
            guard let leader = members.firstIndex(where: \.member.replica.isLeader) else { continue }
            let isSettled = members.allSatisfy { site in
                let status = site.member.replica.status
                return status.raftStatus.leader == DistanceCluster.id(leader)
                    && status.featureLevel == ModelLimits.featureLevel
            }
            if isSettled { return leader }
        }
        throw DistanceFailure(description: "no leader was elected")
    }

    /// Sends a request from a client in the member's site, and repeats it until it succeeds.
    /// - Returns: the time until the client has the reply.
    mutating func time(_ body: ReplicaRequest.Body, at member: Int) throws(DistanceFailure) -> UInt64 {
        let start = now
        while now < start + DistanceCluster.waitMax {
            lastRequest += 1
            let request = ReplicaRequest(
                id: RequestID(lastRequest), timeoutMilliseconds: DistanceCluster.waitMax / 1000, body: body)
            events.schedule((member, .input(.request(request))), at: now + oneWay(member, member))
            while reply == nil, step() {}
            let result = reply.take()?.result
            pass(oneWay(member, member))
            switch result {
            case .answer(.node): return now - start
            case .outcome(let outcome): if case .applied = outcome.verdict { return now - start }
            default: break
            }
            pass(DistanceCluster.retryPause)
        }
        throw DistanceFailure(description: "a request at member \(member) did not succeed")
    }

    mutating func pass(_ duration: UInt64) {
        let end = now + duration
        // A timer that no member waits for does nothing, but it stops the clock at `end`.
        events.schedule((0, .timer), at: end)
        while now < end, step() {}
    }

    // MARK: Faults

    /// Silences a member. Messages that it has already sent still arrive.
    mutating func cutOff(_ member: Int) {
        members[member].isReachable = false
    }

    /// Ends a member's process. Its peers see their connections close, and dial it until a refusal arrives in time.
    mutating func kill(_ member: Int) {
        cutOff(member)
        for peer in members.indices where peer != member {
            var dialledAt = arrival(from: member, to: peer)
            for timeout in DistanceCluster.probeTimeouts {
                let roundTrip = oneWay(peer, member) + oneWay(member, peer)
                if roundTrip < timeout {
                    events.schedule((peer, .input(.peerLost(DistanceCluster.id(member)))), at: dialledAt + roundTrip)
                    break
                }
                dialledAt += timeout
            }
        }
    }

    // MARK: Turns

    /// Handles the next event. Returns false if there is none.
    private mutating func step() -> Bool {
        guard let (time, (member, event)) = events.next() else { return false }
        now = time
        guard members[member].isReachable else { return true }
        switch event {
        case .input(let input): turn(member, [input])
        case .timer:
            guard members[member].timerAt == now else { break }
            members[member].timerAt = .max
            turn(member, [])
        case .synced:
            let completions = members[member].syncing
            members[member].syncing = []
            turn(member, completions)
        }
        return true
    }

    private mutating func turn(_ member: Int, _ inputs: [ReplicaInput]) {
        let offset = members[member].clockOffset
        let milliseconds = (now + offset) / 1000
        let effects = members[member].member.turn(now: milliseconds, inputs)

        if effects.memberRecord != nil { members[member].unsynced.append(.memberRecordDurable) }
        if let last = effects.logWrites.last { members[member].unsynced.append(.logDurable(last.sequence)) }
        startSync(member)
        for (receiver, message) in effects.messages {
            send(.peerMessage(from: DistanceCluster.id(member), message), from: member, to: Int(receiver.rawValue) - 1)
        }
        if let answer = effects.replies.last { reply = answer }

        let deadline = max(effects.nextDeadline, milliseconds + 1)
        guard deadline < .max / 1000, deadline * 1000 - offset < members[member].timerAt else { return }
        members[member].timerAt = deadline * 1000 - offset
        events.schedule((member, .timer), at: members[member].timerAt)
    }

    private mutating func startSync(_ member: Int) {
        guard members[member].syncing.isEmpty, !members[member].unsynced.isEmpty else { return }
        members[member].syncing = members[member].unsynced
        members[member].unsynced = []
        let duration = DistanceLayout.sync.lowerBound + random.below(UInt64(DistanceLayout.sync.count))
        events.schedule((member, .synced), at: now + duration)
    }

    // MARK: Network

    private mutating func send(_ input: ReplicaInput, from sender: Int, to receiver: Int) {
        let time = arrival(from: sender, to: receiver)
        events.schedule((receiver, .input(input)), at: time)
    }

    private mutating func arrival(from sender: Int, to receiver: Int) -> UInt64 {
        let time = max(now + oneWay(sender, receiver), members[sender].lastArrivals[receiver])
        members[sender].lastArrivals[receiver] = time
        return time
    }

    private mutating func oneWay(_ sender: Int, _ receiver: Int) -> UInt64 {
        let least = layout.roundTrip(sender, receiver) / 2
        return least + random.below(least * DistanceLayout.jitterPercent / 100 + 1)
    }

    private static func id(_ member: Int) -> MemberID { MemberID(UInt128(member + 1)) }
}
