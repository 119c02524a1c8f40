import ConcordAPI
import ConcordClient
import ConcordCommandLine

extension ToolDeclaration {
    static let topInterval = Flag(
        "interval", short: "i", .duration(in: .milliseconds(100)...(.seconds(3600))), default: "2s",
        help: "The time between updates, over which rates and latencies are measured.")
    static let topCount = OptionalFlag(
        "count", short: "n", .integer(in: 1...Int.max), help: "Exit after this many updates.")

    static let top = CommandDeclaration(
        "top", summary: "Shows members, request rates, latencies, the busiest callers and locks, live.",
        discussion: """
            Redraws the screen until q or Ctrl-C. In a pipe it prints one report after another, and with --json one \
            per line. It keeps running while members are down or have no leader.

            READ/S and WRITE/S count requests by HTTP method, so keep-alives are writes. FAIL/S counts statuses 408, \
            429 and 5xx. P50 and P99 are request latencies without waits, and FSYNC is the log's p99; all are in \
            milliseconds, estimated from histograms. Of the first 1,000 locks, the 20 most contended are shown. The \
            busiest callers and prefixes are those of all protocols in the last ten seconds, as far as you may see them.
            """,
        flags: [topInterval, topCount],
        examples: [.init("top", "Watch the cluster"), .init("top -n 1 -i 10s --json", "Measure ten seconds, as JSON")])
}

extension Tool {
    func top() async throws(ConcordError) -> ExitCode {
        var sampler = TopSampler(transport: transport, endpoints: client.endpoints, timeout: options.attemptTimeout)
        // Fail like any other command if no member responds at the start.
        _ = try await client.status()
        let first = await sampler.sample()
        let redraws = console.outputIsTerminal && !isJSON && parsed[ToolDeclaration.topCount] != 1
        if redraws { show(first, redraws: true) }
        for _ in 0..<(parsed[ToolDeclaration.topCount] ?? .max) {
            let interval = parsed[ToolDeclaration.topInterval]
            if redraws, StandardStream.output.isTerminal, TerminalKeys.areAvailable {
                if TerminalKeys.waitForQuit(atMost: interval) { break }
            } else {
                try? await Task.sleep(for: interval)
            }
            if Task.isCancelled || console.hasOutputFailed() { break }
            show(await sampler.sample(), redraws: redraws)
        }
        return .success
    }

    private func show(_ report: TopReport, redraws: Bool) {
        if isJSON { return console.print(ToolJSON.text(of: report)) }
        let text = report.text(console.style)
        guard redraws, let size = StandardStream.output.terminalSize else { return console.print(text) }
        // Lines overwrite the previous frame, which avoids flicker. Wrapping is off only during this one write, so
        // there is no terminal state to restore after a signal.
        let lines = text.split(separator: "\n", omittingEmptySubsequences: false).prefix(size.rows)
        let frame = "\u{1B}[?7l\u{1B}[H" + lines.joined(separator: "\u{1B}[K\n") + "\u{1B}[J\u{1B}[?7h"
        console.write([UInt8](frame.utf8))
    }
}
