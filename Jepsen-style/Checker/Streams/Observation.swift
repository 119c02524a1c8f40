/// A moment at which a member answered a linearizable read, and something that it owes had not happened yet.
struct Observation {
    /// A busy machine can stall any process. So a promise counts as broken only when a member has gone on answering
    /// this many reads, for this long, after it was due.
    private static let overdueCountMin = 10
    private static let overdueNanosecondsMin = 2e9
    /// Allows for 1 % of clock drift at the member, and as much at the client.
    static let drift = 0.02

    /// Names the period without a fault or an election; `nil` during a fault.
    var calm: HistoryValue?
    var time: Int64

    /// Whether the observations go on for too long, once `milliseconds` of one calm period have passed.
    /// - Parameter observations: in the order of their times, and all after the time began to run.
    static func areOverdue(_ observations: [Observation], after milliseconds: Int64) -> Bool {
        var first: Observation?
        var late: [Double] = []
        for observation in observations {
            guard let start = first, start.calm == observation.calm else {
                first = observation.calm == nil ? nil : observation
                late = []
                continue
            }
            let elapsed = Double(observation.time) - Double(start.time)
            guard elapsed > Double(milliseconds) * 1e6 * (1 + drift) else { continue }
            late.append(elapsed)
            if late.count >= overdueCountMin, elapsed - late[0] >= overdueNanosecondsMin { return true }
        }
        return false
    }
}

extension RecordedOperation {
    /// The operation as an observation, at the time of its answer.
    var observation: Observation { Observation(calm: result["calm"], time: returnedTime ?? 0) }

    /// Whether the answer came before `milliseconds` could have passed at any member since `start` was invoked.
    func isAnswered(within milliseconds: Int64, of start: RecordedOperation) throws(MalformedHistory) -> Bool {
        guard let began = start.invokedTime, let ended = returnedTime else {
            throw MalformedHistory("\(function) at \(invoked) has no time")
        }
        // Members round their clocks to milliseconds, at the start and at the end.
        return Double(ended) - Double(began) < (Double(milliseconds) * (1 - Observation.drift) - 2) * 1e6
    }
}
