import ConcordCommandLine
import ConcordLinux
import ConcordReference
import ConcordSimulator
import Foundation
import Synchronization

/// Runs `--seeds A..B`: many simulations in parallel, followed by a summary.
struct Swarm {
    private let parsed: ParsedArguments
    private let seeds: ClosedRange<UInt64>

    private struct State {
        var next: UInt64?
        var summary = SwarmSummary()
        var progress = ProgressLine()
    }

    init(_ parsed: ParsedArguments, seeds: ClosedRange<UInt64>) {
        self.parsed = parsed
        self.seeds = seeds
    }

    /// Whether the CSV table takes standard output, which moves the report to standard error.
    private var printsTable: Bool { parsed[SimulatorFlags.append] == "-" }

    func run() -> ExitCode {
        var table: FileHandle?
        if let path = parsed[SimulatorFlags.append], !printsTable {
            table = openTable(path)
            if table == nil {
                return refuse("cannot append to \(path): check that the directory exists and is writable")
            }
        }
        let began = SpentTime.now
        let summary = runAll()
        let usage = SpentTime.now.since(began)
        for result in summary.failed.prefix(5) { printDetails(result) }
        if parsed[SimulatorFlags.shapes] { print(summary.shapes) }
        print(summary, usage)
        let row = tableRow(summary, usage)
        if printsTable { StandardStream.output.write(Swarm.tableHead + row) }
        let isWritten = table.map { append(row, to: $0) } ?? true
        let gaps = printCoverageGaps(summary)
        return summary.failed.isEmpty && !gaps && isWritten ? .success : .failure
    }

    private func runAll() -> SwarmSummary {
        let state = Mutex(State(next: seeds.lowerBound))
        CrashMessage.installHandler()
        let stops = parsed[SimulatorFlags.stop]
        DispatchQueue.concurrentPerform(iterations: parsed[SimulatorFlags.jobs]) { _ in
            while let seed = state.withLock({ takeSeed(&$0) }) {
                CrashMessage.set("concord-sim: died at seed \(seed); again: concord-sim --seed \(seed) --trace\n")
                let result = SeedResult.runWithoutPlan(seed: seed) ?? SeedResult.run(SimulationPlan(seed: seed))
                state.withLock { state in
                    state.summary.add(result)
                    if stops, !result.problems.isEmpty { state.next = nil }
                    let done = state.summary.seeds
                    state.progress.show("\(done) of \(seeds.count) seeds, \(state.summary.failed.count) failed")
                }
            }
        }
        return state.withLock { state in
            state.progress.clear()
            return state.summary
        }
    }

    private func takeSeed(_ state: inout State) -> UInt64? {
        guard let seed = state.next else { return nil }
        state.next = seed < seeds.upperBound ? seed + 1 : nil
        return seed
    }

    // MARK: Reporting

    private func printDetails(_ result: SeedResult) {
        for problem in result.problems.prefix(3) { print("FAILED \(problem)") }
        // A scenario has no events, and no plan that could shrink.
        guard !parsed[SimulatorFlags.stop], result.eventsCount > 0 else {
            return print("again: concord-sim --seed \(result.seed) --trace")
        }
        var shrinker = Shrinker(SimulationPlan(seed: result.seed)) { !SeedResult.run($0).problems.isEmpty }
        print("smaller: concord-sim --seed \(result.seed)\(shrinker.run().flags) --trace")
    }

    private func print(_ summary: SwarmSummary, _ usage: SpentTime) {
        var table = "\n"
        for occurrence in CountedEvent.allCases {
            let percent = 100 * summary.coverage[occurrence] / max(1, summary.seeds)
            table += "\(String(repeating: " ", count: percent < 10 ? 2 : percent < 100 ? 1 : 0))\(percent) % of seeds: "
            table += "\(occurrence.rawValue)\n"
        }
        for mark in Sometimes.allCases { table += "\(summary.coverage[mark]) seeds: \(mark.rawValue)\n" }
        for rareCase in RareCase.allCases {
            if let seed = summary.rareSeeds[rareCase] { table += "first in \(seed): \(rareCase.rawValue)\n" }
        }
        if summary.eventsCount > 0 { print(table) }
        let ratio = usage.processor > 0 ? summary.virtualHours * 3600 / usage.processor : 0
        print(
            "\(summary.seeds) seeds, \(summary.failed.count) failed; \(summary.eventsCount) events, "
                + "\(summary.operationsCount) operations; \(hundredths(summary.virtualHours)) virtual cluster-hours in "
                + "\(hundredths(usage.processor)) s of processor time and \(hundredths(usage.elapsed)) s: "
                + "\(Int(ratio)) virtual hours per hour of processor time")
    }

    /// The line without a feature counts all requests of its route.
    private func print(_ shapes: ShapeCoverage) {
        let lines = shapes.counts.flatMap { route, counts in counts.map { "shape\t\(route)\t\($0)\t\($1)" } }
        for line in lines.sorted() { print(line) }
    }

    /// Coverage is enforced only from this many seeds on, because fewer may miss rare events.
    private static let seedsForCoverage = 1000

    private func printCoverageGaps(_ summary: SwarmSummary) -> Bool {
        guard summary.seeds >= Swarm.seedsForCoverage else { return false }
        for hole in summary.gaps { print("NOT COVERED \(hole)") }
        return !summary.gaps.isEmpty
    }

    private static let tableHead = "first,last,seeds,failed,virtual_hours,processor_seconds,events,operations\n"

    private func tableRow(_ summary: SwarmSummary, _ usage: SpentTime) -> String {
        "\(seeds.lowerBound),\(seeds.upperBound),\(summary.seeds),\(summary.failed.count),"
            + "\(hundredths(summary.virtualHours)),\(hundredths(usage.processor)),\(summary.eventsCount),"
            + "\(summary.operationsCount)\n"
    }

    private func append(_ line: String, to file: FileHandle) -> Bool {
        do {
            // Seek again, so that lines appended by concurrent runs are not overwritten.
            try file.seekToEnd()
            try file.write(contentsOf: Data(line.utf8))
            return true
        } catch {
            StandardStream.error.write("concord-sim: cannot write the totals: \(error.localizedDescription)\n")
            return false
        }
    }

    /// Opens the CSV file before the first seed runs, so that a bad path fails early.
    private func openTable(_ path: String) -> FileHandle? {
        let files = FileManager.default
        guard files.fileExists(atPath: path) || files.createFile(atPath: path, contents: nil),
            let file = FileHandle(forWritingAtPath: path)
        else { return nil }
        guard let end = try? file.seekToEnd(), end == 0 else { return file }
        return (try? file.write(contentsOf: Data(Swarm.tableHead.utf8))) == nil ? nil : file
    }

    private func hundredths(_ number: Double) -> String {
        let whole = Int((number * 100).rounded())
        return "\(whole / 100).\(whole % 100 < 10 ? "0" : "")\(whole % 100)"
    }

    private func print(_ text: String) {
        (printsTable ? StandardStream.error : .output).write(text + "\n")
    }
}

/// Processor time and elapsed time, in seconds.
struct SpentTime {
    var processor: Double
    var elapsed: Double

    static var now: SpentTime {
        SpentTime(
            processor: Double(clock()) / Double(CLOCKS_PER_SEC),
            elapsed: ProcessInfo.processInfo.systemUptime)
    }

    func since(_ earlier: SpentTime) -> SpentTime {
        SpentTime(processor: processor - earlier.processor, elapsed: elapsed - earlier.elapsed)
    }
}
