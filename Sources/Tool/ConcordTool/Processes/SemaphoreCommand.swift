import ConcordCommandLine

extension ToolDeclaration {
    static let permits = Flag(
        required: "limit", short: "n", .integer(in: 1...1000), help: "How many commands may run at once.")

    static let semaphore = CommandDeclaration(
        "semaphore", summary: "Runs a command while holding one of a limited number of permits.",
        discussion: """
            Permits are granted in order of arrival. If callers pass different limits, that of each holder holds. If \
            the permit is lost, the command and its descendants get SIGTERM, then SIGKILL. Signals work as in \
            'concord lock'. To take a permit away, find its lease with 'concord lease list' and use \
            'concord lease evict'.

            Exits with the command's exit code, or 128 + n if signal n killed it. Other exit codes: 123 the \
            command ran out of --max-time; 124 timed out waiting for a permit; 125 the permit was lost or concord \
            itself failed; 126 the command is not executable; 127 the command was not found.
            """,
        arguments: [
            Argument(
                "PATH", .text.named("PATH"), help: "A node used only for this semaphore. It is created if missing."),
            command,
        ],
        flags: [
            permits,
            OptionalFlag(
                "wait", short: "w", .duration(),
                help: "How long to wait for a permit, and for a cluster that is down; 0s tries once. Waits "
                    + "indefinitely for a permit by default."),
            Flag(
                "ttl", .duration(in: .seconds(1)...(.seconds(86_400))), default: "10s",
                help: "How long the permit stays taken if this machine crashes. It also limits how long the command "
                    + "survives a cluster outage."),
            maxTime, leavesDaemons, skipCode,
        ],
        examples: [
            .init("semaphore --limit 3 /exports -- ./export.sh", "At most three exports at once, across all hosts"),
            .init("semaphore -n 2 --wait 0s /builds -- make", "Build only if a slot is free now"),
        ])
}
