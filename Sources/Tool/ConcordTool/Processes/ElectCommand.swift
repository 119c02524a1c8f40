import ConcordAPI
import ConcordClient
import ConcordCommandLine
import Foundation

extension ToolDeclaration {
    static let optionalCommand = OptionalArgument(
        command.declaration.name, .text, help: "The command that the leader runs, and its arguments.")
    static let candidate = OptionalFlag(
        "as", .text.named("NAME"), help: "What observers see while this process leads. Defaults to HOST:PID.")
    static let showElection = Switch(
        "show", help: "Print the leader instead of campaigning. Exits with 1 if there is none.")
    static let followElection = Switch(
        "follow", short: "f", help: "Print the leader now and after each change; an empty line means none.")

    static let elect = CommandDeclaration(
        "elect", summary: "Runs a command on one candidate at a time, or shows who leads.",
        discussion: """
            Start it on several hosts: one runs the command, and the others wait. If leadership is lost, the command \
            and its descendants get SIGTERM, then SIGKILL. concord then campaigns again, and restarts the command when \
            it wins. Signals work as in 'concord lock'.

            The command receives the election's path in CONCORD_LOCK and the term's fencing token in \
            CONCORD_FENCING_TOKEN. When it exits by itself, concord resigns and exits with the same code. Other exit \
            codes: 123 the command ran out of --max-time; 124 not elected within --wait; 125 concord itself failed; \
            126 the command is not executable; 127 the command was not found.
            """,
        arguments: [
            Argument("PATH", .text.named("PATH"), help: "The election's path. No node has to exist there."),
            optionalCommand,
        ],
        flags: [
            candidate,
            OptionalFlag(
                "wait", short: "w", .duration(),
                help: "How long to wait for the first term, and for a cluster that is down; 0s tries once. Waits "
                    + "indefinitely for a term by default."),
            Flag(
                "ttl", .duration(in: .seconds(1)...(.seconds(86_400))), default: "10s",
                help: "How long a failover takes if the leader's machine crashes. It also limits how long the command "
                    + "keeps running during a cluster outage."),
            maxTime, leavesDaemons, skipCode, showElection, followElection,
        ],
        examples: [
            .init("elect /scheduler --as 10.0.0.7:80 -- ./scheduler", "Run one active scheduler, with standbys"),
            .init("elect /scheduler --show", "Print its address"),
        ])

    static func observesElection(_ parsed: ParsedArguments) -> Bool {
        parsed.command == ["elect"] && (parsed[showElection] || parsed[followElection])
    }
}

extension Tool {
    func elect(_ words: [String]) async throws(ConcordError) -> Int32 {
        guard !words.isEmpty else {
            _ = failUsage("give a command after '--', or use --show to see the leader")
            return Tool.wrapperFailure
        }
        let process = ProcessInfo.processInfo
        let candidate = parsed[ToolDeclaration.candidate] ?? "\(process.hostName):\(process.processIdentifier)"
        return try await run(words, holding: .leadership(candidate: candidate))
    }

    func observeElection() async throws(ConcordError) -> ExitCode {
        guard parsed[ToolDeclaration.optionalCommand] == nil, parsed[ToolDeclaration.candidate] == nil else {
            return failUsage("--show and --follow do not campaign, so they take neither a command nor --as")
        }
        let path = parsed[ToolDeclaration.lockPath]
        let follows = parsed[ToolDeclaration.followElection]
        for try await holder in client.holders(of: path) {
            guard holder != nil || follows else { throw ConcordError(.notFound, detail: "\(path) has no leader") }
            let leader = holder.map { $0.value?.description ?? "(unnamed)" }
            let output = ElectionOutput(path: path, leader: leader, token: holder?.token.rawValue)
            console.print(isJSON ? ToolJSON.text(of: output) : Tool.sanitized(leader ?? ""))
            if !follows || console.hasOutputFailed() { break }
        }
        return .success
    }
}

private struct ElectionOutput: Encodable {
    var path: String
    var leader: String?
    var token: Int64?
}
