internal import ConcordLinux
package import ConcordRaft
package import ConcordStorage
internal import Synchronization

/// Records the end of the log at a start, while the log is idle, and at a stop. The storage thread only tells it where
/// the log ends, so no write waits for a record.
package final class LogEndRecorder: Sendable {
    private let latest: Mutex<LogEnd>
    private let file: Mutex<LogEndFile<FileDisk>>

    package init(_ end: LogEnd, of member: MemberID, on disk: FileDisk) throws(DiskError) {
        latest = Mutex(end)
        file = Mutex(try LogEndFile(disk, member: member))
        // A member starts on a full disk too. `SelfCheck` tries again.
        _ = try? record()
    }

    /// Call it before the group is reported as durable, so that a stop covers every acknowledgement.
    func note(_ end: LogEnd) { latest.withLock { $0 = end } }

    var groupNumber: UInt64 { latest.withLock { $0.groupNumber } }

    /// - Returns: whether anything had to be written and synced.
    func record() throws(DiskError) -> Bool {
        try file.withLock { file throws(DiskError) in try file.record(latest.withLock { $0 }) }
    }

    /// Records the end on another thread, because a hung disk must not keep the process from exiting.
    /// - Returns: why that has failed, or `nil`.
    package func recordAtStop(within milliseconds: Int32) -> String? {
        do throws(SystemError) {
            let failures = Mailbox<DiskError?>(waking: try Wakeup())
            try Thread.start(name: "log-end") { [self] in
                do throws(DiskError) {
                    _ = try record()
                    failures.post(nil as DiskError?)
                } catch {
                    failures.post(error)
                }
            }.detach()
            guard let failure = failures.waitAndTakeAll(milliseconds: milliseconds).first else {
                return "the disk has not answered within \(milliseconds) ms"
            }
            return failure?.description
        } catch {
            return "\(error)"
        }
    }
}
