// The inputs and outputs of the Raft core. The core has no clock, disk, network, threads or source of randomness. Its
// driver supplies the time and performs the requested effects.

/// The timing and flow-control settings of Raft.
package struct RaftSettings: Equatable, Sendable {
    package var heartbeatMilliseconds: UInt64
    /// The election timeout, T. A follower that hears no leader starts a pre-vote after T to 2T, plus its margin.
    package var electionTimeoutMilliseconds: UInt64
    /// The most that a member adds to T after late messages.
    package var marginMillisecondsMax: UInt64
    /// The most that it adds to a wait for disks because its own writes are slow.
    package var diskAllowanceMillisecondsMax = RaftLimits.diskAllowanceMillisecondsMax
    /// Entries in one append message, at most `RaftLimits.appendEntriesMax`.
    package var appendEntriesMax: Int
    /// The limit on unacknowledged append messages per follower, at most `RaftLimits.inflightMessagesMax`.
    package var inflightMessagesMax: Int
    /// The size of the durable, delivered entries that stay in memory. Older ones are read back from disk.
    package var cachedLogBytes: Int

    package init(
        heartbeatMilliseconds: UInt64 = 50, electionTimeoutMilliseconds: UInt64 = 250,
        appendEntriesMax: Int = RaftLimits.appendEntriesMax, inflightMessagesMax: Int = RaftLimits.inflightMessagesMax,
        cachedLogBytes: Int = RaftLimits.cachedLogBytes
    ) {
        precondition(
            heartbeatMilliseconds > 0 && heartbeatMilliseconds * 2 <= electionTimeoutMilliseconds,
            "an election timeout must hold at least two heartbeats")
        precondition(
            1...RaftLimits.appendEntriesMax ~= appendEntriesMax
                && 1...RaftLimits.inflightMessagesMax ~= inflightMessagesMax,
            "append limits must be positive and within the protocol's limits")
        self.heartbeatMilliseconds = heartbeatMilliseconds
        self.electionTimeoutMilliseconds = electionTimeoutMilliseconds
        marginMillisecondsMax = RaftLimits.marginTimeoutsMax * electionTimeoutMilliseconds
        self.appendEntriesMax = appendEntriesMax
        self.inflightMessagesMax = inflightMessagesMax
        self.cachedLogBytes = cachedLogBytes
    }
}

/// The Raft state recovered from disk at startup.
package struct RestoredLog: Sendable {
    package var hardState: HardState
    /// The metadata of the restored snapshot. Without a snapshot, this is the initial configuration at index 0.
    package var base: SnapshotMetadata
    /// The position just before `entries`. It is at or before `base`.
    package var released: LogPosition
    /// All durable entries after `released`, without gaps. They include the entry at `base` unless it was compacted.
    package var entries: [Entry]
    /// How long the disk took at startup for two syncs, which a vote needs too.
    package var startupWriteMilliseconds: UInt64?

    package init(hardState: HardState, base: SnapshotMetadata, released: LogPosition, entries: [Entry]) {
        self.hardState = hardState
        self.base = base
        self.released = released
        self.entries = entries
    }

    /// Creates the state of a member that has no snapshot, so `entries` start at index 1.
    package init(hardState: HardState, initialConfiguration: Configuration, entries: [Entry]) {
        self.init(
            hardState: hardState, base: SnapshotMetadata(position: .start, configuration: initialConfiguration),
            released: .start, entries: entries)
    }
}

/// The sequence number of a log write, starting at 1. The disk completes writes in this order.
package struct WriteSequence: Comparable, Hashable, Sendable {
    package let rawValue: UInt64

    package init(_ rawValue: UInt64) {
        self.rawValue = rawValue
    }

    /// The sequence number before the first write. It always counts as durable.
    package static var zero: WriteSequence { WriteSequence(0) }

    package static func < (left: WriteSequence, right: WriteSequence) -> Bool { left.rawValue < right.rawValue }
    package static func <= (left: WriteSequence, right: WriteSequence) -> Bool { left.rawValue <= right.rawValue }
}

/// A request to persist the hard state, the base and the entries, in that order.
package struct LogWrite: Equatable, Sendable {
    package var sequence: WriteSequence
    package var hardState: HardState?
    /// Set after installing a snapshot whose last entry is not in the log. All entries are discarded, and the log
    /// continues after this position. The snapshot is already durable.
    package var base: LogPosition?
    /// Consecutive entries that replace the log from their first index on.
    package var entries: [Entry]

    package init(
        sequence: WriteSequence, hardState: HardState?, base: LogPosition? = nil, entries: [Entry]
    ) {
        self.sequence = sequence
        self.hardState = hardState
        self.base = base
        self.entries = entries
    }
}

/// A message, and the write that must be durable before the message is sent.
package struct OutboundMessage: Equatable, Sendable {
    package var message: Message
    package var after: WriteSequence

    package init(message: Message, after: WriteSequence) {
        self.message = message
        self.after = after
    }
}

package enum Role: Equatable, Sendable {
    case follower
    case preCandidate
    case candidate
    case leader
}

/// A member's role, term and leader.
package struct RaftStatus: Equatable, Sendable {
    package var role: Role
    package var term: Term
    /// The leader of `term` as far as this member knows.
    package var leader: MemberID?

    package init(role: Role, term: Term, leader: MemberID?) {
        self.role = role
        self.term = term
        self.leader = leader
    }
}

/// The answer to a read barrier: reads that began before the barrier may be answered from any state that has
/// applied `index` (dissertation §6.4).
package struct ReadyBarrier: Equatable, Sendable {
    package var id: UInt64
    package var index: LogIndex

    package init(id: UInt64, index: LogIndex) {
        self.id = id
        self.index = index
    }
}

/// The effects produced since the last call to `takeOutput`.
package struct Output: Sendable {
    package var write: LogWrite?
    package var messages: [OutboundMessage] = []
    /// Newly committed entries, in order. Each appears once, but `reinstall` redelivers those after its snapshot.
    /// Delivery pauses at an evicted entry until the caller has it read (`readUndeliveredEntries`).
    package var committed: [Entry] = []
    package var readyBarriers: [ReadyBarrier] = []
    /// Read barriers that will never be answered. The caller should retry with new ids.
    package var lostBarriers: [UInt64] = []
    /// Set when a leadership transfer failed and this member remains the leader.
    package var abandonedTransfer: AbandonedTransfer?
    /// Set when this member stepped down because its disk hangs. The value is how long it has waited.
    package var hungWriteMilliseconds: UInt64?
    /// The followers whose hung disks made this member step down.
    package var hungFollowers: [MemberID] = []
    /// Whether the leader stalls much more than this follower, which could take over.
    package var isLeaderLimping = false
    /// Set when role, term or leader changed since the last output.
    package var raftStatus: RaftStatus?

    package init() {}

    @inline(__always) var isEmpty: Bool {
        guard messages.isEmpty, committed.isEmpty, readyBarriers.isEmpty, lostBarriers.isEmpty, hungFollowers.isEmpty,
            case .none = write, case .none = abandonedTransfer, case .none = hungWriteMilliseconds,
            case .none = raftStatus, !isLeaderLimping
        else { return false }
        return true
    }
}

/// The result of a proposal.
package enum ProposeResult: Equatable, Sendable {
    /// The proposal was appended. It takes effect if the entry that commits at `index` has this `term`.
    case accepted(index: LogIndex, term: Term)
    case notLeader
    /// A leadership transfer is in progress. Retry with the next leader, or here if the transfer fails.
    case transferring
    /// The log has too many uncommitted bytes.
    case overloaded
}
