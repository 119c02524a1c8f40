/// What the client saw of one system under one condition.
package struct Figures: Equatable, Sendable {
    /// The TTL of the lease that nobody renews.
    package static let abandonedTTL = Duration.seconds(5)

    package var requestsCount: Int
    package var failuresCount: Int
    /// The longest time in which no request succeeded.
    package var pause: Duration
    package var leaderChangesCount: Int
    package var stoppedHoldersCount = 0
    /// The bulk writes that succeeded, in a row that has them. They are not among the requests.
    package var bulkWritesCount: Int?
    /// How long a lease lasted that nobody renewed, in a row that has one.
    package var abandonedLifetime: Duration?

    /// - Parameter successes: when each successful request was answered.
    /// - Parameter time: when the last request was sent.
    package init(requestsCount: Int, successes: [Duration], time: Duration, leaderChangesCount: Int) {
        self.requestsCount = requestsCount
        self.leaderChangesCount = leaderChangesCount
        failuresCount = requestsCount - successes.count
        let moments = [.zero] + successes.sorted() + [time]
        pause = zip(moments, moments.dropFirst()).map { $1 - $0 }.max() ?? time
    }

    /// Takes the median of each figure separately, except for the holders beside bulk writes.
    package init(medianOf runs: [Figures]) {
        precondition(runs.count % 2 == 1, "a median needs an odd number of runs")
        func median<Value: Comparable>(_ figure: (Figures) -> Value) -> Value {
            runs.map(figure).sorted()[runs.count / 2]
        }
        requestsCount = median(\.requestsCount)
        failuresCount = median(\.failuresCount)
        pause = median(\.pause)
        leaderChangesCount = median(\.leaderChangesCount)
        stoppedHoldersCount = median(\.stoppedHoldersCount)
        if runs[0].bulkWritesCount != nil { bulkWritesCount = median { $0.bulkWritesCount ?? 0 } }
        if runs[0].abandonedLifetime != nil { abandonedLifetime = median { $0.abandonedLifetime ?? .zero } }
        // Further runs cannot make up for a lock that was lost to a neighbour.
        if bulkWritesCount != nil { stoppedHoldersCount = runs.map(\.stoppedHoldersCount).max() ?? 0 }
    }

    /// Names the figures by which this system loses against another.
    package func losses(against other: Figures) -> [String] {
        var losses: [String] = []
        if (failuresCount - other.failuresCount) * 100 > requestsCount { losses.append("failures") }
        if pause > other.pause * 5 / 4 + .milliseconds(250) { losses.append("pause") }
        if leaderChangesCount >= other.leaderChangesCount + 2 { losses.append("leaders") }
        if bulkWritesCount != nil, stoppedHoldersCount > 0 { losses.append("holders") }
        if let abandonedLifetime, abandonedLifetime > Self.abandonedTTL * 2 { losses.append("expiry") }
        return losses
    }
}
