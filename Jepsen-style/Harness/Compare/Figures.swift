/// What the client saw of one system under one condition.
package struct Figures: Equatable, Sendable {
    package var requestsCount: Int
    package var failuresCount: Int
    /// The longest time in which no request succeeded.
    package var pause: Duration
    package var leaderChangesCount: Int

    /// - Parameter successes: when each successful request was answered.
    /// - Parameter time: when the last request was sent.
    package init(requestsCount: Int, successes: [Duration], time: Duration, leaderChangesCount: Int) {
        self.requestsCount = requestsCount
        self.leaderChangesCount = leaderChangesCount
        failuresCount = requestsCount - successes.count
        let moments = [.zero] + successes.sorted() + [time]
        pause = zip(moments, moments.dropFirst()).map { $1 - $0 }.max() ?? time
    }

    /// Takes the median of each figure separately.
    package init(medianOf runs: [Figures]) {
        precondition(runs.count % 2 == 1, "a median needs an odd number of runs")
        func median<Value: Comparable>(_ figure: (Figures) -> Value) -> Value {
            runs.map(figure).sorted()[runs.count / 2]
        }
        requestsCount = median(\.requestsCount)
        failuresCount = median(\.failuresCount)
        pause = median(\.pause)
        leaderChangesCount = median(\.leaderChangesCount)
    }

    /// Names the figures by which this system loses against another.
    package func losses(against other: Figures) -> [String] {
        var losses: [String] = []
        if (failuresCount - other.failuresCount) * 100 > requestsCount { losses.append("failures") }
        if pause > other.pause * 5 / 4 + .milliseconds(250) { losses.append("pause") }
        if leaderChangesCount >= other.leaderChangesCount + 2 { losses.append("leaders") }
        return losses
    }
}
