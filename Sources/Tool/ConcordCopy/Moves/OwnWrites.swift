internal import ConcordModel

/// Tells an export's own writes from those of other clients, in a target that numbers all of them in one sequence.
struct OwnWrites: Codable, Equatable {
    /// The number of the latest own write. Whatever came before the first one counts as own too.
    private(set) var last: UInt64
    /// The numbers between own writes that may be another client's.
    private(set) var gaps: [ClosedRange<UInt64>] = []

    init(through last: UInt64) { self.last = last }

    func isForeign(_ number: UInt64) -> Bool { number > last || gaps.contains { $0.contains(number) } }

    /// - Parameter checked: nobody else has written up to this number.
    mutating func add(_ number: UInt64, checked: UInt64 = 0) {
        let next = max(last, checked) + 1
        if next < number { gaps = gaps.suffix(CopyLimits.gapsMax - 1) + [next...number - 1] }
        last = max(last, number)
    }

    mutating func forgetGaps() { gaps = [] }
}

extension CopyFailure {
    /// Ends an export whose target has been written to by others.
    static func strayWrites(to target: String, _ names: [String]) -> CopyFailure {
        let rest = names.count - CopyLimits.namedStraysMax
        let list =
            names.prefix(CopyLimits.namedStraysMax).joined(separator: ", ") + (rest > 0 ? " and \(rest) more" : "")
        return .refused(
            "a program has written to \(target) already, and the export would undo that: \(list). Stop the program, save "
                + "what it has written, and run this again with --overwrite")
    }
}
