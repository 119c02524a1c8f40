import ConcordCalendar
import ConcordDrivers
import ConcordLinux
import Synchronization

/// Keeps what was read from the machine's zone files, so that requests and scrapes seldom touch the disk.
final class ZoneCache: Sendable {
    private struct Entry {
        let result: Result<ZoneRules, CalendarError>
        let expiry: UInt64
    }

    private let entries = Mutex<[String: Entry]>([:])

    @Sendable func zone(_ name: String) -> Result<ZoneRules, CalendarError> {
        let now = SystemClock.monotonicNanoseconds() / 1_000_000
        if let entry = entries.withLock({ $0[name] }), now < entry.expiry { return entry.result }
        let result = Result { () throws(CalendarError) in try ZoneRules.load(name, from: ZoneFiles()) }
        guard (try? ZoneRules.checkName(name)) != nil else { return result }
        entries.withLock { entries in
            if entries.count >= ServerLimits.zonesMax { entries = [:] }
            entries[name] = Entry(result: result, expiry: now + ServerLimits.zoneKeptMilliseconds)
        }
        return result
    }
}
