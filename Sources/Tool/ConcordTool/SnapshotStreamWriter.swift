import ConcordBackup
import ConcordClient
import ConcordCommandLine
import Synchronization

/// Verifies a snapshot while passing it to standard output.
final class SnapshotStreamWriter: Sendable {
    typealias Failure = (message: String, code: ExitCode)

    private struct State {
        var reader = BackupReader(.checksums)
        var hasWritten = false
        var failure: Failure?
    }

    private let console: Console
    private let state = Mutex(State())

    init(_ console: Console) {
        self.console = console
        console.makeOutputPrivate()
    }

    /// Why the download was rejected, if it was.
    var failure: Failure? { state.withLock { $0.failure } }

    /// - Returns: false if the download should be aborted.
    func take(_ part: SnapshotPart) -> Bool {
        state.withLock { state in
            switch part {
            case .begins:
                guard state.hasWritten else { return true }
                state.failure = ("the download was interrupted; discard the output and try again", .unavailable)
            case .bytes(let bytes):
                do throws(BackupError) {
                    try state.reader.take(bytes)
                    console.write(bytes)
                    state.hasWritten = true
                } catch {
                    state.failure = ("the downloaded data \(error)", .failure)
                }
            }
            return state.failure == nil && !console.hasOutputFailed()
        }
    }

    /// - Throws: if the snapshot is incomplete.
    func finish() throws(BackupError) -> BackupSummary {
        try state.withLock { state throws(BackupError) in try state.reader.finish().summary() }
    }
}
