import ConcordLoad

/// The term and the event loop's turns of all members together, since their start.
package struct LoopReading {
    /// What happened between two readings.
    package struct Phase: Encodable {
        let name: String
        let seconds: Double
        package let elections: Int
        package let longestTurnMilliseconds: Double
        /// Whether the longest turn is only known to be at most that long, because it set no new record.
        package let isUpperBound: Bool
        package let longTurns: Int

        private enum CodingKeys: String, CodingKey {
            case name, seconds, elections
            case longestTurnMilliseconds = "longest_turn_ms"
            case isUpperBound = "upper_bound"
            case longTurns = "long_turns"
        }
    }

    /// The goal for a turn, which is also the bound of a bucket.
    static let turnMillisecondsMax = 25.0

    var term = 0
    /// The longest turn in CPU time; `nil` if the servers report only elapsed time.
    private(set) var longestMilliseconds: Double?
    /// The number of turns that took at most each number of milliseconds.
    private var turns: [Double: Int] = [:]

    private var longTurns: Int { turns[.infinity, default: 0] - turns[Self.turnMillisecondsMax, default: 0] }

    /// - Parameter pages: each member's response from `/metrics`.
    package init(pages: [String]) throws {
        for page in pages {
            var samples: [Substring: Double] = [:]
            for words in page.split(separator: "\n").map({ $0.split(separator: " ") }) where words.count == 2 {
                samples[words[0]] = Double(words[1])
            }
            let longest = samples["concord_loop_turn_cpu_max_seconds"]
            let bucket = "concord_loop_turn_\(longest == nil ? "duration" : "cpu")_seconds_bucket{le=\""
            for (series, count) in samples where series.hasPrefix(bucket) {
                guard let bound = Double(series.dropFirst(bucket.count).dropLast(2)) else { continue }
                turns[(bound * 1e6).rounded() / 1000, default: 0] += Int(exactly: count) ?? 0
            }
            guard let own = samples["concord_raft_term"].flatMap(Int.init(exactly:)), turns[.infinity] != nil else {
                throw BenchFailure(description: "a member does not report its term and its turns")
            }
            term = max(term, own)
            longestMilliseconds = longest.map { max($0 * 1000, longestMilliseconds ?? 0) }
        }
    }

    package func phase(_ name: String, since earlier: LoopReading, seconds: Double) -> Phase {
        let added = turns.map { (bound: $0.key, count: $0.value - earlier.turns[$0.key, default: 0]) }
        let total = added.map(\.count).max()
        // The last bucket has no bound, but no turn outlasts its phase.
        let bound = added.filter { $0.count == total && $0.bound.isFinite }.map(\.bound).min() ?? seconds * 1000
        let isRecord = longestMilliseconds != earlier.longestMilliseconds
        return Phase(
            name: name, seconds: seconds, elections: term - earlier.term,
            longestTurnMilliseconds: longestMilliseconds.map { isRecord ? $0 : min($0, bound) } ?? bound,
            isUpperBound: !isRecord, longTurns: longTurns - earlier.longTurns)
    }
}
