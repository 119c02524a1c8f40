import ConcordModel
import ConcordRaft
import ConcordState
import ConcordStorage

// The write path: a client write is queued, sent to the leader, and answered when its entry is applied.
//
// Every write carries (member, boot, sequence, done), which `apply` uses for deduplication. This member can therefore
// resend it to any leader until it times out. A write fails early only if every leader it was sent to has confirmed
// that it did not append it.

extension Replica {
    @inline(__always) mutating func enqueue(
        _ operation: Operation, retry: IdempotencyToken, tokens: [LockToken], principal: [UInt8],
        request: RequestID,
        deadline: UInt64
    ) {
        // The origin is a placeholder that is filled in on each send.
        let command = EncodedCommand(
            Command(
                operation: operation, origin: unsentOrigin,
                retry: retry, principal: principal, featureLevel: state.featureLevel,
                wallMilliseconds: wallMilliseconds, tokens: tokens))
        // Once in the log, a command in a newer format would halt every member running an older build.
        guard command.formatFeatureLevel <= state.featureLevel else {
            return reply(request, .outcome(unsupportedOutcome))
        }
        let guess = command.searches ? guessedSteps(of: operation) : 0
        let write = PendingWrite(request: request, deadline: deadline, command: command)
        guard writes.append(write, bytesMax: pendingWriteBytesMax) else { return reply(request, .failed(.overloaded)) }
        if guess > 0 || writes.knowsCostlyWrites { writes.holdIfCostly(isOwn: true, guessedSteps: guess, now: now) }
    }

    /// A write gets its sequence number when it is queued.
    @inline(__always) private var unsentOrigin: Origin {
        Origin(member: record.id.rawValue, boot: record.boot, sequence: 0, done: 0)
    }

    /// The refusal for a request that needs a higher feature level than the cluster's.
    private var unsupportedOutcome: Outcome {
        let refusal = Refusal(.featureLevelTooLow, number: UInt64(state.featureLevel))
        return Outcome(revision: state.revision, verdict: .refused(refusal))
    }

    /// Proposes the unsent writes if this member is the leader, and forwards them otherwise.
    mutating func dispatchWrites() {
        guard let leader = raftStatus.leader, !comparison.isReadOnly else { return refuseForwarded() }
        if leader == record.id {
            // Hold writes during a transfer. They go to the new leader, or are proposed here if it fails.
            guard consensus?.isTransferring() != true else { return }
            propose()
        } else {
            refuseForwarded()
            for sequence in takeWritesToSend().own {
                guard let command = writes[sequence]?.command else { continue }
                send(.forward(command), to: leader)
            }
        }
    }

    private mutating func propose() {
        let newBytes = writes.unsentBytes
        var origins: [Origin] = []
        let isFull = space.mayHaveFullDisk && lacksDiskSpaceQuorum
        let (forwarded, own) = takeWritesToSend()
        var batch = CommandBatch(expecting: writes.holdsBack ? 0 : min(newBytes, ReplicaLimits.batchBytes))
        origins.reserveCapacity(forwarded.count + own.count)
        for command in forwarded { add(command, to: &batch, &origins, isDiskFull: isFull) }
        for sequence in own {
            if let command = writes[sequence]?.command { add(command, to: &batch, &origins, isDiskFull: isFull) }
        }
        if !origins.isEmpty { propose(batch, of: origins) }
        if writes.knowsCostlyWrites { writes.proposed(through: consensus?.lastIndex ?? .zero) }
    }

    /// - Parameter isDiskFull: whether to reject commands that need disk space.
    @inline(__always) private mutating func add(
        _ command: EncodedCommand, to batch: inout CommandBatch, _ origins: inout [Origin], isDiskFull: Bool
    ) {
        guard let origin = command.origin else { return }
        if isDiskFull, command.needsDiskSpace { return refuse(origin, refusalForSpace) }
        if command.concernsProposer { batch.append(prepare(command)) } else { batch.append(command) }
        origins.append(origin)
        guard batch.isFull else { return }
        propose(exchange(&batch, with: CommandBatch()), of: origins)
        origins = []
    }

