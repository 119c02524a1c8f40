import ConcordCalendar
import Foundation
import Synchronization

/// The time zones of the machine that runs the test, as one member sees them.
final class SystemZones: Sendable {
    private let known = Mutex<[String: ZoneRules]>([:])

    @Sendable func zone(_ name: String) -> Result<ZoneRules, CalendarError> {
        Result { () throws(CalendarError) in
            if let zone = known.withLock({ $0[name] }) { return zone }
            let zone = try ZoneRules.load(name, from: ZoneFolder())
            known.withLock { $0[name] = zone }
            return zone
        }
    }

    /// Gives a zone the rules of another, as an outdated database may.
    func replace(_ name: String, with other: String) {
        let bytes = ZoneFolder().bytes(of: other, limit: .max) ?? []
        guard let zone = try? ZoneRules(name: name, tzif: bytes) else { preconditionFailure("unknown zone \(other)") }
        known.withLock { $0[name] = zone }
    }
}

private struct ZoneFolder: ZoneSource {
    private let root = ProcessInfo.processInfo.environment["TZDIR"] ?? "/usr/share/zoneinfo"

    func names(in folder: String) -> [String]? {
        try? FileManager.default.contentsOfDirectory(atPath: "\(root)/\(folder)")
    }

    func bytes(of file: String, limit: Int) -> [UInt8]? {
        FileManager.default.contents(atPath: "\(root)/\(file)").flatMap { $0.count <= limit ? [UInt8]($0) : nil }
    }
}
