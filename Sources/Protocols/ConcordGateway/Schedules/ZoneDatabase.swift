package import ConcordCalendar
package import ConcordModel

/// A member's time zones. Nothing that is replicated depends on them.
package struct ZoneDatabase: Sendable {
    private let load: @Sendable (String) -> Result<ZoneRules, CalendarError>

    /// - Parameter load: is called for each request and each schedule, so it must cache what it reads.
    package init(_ load: @escaping @Sendable (_ name: String) -> Result<ZoneRules, CalendarError>) { self.load = load }

    /// A database with only UTC and these zones.
    package init(_ zones: [ZoneRules] = []) {
        self.init { name in
            if let zone = zones.first(where: { $0.name == name }) { return .success(zone) }
            return Result { () throws(CalendarError) in try ZoneRules.load(name, from: NoZones()) }
        }
    }

    package func zone(_ name: String) throws(CalendarError) -> ZoneRules { try load(name).get() }

    package func schedule(of calendar: JobCalendar) throws(CalendarError) -> CronSchedule {
        CronSchedule(try CronExpression(calendar.cron), in: try zone(calendar.zone))
    }
}

private struct NoZones: ZoneSource {
    func names(in folder: String) -> [String]? { nil }
    func bytes(of file: String, limit: Int) -> [UInt8]? { nil }
}
