import ConcordAPI
import ConcordModel
public import Foundation
import Synchronization

/// The periods in each of which a job starts at most once. They are in UTC.
public struct RunPeriod: Hashable, Sendable {
    /// `nil` for a calendar month.
    private let length: Duration?
    private var offset = Duration.zero

    /// Periods of a fixed length, from a second to 31 days. They are counted from midnight on Monday, 5 January 1970.
    public static func every(_ length: Duration) -> RunPeriod { RunPeriod(length: length) }

    /// From one full hour to the next.
    public static let hour = every(.seconds(3600))
    /// From midnight to midnight.
    public static let day = every(.seconds(86_400))
    /// From Monday to Sunday.
    public static let week = every(.seconds(7 * 86_400))
    /// A calendar month.
    public static let month = RunPeriod(length: nil)

    /// Returns periods that begin `offset` after their usual time, or before it if that is negative. The offset must be
    /// shorter than every period.
    public func offset(by offset: Duration) -> RunPeriod { RunPeriod(length: length, offset: offset) }

    func schedule() throws(ConcordError) -> Schedule {
        let longest = Duration.milliseconds(ScheduleLimits.lengthMilliseconds.upperBound)
        func milliseconds(_ duration: Duration) -> Int64 {
            Int64((min(max(duration, longest * -2), longest * 2) / .milliseconds(1)).rounded())
        }
        let length = length.map { Schedule.Length.fixed(milliseconds: milliseconds($0)) } ?? .calendarMonth
        guard let schedule = Schedule(length, offset: milliseconds(offset)) else {
            throw ConcordError(.invalidArgument, detail: ScheduleText.rule)
        }
        return schedule
    }
}

/// The run of a scheduled job that the current scope has started.
public final class ConcordRun: Sendable {
    /// The lock that the run holds.
    public let lock: ConcordLock
    /// The period for which the run counts, or the time from its occurrence to the next. A run may outlast it.
    public let period: DateInterval
    /// The name of a calendar's occurrence, such as `2026-03-04T07:00`. It is the same for all callers.
    public let occurrence: String?
    /// How long before its period the run was granted.
    let lead: Duration
    private let code = Mutex<Int?>(nil)
    private let success = Mutex(false)
    /// The job's shared lock, until a scope takes it over.
    private let sharedLock: Mutex<ConcordLock?>

    init(_ lock: ConcordLock, _ start: RunStartDocument, sharedLock: ConcordLock? = nil) {
        self.lock = lock
        self.sharedLock = Mutex(sharedLock)
        occurrence = start.occurrence
        let early = Double(start.periodStartMilliseconds) - Double(start.timeMilliseconds)
        lead = .milliseconds(min(max(0, early), Double(ScheduleLimits.firstEarlyMillisecondsMax)))
        let begin = Date(milliseconds: start.periodStartMilliseconds)
        period = DateInterval(start: begin, end: max(begin, Date(milliseconds: start.periodEndMilliseconds)))
    }

    func takeSharedLock() -> ConcordLock? { sharedLock.withLock { $0.take() } }

    /// The exit code of the run's command. With any but 0, the run has failed even if its body returns.
    package var exitCode: Int? {
        get { code.withLock { $0 } }
        set { code.withLock { $0 = newValue } }
    }

    /// Whether the cluster has recorded a success.
    var hasSucceeded: Bool {
        get { success.withLock { $0 } }
        set { success.withLock { $0 = newValue } }
    }
}

/// What the cluster remembers about one run of a scheduled job.
public struct RecordedRun: Hashable, Sendable {
    /// How a run has ended.
    public enum Result: String, Sendable {
        /// The run still holds its lock.
        case running
        /// The body returned, or the command exited with 0.
        case succeeded
        /// The body threw an error, the command exited with another code, or either was interrupted.
        case failed
        /// The run lost its lock before it had recorded a result. Its work may be done in part, or completely.
        case lost
    }

    /// The beginning of the period for which the run counts, or the time of its occurrence.
    public let periodStart: Date
    /// The name of that occurrence, in a calendar.
    public let occurrence: String?
    /// The leader's clock at the start.
    public let start: Date
    /// How the run has ended.
    public let result: Result
    /// The time from the start to the result, without any in which the cluster had no leader; `nil` without a result.
    public let duration: Duration?
    /// The exit code, if `concord lock` ran the job.
    public let exitCode: Int?
    /// The name of the machine, as the run's process has reported it.
    public let host: String?
    /// The fencing token of the run's lock.
    public let token: FencingToken

    init(_ document: RunDocument) {
        periodStart = Date(milliseconds: document.periodStartMilliseconds)
        occurrence = document.occurrence
        start = Date(milliseconds: document.startedMilliseconds)
        result = Result(rawValue: document.result) ?? .lost
        duration = document.durationMilliseconds.map { .milliseconds($0) }
        exitCode = document.exitCode
        host = document.process?.host
        token = FencingToken(rawValue: Int64(clamping: document.token))
    }
}

extension Date {
    init(milliseconds: Int64) { self.init(timeIntervalSince1970: Double(milliseconds) / 1000) }
}
