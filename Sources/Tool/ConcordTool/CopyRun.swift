#if SocketTransport
    import ConcordClient
    import ConcordCommandLine
    import ConcordCopy
    import ConcordModel
    import Foundation
    import Synchronization

    /// Gives a `CopyProcess` its clock, its retries and the operator's word, and reports its progress. It blocks.
    struct CopyRun {
        struct End {
            let progress: CopyProgress
            /// Whether the source was written to just after the copy had finished.
            var hasLateWriter = false
        }

        /// The words of the progress lines.
        struct Terms {
            static let keys = Terms(entries: "keys", position: "revision", lag: "revisions") { $0.quotedEtcdKey }

            static func nodes(below top: Key) -> Terms {
                Terms(entries: "nodes", position: "zxid", lag: "nodes") { $0.placed(at: top).text }
            }

            let entries, position, lag: String
            let name: @Sendable (Key) -> String
        }

        private static let idleSeconds = 0.1
        private static let retrySeconds = 0.2
        private static let reportInterval = Duration.seconds(10)
        /// Writers are only complained of once the last ones before the word cannot be meant.
        private static let writersGrace = Duration.seconds(3)
        /// A run that does not follow is silent about a failure for this long, which outlasts an election.
        private static let failureGrace = Duration.seconds(3)
        /// Reading the source's changes succeeds between the failures of a target, so one step is no recovery.
        private static let stepsOfRecovery = 3

        private let tool: Tool
        private let sourceName: String
        private let terms: Terms
        private let keepsOpen: Bool
        private let word: FinishWord?
        private let start = ContinuousClock.now

        init(_ tool: Tool, sourceName: String, terms: Terms, keepsOpen: Bool) throws(ConcordError) {
            self.tool = tool
            self.sourceName = sourceName
            self.terms = terms
            self.keepsOpen = keepsOpen
            word =
                tool.followsSource ? try FinishWord(file: tool.parsed[ToolDeclaration.finishFile], tool.console) : nil
        }

        func copy<Source, Target>(from source: Source, to target: Target) throws(ConcordError) -> End
        where Source: CopySource, Target: CopyTarget, Source.Entry == Target.Entry {
            var copier = Copier(from: source, to: target, goal: .follow)
            return try run(&copier)
        }

        func run(_ copier: inout some CopyProcess) throws(ConcordError) -> End {
            copier.goal = keepsOpen ? .copy : word == nil ? .finish : .follow
            var report = Report(start: start)
            var failingSince: ContinuousClock.Instant?
            var goodSteps = 0
            while true {
                if copier.goal == .follow, try word?.isGiven() == true {
                    copier.goal = .finish
                    report.writersAt = .now + CopyRun.writersGrace
                }
                do throws(CopyFailure) {
                    let outcome = try copier.step(now: UInt64((ContinuousClock.now - start).wholeMilliseconds))
                    if outcome == .done { break }
                    goodSteps += 1
                    if goodSteps == CopyRun.stepsOfRecovery { failingSince = nil }
                    show(copier.progress, goal: copier.goal, &report)
                    if outcome == .idle { Thread.sleep(forTimeInterval: CopyRun.idleSeconds) }
                } catch {
                    goodSteps = 0
                    try outlast(error, since: &failingSince, isForever: word != nil && copier.hasBegun, &report)
                }
            }
            return keepsOpen ? End(progress: copier.progress) : close(copier)
        }

        /// The target is in use by now, so a failure here is only remarked on.
        private func close(_ copier: some CopyProcess) -> End {
            var end = End(progress: copier.progress)
            do { end.hasLateWriter = try copier.close() } catch {
                let leases = terms.entries == Terms.keys.entries ? "ended leases may be left to expire, and " : ""
                say("warning: \(leases)late writes were not looked for: \(error.text)")
            }
            return end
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
            var writersAt: ContinuousClock.Instant
            var failureAt: ContinuousClock.Instant

            init(start: ContinuousClock.Instant) {
                lineAt = start + CopyRun.reportInterval
                writersAt = start
                failureAt = start
            }
        }

        private func show(_ progress: CopyProgress, goal: CopyGoal, _ report: inout Report) {
            if progress.awaitsWriters, .now >= report.writersAt {
                let example = progress.lastWritten.map { ", such as that of \(terms.name($0))" } ?? ""
                say("\(sourceName) has changed meanwhile; stop its writers\(example)")
                report.writersAt = .now + CopyRun.reportInterval
            }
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
                        + (goal == .follow ? " Stop the writers, and \(word.advice)." : ""))
            }
            let isNews = progress.stage == .comparing && report.stage == .copying
            report.stage = progress.stage
            report.gaps = progress.gaps
            guard isNews || .now >= report.lineAt else { return }
            report.lineAt = .now + CopyRun.reportInterval
            let lag = "\(progress.lag) \(terms.lag) behind \(sourceName)"
            switch progress.stage {
            case .copying: say("Copying: \(progress.entries) \(terms.entries) so far, \(lag)")
            case .comparing: say("Comparing: \(progress.entries) \(terms.entries) so far, \(lag)")
            case .following, .finished: say("Following: at \(terms.position) \(progress.position), \(lag)")
            }
        }

        private func say(_ text: String) { tool.console.writeError(Tool.sanitized(text) + "\n") }
    }

    /// The operator's word that the writers have stopped: a line on standard input, or a new file.
    private final class FinishWord: Sendable {
        private enum Input { case awaited, given, ended }

        private let file: String?
        private let input = Mutex(Input.awaited)

        init(file: String?, _ console: Console) throws(ConcordError) {
            self.file = file
            guard let file else {
                Thread.detachNewThread { self.read(console) }
                return
            }
            guard !FileManager.default.fileExists(atPath: file) else {
                throw ConcordError(
                    .invalidArgument, detail: "\(file) exists already; remove it, or leave out --finish-file")
            }
        }

        var advice: String { file.map { "create \($0)" } ?? "type 'finish'" }

        func isGiven() throws(ConcordError) -> Bool {
            if let file { return FileManager.default.fileExists(atPath: file) }
            let state = input.withLock { $0 }
            guard state != .ended else {
                throw ConcordError(
                    .invalidArgument, detail: "standard input has ended without 'finish'; use --finish-file instead")
            }
            return state == .given
        }

        private func read(_ console: Console) {
            var line: [UInt8] = []
            var hasEnded = false
            while !hasEnded {
                let chunk = (try? console.readInput()) ?? []
                hasEnded = chunk.isEmpty
                for byte in hasEnded ? [0x0A] : chunk {
                    if byte > 0x20, line.count < 16 { line.append(byte) }
                    guard byte == 0x0A else { continue }
                    if line.elementsEqual("finish".utf8) { return input.withLock { $0 = .given } }
                    if !line.isEmpty { console.writeError("Once the writers have stopped, \(advice).\n") }
                    line = []
                }
            }
            input.withLock { $0 = .ended }
        }
    }

    extension CopyFailure {
        fileprivate var text: String {
            switch self {
            case .unavailable(let text), .refused(let text): text
            }
        }
    }
#endif
