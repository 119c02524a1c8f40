import ConcordCommandLine
import ConcordSimulator

/// Runs `concord-sim --distances`, which measures latency and failover time for several sizes and layouts of a cluster.
/// - Parameter arguments: the command line without `--distances`.
func distances(_ arguments: [String], environment: [String: String]) -> ExitCode {
    let parsed: ParsedArguments
    switch Program.start(DistanceFlags.declaration, arguments: arguments, environment: environment) {
    case .run(let arguments): parsed = arguments
    case .exit(let code): return code
    }
    let first = UInt64(parsed[DistanceFlags.seed])
    let seeds = first...first + UInt64(parsed[DistanceFlags.rounds] - 1)
    var table = TextTable([("layout", .left)] + DistanceText.titles.map { ($0, .right) })
    for layout in DistanceLayout.all {
        for membersCount in [3, 5, 7] {
            var rounds: [DistanceRound] = []
            for seed in seeds {
                do throws(DistanceFailure) {
                    rounds.append(try DistanceRound(layout, membersCount: membersCount, seed: seed))
                } catch {
                    StandardStream.error.write(
                        "concord-sim: \(layout.name), \(membersCount) members, seed \(seed): \(error)\n")
                    return .failure
                }
            }
            table.append([layout.name, "\(membersCount)"] + DistanceText.cells(rounds))
        }
    }
    StandardStream.output.write(table.markdown() + "\n" + DistanceText.assumptions(seeds: seeds))
    return .success
}

private enum DistanceText {
    static let titles = [
        "members", "write at leader", "write at follower", "read at leader", "read at follower", "leader killed",
        "leader cut off",
    ]

    static func cells(_ rounds: [DistanceRound]) -> [String] {
        let columns: [[UInt64]] = [
            rounds.flatMap(\.leaderWrites), rounds.flatMap(\.followerWrites), rounds.flatMap(\.leaderReads),
            rounds.flatMap(\.followerReads), rounds.map(\.failoverAfterKill), rounds.map(\.failoverAfterCut),
        ]
        return columns.map { samples in
            let sorted = samples.sorted()
            // The nearest-rank percentiles.
            return [50, 99].map { milliseconds(sorted[(sorted.count * $0 + 99) / 100 - 1]) }.joined(separator: " / ")
        }
    }

    static func assumptions(seeds: ClosedRange<UInt64>) -> String {
        let (local, sync) = (milliseconds(DistanceLayout.localRoundTrip), DistanceLayout.sync)
        let layouts = DistanceLayout.all.map { layout in
            let trips = layout.roundTrips.map(milliseconds).joined(separator: ", ")
            return "  - \(layout.name): " + (trips.isEmpty ? "" : "round trips of \(trips) ms; ")
                + "election timeout \(layout.electionTimeoutMilliseconds) ms; "
                + "heartbeat \(layout.heartbeatMilliseconds) ms"
        }
        return """
            Each cell is p50 / p99 in milliseconds of virtual time, over \(seeds.count) rounds \
            (seeds \(seeds.lowerBound) to \(seeds.upperBound)).
            A round starts a new cluster and times \(DistanceRound.requestsCount) requests of each kind and one \
            failover of each kind.

            - Members are spread evenly over the sites. A round trip within a site takes \(local) ms.
            \(layouts.joined(separator: "\n"))
            - A message takes half a round trip plus up to \(DistanceLayout.jitterPercent) %. None is lost, and \
            bandwidth is unlimited.
            - A write with its fdatasync takes \(milliseconds(sync.lowerBound)) to \(milliseconds(sync.upperBound)) \
            ms. Computing takes no time.
            - One client sends one request at a time, from the site of the member that it asks. Reads are linearizable.
            - The leader is whichever member wins the election, and the follower is drawn anew for each request.
            - A failover lasts from the fault until a write sent to a follower at that moment succeeds. The client
              repeats a failed request after \(milliseconds(DistanceRound.retryPause)) ms.
            - A killed leader's connections close, and followers probe its port as the server does. A leader that is
              cut off falls silent.

            """
    }

    /// Rounds to tenths below 10 ms, and to whole milliseconds from there on.
    private static func milliseconds(_ microseconds: UInt64) -> String {
        let tenths = (microseconds + 50) / 100
        return tenths < 100 ? "\(tenths / 10).\(tenths % 10)" : "\((microseconds + 500) / 1000)"
    }
}

private enum DistanceFlags {
    static let rounds = Flag(
        "rounds", .integer(in: 1...100_000), default: "500", help: "Clusters to measure for each row.")
    static let seed = Flag(
        "seed", .integer(in: 0...Int.max), default: "1", help: "The first round's seed; the others count up from it.")

    static let declaration = CommandDeclaration(
        "concord-sim --distances",
        summary: "Prints the latency and failover time of clusters in one site, three zones and three continents.",
        flags: [rounds, seed])
}
