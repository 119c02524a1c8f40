import ConcordAPI
import ConcordCalendar
import ConcordModel
import ConcordReplica
import ConcordState

extension Diagnosis {
    mutating func checkSchedules(zones: ZoneDatabase) {
        let jobs = state.schedules(below: .root).map {
            ScheduleOutlook($0, wallMilliseconds: wallMilliseconds, zones: zones)
        }
        report("schedule_failed", among: jobs) { job, path in
            guard let run = job.failedRun else { return nil }
            return (
                "The latest run of \(path) \(run.result == .lost ? "is lost" : "has failed").",
                "'concord schedules show \(ShellWord.quoted(path))' names its machine. A call with --retry repeats it."
            )
        }
        report("schedule_late", among: jobs) { job, path in
            let advice =
                "Check cron on the job's machines, and whether somebody holds the lock. Make up for it with --for, or "
                + "retire the job with 'concord schedules forget \(ShellWord.quoted(path))'."
            if let overdue = job.overdue { return ("\(path) has not started its run of \(overdue.name).", advice) }
            guard job.state == nil, let owed = job.owed, job.now >= owed.upperBound, !job.record.hasFailed,
                job.record.latestRun?.result != .running
            else { return nil }
            return ("A whole period of \(path) has passed without a run.", advice)
        }
        report("schedule_conflict", among: jobs) { job, path in
            guard let rival = job.record.rival(at: job.now) else { return nil }
            return (
                "\(path) is asked for with two schedules, \(ScheduleText.text(job.record.timetable)) and "
                    + "\(ScheduleText.text(rival.timetable)), so one of them may never run.",
                "Only a person can tell which is meant. Give each job its own --name, and all its machines the same "
                    + "line. This ends within a day."
            )
        }
        report("schedule_zone_unknown", among: jobs) { [name = status.name] job, path in
            guard job.state == .unknown, let zone = job.record.timetable.calendar?.zone else { return nil }
            return (
                "\(name) does not know the time zone \(zone), so it can neither start nor watch \(path).",
                "Install or update the package tzdata on its machine."
            )
        }
    }

    private mutating func report(
        _ id: String, among jobs: [ScheduleOutlook],
        _ check: (ScheduleOutlook, _ path: String) -> (text: String, advice: String)?
    ) {
        var count = 0
        for job in jobs where count < DiagnosisLimits.subjectsMax {
            let path = job.record.lock.text
            guard let finding = check(job, path) else { continue }
            add(id, .warning, subject: path, finding.text, advice: finding.advice)
            count += 1
        }
    }
}
