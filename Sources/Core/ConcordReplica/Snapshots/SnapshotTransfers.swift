import ConcordRaft
import ConcordStorage

/// The leader's snapshot transfers to members that cannot catch up from its log.
///
/// Chunks are sent within a sliding window of unacknowledged bytes. If acknowledgements stop, the leader probes for the
/// receiver's offset and resumes from there. A new leader that has the same snapshot resumes in the same way.
struct SnapshotTransfers: Sendable {
    struct Transfer: Sendable {
        let member: MemberID
        let identity: SnapshotIdentity
        /// Bytes the receiver has acknowledged.
        var acknowledged: UInt64 = 0
        /// Bytes read or queued for reading from the file.
        var requested: UInt64 = 0
        /// Bytes sent. Invariant: `acknowledged <= sent <= requested`.
        var sent: UInt64 = 0
        /// Whether the receiver has answered the latest probe.
        var isAnswered = false
        var askAgainAt: UInt64 = 0
        /// Whether a connection has ended since the last answer, and may have taken chunks with it.
        var wasReconnected = false
        /// The number of probes that await an answer, by the value of `sent` at their time.
        var probes: [UInt64: Int] = [:]

        /// Returns whether an answer may belong to an earlier probe, which went out before the chunks that it lacks.
        /// Probes get lost too, so only one answer is excused.
        mutating func excusesAnswer(_ received: UInt64) -> Bool {
            if wasReconnected { probes = [:] }
            probes = probes.filter { $0.key >= received }
            guard received == acknowledged, let count = probes[received] else { return false }
            probes[received] = isAnswered && count > 1 ? count - 1 : nil
            return received < sent
        }
    }

    enum Step: Equatable {
        case queryStatus(MemberID, SnapshotIdentity)
        case read(MemberID, SnapshotIdentity, offset: UInt64, count: Int)
    }

    /// The active transfers, sorted by member id.
    private(set) var all: [Transfer] = []
    /// Suspended transfers. They pin neither snapshot nor log, and resume only if their snapshot still exists.
    private var interrupted: [Transfer] = []
    /// Members that have received a snapshot and are catching up on the entries after it.
    private(set) var catchingUp: [MemberID] = []

    /// Snapshots whose files are being verified.
    private var awaitingVerification: Set<SnapshotIdentity> = []

    var isIdle: Bool { all.isEmpty && interrupted.isEmpty && catchingUp.isEmpty }

    var identities: Set<SnapshotIdentity> { Set(all.map(\.identity)) }

    var nextDeadline: UInt64 { all.map(\.askAgainAt).min() ?? .max }

    /// Makes `members` the set of active receivers. Each continues its active or suspended transfer if it has one, and
    /// otherwise gets the newest snapshot.
    /// - Parameter waiting: members that need a snapshot but cannot be sent one now.
    /// - Parameter kept: the available snapshots, newest first.
    /// - Returns: whether a transfer ended.
    mutating func serve(_ members: [MemberID], waiting: Set<MemberID>, with kept: [SnapshotIdentity]) -> Bool {
        var going: [Transfer] = []
        for transfer in all {
            if members.contains(transfer.member) {
                going.append(transfer)
            } else if waiting.contains(transfer.member) {
                interrupted.append(transfer)
            } else {
                catchingUp.append(transfer.member)
            }
        }
        let ended = going.count < all.count
        interrupted.removeAll {
            !kept.contains($0.identity) || !members.contains($0.member) && !waiting.contains($0.member)
        }
        for member in members where !going.contains(where: { $0.member == member }) {
            let before = interrupted.first { $0.member == member }
            guard let identity = before?.identity ?? kept.first else { continue }
            going.append(Transfer(member: member, identity: identity))
        }
        interrupted.removeAll { members.contains($0.member) }
        catchingUp.removeAll { members.contains($0) || waiting.contains($0) }
        all = going.sorted { $0.member < $1.member }
        return ended
    }

    /// Stops retaining log for the members in `catchingUp` for which `isBehind` is false.
    /// - Returns: whether any member was dropped.
    mutating func follow(_ isBehind: (MemberID) -> Bool) -> Bool {
        let before = catchingUp.count
        catchingUp.removeAll { !isBehind($0) }
        return catchingUp.count < before
    }

