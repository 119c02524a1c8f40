import ConcordBytes

/// Thrown when work has used up its budget.
package struct StepBudgetExceeded: Error {
    package init() {}
}

/// The work that a request may still do. The loops that visit, compare, sort, parse and match spend from it as they go,
/// so nobody has to foresee their cost. A step is the cost of visiting one history event, about 50 ns.
///
/// There are two limits. Beyond that of the request, it fails. Beyond that of the turn, its result is void, and it
/// starts again as a job. See docs/internals/decisions/0047-long-work-runs-on-a-copy.md.
package struct StepBudget: Sendable {
    /// More steps than any work takes, with room to multiply them.
    package static let unlimited = 1 << 50

    /// Inside `apply`, this decides refusals, so what a command spends from it is a replicated rule.
    package private(set) var stepsLeft: Int
    /// This decides only where the work runs, so it may differ between members and builds.
    package private(set) var turnStepsLeft: Int
    /// The largest answer that the request may build.
    package var answerBytesMax = Int.max

    package init(steps: Int = StateLimits.stepsPerAnswerMax, turnSteps: Int = StepBudget.unlimited) {
        stepsLeft = steps
        turnStepsLeft = turnSteps
    }

    /// Runs a read that nothing limits.
    package static func without<Value>(_ read: (inout StepBudget) throws -> Value) -> Value {
        var budget = StepBudget(steps: unlimited)
        guard let value = try? read(&budget) else { preconditionFailure("a read has used up an unlimited budget") }
        return value
    }

    package var isTurnOver: Bool { turnStepsLeft < 0 }

    @inline(__always) package mutating func spend(_ steps: Int) throws(StepBudgetExceeded) {
        stepsLeft -= steps
        turnStepsLeft -= steps
        if stepsLeft < 0 || turnStepsLeft < 0 { throw StepBudgetExceeded() }
    }

    /// Gives up once an answer has grown too large.
    package func check(answerBytes count: Int) throws(StepBudgetExceeded) {
        if count > answerBytesMax { throw StepBudgetExceeded() }
    }

    /// Pays for work that the request's limit does not count.
    @inline(__always) package mutating func spendFromTurn(_ steps: Int) throws(StepBudgetExceeded) {
        turnStepsLeft -= steps
        if turnStepsLeft < 0 { throw StepBudgetExceeded() }
    }

    /// The same for bytes that are compared or copied.
    @inline(__always) mutating func spendFromTurn(bytes: Int) throws(StepBudgetExceeded) {
        try spendFromTurn(bytes / StateLimits.comparedBytesPerStep)
    }

    /// Pays for bytes that are compared or copied.
    package mutating func spend(comparing bytes: Int) throws(StepBudgetExceeded) {
        try spend(1 + bytes / StateLimits.comparedBytesPerStep)
    }

    /// Pays for bytes that are looked at one by one, to encode, hash or fold them.
    package mutating func spend(scanning bytes: Int) throws(StepBudgetExceeded) {
        try spend(1 + bytes / StateLimits.scannedBytesPerStep)
    }

    package mutating func spend(parsing bytes: Int) throws(StepBudgetExceeded) {
        try spend(1 + bytes / StateLimits.parsedBytesPerStep)
    }

    /// Sorts by the bytes of a key. Ties keep their order.
    package mutating func sorted<Element>(_ elements: some Sequence<Element>, by key: (Element) -> [UInt8])
        throws(StepBudgetExceeded) -> [Element]
    {
        var keys: [[UInt8]] = []
        let all = Array(elements)
        for element in all {
            keys.append(key(element))
            try spend(scanning: keys[keys.count - 1].count)
        }
        let order = try? keys.indices.sorted { left, right in
            try spend(comparing: min(keys[left].count, keys[right].count))
            return ByteOrder.compare(keys[left], keys[left].count, keys[right], keys[right].count) < 0
        }
        guard let order else { throw StepBudgetExceeded() }
        return order.map { all[$0] }
    }

    /// Returns where `part` first occurs. An empty part occurs at the start.
    package mutating func firstIndex(of part: [UInt8], in bytes: ArraySlice<UInt8>) throws(StepBudgetExceeded) -> Int? {
        try spend(scanning: part.count + bytes.count)
        if part.count == 1 { return bytes.firstIndex(of: part[0]) }
        // This is the search of Knuth, Morris and Pratt, so that near matches take no further work.
        var borders = [Int](repeating: 0, count: part.count + 1)
        func extend(_ length: Int, by byte: UInt8) -> Int {
            var length = length
            while length > 0, part[length] != byte { length = borders[length] }
            return part[length] == byte ? length + 1 : 0
        }
        for end in part.indices.dropFirst() { borders[end + 1] = extend(borders[end], by: part[end]) }
        var (matched, position) = (0, bytes.startIndex)
        while matched < part.count, position < bytes.endIndex {
            matched = extend(matched, by: bytes[position])
            position += 1
        }
        return matched == part.count ? position - matched : nil
    }
}
