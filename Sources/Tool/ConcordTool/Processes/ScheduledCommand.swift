import ConcordAPI
import ConcordCalendar
import ConcordClient
import ConcordCommandLine
import ConcordModel
import Foundation

#if SocketTransport
    import ConcordLinux
#endif

// `concord lock` with --cron or --once-per.

extension ToolDeclaration {
    static let cron = OptionalFlag(
        "cron", .text.named("EXPRESSION"),
        help: "Start the command once for each time of this schedule, among all machines. It has the five fields of a "
            + "crontab, such as '0 7 * * 1-5', or is a name such as @daily.")
    static let cronZone = OptionalFlag(
        "zone", .text.named("ZONE"), help: "The time zone of --cron, such as Europe/London. It is UTC by default.")
    static let late = OptionalFlag(
        "late", .duration(in: .seconds(60)...(.seconds(366 * 86_400))),
        help: "With --cron, how long after its time a run may start, and is not yet reported as late. By default, it "
            + "may start for 1h, and is late after 5m.")
    static let jobName = OptionalFlag(
        "name", .text.named("NAME"),
        help:
            "With --cron or --once-per, keep the schedule at PATH/NAME, so that jobs with other names can share the lock."
    )
    static let repeats = Switch("repeat", help: "With --cron or --once-per, stay and run the command each time.")
    static let namedTime = OptionalFlag(
        "for", .text.named("TIME"),
        help: "With --cron or --once-per, make up for the run of a past time, such as 2026-03-04T07:00. It is refused "
            + "unless the records show that this run never started.")
    static let unscheduled = Switch(
        "unscheduled", help: "With --cron or --once-per, run the command now under the lock, and record nothing.")
    static let oncePer = OptionalFlag(
        "once-per", .period,
        help: "Start the command at most once in each period, among all machines. A period is from 1s to 31d, or month "
            + "for a calendar month. Periods are in UTC, and 7d begins on Monday.")
    static let periodOffset = OptionalFlag(
        "offset", .offset,
        help: "With --once-per, begin each period this much later, such as 3h. --offset=-2h begins it earlier.")
    static let retry = Switch(
        "retry",
        help: "With --cron or --once-per, wait for a run that is going on, and run the command if none has succeeded "
            + "for this time. Work may then repeat.")

    /// The TTL with --cron. The command then survives a minute without the cluster.
    fileprivate static let calendarTTL = Duration.seconds(150)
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
    /// The value of --ttl, whose default depends on --cron.
    var commandTTL: Duration {
        let isGiven = parsed.source(of: ToolDeclaration.ttl) != .byDefault
        return isGiven || parsed[ToolDeclaration.cron] == nil
            ? parsed[ToolDeclaration.ttl] : ToolDeclaration.calendarTTL
    }

    /// What the flags of `concord lock` ask for.
    func lockClaim() throws(ConcordError) -> CommandClaim {
        try checkScheduleFlags()
        var path = try Tool.lockPath(parsed[ToolDeclaration.lockPath], kind: "lock").text
        if let name = parsed[ToolDeclaration.jobName] { path = try Tool.lockPath("\(path)/\(name)", kind: "lock").text }
        var job: JobRequest
        if let cron = parsed[ToolDeclaration.cron] {
            let zone = parsed[ToolDeclaration.cronZone] ?? "UTC"
            job = try JobRequest(path, on: RunCalendar(cron: cron, zone: zone, late: parsed[ToolDeclaration.late]))
        } else if let length = parsed[ToolDeclaration.oncePer] {
            let offset = parsed[ToolDeclaration.periodOffset] ?? 0
            guard Schedule(length, offset: offset) != nil else {
                throw ConcordError(
                    .invalidArgument, detail: "--offset must be shorter than the period, or 28d for a month")
            }
            let period: RunPeriod =
                if case .fixed(let milliseconds) = length { .every(.milliseconds(milliseconds)) } else { .month }
            job = try JobRequest(path, oncePer: period.offset(by: .milliseconds(offset)))
        } else {
            return .lock
        }
        if parsed[ToolDeclaration.jobName] != nil {
            let shared = try Tool.lockPath(parsed[ToolDeclaration.lockPath], kind: "lock")
            job.sharedLock = shared.text
            job.yieldsToSemaphore = !locks.permits.contains(shared)
        }
        job.retries = parsed[ToolDeclaration.retry]
        job.ttl = commandTTL
        job.wait = parsed[ToolDeclaration.lockWait]
        job.named = parsed[ToolDeclaration.namedTime]
        return parsed[ToolDeclaration.unscheduled] ? .unscheduled(try checkedZone()) : .run(job)
    }

