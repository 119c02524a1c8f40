import ConcordCalendar

/// The lines of one job, and the zone files that the members have for them.
struct MadeUpJob {
    /// The job begins with the first.
    private(set) var lines: [JobLine] = []
    /// A change of the clock or the end of a month, shortly before which the job begins.
    let anchor: Int
    /// Whether one member's file lacks the changes of the clock.
    let hasOtherFiles: Bool
    /// By each member's position.
    private(set) var files: [[ZoneRules]] = [[], [], []]

    init(_ name: String, _ dice: JobDice) throws {
        let year = dice.draw([2026 + dice.below(20), 2026 + dice.below(20), 2028, 2038, 2100])
        let kind = dice.below(10)
        let zone =
            kind < 2
            ? DrawnZone(offset: kind == 0 ? 0 : dice.draw([330, -480, 585]))
            : kind < 4 ? DrawnZone(changingIn: year, dice) : DrawnZone(withSummerAround: year, dice)
        let change = zone.changes.filter { CountedDate($0.minute / 1440).year == year }
        let (minute, local) = Self.drawAnchor(in: year, change.isEmpty ? nil : dice.draw(change), zone, dice)
        anchor = minute * 60_000
        hasOtherFiles = !change.isEmpty && dice.chance(35)
        var zones: [DrawnZone?] = [zone, zone, kind > 0 && dice.chance(10) ? nil : zone]
        if hasOtherFiles { zones[1] = DrawnZone(offset: zone.offset(at: minute - dice.below(2))) }
        // Files that differ would make two names of a zone two zones.
        let names =
            kind == 0 ? ["UTC", "Etc/UTC"] : hasOtherFiles ? ["Area/\(name)"] : ["Area/\(name)", "Link/\(name)"]
        try add(zones, as: kind == 0 ? [] : names)
        let cron = DrawnCron(around: local, dice)
        lines = [JobLine(cron, in: names, zones)]
        let other = DrawnCron(around: local, dice)
        if Set(other.hours.values) != Set(cron.hours.values) { lines.append(JobLine(other, in: names, zones)) }
        guard !hasOtherFiles else { return }
        let offset = min(zone.firstOffset + dice.draw([-420, -45, 45, 420]), 18 * 60)
        let far = [DrawnZone?](repeating: DrawnZone(offset: offset), count: 3)
        try add(far, as: ["Far/\(name)"])
        lines.append(JobLine(cron, in: ["Far/\(name)"], far))
        addPeriods(dice)
    }

    private static func drawAnchor(in year: Int, _ change: DrawnZone.Change?, _ zone: DrawnZone, _ dice: JobDice) -> (
        minute: Int, local: Int
    ) {
        guard let change else {
            let local = 1440 * CountedDate.number(year, dice.draw([1, 3, 3, 1 + dice.below(12)]), 1) - dice.below(1440)
            return (local - zone.firstOffset, local)
        }
        let step = abs(change.after - change.before)
        return (change.minute, change.minute + min(change.before, change.after) + dice.draw([0, step / 2, step]))
    }

    private mutating func add(_ zones: [DrawnZone?], as names: [String]) throws {
        for (position, zone) in zones.enumerated() {
            guard let zone else { continue }
            for name in names { files[position].append(try ZoneRules(name: name, tzif: zone.file)) }
        }
    }

    /// Adds a line with periods about as long as the calendar's gaps, and one with the next shorter ones.
    private mutating func addPeriods(_ dice: JobDice) {
        guard let times = lines[0].times[0] else { return }
        let gap = times.next(after: anchor).time - times.latest(at: anchor).time
        let seconds = [1, 30, 420, 3600, 86_400, 7 * 86_400, 27 * 86_400]
        let position = dice.chance(70) ? seconds.lastIndex { 1000 * $0 <= gap + gap / 20 } ?? 1 : 1 + dice.below(6)
        let longest = dice.chance(80) ? nil : 31 * 86_400_000
        let periods = [
            JobLine(length: position == 6 ? longest : 1000 * seconds[position], dice),
            JobLine(length: 1000 * seconds[position - 1], dice),
        ]
        lines.insert(contentsOf: periods, at: dice.chance(35) ? 0 : lines.count)
    }
}
