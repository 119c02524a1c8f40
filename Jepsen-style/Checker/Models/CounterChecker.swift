/// Jepsen's `counter`: a read must be at least the sum acknowledged before it began, and at most the sum attempted
/// before it returned. A negative addition lowers the lower bound once it is invoked, and the upper bound once it is
/// acknowledged.
enum CounterChecker {
    static func check(
        _ operations: [RecordedOperation], initial: HistoryValue
    ) throws(InvalidOperation) -> Verdict {
        let start = initial == .null ? 0 : initial.int
        guard let start else { return .unknown("a counter's initial value must be an integer") }
        var additions: [Addition] = []
        var reads: [(operation: RecordedOperation, value: Int128)] = []
        for operation in operations where operation.outcome != .fail {
            switch operation.function {
            case "add", "increment", "decrement":
                guard let amount = operation.argument.int else {
                    throw InvalidOperation(operation, "an addition needs a whole number")
                }
                let isDown = operation.function == "decrement"
                additions.append(Addition(operation: operation, amount: isDown ? -Int128(amount) : Int128(amount)))
            case "read":
                guard operation.outcome == .ok, operation.result != .null else { continue }
                guard let value = operation.result.int else {
                    throw InvalidOperation(operation, "a read must return an integer")
                }
                reads.append((operation, Int128(value)))
            default: throw InvalidOperation(operation, "the model counter supports only add and read")
            }
        }
        let bounds = CounterBounds(additions, start: Int128(start))
        for (read, value) in reads.sorted(by: { $0.operation.returned < $1.operation.returned }) {
            let lowerBound = bounds.lowerBound(for: read)
            let upperBound = bounds.upperBound(for: read)
            if value < lowerBound || value > upperBound {
                return .violation(
                    HistoryViolation(
                        "A read returned \(value); between \(lowerBound) and \(upperBound) is possible.",
                        bounds.evidence(against: read, value: value)))
            }
        }
        return .valid
    }
}

struct Addition {
    var operation: RecordedOperation
    var amount: Int128
}

/// Prefix sums of the additions, by position of invocation and of acknowledgement.
private struct CounterBounds {
    private let start: Int128
    private let additions: [Addition]
    private let upBegun: RunningSum
    private let upDone: RunningSum
    private let downBegun: RunningSum
    private let downDone: RunningSum

    init(_ additions: [Addition], start: Int128) {
        self.start = start
        self.additions = additions
        let up = additions.filter { $0.amount > 0 }
        let down = additions.filter { $0.amount < 0 }
        upBegun = RunningSum(up.map { ($0.operation.invoked, $0.amount) })
        upDone = RunningSum(up.map { ($0.operation.returned, $0.amount) })
        downBegun = RunningSum(down.map { ($0.operation.invoked, $0.amount) })
        downDone = RunningSum(down.map { ($0.operation.returned, $0.amount) })
    }

    func lowerBound(for read: RecordedOperation) -> Int128 {
        start + upDone.sum(before: read.invoked) + downBegun.sum(before: read.returned)
    }

    func upperBound(for read: RecordedOperation) -> Int128 {
        start + upBegun.sum(before: read.returned) + downDone.sum(before: read.invoked)
    }

    /// Builds a counterexample: the read, all additions that could help to explain it, and just enough opposing
    /// additions (largest first) to make it impossible.
    func evidence(against read: RecordedOperation, value: Int128) -> [RecordedOperation] {
        let sign: Int128 = value < lowerBound(for: read) ? 1 : -1
        let helping = additions.filter { $0.amount * sign < 0 && $0.operation.invoked < read.returned }
        let hindering = additions.filter { $0.amount * sign > 0 && $0.operation.returned < read.invoked }
            .sorted { ($0.amount * sign, $1.operation.invoked) > ($1.amount * sign, $0.operation.invoked) }
        var gap = (start - value + helping.reduce(0) { $0 + $1.amount }) * sign
        var evidence = helping.map(\.operation)
        for addition in hindering where gap <= 0 {
            gap += addition.amount * sign
            evidence.append(addition.operation)
        }
        return (evidence + [read]).sorted { $0.invoked < $1.invoked }
    }
}

private struct RunningSum {
    private var positions: [Int] = []
    private var sums: [Int128] = [0]

    init(_ amounts: [(position: Int, amount: Int128)]) {
        var sum: Int128 = 0
        for (position, amount) in amounts.sorted(by: { $0.position < $1.position }) {
            sum += amount
            positions.append(position)
            sums.append(sum)
        }
    }

    func sum(before position: Int) -> Int128 {
        sums[positions.prefixCount { $0 < position }]
    }
}
