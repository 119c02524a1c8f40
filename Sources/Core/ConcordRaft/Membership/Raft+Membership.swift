// Changes of membership by joint consensus (dissertation §4.3), with learners that catch up first (§4.2.1).

extension Configuration {
    /// Whether `next` may directly follow this configuration. Voters change only through a joint configuration of the
    /// old and new sets (dissertation §4.3). Learners do not affect quorums, so they can change freely.
    package func mayBeFollowed(by next: Configuration) -> Bool {
        if isJoint { return !next.isJoint && next.votersBefore == votersAfter }
        return next.votersBefore == votersBefore
    }

    /// The old voters of a joint configuration, or all voters of a simple one.
    private var votersBefore: [MemberID] {
        members.filter { $0.role == .voter || $0.role == .outgoing }.map(\.id)
    }

    /// The new voters of a joint configuration, or all voters of a simple one.
    private var votersAfter: [MemberID] {
        members.filter { $0.role == .voter || $0.role == .incoming }.map(\.id)
    }
}

/// Tracks a learner's catch-up (dissertation §4.2.1). Each round replicates the entries that the leader had when the
/// round began. Once a round takes less than an election timeout, promoting the learner will not delay commits for
/// longer than an election would.
struct CatchUp: Sendable {
    /// The index that the learner must persist to finish the current round.
    private(set) var target: LogIndex
    private(set) var beganAt: UInt64
    private(set) var isDone = false

    init(target: LogIndex, now: UInt64) {
        self.target = target
        beganAt = now
    }

    /// Records the learner's progress, and starts another round if this one took too long.
    /// - Parameter match: the learner's match index.
    /// - Parameter last: the leader's last index, which becomes the target of the next round.
    /// - Parameter timeout: how long a round may take, in milliseconds.
    mutating func reached(_ match: LogIndex, last: LogIndex, now: UInt64, timeout: UInt64) {
        guard !isDone, match >= target else { return }
        if now < beganAt + timeout {
            isDone = true
        } else {
            target = last
            beganAt = now
        }
    }
}

/// A removed peer that may not know of its removal yet. Unlike in dissertation §4.2.2, the leader keeps replicating to
/// the peer until it knows. There is a deadline, because the peer may be down.
struct PendingRemoval: Sendable {
    /// The index of the configuration that removed the peer.
    let index: LogIndex
    let until: UInt64
    /// The first round after the peer was told that its removal is committed. A response to it confirms receipt.
    private(set) var knownByRound: UInt64?

    init(index: LogIndex, until: UInt64) {
        self.index = index
        self.until = until
    }

    mutating func recordSentCommit(_ commit: LogIndex, match: LogIndex, round: UInt64) {
        guard knownByRound == nil, min(commit, match) >= index else { return }
        knownByRound = round + 1
    }

    func isOver(confirmedRound: UInt64, now: UInt64) -> Bool {
        if now >= until { return true }
        guard let knownByRound else { return false }
        return confirmedRound >= knownByRound
    }
}

extension LeaderState {
    /// For how many election timeouts the leader keeps replicating to a removed member.
    static let removalTimeouts: UInt64 = 10

    /// Starts tracking the members of a new configuration. Removed members are tracked for a while longer, but do not
    /// count toward a quorum.
    /// - Parameter index: the index of the configuration entry, or of a new leader's first entry.
    /// - Parameter timeout: the election timeout in milliseconds.
    mutating func updatePeers(
        _ configuration: Configuration, leader: MemberID, at index: LogIndex, now: UInt64, timeout: UInt64
    ) {
        var left = peers.filter { configuration.member($0.id) == nil }
        for position in left.indices where left[position].pendingRemoval == nil {
            left[position].pendingRemoval = PendingRemoval(
                index: index, until: now + LeaderState.removalTimeouts * timeout)
        }
        let staying = configuration.members.compactMap { member -> Progress? in
            guard member.id != leader else { return nil }
            var peer =
                peers.first { $0.id == member.id }
                ?? Progress(id: member.id, next: index, margin: firstMargin, now: now)
            if member.role == .learner, peer.catchUp == nil { peer.catchUp = CatchUp(target: index, now: now) }
            peer.isObserver = member.role == .observer
            return peer
        }
        peers = staying + left
        hasObservers = peers.contains(where: \.isObserver)
    }

