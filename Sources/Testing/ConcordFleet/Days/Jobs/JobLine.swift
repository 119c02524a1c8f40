import ConcordReference

/// An occurrence, or the beginning of a period.
struct JobTime {
    /// In milliseconds since 1970.
    let time: Int
    let name: String
    /// Orders the names of a zone's occurrences.
    var rank = 0
}

/// When a job is due, by one member's zone files.
protocol JobTimes {
    func next(after time: Int) -> JobTime
    func latest(at time: Int) -> JobTime
}

/// The flags of a job, as in one line of a crontab.
final class JobLine {
    /// By each member's position; `nil` if that member lacks the zone.
    let times: [(any JobTimes)?]
    /// Ways to ask for it.
    let wishes: [JSON]
    /// Names mean the same within one zone. Each line of periods counts as a zone of its own.
    let zone: String
    /// The shortest period; `nil` for a calendar.
    let period: Int?

    init(_ cron: DrawnCron, in names: [String], _ zones: [DrawnZone?]) {
        times = zones.map { zone -> (any JobTimes)? in zone.map { ScannedCalendar(cron, in: $0) } }
        wishes = cron.spellings.flatMap { text in names.map { name -> JSON in ["cron": text, "zone": name] } }
        zone = names[0]
        period = nil
    }

    /// - Parameter length: `nil` for months.
    init(length: Int?, _ dice: JobDice) {
        let shortest = length ?? 28 * 86_400_000
        let offset = dice.draw([0, 1000, -1000]) * dice.below(shortest / 1000)
        times = Array(repeating: CountedPeriods(length: length, offset: offset), count: 3)
        zone = length.map { "\($0 / 1000)s" } ?? "month"
        wishes = [["period": zone, "offset": "\(offset / 1000)s"]]
        period = shortest
    }
}

/// Finds occurrences by looking at every minute.
final class ScannedCalendar: JobTimes {
    let zone: DrawnZone
    private let cron: DrawnCron
    private var scanned: [Int: [JobTime]] = [:]

    init(_ cron: DrawnCron, in zone: DrawnZone) {
        self.cron = cron
        self.zone = zone
    }

    func next(after time: Int) -> JobTime {
        var day = time / 86_400_000
        while true {
            if let found = occurrences(on: day).first(where: { $0.time > time }) { return found }
            day += 1
        }
    }

    func latest(at time: Int) -> JobTime {
        var day = time / 86_400_000
        while true {
            if let found = occurrences(on: day).last(where: { $0.time <= time }) { return found }
            day -= 1
        }
    }

    /// Finds an occurrence that other zone files may have at another time.
    func namesake(of other: JobTime) -> JobTime? {
        (-1...1).flatMap { occurrences(on: other.time / 86_400_000 + $0) }.first { $0.rank == other.rank }
    }

    /// - Parameter day: of UTC. It has at most one change of the clock.
    private func occurrences(on day: Int) -> [JobTime] {
        if let known = scanned[day] { return known }
        let dates = (day - 1...day + 1).map { cron.matches(CountedDate($0)) }
        let (hours, minutes, followsClock) = (cron.hours.values, cron.minutes.values, cron.followsClock)
        func matches(_ local: Int) -> Bool {
            dates[local / 1440 - day + 1] && hours.contains(local / 60 % 24) && minutes.contains(local % 60)
        }
        let change =
            zone.changes.last { $0.minute < 1440 * (day + 1) }
            ?? DrawnZone.Change(minute: 0, before: zone.firstOffset, after: zone.firstOffset)
        // The clock shows this minute next when it is changed.
        let unshown = change.minute + change.before
        var found: [JobTime] = []
        for minute in 1440 * day..<1440 * (day + (dates.contains(true) ? 1 : 0)) {
            var local = minute + (minute < change.minute ? change.before : change.after)
            let isRepeated = minute >= change.minute && local < unshown
            if minute == change.minute, !isRepeated, !followsClock {
                local = (unshown...local).last(where: matches) ?? local
            }
            guard matches(local), followsClock || !isRepeated else { continue }
            let name = CountedDate.text(minute: local) + (isRepeated ? "-again" : "")
            let rank = isRepeated ? 2000 * unshown - (unshown - local) : 2000 * local
            found.append(JobTime(time: minute * 60_000, name: name, rank: rank))
        }
        scanned[day] = found
        return found
    }
}

private struct CountedPeriods: JobTimes {
    /// `nil` for months.
    let length: Int?
    let offset: Int

    func next(after time: Int) -> JobTime { latest(at: latest(at: time).time + (length ?? 32 * 86_400_000)) }

    func latest(at time: Int) -> JobTime {
        let (day, firstMonday) = ((time - offset) / 86_400_000, 4 * 86_400_000)
        let start =
            length.map { time - (time - offset - firstMonday) % $0 }
            ?? (day + 1 - CountedDate(day).day) * 86_400_000 + offset
        return JobTime(time: start, name: CountedDate.text(time: start))
    }
}
