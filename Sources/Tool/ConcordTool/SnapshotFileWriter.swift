import ConcordBackup
import ConcordClient
import ConcordCommandLine
import Synchronization

/// Writes a snapshot to a temporary file and renames it once the contents are verified and durable.
final class SnapshotFileWriter: Sendable {
    struct Failure: Error {
        var message: String
        var code = ExitCode.failure
    }

    private struct State {
        var reader = BackupReader(.checksums)
        var failure: Failure?
        var line: ProgressLine
        var bytes: UInt64 = 0
    }

    private let name: String
    private let isReplacing: Bool
    private let file: AtomicFile
    private let state: Mutex<State>

    /// Returns why `name` must not be written, or `nil` if it may be. Symlinks are rejected: the snapshot must get the
    /// permissions of a new file, and another user may control the link's target.
    static func reasonNotToWrite(to name: String, replacing: Bool) -> String? {
        switch AtomicFile.kind(of: name) {
        case nil: nil
        case .directory: "\(Tool.sanitized(name)) is a directory"
        case .link: "\(Tool.sanitized(name)) is a symbolic link; specify its target or another file"
        case .other: "\(Tool.sanitized(name)) is not a regular file; choose another name"
        case .regular:
            replacing ? nil : "\(Tool.sanitized(name)) exists already; choose another name, or replace it with --force"
        }
    }

    /// Creates the temporary file next to `name`. Only the owner can read it, because it holds all the cluster's data.
    init(_ name: String, replacing: Bool, showsProgress: Bool) throws(Failure) {
        self.name = name
        isReplacing = replacing
        do throws(AtomicFile.Failure) {
            file = try AtomicFile(for: name)
        } catch {
            throw Failure(
                message:
                    "a file next to \(Tool.sanitized(name)) cannot be created (\(error)): does its directory exist, "
                    + "and is it writable?", code: error.exitCode)
        }
        state = Mutex(State(line: ProgressLine(isShown: showsProgress)))
    }

    /// Verifies and writes the next part of the download.
    /// - Returns: false if the download should be aborted.
    func take(_ part: SnapshotPart) -> Bool {
        state.withLock { state in
            do {
                switch part {
                case .begins:
                    try file.truncate()
                    state.reader = BackupReader(.checksums)
                    state.bytes = 0
                case .bytes(let bytes):
                    try state.reader.take(bytes)
                    try file.append(bytes)
                    state.bytes += UInt64(bytes.count)
                    let count = state.bytes
                    state.line.show("saved \(count >> 20) MiB")
                }
                return true
            } catch let fault as BackupError {
                state.failure = Failure(message: "the downloaded data \(fault)")
            } catch {
                state.failure = Failure(
                    message: "\(Tool.sanitized(file.part)) cannot be written: \(error)",
                    code: (error as? AtomicFile.Failure)?.exitCode ?? .failure)
            }
            return false
        }
    }

    /// Syncs the file and moves it to its final name.
    /// - Throws: if the snapshot is incomplete, on an I/O error, or if the name was taken in the meantime. The caller
    ///   must then call `discard`.
    func finish() throws(Failure) -> BackupSummary {
        try state.withLock { state throws(Failure) in
            state.line.clear()
            if let failure = state.failure { throw failure }
            let summary: BackupSummary
            do throws(BackupError) {
                summary = try state.reader.finish().summary()
            } catch {
                throw Failure(message: "the downloaded data \(error)")
            }
            if let message = SnapshotFileWriter.reasonNotToWrite(to: name, replacing: isReplacing) {
                throw Failure(message: message)
            }
            do throws(AtomicFile.Failure) {
                try file.place(replacing: isReplacing)
            } catch {
                throw Failure(message: "\(Tool.sanitized(name)) cannot be written: \(error)", code: error.exitCode)
            }
            return summary
        }
    }

    /// Deletes the temporary file.
    /// - Returns: the verification or write error that aborted the download, if any.
    func discard() -> Failure? {
        state.withLock { state in
            state.line.clear()
            file.discard()
            return state.failure
        }
    }
}
