package import ConcordCommandLine
import Foundation
import Synchronization

/// Implements `concord-jepsen compare`.
package struct CompareCommand: Sendable {
    private static let etcd = OptionalFlag("etcd", .path("PATH"), help: "The server of etcd 3.5; by default from PATH.")
    private static let time = Flag(
        "time", short: "t", .duration(in: .seconds(3)...(.seconds(3600))), default: "60s",
        help: "How long each condition lasts.")
    private static let only = OptionalFlag(
        "only", .list(of: .name(of: ComparedCondition.all.map(\.name))), help: "The rows to run; by default all.")
    private static let jobs = Flag(
        "jobs", short: "j", .integer(in: 1...16), default: "5", help: "How many rows at a time; 'starved' runs alone.")
    private static let secure = Switch("secure", help: "Give Concord TLS between its members, and access tokens.")
    private static let tool = OptionalFlag(
        "concord", .path("PATH"), help: "The tool that --secure needs; by default the one beside this program.")

    static let declaration = CommandDeclaration(
        "compare", summary: "Runs Concord and etcd through the same bad conditions, and prints a table.",
        discussion: """
            Both have their default settings, and get the same puts through etcd's API. Concord loses a row by a pause \
            above 1.25 times etcd's plus 250 ms, by failures above etcd's plus 1 % of the requests, or by two more \
            changes of leader. It also loses if a lease holder stops beside bulk writes, or if a limping leader lets a \
            lease last twice its TTL. A lost row runs twice more, and the medians decide. \
            The exit code is 1 if a row is lost.

            The rows are \(ComparedCondition.all.map(\.name).joined(separator: ", ")).
            """,
        flags: [etcd, RunDeclaration.program, time, only, jobs, secure, tool, RunDeclaration.store],
        examples: [
            .init("compare --etcd .build/etcd/usr/bin/etcd", "The whole table"),
            .init("compare --only syncs-200,restarts --time 20s", "Two short rows"),
        ])

    /// The runs of both systems under one condition.
    private struct Row {
        let condition: ComparedCondition
        var runs: [ComparedSystem.Kind: [Figures]] = [:]

        func figures(_ kind: ComparedSystem.Kind) -> Figures { Figures(medianOf: runs[kind] ?? []) }

        var losses: [String] { figures(.concord).losses(against: figures(.etcd)) }
    }

    private let arguments: ParsedArguments

    package init(_ arguments: ParsedArguments) { self.arguments = arguments }

    package func run() -> CheckCommand.Outcome {
        do {
            guard let etcd = arguments[Self.etcd] ?? HostTools.program("etcd") else {
                throw RunError("etcd is not installed: say where its server is with --etcd")
            }
            let setup = Setup(
                concord: try RunCommand.server(arguments[RunDeclaration.program]),
                etcd: try RunCommand.program("etcd", at: etcd),
                tool: arguments[Self.secure] ? try RunCommand.program("concord", at: arguments[Self.tool]) : nil,
                time: arguments[Self.time], directory: try RunCommand.store(arguments, name: "compare"))
            // Ten clusters need more than the usual 1,024 descriptors.
            LoopbackSocket.raiseLimit()
            let caption = try setup.caption
            var rows = ComparedCondition.all.filter { arguments[Self.only]?.contains($0.name) ?? true }.map {
                Row(condition: $0)
            }
            try measure(Array(rows.indices), of: &rows, setup)
            let lost = rows.indices.filter { !rows[$0].losses.isEmpty }
            try measure(lost + lost, of: &rows, setup)
            let isLost = rows.contains { !$0.losses.isEmpty }
            return CheckCommand.Outcome(
                code: isLost ? .failure : .success, output: Self.table(rows) + "\n" + caption,
                error: "logs        \(setup.directory)\n")
        } catch {
            return CheckCommand.Outcome(code: .usage, error: "concord-jepsen compare: \("\(error)".printable)\n")
        }
    }

    /// Adds a run to each chosen row. A row may be chosen several times.
    private func measure(_ chosen: [Int], of rows: inout [Row], _ setup: Setup) throws {
        let starved = chosen.filter { rows[$0].condition.trouble == .starvation }
        let others = chosen.filter { !starved.contains($0) }
        let size = arguments[Self.jobs]
        let batches = stride(from: 0, to: others.count, by: size).map { Array(others[$0...].prefix(size)) }
        for batch in batches + starved.map({ [$0] }) {
            StandardStream.error.write("running     \(batch.map { rows[$0].condition.name }.joined(separator: ", "))\n")
            let sides = batch.flatMap { row in ComparedSystem.Kind.allCases.map { (row: row, kind: $0) } }
            let results = try setup.measure(sides.map { (rows[$0.row].condition, $0.kind) })
            for (side, figures) in zip(sides, results) {
                rows[side.row].runs[side.kind, default: []].append(figures)
                let cells = Self.cells(figures)
                StandardStream.error.write(
                    "measured    \(rows[side.row].condition.name), \(side.kind): \(cells[0]) failed, "
                        + "a pause of \(cells[1]), \(cells[2]) changes of leader, \(cells[3]) holders stopped"
                        + (Self.remark(figures).map { ", \($0.name) \($0.value)\n" } ?? "\n"))
            }
        }
    }

    private static func cells(_ figures: Figures) -> [String] {
        [
            "\(figures.failuresCount)", "\(Int(figures.pause / .milliseconds(1))) ms", "\(figures.leaderChangesCount)",
            "\(figures.stoppedHoldersCount)",
        ]
    }

    /// The figure that only some rows have.
    private static func remark(_ figures: Figures) -> (name: String, value: String)? {
        if let count = figures.bulkWritesCount { return ("bulk writes:", "\(count)") }
        return figures.abandonedLifetime.map { ("abandoned lease:", "\(Int($0 / .milliseconds(1))) ms") }
    }

    private static func table(_ rows: [Row]) -> String {
        var lines = [
            "| condition | failed requests | etcd | longest pause | etcd | changes of leader | etcd "
                + "| stopped holders | etcd | result |",
            "|---|--:|--:|--:|--:|--:|--:|--:|--:|---|",
        ]
        for row in rows {
            let figures = zip(cells(row.figures(.concord)), cells(row.figures(.etcd))).flatMap { [$0, $1] }
            var result = row.losses.isEmpty ? "not lost" : "LOST: " + row.losses.joined(separator: ", ")
            if row.runs[.concord]?.count != 1 { result += " (median of 3)" }
            if let own = remark(row.figures(.concord)), let other = remark(row.figures(.etcd)) {
                result += "; \(own.name) \(own.value), etcd \(other.value)"
            }
            lines.append("| " + ([row.condition.title] + figures + [result]).joined(separator: " | ") + " |")
        }
        return lines.joined(separator: "\n") + "\n"
    }
}

