package import ConcordLinux
internal import ConcordStorage

/// Notices that the data directory has been removed. Writes to its open files go on succeeding then, and nothing of them
/// outlives the process.
package final class DirectoryWatch: Sendable {
    private let disk: FileDisk
    private let findings: Mailbox<Void>
    /// It is never signalled, and only used to sleep.
    private let pause: Wakeup

    package init(_ disk: FileDisk, waking wakeup: Wakeup) throws(SystemError) {
        self.disk = disk
        findings = Mailbox(waking: wakeup)
        pause = try Wakeup()
        _ = try Thread.start(name: "directory") { [self] in
            while !isGone { _ = pause.wait(milliseconds: ServerLimits.directoryCheckMilliseconds) }
            findings.post(())
        }
    }

    /// Returns true once, when the directory is gone.
    package func takeFinding() -> Bool { findings.hasValues && !findings.takeAll().isEmpty }

    /// Runs work on the directory, and never returns if it fails.
    ///
    /// A failure terminates the process. Durability is unknown after it, and a retry could falsely succeed because the
    /// kernel has already cleared the error (Rebello et al., USENIX ATC 2020). But if the directory is gone, only the
    /// thread stops, because the process may hold the last copy of the data.
    func stopOnFailure(_ log: Logger, _ body: () throws(StorageError) -> Void) {
        do throws(StorageError) {
            try body()
        } catch {
            // The files are removed one by one.
            if error.isMissingFile { _ = pause.wait(milliseconds: ServerLimits.directoryCheckMilliseconds) }
            if isGone { while true { _ = pause.wait(milliseconds: .max) } }
            log.error("storage_failed", [("reason", "\(error)")])
            log.flush(milliseconds: 500)
            ProcessEnvironment.exitNow(code: ServerExit.storageFailed.rawValue)
        }
    }

    /// A listing may miss a file that is being replaced, so two must agree.
    private var isGone: Bool { lacksFiles && lacksFiles }

    private var lacksFiles: Bool {
        var disk = disk
        do throws(DiskError) {
            return !DataDirectory<FileDisk>.hasEssentialFiles(try disk.list())
        } catch {
            return error.kind == .notFound
        }
    }
}

extension StorageError {
    fileprivate var isMissingFile: Bool { if case .disk(let error) = self { error.kind == .notFound } else { false } }
}
