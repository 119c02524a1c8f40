import ConcordBackup
import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordServer
import ConcordState
import ConcordStorage
import Testing

/// Opens the data that each release has written. `Tests/Golden/Releases/README.md` has the method.
@Suite struct ReleaseGoldenTests {
    @Test func `every earlier release and every frozen level has its data`() throws {
        let releases = try ReleasedData.all()
        let minor = try #require(Int(ServerConfiguration.build.split(separator: ".")[1]))
        #expect(Set((1..<minor).map { "0.\($0).0" }).subtracting(releases.map(\.version)) == [])
        // The highest level is raised only after it has been released.
        let levels = try releases.flatMap { try $0.report(of: .directory).points.map(\.level) }
        #expect(Set(1..<ModelLimits.featureLevel).subtracting(levels) == [])
    }

    @Test(arguments: try ReleasedData.all(), ReleasedDirectory.Name.allCases)
    func `a release's data gives the states that the release reported`(
        release: ReleasedData, name: ReleasedDirectory.Name
    ) throws {
        let directory = try release.directory(name)
        let (check, report) = (try DirectoryCheck(directory.disk), directory.report)
        try #require(check.findings == [])
        let states = try directory.states(check.inspection)
        for point in report.points {
            try #require(point.measured(on: #require(states[point.index])) == point)
        }

        let (end, last) = (try #require(report.points.last), try #require(check.content))
        #expect(end.measured(on: last.state) == end, "the snapshot and the log after it give another state")
        #expect(check.end?.hash == end.hash)
        #expect(!report.nodes.isEmpty && report.nodes(in: last.state) == report.nodes)
        #expect(last.state.brokenInvariants == [])

        let snapshot = try #require(check.inspection.snapshots.first)
        try expect(#require(directory.disk.contents(of: snapshot.fileName)), holds: states[check.committedIndex])
        guard name == .directory else { return }
        #expect(check.inspection.released.index == .zero)
        try expectBackup(of: release, at: #require(report.points.first { $0.after == "backup" }), states)
        try expectEveryOperation(of: end.level, in: check.inspection.entries, states)
    }

    private func expectBackup(of release: ReleasedData, at point: ReleaseReport.Point, _ states: [UInt64: StateMachine])
        throws
    {
        let file = try release.backup()
        var reader = BackupReader(.state)
        try reader.take(file)
        let summary = try reader.finish().summary()
        let state = try #require(states[point.index]).withoutHistory
        #expect(summary.index == point.index && summary.state?.revision == point.revision)
        #expect(summary.state?.hash == point.measured(on: state).hash)
        try expect(file, holds: state)
    }

    /// Expects today's code to write the same image of the state as the release did.
    private func expect(_ snapshot: [UInt8], holds state: StateMachine?) throws {
        var (decoder, stored) = (SnapshotDecoder(), [UInt8]())
        decoder.append(snapshot)
        while let part = try decoder.next() {
            if case .piece(let piece) = part { stored += piece }
            if case .end = part { break }
        }
        var (writer, image) = (StateImageWriter(try #require(state)), [UInt8]())
        while let piece = writer.next(bytes: 1 << 20) { image += piece }
        let isSame = image == stored
        #expect(isSame, "the images differ from byte \(zip(image, stored).prefix { $0 == $1 }.count) on")
    }

    /// A kind of operation, and the level of one of its forms. A put needs level 1, but level 3 with a lease.
    private struct Form: Hashable {
        var kind: UInt8
        var level: UInt16

        init(_ operation: ConcordModel.Operation) {
            kind = encoded { operation.encode(into: &$0) }[0]
            level = operation.featureLevel
        }
    }

    /// `operations.hex` has an example of every kind. Only entries at the release's highest level count.
    private func expectEveryOperation(of level: UInt16, in entries: [Entry], _ states: [UInt64: StateMachine]) throws {
        let logged = try entries.filter { $0.kind == .commands && states[$0.index.rawValue]?.featureLevel == level }
            .flatMap { try CommandBatch.decode($0.payload) }.map { Form($0.operation) }
        let missing = LogGoldenTests.operations.filter {
            $0.value.featureLevel <= level && !logged.contains(Form($0.value))
        }.map(\.name)
        #expect(missing == [])
    }
}
