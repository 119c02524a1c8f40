internal import ConcordBackup
internal import ConcordDrivers
internal import ConcordLinux
internal import ConcordRaft
internal import ConcordState
internal import ConcordStorage

/// The error of an offline command (`restore` or `verify`).
struct OfflineFailure: Error {
    var exit: ServerExit
    var message: String
}

/// What a backup or a stopped member's directory holds.
struct RestoreSource {
    var cluster: ClusterID
    var state: StateMachine
    /// The position of the last entry that was applied to `state`.
    var position: LogPosition
}

/// The data directory of a stopped member.
enum StoppedDirectory {
    /// Locks the directory so that no member can start while it is being read. Returns `nil` if there is no lock file,
    /// which means that no member has run there.
    static func lock(_ path: String) throws(OfflineFailure) -> DirectoryLock? {
        let (lock, isOurs): (DirectoryLock, Bool)
        do throws(SystemError) {
            let directory = try Directory(path)
            guard try directory.list().contains(DirectoryLock.name) else { return nil }
            lock = DirectoryLock(file: try directory.openReading(DirectoryLock.name))
            isOurs = try lock.file.lock()
        } catch {
            throw OfflineFailure(exit: .configuration, message: "\(error)")
        }
        guard isOurs else {
            throw OfflineFailure(
                exit: .inUse, message: "the directory \(path) is in use: stop the member that runs on it first")
        }
        return lock
    }

    /// Returns the state at the end of the log. Entries after the last snapshot are included because they may have been
    /// acknowledged.
    static func content(of path: String) throws(OfflineFailure) -> RestoreSource {
        let lock = try lock(path)
        guard lock != nil || (try? Directory(path).list().contains("member")) == true else {
            throw OfflineFailure(
                exit: .configuration, message: "\(path) is neither a backup nor a member's data directory")
        }
        let check: DirectoryCheck
        do throws(StorageError) {
            let disk: ReadOnlyDisk
            do throws(DiskError) { disk = try ReadOnlyDisk(path: path) } catch { throw .disk(error) }
            check = try withExtendedLifetime(lock) { () throws(StorageError) in try DirectoryCheck(disk) }
        } catch {
            throw OfflineFailure(exit: .configuration, message: "\(path) cannot be read: \(error)")
        }
        if let damage = check.findings.first(where: { $0.severity == .damage }) {
            throw OfflineFailure(
                exit: .damaged,
                message:
                    "\(path) is damaged: \(damage.file) at offset \(damage.offset): \(damage.what). "
                    + "Nothing was created")
        }
        guard let content = check.content, let cluster = check.inspection.record?.clusterID else {
            throw OfflineFailure(
                exit: .damaged, message: "\(path) holds no member that ever belonged to a cluster. Nothing was created")
        }
        return RestoreSource(cluster: cluster, state: content.state, position: content.position)
    }
}
