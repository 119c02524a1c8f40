internal import ConcordAPI
internal import ConcordDrivers
internal import ConcordLinux
internal import ConcordModel
internal import ConcordRaft
internal import ConcordReplica
internal import ConcordState
internal import ConcordStorage
internal import Synchronization

// Locks, validates and reads the data directory at startup.

extension Server {
    /// Refuses a directory that another user has written, as after one start with `sudo`. It changes nothing.
    static func checkPermissions(in path: String) throws(StartFailure) {
        let names = ((try? Directory(path).list()) ?? []).filter {
            $0 == DirectoryLock.name || DataDirectory<FileDisk>.writes($0)
        }
        guard let denied = ([path] + names.map { "\(path)/\($0)" }).first(where: Directory.isDenied) else { return }
        throw StartFailure(
            exit: .configuration, reason: "this user may not read and write \(denied)",
            advice: "if concordd has run here as another user, give the files back with "
                + "'chown -R USER \(ShellWord.quoted(path))'")
    }

    static func lockedDirectory(_ path: String, log: Logger) throws(StartFailure) -> DirectoryLock {
        let (lock, isOurs): (DirectoryLock, Bool)
        do throws(SystemError) {
            for changed in try Directory.create(path) { try Directory(changed).synchronize() }
            let directory = try Directory(path)
            if let copying = DirectoryCopyOnWrite.avoid(in: directory) {
                DirectoryCopyOnWrite.warn(of: copying, in: directory, log: log)
            }
            lock = DirectoryLock(file: try directory.open(DirectoryLock.name, creating: true))
            isOurs = try lock.file.lock()
        } catch {
            throw StartFailure(
                exit: .configuration, reason: "\(error)",
                advice: "choose a directory with --data that this user can create and write to")
        }
        guard isOurs else {
            throw StartFailure(
                exit: .inUse, reason: "the data directory \(path) is in use",
                advice: "another concordd runs on it: stop that one, or choose another directory with --data")
        }
        return lock
    }

    static func openDisk(_ path: String) throws(StartFailure) -> FileDisk {
        do throws(DiskError) {
            return try FileDisk(path: path)
        } catch {
            throw StartFailure(exit: .storageFailed, reason: "\(error)", advice: "check the disk")
        }
    }

    /// Opens the directory and loads its snapshot.
    ///
    /// This thread verifies the newest snapshot file and builds the state from it, while another verifies the rest and
    /// chooses the snapshot. If that is another one, or anything fails here, it is loaded afterwards.
    static func load(
        _ configuration: ServerConfiguration, _ machine: MachineWatch, log: Logger
    ) throws(StartFailure) -> (DataDirectory<FileDisk>, RestoredSnapshot?) {
        let began = SystemClock.monotonicMilliseconds()
        let disk = try openDisk(configuration.dataDirectory)
        let file = SnapshotStore.newestFile(on: disk)
        let verdict = Mailbox<StoredSnapshot?>(waking: try system { () throws(SystemError) in try Wakeup() })
        let opened = Mutex<Result<DataDirectory<FileDisk>, StartFailure>?>(nil)
        let verification = try system { () throws(SystemError) in
            try Thread.start(name: "verify") {
                let result = Result { () throws(StartFailure) in
                    try openDirectory(configuration, log: log) { $0 == file ? verdict.waitAndTakeAll()[0] : nil }
                }
                opened.withLock { $0 = result }
            }
        }
        var newest = file.flatMap { state(in: $0, on: disk, machine, verdict: verdict) }
        verification.join()
        guard let directory = try opened.withLock({ $0.take() })?.get() else {
            preconditionFailure("the verification ended without a result")
        }
        if newest?.snapshot != directory.snapshot { newest = nil }
        defer { ProcessEnvironment.releaseFreeMemory() }
        return (
            directory, try restoredSnapshot(directory, configuration, loaded: newest?.state, began: began, log: log)
        )
    }

    /// - Parameter verdict: receives the snapshot as soon as the file is verified, or `nil` if it is unreadable.
    private static func state(
        in file: String, on disk: FileDisk, _ machine: MachineWatch, verdict: Mailbox<StoredSnapshot?>
    ) -> (snapshot: StoredSnapshot, state: StateMachine)? {
        var (image, isValid) = (StateImageReader(), true)
        let fileBytes = machine.size(ofFile: file)
        let snapshot = try? SnapshotStore.verify(file, on: disk) { piece in
            isValid = isValid && (try? image.read(piece)) != nil
            machine.expect(bytes: fileBytes + image.declaredCount * StateLimits.eventBytes)
        }
        verdict.post(snapshot)
        guard let snapshot, isValid, let state = try? image.finish() else { return nil }
        return (snapshot, state)
    }

