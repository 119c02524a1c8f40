/// What `apply` answers to a request for a run. It travels as numbered results, which a retry id can replay.
package struct RunAnswer: Equatable, Sendable {
    /// `runStarted`, `runSkipped`, `runBlocked` or `runEarly`.
    package var status: OperationResult.Status
    /// The leader's wall clock.
    package var time: Int64
    package var token: Int64?
    /// The period, or the time from the occurrence to the next. Without one, it follows from `time` as at level 5.
    package var period: Range<Int64>?
    package var name: Int64?
    /// The milliseconds until the next occurrence or, if blocked, for which this one can still start.
    package var wait: Int64?
    package var isTooLate = false
    /// Whether the request is the first in this hour that has changed the timetable back to the one before.
    package var isConflict = false
    /// The name of the occurrence that the request's change of the calendar has left without a run.
    package var passedOver: Int64?

    /// The step under which each number is stored.
    private enum Field: UInt16, CaseIterable {
        case token, periodStart, periodEnd, name, wait, flags, passedOver
    }

    /// The most results after the first.
    package static var stepsMax: Int { Field.allCases.count }

    package init(_ status: OperationResult.Status, at time: Int64) {
        self.status = status
        self.time = time
    }

    package init?(_ results: [OperationResult]) {
        guard let time = results.first?.number, (0...ScheduleLimits.timeMax).contains(time) else { return nil }
        func number(_ field: Field) -> Int64? { results.first { $0.step == field.rawValue }?.number }
        self.init(results[0].status, at: time)
        token = number(.token)
        if let start = number(.periodStart), let end = number(.periodEnd), start <= end { period = start..<end }
        name = number(.name)
        wait = number(.wait)
        passedOver = number(.passedOver)
        isTooLate = (number(.flags) ?? 0) & 1 != 0
        isConflict = (number(.flags) ?? 0) & 2 != 0
    }

    package var results: [OperationResult] {
        let flags: Int64 = (isTooLate ? 1 : 0) | (isConflict ? 2 : 0)
        let numbers = [token, period?.lowerBound, period?.upperBound, name, wait, flags == 0 ? nil : flags, passedOver]
        var results = [OperationResult(status: status, key: .root, node: nil, number: time)]
        for (field, number) in zip(Field.allCases, numbers) where number != nil {
            var result = OperationResult(
                status: field == .token ? .lockGranted : .runDetail, key: .root, node: nil, number: number)
            result.step = field.rawValue
            results.append(result)
        }
        return results
    }
}

/// Why a run for a named time is refused. Raw values are stored on disk.
package enum NamedRunRule: UInt64, Sendable {
    /// The lock has no records, or they are those of another timetable.
    case otherTimetable = 1
    case inFuture = 2
    case beforeRecords = 3
    case hasRun = 4
    case beforeTakeover = 5
}
