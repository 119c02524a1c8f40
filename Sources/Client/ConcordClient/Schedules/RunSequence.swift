import ConcordAPI
import ConcordModel

/// Waits for the periods or occurrences of a job, and starts those that no other caller has started. With retries, it
/// also starts its own failed runs again.
package struct RunSequence {
    /// A run of this caller's.
    private struct Attempt {
        let run: ConcordRun
        let answer: RunStartDocument
        let answeredAt: Duration
        /// Counts this caller's runs for that period, from 1.
        let number: Int

        /// Converts a time of the leader's clock to the client's monotonic one.
        func instant(_ milliseconds: Int64) -> Duration {
            answeredAt + .milliseconds(milliseconds) - .milliseconds(answer.timeMilliseconds)
        }
    }

    private let client: ConcordClient
    private var job: JobRequest
    private var attempt: Attempt?
    /// The latest occurrence that this caller does not try again.
    private var latest: Int64?
    private var hasBeenAnswered = false

    package init(_ client: ConcordClient, _ job: JobRequest) {
        self.client = client
        self.job = job
    }

    private var now: Duration { client.executor.environment.now() }

    /// - Parameter onError: gets the errors after which the wait goes on.
    /// - Returns: a run, which the caller must pass to `ConcordClient.perform`.
    /// - Throws: `cancelled`, also if the job's stop is requested; or an error that will not pass.
    package mutating func next(
        isolation: isolated (any Actor)? = #isolation, onError: (any Error) -> Void
    ) async throws(ConcordError) -> ConcordRun {
        if let attempt { try await client.sleep(for: rest(after: attempt), unless: job.stop) }
        while true {
            var pause = errorPause
            do throws(ConcordError) {
                let (run, answer) = try await job.ask(client, after: latest)
                hasBeenAnswered = true
                // The first question takes a lease, so that a token without that right fails at once.
                job.looksFirst = true
                if let run, let answer {
                    let isRetry = attempt?.answer.periodStartMilliseconds == answer.periodStartMilliseconds
                    let number = isRetry ? (attempt?.number ?? 0) + 1 : 1
                    attempt = Attempt(run: run, answer: answer, answeredAt: now, number: number)
                    return run
                }
                if let answer { pause = self.pause(after: answer) }
            } catch {
                let mayPass = error.isTransient || error.isLackOfRoom || error.code == .conflict
                // A call that has got as far as a lease has shown that its token and its endpoints are right.
                hasBeenAnswered = hasBeenAnswered || error.isTurnedAway && client.hasHadLease
                guard mayPass || hasBeenAnswered && ![.cancelled, .closed].contains(error.code) else { throw error }
                try LeaseScope.requireValid()
                onError(error)
            }
            if job.timetable.calendar != nil { pause = ConcordClient.calendarPause(toward: pause) }
            try await client.sleep(for: max(pause, .milliseconds(1)), unless: job.stop)
        }
    }

    /// Short periods must not pass while the caller waits after an error.
    private var errorPause: Duration {
        guard case .periods(let schedule) = job.timetable, case .fixed(let length) = schedule.length else {
            return ClientLimits.calendarErrorPause
        }
        return min(ClientLimits.calendarErrorPause, .milliseconds(length) / ClientLimits.periodErrorPauseDivisor)
    }

    private func pause(after answer: RunStartDocument) -> Duration {
        guard answer.outcome != .blocked else {
            // The wait for the lock is over, so the next run may be due.
            return answer.waitMilliseconds != 0 ? .seconds(1) : errorPause
        }
        guard job.timetable.calendar == nil else { return .milliseconds(answer.waitMilliseconds ?? 0) }
        // A question about a period needs a lease, which is a write, so there is one in each period.
        return .milliseconds(answer.periodEndMilliseconds) - .milliseconds(answer.timeMilliseconds)
    }

    /// Returns the pause before a retry or, if none follows, leaves the attempt's period behind.
    private mutating func rest(after attempt: Attempt) -> Duration {
        let end = attempt.instant(attempt.answer.periodEndMilliseconds)
        if job.retries, !attempt.run.hasSucceeded {
            let longest = min(
                ClientLimits.rerunPauseMin * (1 << min(attempt.number - 1, 20)), ClientLimits.rerunPauseMax)
            let pause = longest * (500 + client.executor.environment.random() % 501) / 1000
            if now + pause < retriesEnd(of: attempt, periodEnd: end) { return pause }
        }
        guard job.timetable.calendar != nil else { return end - now }
        latest = attempt.answer.periodStartMilliseconds
        return .zero
    }

    private func retriesEnd(of attempt: Attempt, periodEnd: Duration) -> Duration {
        switch job.timetable {
        case .periods(let schedule):
            // A later start would count for the next period.
            return periodEnd - .milliseconds(schedule.early(atLevel: ModelLimits.featureLevel))
        case .calendar(let calendar):
            let late = Duration.milliseconds(calendar.startLimit)
            return min(periodEnd, attempt.instant(attempt.answer.periodStartMilliseconds) + late)
        }
    }
}

extension ConcordClient {
    /// Waits for a time of the calendar. It returns sooner to let the caller ask again, and if the wall clock jumps.
    func pause(for duration: Duration) async throws(ConcordError) {
        try await sleep(for: ConcordClient.calendarPause(toward: duration), unless: nil)
    }

    /// Returns how long to sleep before asking again, if an occurrence is `duration` away.
    fileprivate static func calendarPause(toward duration: Duration) -> Duration {
        let far = ClientLimits.calendarPauseMax
        let longest = min(max(duration - far, ClientLimits.calendarNearPause), far)
        return min(max(duration, .milliseconds(1)), longest)
    }

    /// Returns sooner if the wall clock jumps.
    /// - Throws: `cancelled`, also at the stop; or `closed`.
    fileprivate func sleep(for duration: Duration, unless stop: ConcordStop?) async throws(ConcordError) {
        try await ConcordStop.cancelling(at: stop) { [executor] () throws(ConcordError) in
            let environment = executor.environment
            func drift() -> Duration? { environment.wallMilliseconds().map { .milliseconds($0) - environment.now() } }
            let end = environment.now() + duration
            let first = drift()
            while case let left = end - environment.now(), left > .zero {
                await environment.sleep(min(left, .seconds(1)))
                if Task.isCancelled { throw .taskCancelled }
                if executor.ring.isClosed { throw ConcordError(.closed, detail: "the client was shut down") }
                if let first, let drift = drift(), max(drift - first, first - drift) > .seconds(1) { return }
            }
        }
    }
}
