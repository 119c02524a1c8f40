import ConcordModel
import ConcordRaft

/// Decides when each write is sent to the leader, and holds the writes that followers have forwarded to this member.
///
/// Invariants:
/// - An unsent write is at or after `nextToSend`, or else `retryAt` is set, so no write is forgotten.
/// - A write with no unsettled send is in no log, so only such a write may fail as having had no effect.
/// - `forwardedBytes` is the total size of `forwarded`.
struct WriteDispatcher: Sendable {
    private var table: WriteTable
    /// The first sequence not yet sent to the leader of `term`.
    private var nextToSend: UInt64
    private var term = Term.zero
    private var retryAt: UInt64?
    private var forwarded: [EncodedCommand] = []
    private var forwardedBytes = 0
    /// The size in a batch of the writes that were appended since writes were last sent.
    private var newBytes = 0

    init(firstSequence: UInt64) {
        table = WriteTable(first: firstSequence)
        nextToSend = firstSequence
    }

    // MARK: This member's writes

    var count: Int { table.count }
    var bytes: Int { table.bytes }
    /// The sequences from the oldest unanswered write to the newest write.
    var sequences: Range<UInt64> { table.first..<table.end }
    /// When a turn is due to send writes again.
    var nextDeadline: UInt64 { retryAt ?? .max }

    /// Whether a write of this member may be due to be sent, or a follower's waits.
    var hasUnsent: Bool { nextToSend < table.end || !forwarded.isEmpty }
    /// The size of the new and the forwarded writes, which the next proposal will probably have.
    var unsentBytes: Int { forwarded.reduce(newBytes) { $0 + $1.batchedBytes } }

    subscript(sequence: UInt64) -> PendingWrite? { table[sequence] }

    /// - Returns: false if there is no room for the write.
    mutating func append(_ write: consuming PendingWrite, bytesMax: Int) -> Bool {
        guard table.bytes + write.command.waitingBytes <= bytesMax, table.span < ReplicaLimits.writesSpanMax else {
            return false
        }
        newBytes += write.command.batchedBytes
        _ = table.append(write)
        return true
    }

    /// Removes a write that is about to be answered.
    mutating func remove(_ sequence: UInt64) -> PendingWrite? { table.remove(sequence) }

    /// Removes and returns the writes whose deadline is at or before `time`, oldest first.
    mutating func remove(dueBy time: UInt64) -> [PendingWrite] {
        var removed: [PendingWrite] = []
        for sequence in sequences where table[sequence]?.deadline ?? 0 <= time {
            if let write = table.remove(sequence) { removed.append(write) }
        }
        return removed
    }

    /// Returns the sequences of the writes due to be sent, marking each as sent and updating its origin.
    mutating func takeSequencesToSend(member: MemberID, boot: UInt64, now: UInt64) -> [UInt64] {
        var taken: [UInt64] = []
        let (done, candidates) = (table.done, max(nextToSend, table.first)..<table.end)
        taken.reserveCapacity(candidates.count)
        for sequence in candidates {
            guard let notBefore = table.notBefore(ofUnsent: sequence) else { continue }
            guard notBefore <= now else {
                retry(at: notBefore)
                continue
            }
            let origin = Origin(member: member.rawValue, boot: boot, sequence: sequence, done: done)
            table.markSent(sequence, origin, now: now)
            taken.append(sequence)
        }
        newBytes = 0
        nextToSend = table.end
        return taken
    }

    /// Handles the definite rejection of one send of a write.
    /// - Returns: the request and its failure, or `nil` if the write will be sent again.
    mutating func refused(_ sequence: UInt64, _ reason: AppendRefusal, now: UInt64) -> (RequestID, RequestFailure)? {
        guard var write = table[sequence], write.unsettledSends > 0 else { return nil }
        write.unsettledSends -= 1
        if let failure = reason.failure, write.unsettledSends == 0 {
            _ = table.remove(sequence)
            return (write.request, failure)
        }
        write.sentAt = nil
        write.notBefore = now + (ReplicaLimits.refusedRetryMilliseconds << write.retryDoublings)
        write.retryDoublings = min(write.retryDoublings + 1, ReplicaLimits.refusedRetryDoublingsMax)
        table[sequence] = write
        retry(at: write.notBefore)
        return nil
    }

    // MARK: Sending again

    /// Asks for a turn at `time` that looks at all unsent writes.
    mutating func retry(at time: UInt64) { retryAt = min(retryAt ?? .max, time) }

    mutating func tick(now: UInt64) {
        guard let at = retryAt, at <= now else { return }
        retryAt = nil
        nextToSend = table.first
    }

    /// Marks all writes for resending if the term has changed.
    mutating func follow(_ term: Term) {
        guard term != self.term else { return }
        self.term = term
        for sequence in sequences {
            table[sequence]?.notBefore = 0
            table[sequence]?.retryDoublings = 0
        }
        resendAll()
    }

    /// Refused writes keep their delays, because a new connection does not change the leader's mind.
    mutating func resendAll() {
        nextToSend = table.first
        for sequence in sequences { table[sequence]?.sentAt = nil }
    }

    /// Marks the writes for resending that got no response, because the connection dropped or the leader is stuck.
    mutating func resendUnanswered(now: UInt64) {
        let patience =
            ReplicaLimits.resendMilliseconds * UInt64(1 + table.bytes / ReplicaLimits.forwardedBytesPerResend)
        for sequence in sequences {
            guard let sentAt = table[sequence]?.sentAt, sentAt + patience <= now else { continue }
            table[sequence]?.sentAt = nil
            nextToSend = table.first
        }
    }

    // MARK: Followers' writes

    /// Holds a forwarded write until the next proposal.
    /// - Returns: the reason if there is no room for it.
    mutating func append(forwarded command: EncodedCommand) -> AppendRefusal? {
        guard forwarded.count < ReplicaLimits.waitingRequestsMax else { return .overloaded }
        guard forwarded.isEmpty || forwardedBytes + command.waitingBytes <= ReplicaLimits.waitingBytesMax else {
            return .notAppended
        }
        forwarded.append(command)
        forwardedBytes += command.waitingBytes
        return nil
    }

    mutating func takeForwarded() -> [EncodedCommand] {
        let commands = forwarded
        forwarded = []
        forwardedBytes = 0
        return commands
    }

    /// See `Replica.leftovers`.
    var leftovers: [(name: String, size: Int)] {
        let pending: [Int] = sequences.compactMap { table[$0]?.command.waitingBytes }
        return [
            ("finished writes", table.count - pending.count),
            ("bytes of finished writes", pending.reduce(table.bytes, -)),
            ("slots of finished writes", pending.isEmpty ? table.span : 0),
            ("bytes of forwarded writes", forwarded.isEmpty ? forwardedBytes : 0),
        ]
    }
}
