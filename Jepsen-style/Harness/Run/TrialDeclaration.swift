package import ConcordCommandLine

/// The command line of `concord-jepsen trial`.
package enum TrialDeclaration {
    package static let seed = RunDeclaration.seed
    package static let program = RunDeclaration.program
    package static let store = OptionalFlag(
        "store", .path("DIR"),
        help: "Where the members' logs and their data go; by default a temporary directory, kept after a failure.")

    package static let rounds = Flag(
        "rounds", .integer(in: 1...100_000), default: "100", help: "How many holders are frozen.")
    package static let withoutGuard = Switch(
        "without-guard", help: "Use no guard or fencing token: late writes are then expected to get through.")

    package static let items = Flag(
        "items", .integer(in: 10...100_000), default: "10000", help: "How many items the queue starts with.")
    package static let workerKills = Flag(
        "kills", .integer(in: 0...10_000), default: "100", help: "How often a worker is killed.")

    package static let clients = Flag(
        "clients", .integer(in: 2...1000), default: "100", help: "How many clients want the lock.")
    package static let time = Flag(
        "time", short: "t", .duration(in: .seconds(1)...(.seconds(86_400))), default: "60s",
        help: "How long to keep killing clients and leaders.")

    package static let leases = Flag("leases", .integer(in: 1...50_000), default: "10000", help: "How many leases.")
    package static let ttl = Flag(
        "ttl", .duration(in: .seconds(1)...(.seconds(60))), default: "5s", help: "The TTL of each lease.")
    package static let late = Flag(
        "late", .duration(in: .milliseconds(100)...(.seconds(600))), default: "2s",
        help: "How long an unrenewed lease may outlive its TTL.")
    package static let leaderKills = Flag(
        "kills", .integer(in: 0...1000), default: "3", help: "How often the leader is killed.")

    package static let watchers = Flag(
        "watchers", .integer(in: 1...2000), default: "200", help: "How many clients watch the same subtree.")
    package static let writes = Flag(
        "writes", .integer(in: 1...1_000_000), default: "20000", help: "How many writes are acknowledged.")
    package static let watchedKills = Flag(
        "kills", .integer(in: 0...1000), default: "2", help: "How often the leader is killed.")
    package static let pairs = Flag(
        "pairs", .integer(in: 0...4000), default: "400",
        help: "How many pairs of 0.1 s windows are measured, with and without a watcher that never reads.")

    package static let publishers = Flag(
        "publishers", .integer(in: 1...200), default: "20", help: "How many clients publish.")
    package static let subscribers = Flag(
        "subscribers", .integer(in: 1...200), default: "20", help: "How many clients follow the topic.")
    package static let messages = Flag(
        "messages", .integer(in: 100...100_000), default: "20000", help: "How many messages are published in all.")

    private static let common: [any FlagProtocol] = [seed, store, program]

    static let command = CommandDeclaration(
        "trial", summary: "Runs one stress scenario and reports whether the guarantees held.",
        discussion: "Each trial starts three members on this machine.",
        examples: [
            .init("trial frozen-holder", "A hundred late writes by frozen lock holders"),
            .init("trial crowd --clients 20 --time 10s", "A small crowd at one lock"),
        ],
        subcommands: [frozenHolder, crowd, queue, leasesTrial, watchersTrial, broadcast] + libraryTrials)

    private static let frozenHolder = CommandDeclaration(
        "frozen-holder", summary: "A lock holder that was frozen past its lease writes to the guarded node.",
        discussion: """
            Passes if all late writes fail with 'stale_token' and no new holder is refused. The leader is killed in \
            half of the rounds.
            """,
        flags: [rounds, withoutGuard] + common,
        examples: [.init("trial frozen-holder --without-guard", "The same without fencing: late writes get through")])

    private static let crowd = CommandDeclaration(
        "crowd", summary: "Many clients of the library take one lock, while clients and leaders die.",
        discussion: """
            Passes if no revision has two holders, fencing tokens increase, no client waits forever and the queue \
            ends up empty.
            """,
        flags: [clients, time] + common)

    private static let queue = CommandDeclaration(
        "queue", summary: "Three worker processes empty a work queue, while they and leaders are killed.",
        discussion: "Passes if every item is completed exactly once, and none goes to two living workers.",
        flags: [items, workerKills] + common)

    private static let leasesTrial = CommandDeclaration(
        "leases", summary: "Many leases survive leader failures, and expire once renewals stop.",
        discussion: """
            Passes if none expires early while leaders are killed and one is paused for 3 s, all then expire on time, \
            and their nodes are gone on every member.
            """,
        flags: [leases, ttl, late, leaderKills] + common)

    private static let broadcast = CommandDeclaration(
        "broadcast", summary: "Many clients publish to and follow one topic, while leaders and then all members die.",
        discussion: """
            Passes if every subscriber receives the same sequence, with each acknowledged message at its offset, no \
            duplicate and no gap.
            """,
        flags: [publishers, subscribers, messages, leaderKills] + common,
        examples: [.init("trial broadcast --messages 2000", "A short run with the same faults")])

    private static let watchersTrial = CommandDeclaration(
        "watchers", summary: "Many watchers receive the same history, and one that never reads delays nobody.",
        discussion: """
            Passes if every watcher receives the whole history in the same order, on any member and across reconnects, \
            and a watcher that never reads raises the others' p99 delivery latency by at most 10 %.
            """,
        flags: [watchers, writes, watchedKills, pairs] + common)
}
