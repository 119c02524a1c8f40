import ConcordBackup
import ConcordBytes
import ConcordGateway
import ConcordHTTP
import ConcordReplica
import ConcordState

// The worker thread encodes a backup chunk by chunk, as the client reads it, so a slow client delays only its own.

/// The connection's state for a backup that is being streamed.
final class BackupTransfer {
    let keepAlive: Bool
    let begunAt: UInt64
    let stream: StateCopy<BackupStream>
    /// The number of backup bytes written to the output buffer.
    var bytes: UInt64 = 0
    private let sentBefore: UInt64

    init(_ stream: StateCopy<BackupStream>, on channel: Channel, keepAlive: Bool, now: UInt64) {
        self.keepAlive = keepAlive
        begunAt = now
        self.stream = stream
        sentBefore = channel.sentBytes
    }

    /// The time at which the client is dropped as too slow. A transfer holds one of the few places, so the
    /// client must sustain a minimum rate after an initial grace period.
    func deadline(on channel: Channel) -> UInt64 {
        begunAt + ConnectionLimits.backupGraceMilliseconds
            + (channel.sentBytes - sentBefore) * 1000 / ConnectionLimits.backupBytesPerSecondMin
    }
}

extension HTTPFrontEnd {
    /// Counts a newly submitted request towards the limit of concurrent backups.
    func reserveBackup(on connection: ServedConnection) {
        connection.holdsBackup = true
        backupsCount += 1
    }

    func releaseBackup(of connection: ServedConnection) {
        guard connection.holdsBackup else { return }
        connection.holdsBackup = false
        backupsCount -= 1
    }

    /// Starts streaming the backup. The response head must already be in the output buffer.
    func beginBackup(_ source: BackupSource, on connection: ServedConnection, keepAlive: Bool) {
        let channel = connection.channel
        let stream = gateway.copy(BackupStream(source), of: source.state, .withoutHistory, for: channel) { [gateway] in
            gateway.close(channel, because: "too much of the state has changed since this backup began")
        }
        connection.activity = .backup(BackupTransfer(stream, on: channel, keepAlive: keepAlive, now: gateway.now))
        channel.isDownloading = true
        channel.resetsIfCutShort = !connection.isChunked
        gateway.markDirty(channel)
    }

    /// Requests the next chunk once the output has drained enough, so a slow client holds at most two chunks.
    func continueBackup(_ transfer: BackupTransfer, on connection: ServedConnection) {
        guard connection.channel.output.count <= connection.channel.streamBytes, transfer.stream.isAtHand else {
            return
        }
        transfer.stream.lend {
            $0.next() ?? ([], true)
        } then: { [self] (bytes: [UInt8], isLast: Bool) in
            transfer.bytes += UInt64(bytes.count)
            connection.channel.output.write { connection.isChunked ? $0.writeChunk(bytes) : $0.writeRaw(bytes) }
            guard isLast else { return gateway.markDirty(connection.channel) }
            if connection.isChunked { connection.channel.output.write { $0.endChunkedBody() } }
            endBackup(transfer, on: connection, abortReason: nil)
            release(connection, keepAlive: transfer.keepAlive && !isStopping)
        }
    }

    func endBackup(_ transfer: BackupTransfer, on connection: ServedConnection, abortReason: String?) {
        transfer.stream.end()
        connection.channel.isDownloading = false
        releaseBackup(of: connection)
        gateway.endBackup(bytes: transfer.bytes, begunAt: transfer.begunAt, abortReason: abortReason)
    }
}