/// What all rows of a comparison share.
private struct Setup {
    let concord: String
    let etcd: String
    /// It is `nil` unless Concord is secured.
    let tool: String?
    let time: Duration
    let directory: String

    var caption: String {
        get throws {
            let versions = try [concord, etcd].map { try HostTools.run($0, ["--version"]).prefix { $0 != "\n" } }
            let security = tool == nil ? "" : " with TLS between members and tokens"
            return "\(versions[0])\(security), and \(versions[1].replacingOccurrences(of: " Version:", with: "")); "
                + "\(DecimalText.text(time)) a row, a put every \(DecimalText.text(ScheduledLoad.interval)), "
                + "a deadline of \(DecimalText.text(ScheduledLoad.deadline)).\n"
        }
    }

    /// Measures clusters side by side. All are prepared first, so that no preparation disturbs a measurement.
    func measure(_ sides: [(condition: ComparedCondition, kind: ComparedSystem.Kind)]) throws -> [Figures] {
        var clusters: [(cluster: ComparedCluster, tool: String?)] = []
        defer { for (cluster, _) in clusters { cluster.end() } }
        for (condition, kind) in sides {
            let system = ComparedSystem(kind: kind, program: kind == .concord ? concord : etcd)
            let name = "\(condition.name)-\(kind)-"
            let number = HostTools.names(in: directory).count { $0.hasPrefix(name) } + 1
            let cluster = try ComparedCluster(system, condition, directory: "\(directory)/\(name)\(number)")
            clusters.append((cluster, kind == .concord ? tool : nil))
        }
        _ = try Self.inParallel(clusters) { try $0.cluster.prepare(securingWith: $0.tool) }
        return try Self.inParallel(clusters) { [time] in try $0.cluster.measure(for: time) }
    }

    private static func inParallel<Input: Sendable, Output: Sendable>(
        _ inputs: [Input], _ body: @escaping @Sendable (Input) throws -> Output
    ) throws -> [Output] {
        let results = Mutex<[Int: Result<Output, any Error>]>([:])
        let threads = RunThreads()
        for (index, input) in inputs.enumerated() {
            threads.start("compare") {
                let result = Result { try body(input) }
                results.withLock { $0[index] = result }
            }
        }
        threads.join()
        return try results.withLock { $0 }.sorted { $0.key < $1.key }.map { try $0.value.get() }
    }
}
