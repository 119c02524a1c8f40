#if SocketTransport
    import ConcordClient
    import ConcordCommandLine
    import ConcordCopy
    import ConcordModel
    import Foundation

    /// Gives a `CopyProcess` its clock, its retries and the operator's word, and reports its progress. It blocks.
    struct CopyRun {
        /// The words of the progress lines.
        struct Terms {
            static let keys = Terms(entries: "keys", position: "revision", lag: "revisions") { $0.quotedEtcdKey }

            /// Reading its changes costs Consul a listing of all names.
            static let consulKeys = Terms(entries: "keys", position: "index", lag: "changes", restFactor: 2) {
                $0.quotedConsulKey
            }

            static func nodes(below top: Key) -> Terms {
                Terms(entries: "nodes", position: "zxid", lag: "nodes") { $0.placed(at: top).text }
            }

            let entries, position, lag: String
            /// While the copy follows, it rests after each step for this many times as long.
            var restFactor = 0.0
            let name: @Sendable (Key) -> String
        }

        private static let idleSeconds = 0.1
        private static let retrySeconds = 0.2
        private static let reportInterval = Duration.seconds(10)
        private static let namedHoldersMax = 20
        /// A run that does not follow is silent about a failure for this long, which outlasts an election.
        private static let failureGrace = Duration.seconds(3)
        /// Reading the source's changes succeeds between the failures of a target, so one step is no recovery.
        private static let stepsOfRecovery = 3

        /// What the operator does before giving the word.
        var preparation = "Stop the writers"
        private let tool: Tool
        private let sourceName: String
        private let terms: Terms
        private let claim: MoveClaim
        private let keepsOpen: Bool
        private let word: FinishWord?
        private let start = ContinuousClock.now

        init(_ tool: Tool, _ claim: MoveClaim, sourceName: String, terms: Terms, keepsOpen: Bool = false)
            throws(ConcordError)
        {
            self.tool = tool
            self.sourceName = sourceName
            self.terms = terms
            self.claim = claim
            self.keepsOpen = keepsOpen
            word =
                tool.followsSource ? try FinishWord(file: tool.parsed[ToolDeclaration.finishFile], tool.console) : nil
        }

        func run(_ copier: inout some CopyProcess, onceBegun prepare: () throws(CopyFailure) -> Void = {})
            throws(ConcordError) -> CopyEnd
        {
            var report = Report(start: start)
            var failingSince: ContinuousClock.Instant?
            var (goodSteps, isPrepared) = (0, false)
            var closedAt: ContinuousClock.Instant?
            while true {
                let goal = try goal()
                let began = ContinuousClock.now
                do throws(CopyFailure) {
                    // No source is closed for a move that has been given up meanwhile.
                    if goal != copier.goal, claim.hasBegun, copier.progress.closure == nil {
                        try claim.report(claim.move.stage)
                    }
                    copier.goal = goal
                    if copier.hasBegun, !isPrepared { try prepare() }
                    isPrepared = copier.hasBegun
                    let outcome = try copier.step(now: UInt64((began - start).wholeMilliseconds))
                    closedAt = copier.progress.closure == nil ? nil : closedAt ?? began
                    show(copier.progress, goal: copier.goal, &report)
                    if outcome == .done { break }
                    goodSteps += 1
                    if goodSteps == CopyRun.stepsOfRecovery { failingSince = nil }
                    if copier.goal == .follow, copier.progress.stage == .following { rest(after: began) }
                    if outcome == .idle { Thread.sleep(forTimeInterval: CopyRun.idleSeconds) }
                } catch {
                    goodSteps = 0
                    try outlast(error, since: &failingSince, isForever: word != nil && copier.hasBegun, &report)
                }
            }
            var end = CopyEnd(progress: copier.progress, sourceName: sourceName, terms: terms, claim: claim)
            guard !keepsOpen else { return end }
            end.pauseMilliseconds = UInt64((.now - (closedAt ?? .now)).wholeMilliseconds)
            // The target is in use by now, so a failure here undoes nothing.
            do { end.aftermath = try retrying { [copier] () throws(CopyFailure) in try copier.close() } } catch {
                end.failure = error.detail
            }
            return end
        }

        /// Repeats some calls while they fail for a passing reason, until the command's timeout.
        func retrying<Value>(_ calls: () throws(CopyFailure) -> Value) throws(ConcordError) -> Value {
            var (report, failingSince) = (Report(start: .now), ContinuousClock.Instant?.none)
            while true {
                do { return try calls() } catch { try outlast(error, since: &failingSince, isForever: false, &report) }
            }
        }

        private func goal() throws(ConcordError) -> CopyGoal {
            guard !keepsOpen else { return .copy }
            let goal = try word?.goal() ?? .finish
            return goal == .finish && tool.parsed[ToolDeclaration.forcesMove] ? .force : goal
        }

        private func rest(after began: ContinuousClock.Instant) {
            let end = ContinuousClock.now + (ContinuousClock.now - began) * terms.restFactor
            while .now < end, (try? goal()) == .follow {
                Thread.sleep(forTimeInterval: min(CopyRun.idleSeconds, Double((end - .now).wholeMilliseconds) / 1000))
            }
        }

        private func outlast(
            _ failure: CopyFailure, since: inout ContinuousClock.Instant?, isForever: Bool, _ report: inout Report
        ) throws(ConcordError) {
            guard case .unavailable = failure else { throw ConcordError(.invalidArgument, detail: failure.text) }
            let first = since ?? .now
            guard isForever || .now < first + tool.options.timeout else {
                throw ConcordError(.unreachable, detail: failure.text)
            }
            defer { since = first }
            if since == nil { report.failureAt = word == nil ? first + CopyRun.failureGrace : first }
            if .now >= report.failureAt {
                say("\(failure.text); trying again")
                report.failureAt = .now + CopyRun.reportInterval
            }
            Thread.sleep(forTimeInterval: CopyRun.retrySeconds)
        }

        // MARK: Progress

        /// What has been said, and when each kind of line is next due.
        private struct Report {
            var stage = CopyProgress.Stage.copying
            var gaps = 0
            var lineAt: ContinuousClock.Instant
            var waitAt: ContinuousClock.Instant
            var forcedWaitAt: ContinuousClock.Instant
            var closure: SourceClosure?
            var failureAt: ContinuousClock.Instant

            init(start: ContinuousClock.Instant) {
                lineAt = start + CopyRun.reportInterval
                waitAt = start
                forcedWaitAt = start
                failureAt = start
            }
        }

        private func show(_ progress: CopyProgress, goal: CopyGoal, _ report: inout Report) {
            showEnding(progress, goal: goal, &report)
            guard let word else { return }
            if progress.gaps > report.gaps, report.stage == .following {
                say(
                    "\(sourceName) can no longer tell its changes, so all \(terms.entries) are compared again. "
                        + "Do not stop the writers yet."
                )
            } else if progress.stage == .comparing, report.stage == .following {
                let advice = goal == .follow ? " Do not stop the writers yet." : ""
                say("The target may have changed, so all \(terms.entries) are compared again.\(advice)")
            }
            if progress.stage == .following, report.stage != .following {
                // A failure after this line is news, however recent the last one was.
                report.failureAt = .now
                say(
                    "All \(progress.entries) \(terms.entries) are equal"
                        + (progress.skipped > 0 ? ", but \(progress.skipped) more are skipped." : ".")
                        + (goal == .follow ? " \(preparation), and \(word.advice)." : ""))
            }
            let isNews = progress.stage == .comparing && report.stage == .copying
            report.stage = progress.stage
            report.gaps = progress.gaps
            guard isNews || .now >= report.lineAt && (!goal.ends || progress.stage != .following) else { return }
            report.lineAt = .now + CopyRun.reportInterval
            let lag = "\(progress.lag) \(terms.lag) behind \(sourceName)"
            switch progress.stage {
            case .copying: say("Copying: \(progress.entries) \(terms.entries) so far, \(lag)")
            case .comparing: say("Comparing: \(progress.entries) \(terms.entries) so far, \(lag)")
            case .following, .finished: say("Following: at \(terms.position) \(progress.position), \(lag)")
            }
        }

        private func showEnding(_ progress: CopyProgress, goal: CopyGoal, _ report: inout Report) {
            if progress.closure != report.closure {
                report.closure = progress.closure
                switch progress.closure {
                case .closed(let reopening):
                    say("\(sourceName) takes no more writes. To open it again, run '\(reopening)'.")
                case .open(let reason):
                    say(
                        "warning: \(sourceName) is not closed: \(reason). Keep programs away from it, since their writes would be lost."
                    )
                case nil: say("\(sourceName) has been written to again.")
                }
            }
            if goal == .force, .now >= report.forcedWaitAt,
                let holder = progress.holders.first(where: { $0.fate == .isAwaited })
            {
                report.forcedWaitAt = .now + CopyRun.reportInterval
                say("Waiting, since \(holder.text). \(sourceName) serves meanwhile.")
            }
            let isWaiting = !progress.holders.isEmpty || progress.quietInMilliseconds > 0
            guard goal == .finish, progress.closure == nil, isWaiting, .now >= report.waitAt else { return }
            report.waitAt = .now + CopyRun.reportInterval
            var lines = progress.holders.prefix(CopyRun.namedHoldersMax).map(\.text)
            if progress.holders.count > lines.count { lines.append("\(progress.holders.count - lines.count) more") }
            if progress.quietInMilliseconds > 0 {
                let names = progress.recentWrites.map(terms.name).joined(separator: ", ")
                lines.append(
                    "\((progress.quietInMilliseconds + 999) / 1000) s more without a writer"
                        + (names.isEmpty ? "" : "; the last have written \(names)"))
            }
            say(
                "Waiting for the programs at \(sourceName). Stop them, or \(word?.forcing ?? "use --force") to go on without:"
            )
            for line in lines { say("  " + line) }
        }

        private func say(_ text: String) { tool.console.writeError(Tool.sanitized(text) + "\n") }
    }
#endif
