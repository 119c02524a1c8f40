package import ConcordAPI
import ConcordModel

/// What a caller asks of the schedule of a lock.
package struct JobRequest: Sendable {
    let path: String
    let timetable: Timetable
    package var retries = false
    package var ttl = Duration.seconds(10)
    package var wait: Duration?
    /// The time whose run is asked for, instead of the current one.
    package var named: String?
    /// Is told the final answer to each question, and whether two schedules share the lock.
    package var onAnswer: @Sendable (RunStartDocument, _ hasConflict: Bool) -> Void = { _, _ in }
    /// Is told that a request has found the cluster unavailable, and that the wait for it goes on.
    package var onOutage: @Sendable (ConcordError) -> Void = { _ in }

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
        if let answer = claim.answer { onAnswer(answer, claim.hasConflict) }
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

/// Waits for the occurrences of a calendar, and starts those that no other caller has started.
package struct RunSequence {
    private let client: ConcordClient
    private let job: JobRequest
    /// The occurrence of this caller's latest run, which it does not try again.
    private var latest: Int64?
    private var hasAnswer = false

    package init(_ client: ConcordClient, _ job: JobRequest) {
        self.client = client
        self.job = job
    }

    /// - Parameter onError: gets the errors after which the wait goes on.
    /// - Returns: a run, which the caller must pass to `ConcordClient.perform`.
    package mutating func next(
        isolation: isolated (any Actor)? = #isolation, onError: (any Error) -> Void
    ) async throws(ConcordError) -> ConcordRun {
        while true {
            var pause = ClientLimits.calendarErrorPause
            do throws(ConcordError) {
                let (run, answer) = try await job.ask(client, after: latest)
                hasAnswer = true
                if let run {
                    latest = answer?.periodStartMilliseconds
                    return run
                }
                pause = .milliseconds(answer?.outcome == .blocked ? 1000 : answer?.waitMilliseconds ?? 0)
            } catch {
                let mayPass = hasAnswer && [.conflict, .noSpace, .limitExceeded].contains(error.code)
                guard error.isTransient || mayPass else { throw error }
                try LeaseScope.requireValid()
                onError(error)
            }
            try await client.pause(for: pause)
        }
    }
}

extension ConcordClient {
    /// Waits for a time of the calendar. It returns sooner if the wait is long or the wall clock jumps.
    fileprivate func pause(for duration: Duration) async throws(ConcordError) {
        let environment = executor.environment
        func drift() -> Duration? { environment.wallMilliseconds().map { .milliseconds($0) - environment.now() } }
        let end = environment.now() + min(max(duration, .milliseconds(1)), ClientLimits.calendarPauseMax)
        let first = drift()
        while case let left = end - environment.now(), left > .zero {
            await environment.sleep(min(left, .seconds(1)))
            if Task.isCancelled { throw .taskCancelled }
            if let first, let drift = drift(), max(drift - first, first - drift) > .seconds(1) { return }
        }
    }
}
