import ConcordCommandLine

extension ToolDeclaration {
    static let lockPath = Argument(
        "PATH", .text.named("PATH"), help: "The lock's path, such as /a/b. No node has to exist there.")
    static let command = Argument(
        "-- COMMAND…", .text, help: "The command and its arguments, passed on unchanged.")
    static let lockWait = OptionalFlag(
        "wait", short: "w", .duration(),
        help: "How long to wait for the lock, and for a cluster that is down; 0s tries once. Waits indefinitely for "
            + "the lock by default, and with --cron for 10m for the cluster.")
    static let leaseTTLs = Duration.seconds(1)...(.seconds(86_400))
    static let ttl = Flag(
        "ttl", .duration(in: leaseTTLs), default: "10s",
        help: "The lease's time to live. It limits how long the command survives a cluster outage, and how long the "
            + "lock stays held if this machine crashes. Use minutes for long jobs. With --cron, the default is 150s.")
    static let hold = OptionalFlag(
        "hold", .duration(in: leaseTTLs),
        help: "Keep the lock until this long after its grant, even if the command exits sooner.")
    static let maxTime = OptionalFlag(
        "max-time", .duration(in: .milliseconds(1)...(.seconds(365 * 86_400))),
        help: "Stop the command after it has run for this long, and exit with 123. SIGKILL follows SIGTERM after a "
            + "tenth of the TTL.")
    static let leavesDaemons = Switch(
        "leave-daemons", help: "End when the command exits, and let the processes that it has started run on unguarded."
    )
    static let skipCode = Flag(
        "skip-code", .integer(in: 0...255, "CODE"), default: "124",
        help: "The exit code if the command does not run because others were in the way for all of --wait, or "
            + "because no run of --cron or --once-per is due.")

    static let lock = CommandDeclaration(
        "lock", summary: "Runs a command while holding a lock.",
        discussion: """
            Exits with the command's exit code, or 128 + n if signal n killed it. Other exit codes: 123 the \
            command ran out of --max-time; 124 timed out waiting for the lock; 125 the lock was lost or concord itself \
            failed; 126 the command is not executable; 127 the command was not found.

            Signals sent to concord are forwarded once. SIGTERM, SIGINT and SIGQUIT reach all of the command's \
            descendants, and the lock is kept until they have ended. Under systemd, set KillMode=mixed to avoid \
            duplicates. If the lock is lost, all descendants get SIGTERM, and SIGKILL a tenth of the TTL later. A \
            command suspended with Ctrl-Z loses the lock after the TTL. If the command exits by itself, the lock is \
            kept until the processes that it has started have ended too.

            The command receives the lock's path in CONCORD_LOCK, its fencing token in CONCORD_FENCING_TOKEN and the \
            cluster's id in CONCORD_LOCK_CLUSTER. 'concord put', 'concord rm' and the libraries send them \
            automatically. 'concord locks' shows who holds a lock, and takes it away.

            With --cron, the command starts at most once for each time of the schedule, on whichever machine asks \
            first, and receives that time in CONCORD_OCCURRENCE and, in UTC, in CONCORD_PERIOD. A call that is slightly \
            early waits. The others exit with 124, silently unless standard error is a terminal. --once-per does the \
            same for periods of a fixed length. 'concord schedules' shows the next times and the latest runs.

            To reboot machines ten minutes apart: concord lock --hold 10m /reboots -- systemctl reboot
            """,
        arguments: [lockPath, command],
        flags: [
            lockWait, ttl, cron, cronZone, late, jobName, repeats, oncePer, periodOffset, retry, namedTime, unscheduled,
            hold,
            maxTime, leavesDaemons, skipCode,
        ],
        examples: [
            .init("lock /deploy -- ./deploy.sh", "One deployment at a time"),
            .init("lock --cron @daily --skip-code 0 /report -- ./report.sh", "From cron on many hosts"),
            .init("lock --cron @daily --zone Asia/Tokyo --repeat /logs -- ./trim.sh", "In a container, without cron"),
            .init("lock --cron @monthly --retry /bills -- ./bills.sh", "Another host takes over if the run fails"),
            .init("lock --once-per 30s /poll -- ./poll.sh", "At most one start in each half minute"),
            .init("lock -w 0s --skip-code 0 --max-time 1h /sync -- ./sync.sh", "Skip quietly, and never hang"),
            .init("lock --ttl 5m /backup -- ./backup.sh", "A long job that survives minutes without the cluster"),
        ])
}