    /// Cancels transfers of snapshots older than `index`, because the entries that follow them have been compacted.
    /// - Parameter exempt: returns true for members that have those entries in their own log.
    /// - Returns: whether a transfer ended.
    mutating func end(below index: LogIndex, but exempt: (MemberID) -> Bool) -> Bool {
        let before = all.count
        all.removeAll { $0.identity.index < index && !exempt($0.member) }
        return all.count < before
    }

    /// Returns the probes and chunk reads that are due.
    mutating func steps(now: UInt64, _ settings: SnapshotSettings) -> [Step] {
        var steps: [Step] = []
        for position in all.indices {
            if now >= all[position].askAgainAt {
                all[position].askAgainAt = now + ReplicaLimits.resendMilliseconds
                all[position].probes[all[position].sent, default: 0] += 1
                all[position].isAnswered = false
                steps.append(.queryStatus(all[position].member, all[position].identity))
            }
            while let step = nextRead(position, settings) { steps.append(step) }
        }
        return steps
    }

    private mutating func nextRead(_ position: Int, _ settings: SnapshotSettings) -> Step? {
        let transfer = all[position]
        guard transfer.isAnswered, transfer.requested < transfer.identity.bytes else { return nil }
        let left = transfer.identity.bytes - transfer.requested
        let count = min(left, UInt64(settings.chunkBytes))
        guard transfer.requested + count - transfer.acknowledged <= UInt64(settings.windowBytes) else { return nil }
        all[position].requested += count
        return .read(transfer.member, transfer.identity, offset: transfer.requested, count: Int(count))
    }

    /// Records a receiver's acknowledgement.
    /// - Returns: whether to verify the local file, because the receiver discarded the complete snapshot.
    mutating func recordResponse(_ status: SnapshotStatus, from member: MemberID, now: UInt64) -> Bool {
        guard let position = position(of: member, status.identity) else { return false }
        let isRejected = status.received == 0 && all[position].acknowledged == status.identity.bytes
        all[position].askAgainAt = now + ReplicaLimits.resendMilliseconds
        // On a narrow link, a probe is overtaken by the answers to earlier chunks. They show that nothing is lost.
        let transfer = all[position]
        let isStuck = !transfer.isAnswered && (status.received <= transfer.acknowledged || transfer.wasReconnected)
        let isLate = all[position].excusesAnswer(status.received)
        if isStuck && !isLate || status.received == 0 && transfer.acknowledged > 0 {
            all[position].requested = status.received
            all[position].sent = status.received
            all[position].acknowledged = status.received
        }
        all[position].isAnswered = true
        all[position].wasReconnected = false
        all[position].acknowledged = max(all[position].acknowledged, status.received)
        all[position].sent = max(all[position].sent, status.received)
        all[position].requested = max(all[position].requested, status.received)
        return isRejected && awaitingVerification.insert(status.identity).inserted
    }

    /// Asks the member at once where to go on.
    mutating func reconnected(_ member: MemberID) {
        guard let position = all.firstIndex(where: { $0.member == member }) else { return }
        all[position].wasReconnected = true
        all[position].isAnswered = false
        all[position].askAgainAt = 0
    }

    func acknowledgedBytes(of member: MemberID) -> UInt64 { all.first { $0.member == member }?.acknowledged ?? 0 }

    /// Records that the local file is intact, so the corruption happened in transit.
    mutating func verified(_ identity: SnapshotIdentity) {
        awaitingVerification.remove(identity)
    }

    /// Returns whether a chunk that has been read is the next to send. After a reconnect, only the receiver can say
    /// which one that is, and the chunks that were queued by then are read again.
    mutating func takeChunk(_ range: Range<UInt64>, of identity: SnapshotIdentity, for member: MemberID) -> Bool {
        guard let position = position(of: member, identity), !all[position].wasReconnected,
            range.contains(all[position].sent)
        else { return false }
        all[position].sent = range.upperBound
        return true
    }

    /// Cancels the member's transfer if its snapshot is older than `index`.
    mutating func end(for member: MemberID, below index: LogIndex) {
        all.removeAll { $0.member == member && $0.identity.index < index }
    }

    /// Cancels all transfers of a missing or corrupt snapshot, so that they restart with another one.
    mutating func gone(_ identity: SnapshotIdentity) {
        awaitingVerification.remove(identity)
        all.removeAll { $0.identity == identity }
        interrupted.removeAll { $0.identity == identity }
    }

    private func position(of member: MemberID, _ identity: SnapshotIdentity) -> Int? {
        all.firstIndex { $0.member == member && $0.identity == identity }
    }
}
