import ConcordChecker
import ConcordCommandLine
import Foundation
import Synchronization

/// Carries out each run of a suite in a process of its own, with the command that it prints.
final class SuiteRunner: Sendable {
    struct Run {
        let number: Int
        var options: RunOptions

        var name: String { String(format: "%02d-", number) + options.name }
    }

    private struct State {
        var waiting: ArraySlice<Run>
        var processes: [Process] = []
        var verdicts: [String] = []
    }

    private let directory: String
    private let program: String
    private let reaper: MemberReaper
    private let state: Mutex<State>

    init(_ runs: [Run], directory: String) throws {
        self.directory = directory
        program = try FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")
        reaper = try MemberReaper(directory: directory)
        state = Mutex(State(waiting: runs[...]))
    }

    func run(jobs: Int) throws -> CheckCommand.Outcome {
        Interruption.install { [self] in
            // Exiting with the lock held keeps the jobs from starting or reporting further runs.
            state.withLock { state in
                for process in state.processes where process.isRunning { process.terminate() }
                eventually(within: .seconds(10)) { !state.processes.contains(where: \.isRunning) }
                try? IndexPage.write(directory: directory)
                StandardStream.error.write("interrupted; the finished runs are in \(directory)\n")
                exit(2)
            }
        }
        let threads = RunThreads()
        for job in 0..<jobs {
            threads.start("job \(job)") { [self] in
                while let run = state.withLock({ $0.waiting.popFirst() }) { carryOut(run) }
            }
        }
        threads.join()
        try IndexPage.write(directory: directory)
        let verdicts = state.withLock { $0.verdicts }
        let counts = ["valid", "VIOLATED", "unknown"].map { verdict in verdicts.count { $0 == verdict } }
        return CheckCommand.Outcome(
            code: counts[1] > 0 ? .failure : counts[2] > 0 ? .usage : .success,
            output: "\(counts[0]) valid, \(counts[1]) violated, \(counts[2]) unknown; see \(directory)/index.html\n")
    }

    private func carryOut(_ run: Run) {
        let store = "\(directory)/\(run.name)"
        var verdict = "unknown"
        var details: String
        do {
            let process = Process()
            let log = try LocalCluster.appending(store + ".txt")
            reaper.prepare(process, program, run.options.arguments + ["--store", store], log: log)
            try state.withLock { state in
                try process.runAlone()
                state.processes.append(process)
            }
            process.waitUntilExit()
            let record = try? HistoryValue(json: Array(HostTools.contents(of: store + "/run.json")))
            if record?["verdict"] == .text("violated") { verdict = "VIOLATED" }
            if record?["verdict"] == .text("valid"), process.terminationStatus == 0 { verdict = "valid" }
            details =
                "\(record?["operations"]?["ok"]?.int ?? 0) operations, \(record?["faults"]?.list?.count ?? 0) faults"
            details += verdict == "valid" ? "\n" + run.options.command : "\n" + HostTools.text(of: store + ".txt")
        } catch {
            details = "\(error)"
        }
        let indented = details.split(separator: "\n").joined(separator: "\n          ")
        state.withLock { state in
            state.verdicts.append(verdict)
            StandardStream.output.write(
                "\(verdict.padding(toLength: 10, withPad: " ", startingAt: 0))\(run.name): \(indented)\n")
        }
    }
}
