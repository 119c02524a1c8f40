import ConcordModel
import ConcordRaft
import ConcordStorage

// Full-disk handling. A member detects a full disk when it cannot preallocate its next log segment. It can still use
// the rest of the current segment and its vote slots, so it has time to react: a leader transfers leadership to a
// member with free space, and writes that need space are rejected while no quorum has any.

/// Tracks whether the local disk is full and, on the leader, which followers' disks are.
struct DiskSpaceTracker: Sendable {
    private(set) var isFull = false
    /// When to next report the full disk to the leader.
    private(set) var reportDueAt = UInt64.max
    /// When each member last reported a full disk.
    private var fullSince: [MemberID: UInt64] = [:]
    private var transferRotation = TransferTargetRotation()

    var nextDeadline: UInt64 { reportDueAt }

    /// Whether any member's disk may be full.
    var mayHaveFullDisk: Bool { isFull || !fullSince.isEmpty }

    /// Handles a leader change. A follower with a full disk reports it immediately. A new leader waits for these
    /// reports before transferring; otherwise members with full disks would pass leadership around forever.
    mutating func follow(_ raftStatus: RaftStatus, now: UInt64) {
        // Only the leader of the time is told that a disk has space again.
        fullSince = [:]
        transferRotation = TransferTargetRotation(notBefore: now + ReplicaLimits.fullDiskReportMilliseconds)
        reportDueAt = isFull && raftStatus.role == .follower && raftStatus.leader != nil ? 0 : .max
    }

    mutating func measured(isFull: Bool) { self.isFull = isFull }

    mutating func nextTarget(of candidates: [MemberID], now: UInt64) -> MemberID? {
        precondition(isFull, "only a full disk is a reason to hand over")
        return transferRotation.next(of: candidates, now: now, pause: ReplicaLimits.fullDiskTransferMilliseconds)
    }

    mutating func reportAgain(at time: UInt64) { reportDueAt = time }

    mutating func reported(by member: MemberID, isFull: Bool, now: UInt64) {
        fullSince[member] = isFull ? now : nil
    }

    func isFull(_ member: MemberID, now: UInt64) -> Bool {
        guard let heardAt = fullSince[member] else { return false }
        return now < heardAt + ReplicaLimits.fullDiskReportValidMilliseconds
    }
}

/// Why a leader did not append a write.
enum AppendRefusal {
    /// The member is not the leader or is transferring leadership, so the write should be retried.
    case notAppended
    case overloaded
    case noSpace

    /// The failure to return to the client; `nil` if the write is retried.
    var failure: RequestFailure? {
        switch self {
        case .notAppended: nil
        case .overloaded: .overloaded
        case .noSpace: .noSpace
        }
    }
}

extension Replica {
    /// Handles the local disk becoming full or having free space again.
    mutating func diskSpace(isFull: Bool) {
        guard isFull != space.isFull else { return }
        space.measured(isFull: isFull)
        if !isFull { snapshots.spaceFreed() }
        guard let leader = raftStatus.leader, leader != record.id else { return }
        send(.diskSpace(isFull: isFull), to: leader)
        space.reportAgain(at: isFull ? now + ReplicaLimits.fullDiskReportMilliseconds : .max)
    }

    /// Runs at the end of a turn. If the disk is full, a follower reports it and a leader transfers leadership.
    mutating func handleFullDisk() {
        guard space.isFull, let leader = raftStatus.leader else { return }
        if leader == record.id {
            transferLeadershipForSpace()
        } else if now >= space.reportDueAt {
            send(.diskSpace(isFull: true), to: leader)
            space.reportAgain(at: now + ReplicaLimits.fullDiskReportMilliseconds)
        }
    }

    /// Transfers leadership to a member with free space, if there is one. A failed transfer is retried later.
    private mutating func transferLeadershipForSpace() {
        guard let raft, raft.transferTarget == nil else { return }
        // Skip diverged members too, since they would transfer leadership straight back.
        let candidates = transferCandidates {
            !space.isFull($0, now: now) && !comparison.isDiverged($0)
        }
        guard let target = space.nextTarget(of: candidates, now: now) else { return }
        _ = self.raft?.transferLeadership(to: target)
    }

    /// Whether some disk is full and the live members with free space do not form a quorum. If so, the leader rejects
    /// commands that need space.
    var lacksDiskSpaceQuorum: Bool {
        guard space.mayHaveFullDisk, let raft, raft.raftStatus.role == .leader else { return false }
        let live = liveMembers
        let isAnyFull = live.contains { isFull($0.id) }
        return isAnyFull
            && !raft.configuration.hasQuorum { member in
                !isFull(member) && live.contains { $0.id == member }
            }
    }

    /// What a leader knows after its own stall may be old, so the write is tried again until a quorum has answered.
    var refusalForSpace: AppendRefusal { raft?.awaitsQuorumAfterStall == true ? .notAppended : .noSpace }

    private func isFull(_ member: MemberID) -> Bool {
        member == record.id ? space.isFull : space.isFull(member, now: now)
    }
}
