import ConcordAPI
import ConcordClient
import ConcordCommandLine
import ConcordModel

extension ToolDeclaration {
    static let oncePer = OptionalFlag(
        "once-per", .period,
        help: "Start the command at most once in each period, among all machines. A period is from 1s to 31d, or month "
            + "for a calendar month. Periods are in UTC, and 7d begins on Monday.")
    static let periodOffset = OptionalFlag(
        "offset", .offset,
        help: "With --once-per, begin each period this much later, such as 3h. --offset=-2h begins it earlier.")
    static let retry = Switch(
        "retry",
        help: "With --once-per, wait for a run that is going on, and run the command if the period has had no success. "
            + "Work may then repeat.")
    static let schedulesPrefix = OptionalArgument(
        "PREFIX", .text.named("PREFIX"), help: "List only the schedules at and below this path.")

    static let schedules = CommandDeclaration(
        "schedules", summary: "Shows the runs of the jobs under 'concord lock --once-per'.",
        subcommands: [
            CommandDeclaration(
                "list", summary: "Lists the schedules with their latest run and their missed periods.",
                arguments: [schedulesPrefix], examples: [.init("schedules list", "See whether all jobs have run")]),
            CommandDeclaration(
                "show", summary: "Shows the latest 20 runs under a lock, with machine, duration and result.",
                arguments: [lockPath], examples: [.init("schedules show /report", "See where and when a job has run")]),
            CommandDeclaration(
                "forget", summary: "Removes a schedule with its runs.",
                discussion: """
                    Monitoring then no longer expects the job, and the current period can have another run. It is \
                    refused while a run is going on.
                    """,
                arguments: [lockPath], examples: [.init("schedules forget /report", "Retire a job")]),
        ])
}

extension ValueParser where Value == Schedule.Length {
    fileprivate static var period: ValueParser<Schedule.Length> {
        ValueParser(placeholder: "PERIOD", expectation: "month, or a duration from 1s to 31d, such as 5m or 1d") {
            ScheduleText.length($0).flatMap { Schedule($0) }?.length
        }
    }
}

extension ValueParser where Value == Int64 {
    fileprivate static var offset: ValueParser<Int64> {
        ValueParser(placeholder: "DURATION", expectation: "a duration with its unit, such as 3h or -5h30m") {
            $0 == "0" ? 0 : ScheduleText.milliseconds($0)
        }
    }
}

extension Tool {
    // MARK: concord lock

    /// What the flags of `concord lock` ask for.
    func lockClaim() throws(ConcordError) -> CommandClaim {
        let offset = parsed[ToolDeclaration.periodOffset]
        guard let length = parsed[ToolDeclaration.oncePer] else {
            guard offset != nil || parsed[ToolDeclaration.retry] else { return .lock }
            throw ConcordError(.invalidArgument, detail: "--offset and --retry need --once-per")
        }
        guard parsed[ToolDeclaration.hold] == nil else {
            throw ConcordError(
                .invalidArgument, detail: "--once-per replaces --hold, which would delay retries and the next period")
        }
        guard Schedule(length, offset: offset ?? 0) != nil else {
            throw ConcordError(.invalidArgument, detail: "--offset must be shorter than the period, or 28d for a month")
        }
        let period: RunPeriod =
            if case .fixed(let milliseconds) = length { .every(.milliseconds(milliseconds)) } else { .month }
        return .run(period.offset(by: .milliseconds(offset ?? 0)))
    }

    /// - Throws: `lockTimeout` if the run is not this machine's.
    func runOnce(
        per period: RunPeriod, _ path: NodePath, wait: Duration?, _ process: CommandProcess,
        _ body: (ConcordRun) async throws -> CommandProcess.Ending
    ) async throws -> CommandProcess.Ending {
        let ending = try await client.withLock(
            path.text, oncePer: period, retries: parsed[ToolDeclaration.retry], ttl: parsed[ToolDeclaration.ttl],
            wait: wait
        ) { run in
            let ending = try await body(run)
            run.exitCode = Int(process.isOverdue ? Tool.overdue : ending.code)
            return ending
        }
        guard let ending else {
            throw ConcordError(
                .lockTimeout, detail: "skipped: \(path.text) has had its run in this period, or is still held")
        }
        return ending
    }

    // MARK: concord schedules

    func manageSchedules() async throws(ConcordError) -> ExitCode {
        guard parsed.command.last != "list" else { return try await listSchedules() }
        let path = try Tool.lockPath(parsed[ToolDeclaration.lockPath], kind: "lock")
        guard parsed.command.last == "show" else {
            try await client.forgetRuns(of: path.text)
            return .success
        }
        let target = "/v1/schedules" + String(decoding: path.percentEncoded, as: UTF8.self)
        let schedule = try await request(ScheduleDocument.self, "GET", target)
        guard !isJSON else {
            console.print(ToolJSON.text(of: schedule))
            return .success
        }
        console.print(
            Tool.sanitized("\(schedule.path) runs once per \(schedule.text); missed periods: \(schedule.missed)"))
        var table = TextTable([("PERIOD", .left)] + RunDocument.columns)
        for run in schedule.runs {
            table.append(([Tool.time(UInt64(clamping: run.periodStartMilliseconds))] + run.cells).map(Tool.sanitized))
        }
        console.write([UInt8](table.text(console.style).utf8))
        return .success
    }

    private func listSchedules() async throws(ConcordError) -> ExitCode {
        let prefix = Tool.encoded(parsed[ToolDeclaration.schedulesPrefix] ?? "/").replacing("&", with: "%26")
        let list = try await request(ScheduleListDocument.self, "GET", "/v1/schedules?prefix=\(prefix)")
        guard !isJSON else {
            console.print(ToolJSON.text(of: list))
            return .success
        }
        var table = TextTable([("LOCK", .left), ("ONCE PER", .left), ("MISSED", .right)] + RunDocument.columns)
        for schedule in list.schedules {
            guard let run = schedule.runs.first else { continue }
            table.append(([schedule.path, schedule.text, "\(schedule.missed)"] + run.cells).map(Tool.sanitized))
        }
        console.write([UInt8](table.text(console.style).utf8))
        return .success
    }
}

extension ScheduleDocument {
    fileprivate var text: String { offset == "0s" ? period : "\(period), offset \(offset)" }
}

extension RunDocument {
    fileprivate static var columns: [(String, TextTable.Alignment)] {
        [("STARTED", .left), ("MACHINE", .left), ("DURATION", .right), ("RESULT", .left)]
    }

    fileprivate var cells: [String] {
        let code = exitCode.flatMap { $0 == 0 ? nil : " (\($0))" } ?? ""
        return [Tool.time(UInt64(clamping: startedMilliseconds)), process?.host ?? "-", durationText, result + code]
    }

    private var durationText: String {
        guard let milliseconds = durationMilliseconds else { return "-" }
        let seconds = milliseconds / 1000
        if seconds < 60 { return "\(seconds).\(milliseconds % 1000 / 100)s" }
        return seconds < 3600 ? "\(seconds / 60)m\(seconds % 60)s" : "\(seconds / 3600)h\(seconds % 3600 / 60)m"
    }
}
