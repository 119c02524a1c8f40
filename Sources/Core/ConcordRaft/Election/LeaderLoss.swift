/// Why a member no longer has the leader that it had. The raw value is the word in the log.
package enum LeaderLoss: String, Equatable, Sendable {
    /// Nothing arrived from the leader for an election timeout.
    case leaderSilent = "leader_silent"
    /// The leader's process has ended.
    case leaderStopped = "leader_stopped"
    /// The leader said that it has stepped down. Its own log says why.
    case leaderResigned = "leader_resigned"
    /// Another member has begun a newer term.
    case newerTerm = "newer_term"
    case transfer
    // Only a leader has the other reasons.
    case quorumSilent = "quorum_silent"
    case diskHangs = "disk_hangs"
    case shutdown
    case removed
    case directoryLost = "directory_lost"
}

/// What keeps a member from having a leader, as far as it can tell.
package enum LeaderlessCause: Equatable, Sendable {
    /// Its own disk has yet to store its vote or term, or hangs.
    case ownDisk
    /// An election is under way, and the votes have yet to be stored or to arrive.
    case votes
    /// Other voters refuse to hold an election, because they hear a leader or have a longer log.
    case refused
    /// Too few voters answer.
    case noQuorum
    /// It may not campaign, because it is no voter or may have lost entries.
    case mayNotCampaign
    case directoryLost
}

extension Raft {
    package var leaderlessCause: LeaderlessCause? {
        guard leader == nil else { return nil }
        if isRetired { return .directoryLost }
        if isDiskHung || persistence.finished < persistence.hardStateSequence { return .ownDisk }
        if !canCampaign { return .mayNotCampaign }
        if role == .candidate || role == .follower && hardState.votedFor ?? id != id { return .votes }
        return timer.wasRefused(now: now) ? .refused : .noQuorum
    }

    /// Keeps the first reason, since a member without a leader has none to lose.
    mutating func noteLeaderLoss(_ reason: LeaderLoss) {
        if leader != nil { leaderLoss = reason }
    }
}
