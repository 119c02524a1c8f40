internal import ConcordBytes
internal import ConcordEndpoints
internal import ConcordHTTP
internal import ConcordReplica

/// The connection's state for a backup that is being streamed.
struct BackupTransfer {
    /// The request id, which also identifies the backup to `BackupThread`.
    let id: UInt64
    let keepAlive: Bool
    let begunAt: UInt64
    /// Whether a chunk has been requested but not yet delivered.
    var isChunkRequested = false
    /// The number of backup bytes written to the output buffer.
    var bytes: UInt64 = 0
    /// The number of bytes written to the socket since the transfer began.
    var sentBytes: UInt64 = 0

    /// The time at which the client is dropped as too slow. A transfer pins a copy of the state in memory, so the
    /// client must sustain a minimum rate after an initial grace period.
    var deadline: UInt64 {
        begunAt + ServerLimits.sendMilliseconds + sentBytes * 1000 / ServerLimits.backupBytesPerSecondMin
    }
}

/// A completed or aborted backup that is waiting to be logged.
struct FinishedBackup {
    var bytes: UInt64
    var milliseconds: UInt64
    var isComplete: Bool
}

extension ClientConnections {
    /// Counts a newly submitted request towards the limit of concurrent backups.
    func reserveBackup(on connection: ClientConnection) {
        connection.holdsBackup = true
        backupsCount += 1
        localMember.isAtBackupLimit = backupsCount >= ServerLimits.backupsMax
    }

    /// Releases the connection's backup reservation and ends its transfer, if one has started.
    func releaseBackup(of connection: ClientConnection, isComplete: Bool, now: UInt64) {
        guard connection.holdsBackup else { return }
        if let transfer = connection.backup {
            finishedBackups.append(
                FinishedBackup(bytes: transfer.bytes, milliseconds: now - transfer.begunAt, isComplete: isComplete))
            if !isComplete { backups.end(transfer.id) }
        }
        connection.backup = nil
        connection.holdsBackup = false
        backupsCount -= 1
        localMember.isAtBackupLimit = backupsCount >= ServerLimits.backupsMax
    }

    /// Aborts all transfers at shutdown, and returns the backups that have not been logged yet.
    func abortBackups(now: UInt64) -> [FinishedBackup] {
        for connection in connections.elements { releaseBackup(of: connection, isComplete: false, now: now) }
        return finishedBackups
    }

    /// Starts streaming the backup. The response head must already be in the output buffer.
    func beginBackup(
        _ source: BackupSource, on connection: ClientConnection, id: RequestID, keepAlive: Bool, now: UInt64
    ) {
        connection.backup = BackupTransfer(id: id.rawValue, keepAlive: keepAlive, begunAt: now)
        backups.begin(id.rawValue, source)
        continueBackup(of: connection)
    }

    /// Requests the next chunk once the output has drained enough, so a slow client holds at most two chunks.
    func continueBackup(of connection: ClientConnection) {
        guard let transfer = connection.backup, !transfer.isChunkRequested,
            connection.output.count <= ServerLimits.streamOutputBytes
        else { return }
        connection.backup?.isChunkRequested = true
        backups.next(transfer.id)
    }

    func deliver(_ chunk: BackupThread.Chunk, now: UInt64) {
        guard let connection = connections[index: Int(SlotMap<ClientConnection>.index(of: chunk.id))],
            let transfer = connection.backup, transfer.id == chunk.id
        else { return }
        connection.backup?.isChunkRequested = false
        connection.backup?.bytes += UInt64(chunk.bytes.count)
        connection.output.write { $0.writeChunk(chunk.bytes) }
        if chunk.isLast {
            connection.output.write { $0.endChunkedBody() }
            releaseBackup(of: connection, isComplete: true, now: now)
            finishAnswer(on: connection, keepAlive: transfer.keepAlive && !isStopping, now: now)
        }
        markDirty(connection)
    }
}
