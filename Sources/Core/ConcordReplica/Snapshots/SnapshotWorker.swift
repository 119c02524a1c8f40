import ConcordModel
import ConcordRaft
package import ConcordState
package import ConcordStorage

/// Runs snapshot jobs in small steps, so that writing or restoring a large snapshot does not block other jobs.
///
/// The server drives it on a dedicated thread; the simulator drives it in virtual time.
package struct SnapshotWorker<Storage: Disk> {
    private let disk: Storage
    private let featureLevel: UInt16
    private var store: SnapshotStore<Storage>
    private var queue: [SnapshotJob] = []
    private var making: Making?
    /// The cached reader of the most recently read snapshot.
    private var reading: SnapshotReader<Storage>?
    /// Snapshots to verify. The first is in progress.
    private var awaitingVerification: [SnapshotIdentity] = []
    private var verifying: SnapshotReader<Storage>?
    private var receiving: Receiving?
    private var restoring: Restoring?

    fileprivate struct Making {
        var writer: SnapshotWriter<Storage>
        var image: StateImageWriter
        let position: LogPosition
    }

    fileprivate struct Receiving {
        var identity: SnapshotIdentity
        var receiver: SnapshotReceiver<Storage>
    }

    fileprivate struct Restoring {
        var receiver: SnapshotReceiver<Storage>
        var reader: SnapshotReader<Storage>
        var identity: SnapshotIdentity
        var image: StateImageReader
    }

    /// - Parameter store: the snapshot store opened on `disk`.
    /// - Parameter featureLevel: the highest feature level this build supports.
    package init(
        _ store: SnapshotStore<Storage>, on disk: Storage, featureLevel: UInt16 = ModelLimits.featureLevel
    ) {
        self.store = store
        self.featureLevel = featureLevel
        self.disk = disk
    }

    package mutating func add(_ job: SnapshotJob) {
        queue.append(job)
    }

    /// Whether `step()` has work to do.
    package var isBusy: Bool { !queue.isEmpty || making != nil || restoring != nil || !awaitingVerification.isEmpty }

    /// Runs the next queued job and advances each long-running job by one piece.
    package mutating func step() throws(StorageError) -> [SnapshotResult] {
        var results: [SnapshotResult] = []
        if let job = queue.first {
            queue.removeFirst()
            try take(job, &results)
        }
        try continueMaking(&results)
        try continueRestoring(&results)
        try continueVerifying(&results)
        return results
    }

    private mutating func take(_ job: SnapshotJob, _ results: inout [SnapshotResult]) throws(StorageError) {
        switch job {
        case .write(let header, let state):
            precondition(making == nil, "a snapshot was requested while another is being written")
            do throws(StorageError) {
                making = Making(
                    writer: try SnapshotWriter(header, on: disk), image: StateImageWriter(state),
                    position: header.base.position)
            } catch {
                guard case .full = error else { throw error }
                results.append(.noSpaceToWrite)
            }
        case .read(let identity, let offset, let count, let member):
            try read(identity, offset: offset, count: count, for: member, &results)
        case .receive(let identity, let cluster, let bytes):
            do throws(StorageError) {
                try receive(identity, cluster: cluster, bytes, &results)
            } catch {
                guard case .full = error else { throw error }
                try discardReceived()
                results.append(.noSpaceToReceive(identity))
            }
        case .discardReceived:
            try discardReceived()
        case .verify(let identity):
            awaitingVerification.append(identity)
        case .prune(let pinned):
            reading?.close()
            reading = nil
            try store.prune(pinned: pinned)
        case .markStateDiverged(let index):
            try making?.writer.discard()
            making = nil
            try store.markStateDiverged(upTo: index)
            results.append(.stateDivergence(upTo: index))
        case .keepOnly(let identity):
            reading?.close()
            reading = nil
            try store.keepOnly(identity)
            results.append(.divergenceCleared(identity))
        }
    }

    // MARK: Writing

    private mutating func continueMaking(_ results: inout [SnapshotResult]) throws(StorageError) {
        // With a second reference, each piece would copy the buffer of the writer.
        guard var making = making.take() else { return }
        do throws(StorageError) {
            try continueMaking(&making, &results)
        } catch {
            guard case .full = error else { throw error }
            try making.writer.discard()
            results.append(.noSpaceToWrite)
        }
    }

    private mutating func continueMaking(_ making: inout Making, _ results: inout [SnapshotResult]) throws(StorageError)
    {
        if let piece = making.image.next(bytes: ReplicaLimits.snapshotPieceBytes) {
            try making.writer.append(piece)
            self.making = making
            return
        }
        guard making.image.isSound else {
            try making.writer.discard()
            results.append(.unsound(making.position))
            return
        }
        let stored = try making.writer.finish()
        keep(stored, &results)
        results.append(.written(stored))
    }

    // MARK: Sending

    private mutating func read(
        _ identity: SnapshotIdentity, offset: UInt64, count: Int, for member: MemberID,
        _ results: inout [SnapshotResult]
    ) throws(StorageError) {
        guard let snapshot = store.kept.first(where: { $0.identity == identity }) else {
            return results.append(.gone(identity, for: member))
        }
        do throws(StorageError) {
            if reading?.snapshot != snapshot {
                reading?.close()
                reading = nil
                reading = try SnapshotReader(snapshot, on: disk)
            }
            guard let bytes = try reading?.bytes(at: offset, count: count) else { return }
            results.append(.read(identity, offset: offset, bytes: bytes, for: member))
        } catch {
            try markUnusable(identity, because: error, &results)
        }
    }

    /// Verifies the next piece of a rejected snapshot. Without this check, a corrupt file would be resent forever.
    private mutating func continueVerifying(_ results: inout [SnapshotResult]) throws(StorageError) {
        guard let identity = awaitingVerification.first else { return }
        do throws(StorageError) {
            if verifying == nil, let snapshot = store.kept.first(where: { $0.identity == identity }) {
                verifying = try SnapshotReader(snapshot, on: disk)
            }
            if try verifying?.next() != nil { return }
        } catch {
            return try markUnusable(identity, because: error, &results)
        }
        endVerification(of: identity)
        results.append(.verified(identity))
    }

    private mutating func endVerification(of identity: SnapshotIdentity) {
        if awaitingVerification.first == identity {
            verifying?.close()
            verifying = nil
        }
        awaitingVerification.removeAll { $0 == identity }
    }

    /// Adds a snapshot to the store, dropping any reader or pending verification of the file it replaces.
    private mutating func keep(_ stored: StoredSnapshot, _ results: inout [SnapshotResult]) {
        if reading?.snapshot == stored {
            reading?.close()
            reading = nil
        }
        if awaitingVerification.contains(stored.identity) {
            endVerification(of: stored.identity)
            results.append(.verified(stored.identity))
        }
        store.add(stored)
    }

    /// Marks a snapshot as unusable if `error` indicates corruption, and rethrows I/O errors.
    private mutating func markUnusable(
        _ identity: SnapshotIdentity, because error: StorageError, _ results: inout [SnapshotResult]
    ) throws(StorageError) {
        switch error {
        case .disk, .full: throw error
        case .damaged, .newerFormat, .unreadableRecord, .bothVoteSlotsBad, .memberRecordMissing:
            // Close the reader, since a replacement file may have the same name.
            reading?.close()
            reading = nil
            endVerification(of: identity)
            store.markUnusable(identity)
            results.append(.unusable(identity))
        }
    }

    // MARK: Receiving

    private mutating func receive(
        _ identity: SnapshotIdentity, cluster: ClusterID, _ bytes: [UInt8], _ results: inout [SnapshotResult]
    ) throws(StorageError) {
        if receiving?.identity != identity { try discardReceived() }
        if receiving == nil {
            receiving = Receiving(identity: identity, receiver: try SnapshotReceiver(identity, on: disk))
        }
        try receiving?.receiver.append(bytes)
        guard var receiver = receiving?.receiver else { return }
        results.append(.received(identity, upTo: receiver.received))
        guard receiver.received == identity.bytes else { return }
        let verified = try receiver.verify(cluster: cluster)
        receiving = nil
        guard let reader = verified else { return results.append(.refused(identity)) }
        restoring = Restoring(
            receiver: receiver, reader: reader, identity: identity,
            image: StateImageReader(featureLevelMax: featureLevel))
    }

    private mutating func discardReceived() throws(StorageError) {
        try receiving?.receiver.discard()
        receiving = nil
        restoring?.reader.close()
        try restoring?.receiver.discard()
        restoring = nil
    }

    /// Restores the next piece. The file gets its final name only afterwards, so every published file is restorable.
    private mutating func continueRestoring(_ results: inout [SnapshotResult]) throws(StorageError) {
        guard let identity = restoring?.identity else { return }
        // The state is built in place. With a copy, each piece would copy every page that it changes.
        if let piece = try restoring?.reader.next() {
            do throws(StateImageError) {
                try restoring?.image.read(piece)
            } catch {
                try discardReceived()
                results.append(SnapshotResult(error, in: identity))
            }
            return
        }
        guard let state = try? restoring?.image.finish(), var restoring = restoring.take() else {
            try discardReceived()
            return results.append(.refused(identity))
        }
        restoring.reader.close()
        let stored: StoredSnapshot
        do throws(StorageError) {
            stored = try restoring.receiver.publish()
        } catch {
            guard case .full = error else { throw error }
            try restoring.receiver.discard()
            return results.append(.noSpaceToReceive(identity))
        }
        keep(stored, &results)
        results.append(.installed(stored, state))
    }
}

