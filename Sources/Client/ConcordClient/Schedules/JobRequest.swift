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
    /// Is told the final answer to each question, with the warnings of the answers before it.
    package var onAnswer: @Sendable (RunStartDocument) -> Void = { _ in }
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

/// Waits for the occurrences of a calendar, and starts those that no other caller has started.
package struct RunSequence {
    private let client: ConcordClient
    private let job: JobRequest
    /// The occurrence of this caller's latest run, which it does not try again.
    private var latest: Int64?
    private var hasBeenAnswered = false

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
                hasBeenAnswered = true
                if let run {
                    latest = answer?.periodStartMilliseconds
                    return run
                }
                if answer?.outcome != .blocked {
                    pause = .milliseconds(answer?.waitMilliseconds ?? 0)
                } else if answer?.waitMilliseconds != 0 {
                    // The wait for the lock is over, so the next occurrence may be due.
                    pause = .seconds(1)
                }
            } catch {
                let mayPass = error.isTransient || error.isLackOfRoom || error.code == .conflict
                guard mayPass || hasBeenAnswered && error.isRefusal else { throw error }
                try LeaseScope.requireValid()
                onError(error)
            }
            try await client.pause(for: pause)
        }
    }
}

extension ConcordClient {
    /// Waits for a time of the calendar. It returns sooner to let the caller ask again, and if the wall clock jumps.
    fileprivate func pause(for duration: Duration) async throws(ConcordError) {
        let environment = executor.environment
        func drift() -> Duration? { environment.wallMilliseconds().map { .milliseconds($0) - environment.now() } }
        let far = ClientLimits.calendarPauseMax
        let longest = min(max(duration - far, ClientLimits.calendarNearPause), far)
        let end = environment.now() + min(max(duration, .milliseconds(1)), longest)
        let first = drift()
        while case let left = end - environment.now(), left > .zero {
            await environment.sleep(min(left, .seconds(1)))
            if Task.isCancelled { throw .taskCancelled }
            if let first, let drift = drift(), max(drift - first, first - drift) > .seconds(1) { return }
        }
    }
}
