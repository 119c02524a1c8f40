import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordStorage
import Foundation
import Testing

/// What one release has written and reported, in a folder of `Tests/Golden/Releases`.
struct ReleasedData: CustomTestStringConvertible {
    let version: String

    private static let folder = GoldenFile.directory.appendingPathComponent("Releases")

    static func all() throws -> [ReleasedData] {
        try FileManager.default.contentsOfDirectory(atPath: folder.path).filter { $0.first?.isNumber == true }
            .sorted().map(ReleasedData.init)
    }

    var testDescription: String { version }

    func backup() throws -> [UInt8] { try Self.unpacked(Data(contentsOf: url("backup.packed"))) }

    func report(of directory: ReleasedDirectory.Name) throws -> ReleaseReport {
        try JSONDecoder().decode(ReleaseReport.self, from: Data(contentsOf: url("\(directory).json")))
    }

    func directory(_ name: ReleasedDirectory.Name) throws -> ReleasedDirectory {
        let disk = SimulatedDisk(seed: 0)
        for file in try FileManager.default.contentsOfDirectory(atPath: url("\(name)").path) {
            let bytes = try Self.unpacked(Data(contentsOf: url("\(name)/\(file)")))
            disk.replaceContents(of: String(file.dropLast(".packed".count)), with: bytes)
        }
        return ReleasedDirectory(disk: disk, report: try report(of: name))
    }

    private func url(_ path: String) -> URL { Self.folder.appendingPathComponent("\(version)/\(path)") }

    /// A zero and a number in LEB128 stand for that many zeros.
    private static func unpacked(_ data: Data) throws -> [UInt8] {
        var (rest, bytes) = ([UInt8](data)[...], [UInt8]())
        while let zero = rest.firstIndex(of: 0) {
            let end = try #require(rest[(zero + 1)...].firstIndex { $0 < 128 })
            let count = rest[(zero + 1)...end].reversed().reduce(0) { $0 << 7 | Int($1 & 127) }
            bytes += rest[..<zero]
            bytes += [UInt8](repeating: 0, count: count)
            rest = rest[(end + 1)...]
        }
        return bytes + rest
    }
}

/// What a release has said about its own state.
struct ReleaseReport: Decodable {
    /// The member's status after a step of the workload.
    struct Point: Decodable, Equatable {
        var after: String
        var level: UInt16
        var index: UInt64
        var revision: UInt64
        var nodes: UInt64
        var hash: String

        /// Returns this point with the figures of a state.
        func measured(on state: StateMachine) -> Point {
            let digits = String(state.stateHash, radix: 16)
            return Point(
                after: after, level: state.featureLevel, index: index, revision: state.revision.rawValue,
                nodes: state.nodesCount, hash: String(repeating: "0", count: 32 - digits.count) + digits)
        }
    }

    struct Content: Decodable, Equatable {
        var path: String
        var value: String?
        var version: UInt64
    }

    var points: [Point]
    /// Some of the nodes at the last point.
    var nodes: [Content]

    func nodes(in state: StateMachine) -> [Content] {
        nodes.compactMap { state.node(Key(text: $0.path)) }.map { node in
            Content(
                path: node.key.text, value: node.value.map { String(decoding: $0, as: UTF8.self) },
                version: node.version)
        }
    }
}

/// The data directory of a stopped member.
struct ReleasedDirectory {
    enum Name: CaseIterable {
        /// Holds the whole log, and one snapshot.
        case directory
        /// Was made from the backup, so its log begins at a snapshot.
        case restored
    }

    let disk: SimulatedDisk
    let report: ReleaseReport

    /// Applies the whole log, also the part that a snapshot covers, and returns the state at each index.
    func states(_ inspection: DirectoryInspection) throws -> [UInt64: StateMachine] {
        var replay = LogReplay(state: try firstState(inspection), index: inspection.released.index)
        var states = [replay.index.rawValue: replay.state]
        for entry in inspection.entries {
            try replay.apply(entry)
            states[entry.index.rawValue] = replay.state
        }
        return states
    }

    private func firstState(_ inspection: DirectoryInspection) throws -> StateMachine {
        if let snapshot = inspection.snapshots.first(where: { $0.identity.index == inspection.released.index }) {
            return try StateMachine.restored(from: snapshot, on: disk)
        }
        var state = StateMachine()
        state.configure(try #require(inspection.record?.initialConfiguration).members.map(\.applied))
        return state
    }
}
