import ConcordClient
import ConcordCommandLine
import ConcordLinux
import ConcordLoad
import Foundation

extension Bench {
    func snapshot() async throws -> ExitCode {
        let probes = ProbeOutput(try Probes.measure(in: dataDirectory))
        note(probes.text)
        let flags = ["--snapshot-after", "\(parsed[BenchDeclaration.snapshotAfter])"]
        return try await withCluster(members: parsed[BenchDeclaration.membersCount], flags: flags) { cluster in
            var output = try await SnapshotBenchmark(
                cluster: cluster, stateBytes: parsed[BenchDeclaration.state],
                valueBytes: parsed[BenchDeclaration.stateValueBytes], writers: parsed[BenchDeclaration.stateWriters],
                snapshots: parsed[BenchDeclaration.snapshots], note: note
            ).run()
            output.probes = probes
            report(output, text: text(of: output), goals: output.goals)
            return (output.elections == 0 ? .success : .failure, output.elections == 0)
        }
    }

    private func text(of output: SnapshotFigures) -> String {
        var lines: [String] = []
        for snapshot in output.snapshots {
            lines.append(
                "  \(snapshot.member) wrote \(NumberFormat.mebibytes(snapshot.bytes)) in \(NumberFormat.text(snapshot.seconds)) s, "
                    + "\(snapshot.phase); its loop's longest turn meanwhile \(NumberFormat.text(snapshot.longestTurn)) ms"
            )
        }
        lines.append("writes with none under way: \(output.quiet.text)")
        lines.append("writes with one under way: \(output.during.text)")
        lines.append(
            "largest member after filling: \(NumberFormat.mebibytes(output.filled.residentBytes)) in memory, "
                + "\(NumberFormat.mebibytes(output.filled.peakBytes)) at most")
        for member in output.members {
            lines.append(
                "\(member.name): longest turn \(NumberFormat.text(member.longestTurn)) ms, "
                    + "\(NumberFormat.mebibytes(member.residentBytes)) in memory at the end, "
                    + "\(NumberFormat.mebibytes(member.peakBytes)) at most")
        }
        for restart in output.restarts {
            lines.append(
                "\(restart.who) started again: ready after \(NumberFormat.text(restart.readySeconds)) s; read "
                    + "\(NumberFormat.mebibytes(restart.snapshotBytes)) of snapshot in \(NumberFormat.text(restart.restoreSeconds)) s, "
                    + "and \(NumberFormat.mebibytes(restart.logBytes)) of log files")
        }
        lines.append(
            output.elections == 0
                ? "no election" : "\(output.elections) elections, although no member failed")
        return lines.joined(separator: "\n")
    }
}

/// The results of the snapshot benchmark. Durations are in milliseconds unless the name gives a unit.
struct SnapshotFigures: Encodable {
    struct Snapshot: Encodable {
        var member: String
        /// `filling` or `replacing`.
        var phase: String
        var bytes: Int
        var seconds: Double
        var longestTurn: Double

        enum CodingKeys: String, CodingKey {
            case member, phase, bytes, seconds
            case longestTurn = "longest_turn_ms"
        }
    }

    struct Member: Encodable {
        var name: String
        /// The longest event loop iteration between the member's first start and its last shutdown.
        var longestTurn: Double
        var residentBytes: Int
        var peakBytes: Int

        enum CodingKeys: String, CodingKey {
            case name
            case longestTurn = "longest_turn_ms"
            case residentBytes = "resident_bytes"
            case peakBytes = "peak_resident_bytes"
        }
    }

    struct Restart: Encodable {
        /// A member's name, or `all`.
        var who: String
        /// The time from process start until the member is ready to serve.
        var readySeconds: Double
        var snapshotBytes: Int
        var restoreSeconds: Double
        /// The size of the log files on disk.
        var logBytes: Int

        enum CodingKeys: String, CodingKey {
            case who
            case readySeconds = "ready_seconds"
            case snapshotBytes = "snapshot_bytes"
            case restoreSeconds = "restore_seconds"
            case logBytes = "log_bytes"
        }
    }

    var stateBytes: Int
    var valueBytes: Int
    var fillSeconds = 0.0
    var filled = MemberMemory()
    var replaceSeconds = 0.0
    var snapshots: [Snapshot] = []
    var quiet = LatencySummary(Histogram())
    var during = LatencySummary(Histogram())
    var members: [Member] = []
    /// How much the term increased after the first leader was elected and before the restarts.
    var elections = 0
    var restarts: [Restart] = []
    var probes: ProbeOutput?

    enum CodingKeys: String, CodingKey {
        case filled, snapshots, members, elections, restarts, probes
        case stateBytes = "state_bytes"
        case valueBytes = "value_bytes"
        case fillSeconds = "fill_seconds"
        case replaceSeconds = "replace_seconds"
        case quiet = "writes_without_snapshot"
        case during = "writes_during_snapshot"
    }

    var goals: [Goal] {
        let applies = stateBytes == 1 << 30
        let gibibytes = { (bytes: Int) in Double(bytes) / Double(1 << 30) }
        let turn = snapshots.filter { $0.phase == "replacing" }.map(\.longestTurn).max()
        return [
            Goal("memory after filling", gibibytes(filled.residentBytes), atMost: 1.6, "GiB", applies: applies),
            Goal("peak memory", members.map(\.peakBytes).max().map(gibibytes), atMost: 1.6, "GiB", applies: applies),
            Goal("all members started again", restarts.last?.readySeconds, atMost: 4, "s", applies: applies),
            Goal("longest turn during a snapshot", turn, atMost: 10, "ms", applies: applies),
            Goal(
                "writes' p99 during against between snapshots", during.p99Ratio(to: quiet), atMost: 2, "×",
                applies: applies),
        ]
    }
}

extension NumberFormat {
    static func mebibytes(_ bytes: Int) -> String { "\((bytes + (1 << 19)) >> 20) MiB" }
}
