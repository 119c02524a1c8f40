import ConcordChecker
import Foundation
import Synchronization

/// Everything around the cluster in a run of `schedule`: the processes that cron would start, and what their jobs log.
final class ScheduleSite: Sendable {
    static let machinesCount = 5
    static let periodSeconds: Int64 = 5
    private static let lock = "/schedule"
    /// Faults strike only in the first part of each minute, so that some periods are undisturbed.
    private static let stormySeconds: Int64 = 25
    private static let script = """
        # Usage: bash job ATTEMPT SECONDS EXIT_CODE
        echo "start $1 $CONCORD_FENCING_TOKEN ${EPOCHREALTIME/[.,]/}000 $CONCORD_PERIOD" >>runs.log
        sleep "$2"
        [ "$3" = 0 ] || exit "$3"
        echo "done $1 $CONCORD_FENCING_TOKEN" >>runs.log

        """

    /// One call of `concord lock`.
    private struct Attempt {
        let process: MarkedProcess
        let machine: Int
        let period: Int64
        let isPunctual: Bool
        let began: Int64
        var startedAt: Int64?
    }

    private struct State {
        var attempts: [Int: Attempt] = [:]
        var attemptsCount = 0
        /// How many punctual machines have asked for each period.
        var asked: [Int64: Int] = [:]
        var logBytes = 0
        var seenRecords: Set<HistoryValue> = []
        var failures: [String] = []
    }

    let retries: Bool
    private let concord: String
    private let cluster: LocalCluster
    private let recorder: HistoryRecorder
    private let directory: String
    private let log: FileHandle
    /// The wall clock at the history's time 0, in nanoseconds since 1970.
    private let origin: Int64
    private let state = Mutex(State())
    private let isOver = RunSignal()
    private let threads = RunThreads()

    init(_ options: RunOptions, retries: Bool, cluster: LocalCluster, recorder: HistoryRecorder, directory: String)
        throws
    {
        self.retries = retries
        self.cluster = cluster
        self.recorder = recorder
        self.directory = directory
        concord = try RunCommand.program("concord", at: options.tool)
        log = try LocalCluster.appending("\(directory)/holders.log")
        origin = Int64(Date().timeIntervalSince1970 * 1e9) - recorder.time
        try Self.script.write(toFile: "\(directory)/job", atomically: false, encoding: .utf8)
    }

    /// Seconds since 1970.
    var now: Double { Double(origin + recorder.time) / 1e9 }

    var isCalm: Bool { recorder.time / 1_000_000_000 % 60 >= Self.stormySeconds }

    func start() {
        threads.start("jobs") { [self] in
            while !isOver.wait(for: .milliseconds(20)) { follow() }
        }
        threads.start("records") { [self] in
            while !isOver.wait(for: .milliseconds(500)) { readRecords() }
        }
    }

    /// Starts the cron line on a machine. One job in four fails.
    /// - Parameter period: the beginning of the period that the machine means, in seconds since 1970.
    func fire(_ client: WorkloadClient, for period: Int64, isPunctual: Bool) {
        let work = ["\(Double(200 + client.random.below(400)) / 1000)", client.random.oneIn(4) ? "1" : "0"]
        let ports = cluster.addresses.map(\.clientPort).shuffled(using: &client.random)
        let line = [concord, "lock", Self.lock, "--once-per", "\(Self.periodSeconds)s", "--ttl", "2s"]
        state.withLock { state in
            guard !isOver.isSet else { return }
            state.attemptsCount += 1
            let number = state.attemptsCount
            let began = recorder.time
            do {
                let process = try MarkedProcess(
                    line + (retries ? ["--retry"] : []) + ["--", "bash", "job", "\(number)"] + work,
                    mark: "\(directory)/\(number).attempt", ports: ports, directory: directory, output: log, log: log)
                state.attempts[number] = Attempt(
                    process: process, machine: client.index, period: period, isPunctual: isPunctual, began: began)
                if isPunctual { state.asked[period, default: 0] += 1 }
            } catch {
                state.failures = ["concord could not be started: \(error)"]
            }
        }
    }

