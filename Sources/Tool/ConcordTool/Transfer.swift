import ConcordClient
import ConcordCommandLine
import Synchronization

/// Tracks and reports the progress and errors of an import or export.
final class Transfer: Sendable {
    private struct State {
        var files = 0
        /// The files that did not have to be written.
        var unchanged = 0
        var directories = 0
        var bytes = 0
        var skipped: [TransferOutput.Skipped] = []
        /// The error that aborted the transfer.
        var failure: ConcordError?
        var line: ProgressLine
    }

    private let verb: String
    private let console: Console
    private let printsLines: Bool
    private let every: Int
    private let start = ContinuousClock.now
    private let state: Mutex<State>

    /// - Parameter verb: `imported` or `exported`.
    init(_ verb: String, _ parsed: ParsedArguments, _ console: Console) {
        let style = parsed[ToolDeclaration.progress]
        self.verb = verb
        self.console = console
        self.printsLines = style == "lines"
        self.every = parsed[ToolDeclaration.progressEvery]
        let showsLine = style == "line" || style == "auto" && console.errorIsTerminal
        self.state = Mutex(State(line: ProgressLine(isShown: showsLine)))
    }

    var hasFailed: Bool { state.withLock { $0.failure != nil } }

    func addFile(bytes: Int, isUnchanged: Bool = false) {
        state.withLock { state in
            state.files += 1
            if isUnchanged { state.unchanged += 1 }
            state.bytes += bytes
            if printsLines, state.files % every == 0 { console.writeError("\(verb) \(state.files)\n") }
            state.line.show("\(verb) \(state.files) files")
        }
    }

    func addDirectory() {
        state.withLock { $0.directories += 1 }
    }

    func skip(_ name: String, _ reason: String) {
        state.withLock { state in
            state.line.clear()
            state.skipped.append(TransferOutput.Skipped(name: name, reason: reason))
            console.writeError("skipped \(Tool.sanitized(name)): \(reason)\n")
        }
    }

    /// Stops the transfer from starting further items. Only the first error is reported.
    func fail(_ error: ConcordError) {
        state.withLock { $0.failure = $0.failure ?? error }
    }

    /// Prints the totals.
    func finish(_ tool: Tool, revision: UInt64?) throws(ConcordError) -> ExitCode {
        let (output, failure) = state.withLock { state in
            state.line.clear()
            let milliseconds = (ContinuousClock.now - start).wholeMilliseconds
            let output = TransferOutput(
                files: state.files, directories: state.directories, bytes: state.bytes, revision: revision,
                milliseconds: milliseconds, skipped: state.skipped,
                unchanged: state.unchanged > 0 ? state.unchanged : nil)
            return (output, state.failure)
        }
        if printsLines { console.writeError("\(verb) \(output.files)\n") }
        if tool.isJSON {
            console.print(ToolJSON.text(of: output))
        } else {
            let skipped = output.skipped.isEmpty ? "" : ", \(output.skipped.count) skipped"
            let unchanged = output.unchanged.map { ", \($0) unchanged" } ?? ""
            let ended = failure == nil ? "" : " before it failed"
            console.print(
                "\(verb) \(output.files) files in \(output.directories) directories, \(output.bytes) bytes, "
                    + "\(output.milliseconds) ms\(unchanged)\(skipped)\(ended)")
        }
        if let failure { throw failure }
        return output.skipped.isEmpty ? .success : .partial
    }

    /// Runs `work` in `count` concurrent tasks and waits for all of them.
    func run(_ count: Int, _ work: @escaping @Sendable () async -> Void) async {
        await withTaskGroup(of: Void.self) { group in
            for _ in 0..<count { group.addTask { await work() } }
        }
    }
}