    /// Takes note of a command that is about to be proposed, and returns it as it goes into the log.
    @inline(never) private mutating func prepare(_ encoded: EncodedCommand) -> EncodedCommand {
        var command = encoded.decoded
        switch command.operation {
        case .lock:
            // The clock of the machine that restored may have been wrong, so the takeover is dated by its age.
            let age = state.members.takeoverClock.map { heardClusterClock - min(heardClusterClock, $0) }
            command.operation = command.operation.stamped(
                leaderTime: wallMilliseconds, takeoverTime: age.map { wallMilliseconds - min(wallMilliseconds, $0) })
            return EncodedCommand(command)
        case .lease(.evict(let lease, _)): leaseExpiry.willEvict(lease)
        default: proposals.batchedMembershipCommand()
        }
        return encoded
    }

    private mutating func propose(_ batch: consuming CommandBatch, of origins: [Origin]) {
        let bytesMax = writes.bytesMax
        let result = raft?.propose(batch.payload(), uncommittedBytesMax: bytesMax) ?? .notLeader
        proposals.proposedBatch(result)
        if leaseExpiry.hasUnproposedEvictions { leaseExpiry.proposedEvictions(result) }
        switch result {
        case .accepted: break
        case .notLeader, .transferring, .overloaded:
            for origin in origins { refuse(origin, result == .overloaded ? .overloaded : .notAppended) }
        }
    }

    /// Notifies a write's originating member that the write was not appended.
    private mutating func refuse(_ origin: Origin, _ reason: AppendRefusal) {
        let (member, boot, sequence) = (MemberID(origin.member), origin.boot, origin.sequence)
        guard member != record.id else { return refused(sequence, reason) }
        switch reason {
        case .notAppended: send(.forwardRefused(boot: boot, sequence: sequence, overloaded: false), to: member)
        case .overloaded: send(.forwardRefused(boot: boot, sequence: sequence, overloaded: true), to: member)
        case .noSpace: send(.forwardRefusedForSpace(boot: boot, sequence: sequence), to: member)
        }
    }

    mutating func receive(forwarded command: EncodedCommand, from sender: MemberID) {
        guard let origin = command.origin, origin.member == sender.rawValue, !command.isLeaderOnly,
            command.requiredFeatureLevel <= start.featureLevel
        else { return }
        // The sender has applied a feature level increase that this member has not. It will retry.
        guard command.formatFeatureLevel <= state.featureLevel else { return refuse(origin, .notAppended) }
        if let reason = writes.append(forwarded: command) { return refuse(origin, reason) }
        let guess = command.searches ? guessedSteps(of: command.decoded.operation) : 0
        if guess > 0 || writes.knowsCostlyWrites { writes.holdIfCostly(isOwn: false, guessedSteps: guess, now: now) }
    }

    /// Rejects all forwarded writes when this member cannot propose them.
    private mutating func refuseForwarded() {
        for command in writes.takeForwarded() {
            if let origin = command.origin { refuse(origin, .notAppended) }
        }
    }

    /// Handles the definite rejection of one send of a write, by retrying or failing the write.
    mutating func refused(_ sequence: UInt64, _ reason: AppendRefusal) {
        if let (request, failure) = writes.refused(sequence, reason, now: now) { reply(request, .failed(failure)) }
    }

    /// Answers the write that a command of this member and boot stands for. After a rollback, the log has such commands
    /// from a forgotten run, whose outcomes must reach no client.
    /// - Parameter wallMilliseconds: the command's, which tells it from another with its number.
    mutating func answerWrite(_ sequence: UInt64, wallMilliseconds: UInt64, _ outcome: consuming Outcome) {
        guard let write = writes.remove(sequence) else {
            if !(runs.firstSequence..<writes.sequences.upperBound ~= sequence) { haltAfterRollback(.forgottenWrites) }
            return
        }
        guard write.command.wallMilliseconds == wallMilliseconds, !outcome.isSuperseded else {
            reply(write.request, .failed(.outcomeUnknown))
            return haltAfterRollback(.forgottenWrites)
        }
        if !waitForLock(write, outcome) { reply(write.request, .outcome(outcome)) }
    }

