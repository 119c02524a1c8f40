import ConcordAPI
import ConcordCalendar
import ConcordClient
import ConcordCommandLine
import ConcordModel
import Synchronization

/// Tells the user of a scheduled job what the cluster has answered. Without a terminal it says only what is worth a
/// mail from cron.
final class AnswerReporter: Sendable {
    /// Cron calls at most once in this many milliseconds.
    private static let minute: Int64 = 60_000

    private let console: Console
    private let path: String
    private let repeats: Bool
    private let cron: String?
    /// How many milliseconds after its time an occurrence may still start.
    private let startLimit: Int64
    private let latest = Mutex<RunStartDocument?>(nil)
    private let announced = Mutex<Int64?>(nil)
    private let isOutageReported = Mutex(false)
    private let reportedError = Mutex<String?>(nil)

    init(console: Console, path: String, _ parsed: ParsedArguments) {
        self.console = console
        self.path = path
        repeats = parsed[ToolDeclaration.repeats]
        cron = parsed[ToolDeclaration.cron]
        startLimit = parsed[ToolDeclaration.late]?.milliseconds ?? ScheduleLimits.defaultLateMilliseconds
    }

    var skipReason: String {
        guard let answer = latest.withLock({ $0 }), let occurrence = answer.occurrence else {
            return "\(path) has had its run in this period, or is still held"
        }
        let time = "\(occurrence) (\(answer.zone ?? "UTC"))"
        if answer.reason == "too_late" {
            return "it is too late for the run of \(path) for \(time); see --late and --for"
        }
        if answer.outcome == .early { return "the run of \(path) for \(time) is not due yet" }
        return answer.outcome == .blocked ? "\(path) is still held" : "\(path) has had its run for \(time)"
    }

    func say(_ text: String) { console.writeError("concord lock: \(Tool.sanitized(text))\n") }

    /// Reports the first failure since the latest answer.
    func report(outage error: ConcordError) {
        guard cron != nil, !isOutageReported.withLock({ exchange(&$0, with: true) }) else { return }
        say("waiting for the cluster: \(error.detail)")
    }

    /// Reports an error after which `--repeat` goes on, unless it is the same as the last and no answer came between.
    func report(error text: String) {
        if reportedError.withLock({ exchange(&$0, with: text) }) != text { say(text) }
    }

    func report(_ answer: RunStartDocument) {
        reportedError.withLock { $0 = nil }
        latest.withLock { $0 = answer }
        isOutageReported.withLock { $0 = false }
        if answer.conflict == true {
            say(
                "warning: \(path) is asked for with two schedules; unless its line is being changed, one of them may "
                    + "never run without a --name; see 'concord schedules show \(ShellWord.quoted(path))'")
        }
        if let name = answer.passedOver {
            say(
                "the new schedule of \(path) passes over \(name) (\(answer.zone ?? "UTC")); if that run is needed, "
                    + "call once with --for \(name)")
        }
        let isTooLate = answer.reason == "too_late" && answer.occurrence != answer.passedOver
        // On a terminal, a single call reports any skip when it ends.
        if isTooLate, !repeats, !console.errorIsTerminal, isWorthMail(tooLate: answer) { say("skipped: \(skipReason)") }
        guard answer.outcome == .early && console.errorIsTerminal || repeats,
            answer.outcome == .early || answer.outcome == .skipped
        else { return }
        let next = answer.outcome == .early ? answer.periodStartMilliseconds : answer.periodEndMilliseconds
        guard announced.withLock({ exchange(&$0, with: next) }) != next else { return }
        if isTooLate { say("skipped: \(skipReason)") }
        let time = Tool.time(UInt64(clamping: next))
        say("the next run of \(path) is at \(time); its schedule is in \(answer.zone ?? "UTC")")
    }

    /// A line that asks every minute is too late until the next occurrence, so only two minutes count: the first, and
    /// the one in which cron would call if it had the job's expression but this machine's zone.
    private func isWorthMail(tooLate answer: RunStartDocument) -> Bool {
        let delay = Double(answer.timeMilliseconds) - Double(answer.periodStartMilliseconds)
        if delay <= Double(startLimit + Self.minute) { return true }
        guard let cron, let expression = try? CronExpression(cron) else { return false }
        let now = CommandCalls.localTime()
        return CronSchedule(expression, in: .utc).count(after: now - Self.minute, through: now) > 0
    }
}
