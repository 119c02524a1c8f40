package import ConcordAPI
import ConcordModel

/// What a caller asks of the schedule of a lock.
package struct JobRequest: Sendable {
    package let path: String
    let timetable: Timetable
    package var retries = false
    package var ttl = Duration.seconds(10)
    package var wait: Duration?
    /// The time whose run is asked for, instead of the current one.
    package var named: String?
    /// A lock that other jobs use too. It is taken before a run starts, and the run passes it to `withSharedLock`.
    package var sharedLock: String?
    /// Whether the shared lock gives way to an older semaphore at its path.
    package var yieldsToSemaphore = false
    /// Is told the final answer to each question, with the warnings of the answers before it.
    package var onAnswer: @Sendable (RunStartDocument) -> Void = { _ in }
    /// Is told that a request has found the cluster unavailable, and that the wait for it goes on.
    package var onOutage: @Sendable (ConcordError) -> Void = { _ in }
    /// Ends every wait with `cancelled`, but no request that may start a run.
    var stop: ConcordStop?
    /// Whether a calendar is asked without a lease first, so that nothing is written while no run is due.
    var looksFirst = false

    package init(_ path: String, oncePer period: RunPeriod) throws(ConcordError) {
        self.path = path
        timetable = .periods(try period.schedule())
    }

    package init(_ path: String, on calendar: RunCalendar) throws(ConcordError) {
        self.path = path
        timetable = .calendar(try calendar.checked())
    }

    /// Asks once, which includes the wait for the lock.
    func ask(_ client: ConcordClient, after: Int64? = nil) async throws(ConcordError) -> (
        run: ConcordRun?, answer: RunStartDocument?
    ) {
        try client.checkMayClaim(path)
        var claim = RunClaim(client, self, after: after)
        let run = try await claim.run()
        if let answer = claim.answer { onAnswer(answer) }
        return (run, claim.answer)
    }

    /// Asks for one run, and waits for its time if the call is early.
    func start(_ client: ConcordClient) async throws(ConcordError) -> ConcordRun? {
        var awaited: String?
        while true {
            let (run, answer) = try await ask(client)
            // A caller whose clock is far ahead would otherwise be early for one occurrence after another.
            guard let answer, answer.outcome == .early, awaited ?? answer.occurrence == answer.occurrence else {
                return run
            }
            awaited = answer.occurrence
            try await client.pause(for: .milliseconds(answer.waitMilliseconds ?? 0))
        }
    }
}