    private static func openDirectory(
        _ configuration: ServerConfiguration, log: Logger, verified: (String) -> StoredSnapshot?
    ) throws(StartFailure) -> DataDirectory<FileDisk> {
        let disk = try openDisk(configuration.dataDirectory)
        let (present, isEmpty) = try reading(configuration) { () throws(StorageError) in
            (try MemberStore.open(disk)?.record, try hasNoFiles(disk))
        }
        if present != nil || isEmpty { try checkCluster(of: present, against: configuration) }
        var directory = try reading(configuration) { () throws(StorageError) in
            try DataDirectory.open(
                disk, newMember: MemberID(SystemRandom.uint128()), name: configuration.name,
                payloadBytes: StorageLimits.startupPayloadBytes, verified: verified,
                clock: SystemClock.monotonicMilliseconds)
        }
        directory.member.reserveSpare()
        for note in directory.recovered.notes { log.warning("recovered", [("what", "\(note)")]) }
        return directory
    }

    static func logEndRecorder(
        of directory: DataDirectory<FileDisk>, _ configuration: ServerConfiguration
    ) throws(StartFailure) -> LogEndRecorder {
        let disk = try openDisk(configuration.dataDirectory)
        do throws(DiskError) {
            return try LogEndRecorder(directory.log.end, of: directory.member.record.id, on: disk)
        } catch {
            throw StartFailure(exit: .storageFailed, reason: "\(error)", advice: "check the disk")
        }
    }

    private static func hasNoFiles(_ disk: FileDisk) throws(StorageError) -> Bool {
        var disk = disk
        do throws(DiskError) {
            return try disk.list().allSatisfy(InterruptedRestore.ignoredFiles.contains)
        } catch {
            throw .disk(error)
        }
    }

    private static func reading<Value>(
        _ configuration: ServerConfiguration, _ body: () throws(StorageError) -> Value
    ) throws(StartFailure) -> Value {
        do throws(StorageError) {
            return try body()
        } catch {
            if case .memberRecordMissing(let file) = error, file.hasPrefix(InterruptedRestore.filePrefix) {
                throw StartFailure(
                    exit: .damaged, reason: "\(error)",
                    advice: "if 'concordd restore' was interrupted here, remove the directory "
                        + "\(configuration.dataDirectory) and restore again")
            }
            throw StartFailure(
                exit: error.isDisk ? .storageFailed : .damaged, reason: "\(error)",
                advice: "the files are in \(configuration.dataDirectory)")
        }
    }

    private static func restoredSnapshot(
        _ directory: DataDirectory<FileDisk>, _ configuration: ServerConfiguration, loaded: StateMachine?,
        began: UInt64, log: Logger
    ) throws(StartFailure) -> RestoredSnapshot? {
        guard let newest = directory.snapshot else { return nil }
        let disk = try openDisk(configuration.dataDirectory)
        do throws(RestoreError) {
            let restored = try RestoredSnapshot.newest(in: directory.snapshots, on: disk, loaded: loaded)
            guard directory.snapshots.stateDivergence == nil else { return restored }
            log.info(
                "snapshot_restored",
                [
                    ("index", .number(newest.identity.index.rawValue)), ("bytes", .number(newest.identity.bytes)),
                    ("milliseconds", .number(SystemClock.monotonicMilliseconds() - began)),
                ])
            return restored
        } catch {
            if case .image(.newerFeatureLevel(let level)) = error {
                throw StartFailure(
                    exit: .configuration, reason: FeatureLevelAdvice.reason(level), advice: FeatureLevelAdvice.advice)
            }
            throw StartFailure(
                exit: .damaged, reason: "the snapshot at index \(newest.identity.index.rawValue): \(error)",
                advice: "the files are in \(configuration.dataDirectory); a newer version may have written them")
        }
    }
}

extension StorageError {
    fileprivate var isDisk: Bool {
        switch self {
        case .disk, .full: true
        case .damaged, .newerFormat, .unreadableRecord, .bothVoteSlotsBad, .memberRecordMissing: false
        }
    }
}