    /// Fails the requests that have timed out.
    mutating func endOverdueRequests() {
        for write in writes.remove(dueBy: now) {
            reply(write.request, .failed(write.unsettledSends > 0 ? .outcomeUnknown : timeoutFailure))
        }
        endOverdueTransfers()
        endLockWaits(dueBy: now)
        endPolls()
        endOverdueLogBackups()
        reads.mergeRepeatedKeepAlives(dueBy: now)
        for read in reads.remove(where: { $0.deadline <= now }) { fail(read, timeoutFailure) }
        for request in keepAlives.remove(where: { $0.deadline <= now }) { reply(request, .failed(timeoutFailure)) }
        for read in positionReads.remove(where: { [now] in $1.deadline <= now }) { fail(read, timeoutFailure) }
    }

    /// Fails all pending requests. Those that may still take effect get `outcomeUnknown` instead of `failure`.
    mutating func endAllRequests(
        _ failure: RequestFailure = .noLeader(retryAfterMilliseconds: ReplicaLimits.noLeaderRetryMilliseconds)
    ) {
        endAllWrites(failure)
        endLockWaits(dueBy: .max)
        endAllPolls(failure)
        for pending in transfers.pending {
            transfers[pending.id] = nil
            reply(pending.request, .failed(pending.chosen == nil ? failure : .outcomeUnknown))
        }
        for request in keepAlives.remove(where: { _ in true }) { reply(request, .failed(failure)) }
        for read in reads.remove(where: { _ in true }) + (logBackup?.reads ?? []) { fail(read, failure) }
        if let backup = logBackup.take() { release(backup) }
        for read in positionReads.remove(where: { _, _ in true }) { fail(read, failure) }
    }

    /// Fails a read. A keep-alive is dropped silently, because its sender retries until its own deadline.
    private mutating func fail(_ read: PendingRead, _ failure: RequestFailure) {
        if case .keepAlive = read.question { return }
        reply(read.request, .failed(failure))
    }

    mutating func endAllWrites(_ failure: RequestFailure) {
        for write in writes.remove(dueBy: .max) {
            reply(write.request, .failed(write.unsettledSends > 0 ? .outcomeUnknown : failure))
        }
    }

    /// The failure for a request that timed out without any effect.
    var timeoutFailure: RequestFailure {
        guard raft != nil else { return .recovering }
        return raftStatus.leader == nil
            ? .noLeader(retryAfterMilliseconds: ReplicaLimits.noLeaderRetryMilliseconds) : .timeout
    }
}

extension Outcome {
    /// Whether the state knows of a later boot or write of the command's member.
    @inline(__always) fileprivate var isSuperseded: Bool {
        guard case .refused(let refusal) = verdict else { return false }
        return refusal.code == .superseded && refusal.number == nil
    }
}

extension CommandBatch {
    fileprivate var isFull: Bool {
        byteCount >= ReplicaLimits.batchBytes || Int(count) == ModelLimits.commandsPerEntryMax
            || extraWork >= ModelLimits.extraWorkPerEntry
    }
}

extension EncodedCommand {
    /// The approximate memory the command uses while queued.
    var waitingBytes: Int { bytes.count + 64 }
    var batchedBytes: Int { bytes.count + 4 }
    var isLarge: Bool { bytes.count > ReplicaLimits.smallRequestBytesMax }

    /// Returns the limit of a queue's size for this command. Large ones leave some room for small ones.
    func room(within bytesMax: Int) -> Int { isLarge ? bytesMax - bytesMax / 128 : bytesMax }
}
