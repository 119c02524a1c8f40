package import ConcordCommandLine

// The trials of the client library.
extension TrialDeclaration {
    package static let freezes = Flag("rounds", .integer(in: 1...10_000), default: "20", help: "How many freezes.")
    package static let scopeTTL = Flag(
        "ttl", .duration(in: .seconds(1)...(.seconds(20))), default: "1s", help: "The TTL of the holder's lease.")
    package static let increments = Flag(
        "increments", .integer(in: 1...1_000_000), default: "10000", help: "How often the counter is incremented.")

    static let libraryTrials = [
        CommandDeclaration(
            "freezes", summary: "The leader or the network freezes while the library holds a lock.",
            discussion: "Passes if every body is cancelled at least 50 ms before its lease could end.",
            flags: [freezes, scopeTTL, seed, store, program]),
        CommandDeclaration(
            "frozen-client", summary: "A process that uses the library is frozen until its lock has passed on.",
            discussion:
                "Passes if no call succeeds after SIGCONT, the body is cancelled and the old fencing token is refused.",
            flags: [freezes, scopeTTL, seed, store, program]),
        CommandDeclaration(
            "lost-answers", summary: "The library increments a counter while a proxy breaks its connections.",
            discussion: "A tenth of the requests get no answer. Passes if every increment takes effect exactly once.",
            flags: [increments, seed, store, program]),
    ]
}
