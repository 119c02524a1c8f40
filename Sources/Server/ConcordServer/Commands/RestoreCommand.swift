internal import ConcordBackup
internal import ConcordCommandLine
internal import ConcordDrivers
internal import ConcordLinux
internal import ConcordModel
internal import ConcordRaft
internal import ConcordState
internal import ConcordStorage

/// `concordd restore`: creates the data directory of a new single-member cluster from a backup or from the directory of
/// a stopped member.
enum RestoreCommand {
    struct Options: Sendable {
        var file: String
        var oldData: String?
        /// Whether tokens lose what they lack in `oldData`; `nil` leaves that to its cluster.
        var revokes: Bool?
        var directory: String
        var name: String
        var peerAddress: String
        var takesOver: Bool
        /// `nil` leaves it to the leases in the source.
        var leaseWait: Duration?
        var revisionRaise: UInt64
        var epochRaise: UInt64
        var start: RestoredStart
    }

    static func run(_ options: Options) -> ServerExit {
        SignalSource.ignoreBrokenPipes()
        SignalSource.ignoreFileSizeLimit()
        do throws(OfflineFailure) {
            // Read the whole source first, so that a corrupt backup leaves no directory behind.
            var source =
                isDirectory(options.file)
                ? try StoppedDirectory.content(of: options.file) : try read(options.file)
            var later: OldData?
            if let path = options.oldData { later = try OldData(in: path, after: source) }
            let revoked = try later?.keepRevocations(in: &source.state, revokes: options.revokes) ?? []
            let lock = try lockedDirectory(options.directory)
            let id = MemberID(SystemRandom.uint128())
            let security = RestoredSecurity(source.state, revoked: revoked)
            let old = options.takesOver ? oldCluster(of: source, later, options) : nil
            if let old { try old.awaitEnd(for: options.leaseWait ?? .milliseconds(old.leaseWaitMilliseconds)) }
            // This comes first, so that no power cut leaves a member that can start but dials no old address.
            if let old { try record(old, in: options.directory) }
            let summary = try make(source, later, id, options)
            withExtendedLifetime(lock) { report(summary, id, options, security) }
            return .success
        } catch {
            StandardStream.error.write("concordd restore: \(error.message)\n")
            return error.exit
        }
    }

    private static func oldCluster(of source: RestoreSource, _ later: OldData?, _ options: Options) -> OldCluster {
        // A member has some of the older addresses only in this file, until it leads.
        let files = [options.file, options.oldData].compactMap { $0.flatMap { try? TakeoverFile(in: $0) } }
        return OldCluster(
            source.cluster, source.state, later: later?.state, recorded: files.flatMap(\.addresses))
    }

    // MARK: The backup

    private static func isDirectory(_ path: String) -> Bool {
        guard path != standardInput, let directory = try? Directory(path) else { return false }
        return (try? directory.list()) != nil
    }

    /// The file name that selects standard input, for backups that the service account has no permission to open.
    private static let standardInput = "-"

    private static func read(_ path: String) throws(OfflineFailure) -> RestoreSource {
        let file = try reading { () throws(SystemError) in
            path == standardInput ? StandardDescriptor.takeInput() : try Descriptor.reading(path)
        }
        let name = path == standardInput ? "the backup on standard input" : path
        var reader = BackupReader(.state)
        var fault: BackupError?
        while fault == nil {
            let bytes = try reading { () throws(SystemError) in try file.read(count: readBytes) }
            if bytes.isEmpty { break }
            do throws(BackupError) { try reader.take(bytes) } catch { fault = error }
        }
        do throws(BackupError) {
            if let fault { throw fault }
            var content = try (consume reader).finish()
            guard let state = content.state.take() else { preconditionFailure("a backup was read without its state") }
            return RestoreSource(cluster: content.header.cluster, state: state, position: content.header.base.position)
        } catch {
            throw OfflineFailure(exit: .damaged, message: "\(name) \(error). Nothing was created")
        }
    }

    private static let readBytes = 1 << 20

    private static func reading<Value: ~Copyable>(
        _ body: () throws(SystemError) -> Value
    ) throws(OfflineFailure) -> Value {
        do throws(SystemError) {
            return try body()
        } catch {
            throw OfflineFailure(exit: .configuration, message: "the backup cannot be read: \(error)")
        }
    }

    // MARK: The directory

