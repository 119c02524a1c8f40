import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState
import ConcordStorage

// What the snapshot worker leaves on its disk when its jobs overlap or fail.

extension ReplicaScenario {
    func handleSnapshotFiles() throws {
        let (member, _) = try form(1)
        let sources = try (0..<2).map { _ in
            try write(at: member)
            return try backUp(member)
        }
        try sendFiles(sources)
        try receiveFiles(sources[0])
    }

    private func sendFiles(_ sources: [BackupSource]) throws {
        let files = try SnapshotFiles()
        let writes = sources.map { SnapshotJob.write($0.header, $0.state) }
        try files.run([writes[0], .markStateDiverged(upTo: .zero)], ["stateDivergence"], files: 1)
        for (position, write) in writes.enumerated() { try files.run([write], ["written"], files: 2 + position) }
        let (old, new) = (files.written[0], files.written[1])
        let reads = [old, new].map { SnapshotJob.read($0.identity, offset: 0, count: 9, for: MemberID(1)) }
        try files.run(reads, ["read", "read"], files: 3, open: 1)
        try files.run([writes[0]], ["written"], files: 3, open: 1)
        // A file that is replaced is neither read nor verified any further.
        try files.run([writes[1], .verify(new.identity)], ["verified", "written"], files: 3)
        try files.run([reads[1], .verify(old.identity)], ["read", "verified"], files: 3, open: 1)
        files.disk.flipBit(1, ofByte: Int(new.identity.bytes) - 2, in: new.fileName)
        try files.run([.verify(new.identity)], ["unusable"], files: 3)
        try files.run([reads[1]], ["gone"], files: 3)
        try files.run([writes[1]], ["written"], files: 3)
        try files.run([reads[1], .keepOnly(new.identity)], ["read", "divergenceCleared"], files: 1)
        try files.run([reads[1]], ["read"], files: 1, open: 1)
    }

    private func receiveFiles(_ source: BackupSource) throws {
        func receipt(bytes: Int) throws -> SnapshotJob {
            let disk = SimulatedDisk(seed: 1)
            var (writer, image) = (try SnapshotWriter(source.header, on: disk), StateImageWriter(source.state))
            try writer.append(image.next(bytes: bytes) ?? [])
            let stored = try writer.finish()
            return .receive(
                stored.identity, cluster: source.header.cluster, bytes: disk.contents(of: stored.fileName) ?? [])
        }
        let (files, whole) = (try SnapshotFiles(), try receipt(bytes: 1 << 20))
        try SnapshotFiles(featureLevel: 2).run([whole], ["received", "unsupported"], files: 0)
        try files.run([try receipt(bytes: 1)], ["received", "refused"], files: 0)
        try files.run([whole, .discardReceived], ["received"], files: 0)
        let before = files.disk.operations
        try files.run([whole], ["received", "installed"], files: 1)
        // The last two operations rename the file and make that durable.
        files.disk.arm(.full, at: 2 * files.disk.operations - before - 1)
        try files.run([whole], ["received", "noSpaceToReceive"], files: 1)
    }
}

/// A snapshot worker on an empty disk.
private final class SnapshotFiles {
    let disk = SimulatedDisk(seed: 1)
    private(set) var written: [StoredSnapshot] = []
    private var worker: SnapshotWorker<SimulatedDisk>

    init(featureLevel: UInt16 = ModelLimits.featureLevel) throws {
        worker = SnapshotWorker(try SnapshotStore.open(disk).0, on: disk, featureLevel: featureLevel)
    }

    /// Runs the jobs, and checks the kinds of their results and how many files exist and are open afterwards.
    func run(_ jobs: [SnapshotJob], _ kinds: [String], files: Int, open: Int = 0, line: Int = #line) throws {
        var results: [SnapshotResult] = []
        for job in jobs { worker.add(job) }
        for _ in 0..<100 where worker.isBusy { results += try worker.step() }
        for case .written(let snapshot) in results { written.append(snapshot) }
        let found = results.compactMap { Mirror(reflecting: $0).children.first?.label }
        guard found == kinds, disk.names.count == files, disk.openFiles.count == open, !worker.isBusy else {
            throw Violation("line \(line) gets \(found) and leaves \(disk.names), with \(disk.openFiles) open")
        }
    }
}