    /// Returns an attempt whose job has just begun to work.
    func freshRun() -> (number: Int, process: MarkedProcess)? {
        let since = recorder.time - 150_000_000
        return state.withLock {
            $0.attempts.first { $0.value.startedAt ?? 0 > since }.map { ($0.key, $0.value.process) }
        }
    }

    /// Gives the attempts time to end by themselves.
    func awaitAttempts() { eventually(within: .seconds(10)) { state.withLock { $0.attempts.isEmpty } } }

    /// Kills all processes and completes the history.
    /// - Returns: what makes the run inconclusive.
    @discardableResult
    func end() -> [String] {
        let wasOver = state.withLock { _ in
            defer { isOver.set() }
            return isOver.isSet
        }
        guard !wasOver else { return [] }
        threads.join()
        readRecords()
        let areKilled = MarkedProcess.killAll(in: directory)
        follow()
        for fault in recorder.faults { note("fault", ["name": .text(fault.name)], from: fault.start, to: fault.end) }
        return state.withLock { state in
            for (period, count) in state.asked.sorted(by: <) where count >= Self.machinesCount - 1 {
                let start = period * 1_000_000_000 - origin
                note("period", ["period": .int(period)], from: start, to: start + Self.periodSeconds * 1_000_000_000)
            }
            return state.failures + (areKilled ? [] : ["some processes of jobs could not be killed"])
        }
    }

    // MARK: History

    /// Records what the jobs have logged, and the attempts that have ended.
    private func follow() {
        state.withLock { state in
            let text = HostTools.text(of: "\(directory)/runs.log", from: state.logBytes)
            for line in text.split(separator: "\n", omittingEmptySubsequences: false).dropLast() {
                state.logBytes += line.utf8.count + 1
                if !take(line.split(separator: " ").map(String.init), &state) {
                    state.failures = ["a job has logged '\(line)'"]
                }
            }
            for (number, attempt) in state.attempts where !attempt.process.isRunning {
                state.attempts[number] = nil
                let fields: KeyValuePairs<String, HistoryValue?> = [
                    "attempt": .int(Int64(number)), "machine": .int(Int64(attempt.machine)),
                    "period": .int(attempt.period), "punctual": .bool(attempt.isPunctual),
                    "exit": attempt.process.exitCode.map { .int(Int64($0)) },
                ]
                note("attempt", fields, from: attempt.began)
            }
        }
    }

    private func take(_ words: [String], _ state: inout State) -> Bool {
        guard words.count >= 3, let number = Int(words[1]), let token = Int64(words[2]) else { return false }
        guard words[0] == "start" else {
            note("run-done", ["token": .int(token)], from: recorder.time)
            return true
        }
        guard words.count == 5, let wall = Int64(words[3]), let period = try? Date(words[4], strategy: .iso8601)
        else { return false }
        state.attempts[number]?.startedAt = wall - origin
        let fields: KeyValuePairs<String, HistoryValue?> = [
            "attempt": .int(Int64(number)), "token": .int(token), "period": .int(Int64(period.timeIntervalSince1970)),
        ]
        note("run-start", fields, from: wall - origin, to: wall - origin)
        return true
    }

    /// Records each result that the cluster lists, when it is first seen.
    private func readRecords() {
        let answer = cluster.firstAnswer(to: "/v1/schedules\(Self.lock)")
        for run in (answer?.document["runs"]?.list ?? []).reversed() where run["result"] != .text("running") {
            let fields: KeyValuePairs<String, HistoryValue?> = [
                "token": run["token"], "period": run["period_start_ms"]?.int.map { .int($0 / 1000) },
                "result": run["result"],
            ]
            guard state.withLock({ $0.seenRecords.insert(.object(fields)).inserted }) else { continue }
            note("run-record", fields, from: recorder.time)
        }
    }

    private func note(
        _ function: String, _ fields: KeyValuePairs<String, HistoryValue?>, from start: Int64, to end: Int64? = nil
    ) {
        let process = HistoryValue.text(function)
        recorder.record([
            HistoryEvent(.invoke, process: process, function, .object(fields), time: start),
            HistoryEvent(.ok, process: process, function, time: end ?? recorder.time),
        ])
    }
}
