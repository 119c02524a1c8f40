import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordState
import ConcordStorage

/// A backup in progress that replays the whole local log onto a copy of the state.
struct LogBackup: Sendable {
    @Indirect var replay: LogReplay
    /// The requests waiting for this backup. There may be none if it is made only to learn the tokens.
    var reads: [PendingRead]
    /// Whether the next entry is being read from disk.
    var awaitsDisk = false
}

/// The tokens and roles after the last entry of the local log, and the age of the data there.
struct LogEndAccess: Sendable {
    @Indirect var table: AccessTable
    let lastChangeWallMilliseconds: UInt64?

    init(_ state: StateMachine) {
        table = state.access
        lastChangeWallMilliseconds = state.lastChangeWallMilliseconds
    }
}

extension PendingRead {
    var isLocalBackup: Bool {
        if case .backup(isLocal: true) = question { true } else { false }
    }
}

// Local backups without a leader. Unapplied entries may have been acknowledged by a leader that is now permanently
// lost, so the backup includes all of them. It may therefore also contain unacknowledged writes.
//
// A member that has restarted without a leader has applied only its snapshot. The same replay tells it the tokens since
// then, by which it answers those who ask what is wrong with it.

extension Replica {
    private var lacksLatestTokens: Bool {
        !reads.hasCaughtUp && logEndAccess == nil && appliedIndex < raft?.lastIndex ?? .zero
    }

    mutating func beginLogBackup() {
        guard raft != nil, logBackup == nil, isLongOutage, !isStateDiverged else { return }
        let waiting = reads.remove(where: \.isLocalBackup)
        guard !waiting.isEmpty || lacksLatestTokens else { return }
        logBackup = LogBackup(replay: LogReplay(state: state, index: appliedIndex), reads: waiting)
    }

    /// Applies a turn's worth of entries to the copy.
    mutating func continueLogBackup() {
        guard var backup = logBackup.take() else { return }
        defer { if logBackup == nil { release(backup) } }
        guard !backup.reads.isEmpty || lacksLatestTokens, let raft else { return }
        guard raftStatus.leader == nil else {
            // There is a leader again, so fall back to a normal backup of committed state.
            for read in backup.reads { reads.append(read) }
            return
        }
        var (commands, bytes) = (0, 0)
        while backup.replay.index < raft.lastIndex, commands < start.appliedCommandsPerTurn,
            bytes < ReplicaLimits.appliedBytesPerTurn
        {
            let next = backup.replay.index.next
            backup.awaitsDisk = self.raft?.ensureCached(next) == false
            if backup.awaitsDisk { break }
            for entry in raft.entries(in: next...next) {
                bytes += entry.payload.count
                do throws(LogReplay.EntryError) {
                    commands += try backup.replay.apply(entry)
                } catch {
                    for read in backup.reads { reply(read.request, .failed(.recovering)) }
                    logEndAccess = LogEndAccess(backup.replay.state)
                    return
                }
            }
        }
        if backup.replay.index == raft.lastIndex { answer(backup) } else { logBackup = backup }
    }

    /// A replay always ends by itself, unless the disk hangs.
    mutating func endOverdueLogBackups() {
        guard logBackup?.awaitsDisk == true, let waiting = logBackup?.reads else { return }
        for read in waiting where read.deadline <= now { reply(read.request, .failed(timeoutFailure)) }
        logBackup?.reads = waiting.filter { $0.deadline > now }
    }

    private mutating func answer(_ backup: LogBackup) {
        let (state, index) = (backup.replay.state, backup.replay.index)
        logEndAccess = LogEndAccess(state)
        for read in backup.reads {
            guard let cluster = record.clusterID, index > .zero, let base = raft?.base(at: index) else {
                reply(read.request, .failed(.recovering))
                continue
            }
            let clock = max(state.clock, accessClock)
            if let denial = state.access.denial(of: Right(.backups, .read), to: read.principal, clock: clock) {
                reply(read.request, .failed(.denied(denial)))
                continue
            }
            guard read.minimum <= state.revision else {
                reply(read.request, .failed(timeoutFailure))
                continue
            }
            let source = BackupSource(header: SnapshotHeader(cluster: cluster, base: base), state: state)
            effects.replies.append(
                ReplicaReply(
                    id: read.request, result: .backup(source), revision: state.revision, epoch: state.epoch))
        }
    }
}