    /// Stops tracking removed members that have learned of their removal or have timed out.
    mutating func dropRemovedPeers(now: UInt64) {
        guard peers.contains(where: { $0.pendingRemoval != nil }) else { return }
        for position in peers.indices {
            let peer = peers[position]
            peers[position].pendingRemoval?.recordSentCommit(peer.sentCommit, match: peer.match, round: round)
        }
        peers.removeAll { $0.pendingRemoval?.isOver(confirmedRound: $0.confirmedRound, now: now) == true }
    }
}

extension Raft {
    /// Sets up a new leader's peers: the current members, plus those whose removal is not committed yet.
    mutating func trackUncommittedConfigurations() {
        let timeout = settings.electionTimeoutMilliseconds
        let next = log.lastIndex.next
        let current = log.configurationHistory.lastIndex { $0.index <= commitIndex } ?? 0
        for mark in log.configurationHistory[current...].dropLast() {
            leaderState.updatePeers(mark.configuration, leader: id, at: next, now: now, timeout: timeout)
        }
        leaderState.updatePeers(log.configuration, leader: id, at: next, now: now, timeout: timeout)
    }

    /// Whether this leader's own removal from the voters is committed. It has led the change without counting itself
    /// and must now step down (dissertation §4.2.2).
    @inline(__always) var leadsAsNonVoter: Bool {
        guard role == .leader, configurationIndex <= commitIndex else { return false }
        return !log.configuration.isJoint && !log.configuration.isVoter(id)
    }

    /// The index of the latest configuration in the log, committed or not.
    package var configurationIndex: LogIndex { log.configurationIndex }

    /// The index of this leader's first entry, which must commit before any membership change. Otherwise two leaders
    /// could commit configurations with disjoint quorums (D. Ongaro, raft-dev, July 2015).
    package var leadershipStart: LogIndex? { role == .leader ? leaderState.firstIndex : nil }

    /// Appends a configuration if this member leads. It takes effect before it commits (dissertation §4.1).
    package mutating func propose(_ configuration: Configuration) -> ProposeResult {
        guard role == .leader else { return .notLeader }
        precondition(
            commitIndex >= leaderState.firstIndex, "the term's first entry must commit before a membership change")
        precondition(configurationIndex <= commitIndex, "the previous configuration is not committed yet")
        precondition(
            log.configuration.mayBeFollowed(by: configuration), "changing voters requires a joint configuration")
        return propose(configuration.payload, kind: .configuration)
    }

    /// Whether a learner or an observer has caught up and has responded within the election timeout.
    package func isCaughtUp(_ member: MemberID) -> Bool {
        guard role == .leader, let position = leaderState.position(of: member) else { return false }
        let peer = leaderState.peers[position]
        guard !peer.isObserver else { return keepsUp(member) }
        return peer.catchUp?.isDone == true && isRecentlyActive(peer)
    }

    /// Whether a member responds, and lacks no entry that is older than a transfer may take.
    package func keepsUp(_ member: MemberID) -> Bool {
        guard let position = leaderState.position(of: member) else { return false }
        let peer = leaderState.peers[position]
        guard isRecentlyActive(peer), peer.match >= leaderState.firstIndex else { return false }
        guard let missing = log.position(at: peer.match.next) else { return peer.match == log.lastIndex }
        return clusterClock < missing.clock + replicationTimeout(of: position)
    }

    /// Whether a quorum of both halves of `configuration` has responded within the election timeout.
    package func hasLiveQuorum(of configuration: Configuration) -> Bool {
        configuration.hasQuorum { member in
            if member == id { return true }
            return leaderState.position(of: member).map { isRecentlyActive(leaderState.peers[$0]) } ?? false
        }
    }

    private func isRecentlyActive(_ peer: Progress) -> Bool {
        now < peer.contact.heardAt + settings.electionTimeoutMilliseconds
    }
}