    /// Checks the calendar of --unscheduled, which no member gets to see.
    private func checkedZone() throws(ConcordError) -> ZoneRules? {
        guard let cron = parsed[ToolDeclaration.cron] else { return nil }
        let name = parsed[ToolDeclaration.cronZone] ?? "UTC"
        do throws(CalendarError) {
            _ = try CronExpression(cron)
            try ZoneRules.checkName(name)
            #if SocketTransport
                let files = ZoneFiles()
                if files.names(in: "")?.isEmpty == false { return try files.zone(name) }
            #endif
        } catch {
            throw ConcordError(.invalidArgument, detail: error.message)
        }
        // Only the members need a time-zone database for real runs.
        if name != "UTC" {
            note("this machine has no time-zone database, so \(name) is not checked, and CONCORD_OCCURRENCE is in UTC")
        }
        return .utc
    }

    private func checkScheduleFlags() throws(ConcordError) {
        let hasCron = parsed[ToolDeclaration.cron] != nil
        let hasPeriod = parsed[ToolDeclaration.oncePer] != nil
        let modes = [
            parsed[ToolDeclaration.repeats], parsed[ToolDeclaration.namedTime] != nil,
            parsed[ToolDeclaration.unscheduled],
        ]
        let needsCron = parsed[ToolDeclaration.cronZone] != nil || parsed[ToolDeclaration.late] != nil
        let mistakes = [
            (hasCron && hasPeriod, "give either --cron or --once-per"),
            (!hasPeriod && parsed[ToolDeclaration.periodOffset] != nil, "--offset needs --once-per"),
            (!hasCron && needsCron, "--zone and --late need --cron"),
            (
                !hasCron && !hasPeriod && (parsed[ToolDeclaration.retry] || modes.contains(true)),
                "--retry, --repeat, --for and --unscheduled need --cron or --once-per"
            ),
            (!hasCron && !hasPeriod && parsed[ToolDeclaration.jobName] != nil, "--name needs --cron or --once-per"),
            (
                parsed[ToolDeclaration.jobName].map { $0.isEmpty || $0.contains("/") } == true,
                "--name is one word, without /"
            ),
            (modes.count { $0 } > 1, "give only one of --repeat, --for and --unscheduled"),
            (
                (hasCron || hasPeriod) && parsed[ToolDeclaration.hold] != nil,
                "\(hasCron ? "--cron" : "--once-per") replaces --hold, which would delay retries and the next run"
            ),
        ]
        if let mistake = mistakes.first(where: \.0) { throw ConcordError(.invalidArgument, detail: mistake.1) }
    }

    /// - Throws: `lockTimeout` if the run is not this machine's.
    func runScheduled(
        _ job: JobRequest, _ process: CommandProcess,
        _ body: (ConcordRun) async throws -> CommandProcess.Ending
    ) async throws -> CommandProcess.Ending {
        let reporter = AnswerReporter(console: console, path: job.path, parsed)
        var job = job
        job.onAnswer = { reporter.report($0) }
        job.onOutage = { reporter.report(outage: $0.explained(parsed, attempts: transport.attempts)) }
        func perform(_ run: ConcordRun) async throws -> CommandProcess.Ending {
            var ending = try await body(run)
            // A command that was told to stop may exit with 0 before its work is done.
            if ending.code == 0, let signal = process.stopSignal { ending = .killed(signal: signal) }
            run.exitCode = Int(process.isOverdue ? Tool.overdue : ending.code)
            return ending
        }
        guard parsed[ToolDeclaration.repeats] else {
            guard let ending = try await client.runOnce(job, { try await perform($0) }) else {
                throw ConcordError(.lockTimeout, detail: "skipped: \(reporter.skipReason)")
            }
            return ending
        }
        var runs = RunSequence(client, job)
        while true {
            let run = try await runs.next { reporter.report(error: "\(($0 as? ConcordError)?.translated ?? $0)") }
            let subject = "the run of \(job.path) for \(run.occurrence ?? run.period.start.ISO8601Format())"
            do {
                let ending = try await client.perform(run) { try await perform($0) }
                if let code = run.exitCode, code != 0 { reporter.say("\(subject) has failed with code \(code)") }
                // A command that cannot be started will not start next time either.
                if case .notFound = ending { return ending }
                guard process.prepareNext() else { return ending }
            } catch let error as ConcordError {
                guard process.prepareNext() else { throw error }
                reporter.say("\(subject) is lost: \(error.detail)")
            }
        }
    }
}

extension LockEnvironment {
    /// Tells a command under --unscheduled the present time, in place of that of its run.
    mutating func addPresentTime(in zone: ZoneRules?) {
        let now = Date()
        period = now.ISO8601Format()
        guard let zone, let minutes = try? CronExpression("* * * * *") else { return }
        let time = Int64(now.timeIntervalSince1970 * 1000)
        occurrence = CronSchedule(minutes, in: zone).latest(atOrBefore: time)?.name.description
    }
}
