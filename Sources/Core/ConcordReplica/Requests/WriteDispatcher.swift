import ConcordBytes
import ConcordModel
import ConcordRaft

/// Decides when each write is sent to the leader, and holds the writes that followers have forwarded to this member.
///
/// Invariants:
/// - An unsent write is in `held` or `costly`, or at or after `nextToSend`, or else `retryAt` is set, so no write is forgotten.
/// - A write with no unsettled send is in no log, so only such a write may fail as having had no effect.
/// - `forwardedBytes` is the total size of the followers' writes in `forwarded` and `held`, and `costlyBytes` of those
///   in `costly`.
struct WriteDispatcher: Sendable {
    /// The followers' writes, and the sequences of this member's.
    typealias Taken = (forwarded: [EncodedCommand], own: [UInt64])

    private enum Held: Sendable {
        /// The write may have been answered since.
        case own(UInt64)
        case forwarded(EncodedCommand)
    }

    private var table: WriteTable
    /// The first sequence not yet sent to the leader of `term`.
    private var nextToSend: UInt64
    private var term = Term.zero
    private var retryAt: UInt64?
    private var forwarded: [EncodedCommand] = []
    private var forwardedBytes = 0
    /// The writes that did not fit into an earlier turn's allowance.
    private var held = FairQueue<Held>()
    /// The writes that wait for room in the log's unapplied tail.
    private var costly = CostlyWrites<Held>()
    private var costlyBytes = 0
    /// The latest origin of each follower while writes are held, which tells what it no longer waits for.
    private var latestOrigins: [UInt128: Origin] = [:]
    /// The size in a batch of the writes that were appended since writes were last sent.
    private var newBytes = 0
    /// Whether earlier writes may be due too.
    private var isRewound = false

    /// The limit of this member's writes, of its followers', and of its uncommitted entries. It follows the memory.
    var bytesMax = ReplicaLimits.waitingBytesMax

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
    var hasUnsent: Bool { nextToSend < table.end || !forwarded.isEmpty || holdsAny }
    private var holdsAny: Bool { holdsBack || costly.count > 0 }
    var holdsBack: Bool { !held.isEmpty }
    var holdsSmall: Bool { held.hasSmall }
    /// The size of the new and the forwarded writes, which the next proposal will probably have.
    var unsentBytes: Int { forwarded.reduce(newBytes) { $0 + $1.batchedBytes } }

    subscript(sequence: UInt64) -> PendingWrite? { table[sequence] }