    private static func lockedDirectory(_ path: String) throws(OfflineFailure) -> DirectoryLock {
        let (lock, isOurs): (DirectoryLock, Bool)
        do throws(SystemError) {
            for changed in try Directory.create(path) { try Directory(changed).synchronize() }
            let directory = try Directory(path)
            let names = try directory.list().filter { !InterruptedRestore.ignoredFiles.contains($0) }
            let isUnfinished = InterruptedRestore.matches(names)
            if let name = names.first, !isUnfinished {
                throw SystemError(operation: "restore to \(path)", text: "it is not empty: it holds \(name)")
            }
            // If copy-on-write cannot be disabled, the member logs a warning at every start.
            _ = DirectoryCopyOnWrite.avoid(in: directory)
            lock = DirectoryLock(file: try directory.open(DirectoryLock.name, creating: true))
            isOurs = try lock.file.lock()
            if isOurs, let name = names.first {
                throw SystemError(
                    operation: "restore to \(path)",
                    text: "a restore was interrupted here and has left \(name), or a member has lost its record: if it "
                        + "was a restore, remove the directory and restore again")
            }
        } catch {
            throw OfflineFailure(
                exit: .configuration, message: "\(error). Choose an empty or missing directory with --data")
        }
        guard isOurs else { throw OfflineFailure(exit: .inUse, message: "the directory \(path) is in use") }
        return lock
    }

    private static func make(
        _ source: consuming RestoreSource, _ later: OldData?, _ id: MemberID, _ options: Options
    ) throws(OfflineFailure) -> BackupSummary {
        var restoration = ClusterRestore(
            member: id, name: options.name, peerAddress: options.peerAddress, takesOver: options.takesOver,
            wallMilliseconds: SystemClock.wallMilliseconds())
        restoration.revisionRaise = options.revisionRaise
        restoration.epochRaise = options.epochRaise
        if let later { restoration.reached = later.reached }
        let disk: FileDisk
        do throws(DiskError) {
            disk = try FileDisk(path: options.directory)
        } catch {
            throw OfflineFailure(exit: .storageFailed, message: "\(error)")
        }
        do throws(ClusterRestoreError) {
            return try restoration.make(
                source.state, of: later?.cluster ?? source.cluster, at: source.position, on: disk,
                ignoredFiles: InterruptedRestore.ignoredFiles.union([TakeoverFile.name]))
        } catch {
            // Another process has added files since the emptiness check. They must not be deleted.
            if case .notEmpty = error { throw OfflineFailure(exit: .configuration, message: "\(error)") }
            let left = clear(options.directory)
            let exit: ServerExit = if case .storage = error { .storageFailed } else { .configuration }
            throw OfflineFailure(exit: exit, message: "\(error)\(left)")
        }
    }

    private static func record(_ old: OldCluster, in path: String) throws(OfflineFailure) {
        do throws(SystemError) {
            try TakeoverFile(addresses: old.peerAddresses.all).write(in: path)
        } catch {
            throw OfflineFailure(exit: .storageFailed, message: "\(error)\(clear(path))")
        }
    }

    /// Removes the files of a failed restore from the directory, which was empty before.
    /// - Returns: a suffix for the error message that says whether this worked. No member can start from the directory
    ///   either way.
    private static func clear(_ path: String) -> String {
        do throws(SystemError) {
            let directory = try Directory(path)
            // Remove the member record first, so that no member can start from the remaining files.
            let names = try directory.list()
            let ours = names.filter { $0 == DirectoryLock.name || !InterruptedRestore.ignoredFiles.contains($0) }
            for name in ours.sorted(by: { $0 == "member" && $1 != "member" }) { try directory.remove(name) }
            try directory.synchronize()
            return ". Nothing is left in \(path)"
        } catch {
            return ". The partial restore in \(path) could not be deleted (\(error)): remove it"
        }
    }

    private static func report(
        _ summary: BackupSummary, _ id: MemberID, _ options: Options, _ security: RestoredSecurity
    ) {
        var lines = [
            "restored \(summary.state?.nodes ?? 0) nodes into \(options.directory)",
            "cluster   \(summary.cluster)",
            "member    \(id) \(options.name) \(options.peerAddress)",
            "revision  \(summary.state?.revision ?? 0)",
            "epoch     \(summary.state?.epoch ?? 0)",
        ]
        lines += options.start.lines(cluster: summary.cluster, security)
        StandardStream.output.write(lines.joined(separator: "\n") + "\n")
    }
}
