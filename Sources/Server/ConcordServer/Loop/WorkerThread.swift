internal import ConcordBackup
package import ConcordLinux
internal import ConcordReplica

/// Encodes backups off the event loop. Chunks are produced on demand, as the client reads them, so a slow client delays
/// only its own backup.
package final class BackupThread: Sendable {
    /// The next bytes to send to a client.
    struct Chunk: Sendable {
        var id: UInt64
        var bytes: [UInt8]
        var isLast: Bool
    }

    private enum Job: Sendable {
        case begin(UInt64, BackupSource)
        case next(UInt64)
        case end(UInt64)
    }

    private let jobs: Mailbox<Job>
    private let chunks: Mailbox<Chunk>

    package init(waking wakeup: Wakeup) throws(SystemError) {
        let jobs = Mailbox<Job>(waking: try Wakeup())
        let chunks = Mailbox<Chunk>(waking: wakeup)
        self.jobs = jobs
        self.chunks = chunks
        _ = try Thread.start(name: "backups") {
            var streams: [UInt64: BackupStream] = [:]
            while true {
                for job in jobs.waitAndTakeAll() {
                    switch job {
                    case .begin(let id, let source): streams[id] = BackupStream(source)
                    case .end(let id): streams[id] = nil
                    case .next(let id):
                        guard let (bytes, isLast) = streams[id]?.next() else { continue }
                        if isLast { streams[id] = nil }
                        chunks.post(Chunk(id: id, bytes: bytes, isLast: isLast))
                    }
                }
            }
        }
    }

    /// - Parameter id: must not have been used before.
    func begin(_ id: UInt64, _ source: BackupSource) {
        jobs.post(.begin(id, source))
    }

    /// Requests the next chunk of a backup in progress.
    func next(_ id: UInt64) {
        jobs.post(.next(id))
    }

    /// Cancels a backup and releases its copy of the state.
    func end(_ id: UInt64) {
        jobs.post(.end(id))
    }

    func takeChunks() -> [Chunk] {
        chunks.takeAll()
    }
}