    /// - Returns: false if there is no room for the write.
    mutating func append(_ write: consuming PendingWrite, bytesMax: Int) -> Bool {
        guard table.bytes + write.command.waitingBytes <= write.command.room(within: min(bytesMax, self.bytesMax)),
            table.span < ReplicaLimits.writesSpanMax
        else {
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
        if holdsAny { dropObsolete() }
        return removed
    }

    /// Returns the writes to send now, and holds the others. This member's are marked as sent, and get their origins.
    mutating func take(_ allowance: WritePacer.Allowance, member: MemberID, boot: UInt64, now: UInt64) -> Taken {
        var taken: Taken
        let dueBytesMax = forwardedBytes + (isRewound ? table.bytes : newBytes)
        if !holdsBack, allowance.small, allowance.large, dueBytesMax <= allowance.bytes {
            taken = (exchange(&forwarded, with: []), takeDueSequences(now: now))
            forwardedBytes = 0
        } else {
            hold(takeDueSequences(now: now))
            taken = release(allowance)
        }
        if costly.count > 0 { releaseCostly(allowance, into: &taken, now: now) }
        let done = table.done
        for sequence in taken.own {
            let origin = Origin(member: member.rawValue, boot: boot, sequence: sequence, done: done)
            table.markSent(sequence, origin, now: now)
        }
        return taken
    }

    private mutating func takeDueSequences(now: UInt64) -> [UInt64] {
        var due: [UInt64] = []
        let candidates = max(nextToSend, table.first)..<table.end
        due.reserveCapacity(candidates.count)
        for sequence in candidates {
            guard let notBefore = table.notBefore(ofUnsent: sequence) else { continue }
            if notBefore <= now { due.append(sequence) } else { retry(at: notBefore) }
        }
        newBytes = 0
        isRewound = false
        nextToSend = table.end
        return due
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

    // MARK: Full links

    /// Forgets the writes of clients that have gone, if they are in no log and would only burden a full link.
    mutating func abandon(_ requests: Set<RequestID>) {
        guard holdsAny else { return }
        for sequence in sequences {
            guard let write = table[sequence], write.isHeld, write.unsettledSends == 0 else { continue }
            if requests.contains(write.request) { _ = table.remove(sequence) }
        }
    }

    @inline(never) private mutating func hold(_ own: [UInt64]) {
        if !holdsAny { latestOrigins = [:] }
        for command in exchange(&forwarded, with: []) {
            held.append(.forwarded(command), bytes: command.bytes.count, caller: command.caller)
            if let origin = command.origin { latestOrigins[origin.member] = origin }
        }
        for sequence in own {
            guard let command = table[sequence]?.command else { continue }
            table[sequence]?.isHeld = true
            held.append(.own(sequence), bytes: command.bytes.count, caller: command.caller)
        }
    }

    @inline(never) private mutating func release(_ allowance: WritePacer.Allowance) -> Taken {
        var taken: Taken = ([], [])
        var takenBytes = 0
        while let (write, bytes) = held.popFirst(
            small: allowance.small, large: allowance.large,
            atMost: takenBytes == 0 ? .max : allowance.bytes - takenBytes)
        {
            switch write {
            case .own(let sequence):
                guard table[sequence] != nil else { continue }
                taken.own.append(sequence)
            case .forwarded(let command):
                forwardedBytes -= command.waitingBytes
                taken.forwarded.append(command)
            }
            takenBytes += bytes
        }
        return taken
    }

    /// Drops the held writes that their members have answered, if only with a timeout.
    private mutating func dropObsolete() {
        let isObsolete = { [table, latestOrigins] (write: Held) in
            switch write {
            case .own(let sequence): return table[sequence] == nil
            case .forwarded(let command):
                guard let origin = command.origin, let latest = latestOrigins[origin.member] else { return false }
                return latest.boot == origin.boot && origin.sequence <= latest.done
            }
        }
        for case .forwarded(let command) in held.remove(where: isObsolete) { forwardedBytes -= command.waitingBytes }
        for case .forwarded(let command) in costly.remove(where: isObsolete) { costlyBytes -= command.waitingBytes }
    }

    // MARK: Costly writes

    var knowsCostlyWrites: Bool { !costly.isIdle }

    /// Has the write that was appended last wait among the costly ones, if it is one.
    /// - Parameter isOwn: whether it is this member's, or else a follower's.
    mutating func holdIfCostly(isOwn: Bool, guessedSteps: Int, now: UInt64) {
        guard let command = isOwn ? table[table.end - 1]?.command : forwarded.last else { return }
        let habit = WriteHabit(of: command, guessedSteps: guessedSteps)
        guard guessedSteps >= ReplicaLimits.costlySteps || costly.knows(habit) else { return }
        if isOwn {
            table[table.end - 1]?.isHeld = true
            newBytes -= command.batchedBytes
        } else {
            forwarded.removeLast()
            forwardedBytes -= command.waitingBytes
            costlyBytes += command.waitingBytes
            if let origin = command.origin { latestOrigins[origin.member] = origin }
        }
        let write: Held = isOwn ? .own(table.end - 1) : .forwarded(command)
        costly.append(write, bytes: command.bytes.count, of: habit, guessedSteps: guessedSteps, now: now)
    }

    @inline(never)
    private mutating func releaseCostly(_ allowance: WritePacer.Allowance, into taken: inout Taken, now: UInt64) {
        let released = costly.release(allowance, now: now)
        for write in released {
            switch write {
            case .own(let sequence): if table[sequence] != nil { taken.own.append(sequence) }
            case .forwarded(let command):
                costlyBytes -= command.waitingBytes
                taken.forwarded.append(command)
            }
        }
        if now < costly.restsUntil { retry(at: costly.restsUntil) }
    }

    mutating func proposed(through index: LogIndex) { costly.proposed(through: index) }
    mutating func charge(_ habit: WriteHabit, steps: Int, now: UInt64) { costly.charge(habit, steps: steps, now: now) }
    mutating func noteLaggard(_ hasLaggard: Bool) { costly.hasLaggard = hasLaggard }

    /// Makes room for further costly writes once earlier ones are applied. A follower goes by their answers.
    @inline(never) mutating func follow(applied: LogIndex, now: UInt64) {
        let hasEnded = costly.endRounds(now: now) { [table] round in
            round.index <= applied
                && !round.elements.contains {
                    if case .own(let sequence) = $0 { table[sequence] != nil } else { false }
                }
        }
        if hasEnded, costly.count > 0 { retry(at: max(now, costly.restsUntil)) }
    }

    // MARK: Sending again

    /// Asks for a turn at `time` that looks at all unsent writes.
    mutating func retry(at time: UInt64) { retryAt = min(retryAt ?? .max, time) }

    mutating func tick(now: UInt64) {
        guard let at = retryAt, at <= now else { return }
        retryAt = nil
        rewind()
    }

    /// Marks all writes for resending if the term has changed.
    mutating func follow(_ term: Term) {
        guard term != self.term else { return }
        self.term = term
        // The log may lose the entries that the rounds wait for.
        _ = costly.endRounds(now: 0) { _ in true }
        for sequence in sequences {
            table[sequence]?.notBefore = 0
            table[sequence]?.retryDoublings = 0
        }
        resendAll()
    }

    /// Refused writes keep their delays, because a new connection does not change the leader's mind.
    mutating func resendAll() {
        rewind()
        for sequence in sequences { table[sequence]?.sentAt = nil }
    }

    /// Marks the writes for resending that got no response, because the connection dropped or the leader is stuck.
    mutating func resendUnanswered(now: UInt64) {
        let patience =
            ReplicaLimits.resendMilliseconds * UInt64(1 + table.bytes / ReplicaLimits.forwardedBytesPerResend)
        for sequence in sequences {
            guard let sentAt = table[sequence]?.sentAt, sentAt + patience <= now else { continue }
            table[sequence]?.sentAt = nil
            rewind()
        }
    }

    private mutating func rewind() {
        nextToSend = table.first
        isRewound = true
    }

    // MARK: Followers' writes

    /// Holds a forwarded write until the next proposal.
    /// - Returns: the reason if there is no room for it.
    mutating func append(forwarded command: EncodedCommand) -> AppendRefusal? {
        guard forwarded.count + held.count + costly.count < ReplicaLimits.waitingRequestsMax else { return .overloaded }
        guard forwardedBytes + costlyBytes + command.waitingBytes <= command.room(within: bytesMax) else {
            return .notAppended
        }
        forwarded.append(command)
        forwardedBytes += command.waitingBytes
        return nil
    }

    mutating func takeForwarded() -> [EncodedCommand] {
        var commands = exchange(&forwarded, with: [])
        if holdsAny, forwardedBytes + costlyBytes > 0 {
            func isForwarded(_ write: Held) -> Bool { if case .forwarded = write { true } else { false } }
            let removed = held.remove(where: isForwarded) + costly.remove(where: isForwarded)
            for case .forwarded(let command) in removed { commands.append(command) }
        }
        forwardedBytes = 0
        costlyBytes = 0
        return commands
    }

    var invariants: Invariants {
        var (copy, heldOwn, followersBytes) = (held, Set<UInt64>(), forwarded.reduce(0) { $0 + $1.waitingBytes })
        var costly = costly
        for write in copy.remove(where: { _ in true }) + costly.remove(where: { _ in true }) {
            switch write {
            case .own(let sequence): heldOwn.insert(sequence)
            case .forwarded(let command): followersBytes += command.waitingBytes
            }
        }
        let pending = sequences.compactMap { sequence in table[sequence].map { (sequence: sequence, write: $0) } }
        return [
            "the writes are counted": table.count == pending.count && copy.isEmpty && costly.count == 0,
            "the writes' bytes are counted": table.bytes == pending.reduce(0) { $0 + $1.write.command.waitingBytes },
            "the followers' bytes are counted": forwardedBytes + costlyBytes == followersBytes,
            "the oldest slot has a write": table.first == pending.first?.sequence ?? table.end,
            "a held write is in the queue": pending.allSatisfy { !$0.write.isHeld || heldOwn.contains($0.sequence) },
            "no unsent write is forgotten": retryAt != nil
                || pending.allSatisfy { $0.write.sentAt != nil || $0.write.isHeld || $0.sequence >= nextToSend },
        ]
    }
}
