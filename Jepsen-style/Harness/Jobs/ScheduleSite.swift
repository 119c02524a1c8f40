import ConcordChecker
import Foundation
import Synchronization

/// Everything around the cluster in a run of `schedule` or `calendar`: the processes that cron would start, and what
/// their jobs log.
final class ScheduleSite: Sendable {
    static let machinesCount = 5
    static let periodSeconds: Int64 = 5
    /// Faults strike only in the first part of each minute, so that some periods are undisturbed.
    private static let stormySeconds: Int64 = 25
    private static let script = """
        # Usage: bash job ATTEMPT SECONDS EXIT_CODE JOB
        echo "start $1 $CONCORD_FENCING_TOKEN $4 ${EPOCHREALTIME/[.,]/}000 $CONCORD_PERIOD" >>runs.log
        sleep "$2"
        [ "$3" = 0 ] || exit "$3"
        echo "done $1 $CONCORD_FENCING_TOKEN $4" >>runs.log

        """

    /// One call of `concord lock`.
    private struct Attempt {
        let process: MarkedProcess
        let machine: Int
        let round: ScheduleRound
        let isPunctual: Bool
        let began: Int64
        var startedAt: Int64?
    }

    private struct State {
        var attempts: [Int: Attempt] = [:]
        var attemptsCount = 0
        /// How many punctual machines have asked in each round.
        var asked: [ScheduleRound: Int] = [:]
        var logBytes = 0
        var seenRecords: Set<HistoryValue> = []
        var failures: [String] = []
    }

    let retries: Bool
    private let isByCalendar: Bool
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
        isByCalendar = options.workload.hasPrefix("calendar")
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
            while !isOver.wait(for: .milliseconds(isByCalendar ? 2000 : 500)) { readRecords() }
        }
    }

    /// Starts the cron line on a machine. One job in four fails.
    /// - Parameter time: when the machine means to call, in seconds since 1970.
    func fire(_ client: WorkloadClient, for time: Int64, isPunctual: Bool) {
        let round = ScheduleRound(at: time, isByCalendar: isByCalendar)
        let work = ["\(Double(200 + client.random.below(400)) / 1000)", client.random.oneIn(4) ? "1" : "0"]
        let ports = cluster.addresses.map(\.clientPort).shuffled(using: &client.random)
        let when =
            isByCalendar
            ? ["--cron", "* * * * *", "--zone", "Asia/Kolkata"] : ["--once-per", "\(Self.periodSeconds)s"]
        let line = [concord, "lock", lock(of: round.job), "--ttl", "2s"] + when + (retries ? ["--retry"] : [])
        state.withLock { state in
            guard !isOver.isSet else { return }
            state.attemptsCount += 1
            let number = state.attemptsCount
            let began = recorder.time
            do {
                let process = try MarkedProcess(
                    line + ["--", "bash", "job", "\(number)"] + work + ["\(round.job)"],
                    mark: "\(directory)/\(number).attempt", ports: ports, directory: directory, streams: .file(log),
                    log: log)
                state.attempts[number] = Attempt(
                    process: process, machine: client.index, round: round, isPunctual: isPunctual, began: began)
                if isPunctual { state.asked[round, default: 0] += 1 }
            } catch {
                state.failures = ["concord could not be started: \(error)"]
            }
        }
    }

    private func lock(of job: Int64) -> String { isByCalendar ? "/calendar/\(job)" : "/schedule" }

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
            for round in state.asked.filter({ $0.value >= Self.machinesCount - 1 }).keys.sorted(by: {
                $0.time < $1.time
            }) {
                note(
                    "period", ["job": .int(round.job), "period": .int(round.period)],
                    from: round.time * 1_000_000_000 - origin, to: round.end * 1_000_000_000 - origin)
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
                    "job": .int(attempt.round.job), "period": .int(attempt.round.period),
                    "punctual": .bool(attempt.isPunctual),
                    "exit": attempt.process.exitCode.map { .int(Int64($0)) },
                ]
                note("attempt", fields, from: attempt.began)
            }
        }
    }

    private func take(_ words: [String], _ state: inout State) -> Bool {
        guard words.count >= 4, let number = Int(words[1]), let token = Int64(words[2]), let job = Int64(words[3])
        else { return false }
        guard words[0] == "start" else {
            note("run-done", ["job": .int(job), "token": .int(token)], from: recorder.time)
            return true
        }
        guard words.count == 6, let wall = Int64(words[4]), let date = try? Date(words[5], strategy: .iso8601)
        else { return false }
        let period = Int64(date.timeIntervalSince1970)
        state.attempts[number]?.startedAt = wall - origin
        let fields: KeyValuePairs<String, HistoryValue?> = [
            "attempt": .int(Int64(number)), "job": .int(job), "token": .int(token), "period": .int(period),
            "delay_ms": isByCalendar ? .int(wall / 1_000_000 - period * 1000) : nil,
        ]
        note("run-start", fields, from: wall - origin, to: wall - origin)
        return true
    }

    /// Records each result that the cluster lists, when it is first seen.
    private func readRecords() {
        for job in 0..<(isByCalendar ? ScheduleRound.calendarJobs : 1) {
            guard let answer = cluster.firstAnswer(to: "/v1/schedules\(lock(of: job))") else { continue }
            for run in (answer.document["runs"]?.list ?? []).reversed() where run["result"] != .text("running") {
                let fields: KeyValuePairs<String, HistoryValue?> = [
                    "job": .int(job), "token": run["token"], "result": run["result"],
                    "period": run["period_start_ms"]?.int.map { .int($0 / 1000) },
                ]
                guard state.withLock({ $0.seenRecords.insert(.object(fields)).inserted }) else { continue }
                note("run-record", fields, from: recorder.time)
            }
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

/// One time at which all machines call. Times are seconds since 1970.
///
/// A calendar has at most one occurrence a minute, so twelve jobs take turns. The first is called 5 s before its
/// occurrence, the second on time, and the others up to 50 s late.
private struct ScheduleRound: Hashable {
    static let calendarJobs = 60 / ScheduleSite.periodSeconds

    let time: Int64
    let job: Int64
    /// The beginning of the period, or the occurrence, that the calls are for.
    let period: Int64

    init(at time: Int64, isByCalendar: Bool) {
        self.time = time
        job = isByCalendar ? (time / ScheduleSite.periodSeconds + 1) % Self.calendarJobs : 0
        period = isByCalendar ? (time + ScheduleSite.periodSeconds) / 60 * 60 : time
    }

    /// By then, an undisturbed round is over.
    var end: Int64 { max(time, period) + ScheduleSite.periodSeconds }
}