extension SnapshotResult {
    fileprivate init(_ error: StateImageError, in identity: SnapshotIdentity) {
        switch error {
        case .newerFeatureLevel(let level): self = .unsupported(identity, featureLevel: level)
        case .newerVersion: self = .unsupported(identity, featureLevel: nil)
        case .malformed, .inconsistent, .otherHash: self = .refused(identity)
        }
    }
}

extension SnapshotWorker: Sendable where Storage: Sendable {}
extension SnapshotWorker.Making: Sendable where Storage: Sendable {}
extension SnapshotWorker.Receiving: Sendable where Storage: Sendable {}
extension SnapshotWorker.Restoring: Sendable where Storage: Sendable {}

/// Why the state could not be restored from a snapshot that passed verification.
package enum RestoreError: Error, Equatable, Sendable {
    case storage(StorageError)
    case image(StateImageError)
}

extension StateMachine {
    /// Restores the state from a snapshot.
    /// - Parameter featureLevel: the highest feature level this build supports.
    package static func restored<Storage: Disk>(
        from snapshot: StoredSnapshot, on disk: Storage, featureLevel: UInt16 = ModelLimits.featureLevel
    ) throws(RestoreError) -> StateMachine {
        var reader = try RestoreError.storage { () throws(StorageError) in try SnapshotReader(snapshot, on: disk) }
        defer { reader.close() }
        var image = StateImageReader(featureLevelMax: featureLevel)
        while let piece = try RestoreError.storage({ () throws(StorageError) in try reader.next() }) {
            do throws(StateImageError) { try image.read(piece) } catch { throw .image(error) }
        }
        do throws(StateImageError) { return try image.finish() } catch { throw .image(error) }
    }
}

extension RestoreError {
    fileprivate static func storage<Result>(
        _ body: () throws(StorageError) -> Result
    ) throws(RestoreError) -> Result {
        do throws(StorageError) { return try body() } catch { throw .storage(error) }
    }
}
