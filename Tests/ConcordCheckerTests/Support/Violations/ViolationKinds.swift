import ConcordChecker
import Testing

/// Ways to make a valid history invalid by construction. The comment on each case states the contradiction.
protocol ViolationKind: CaseIterable, Sendable, CustomTestStringConvertible {
    /// - Returns: `nil` if the random history has no suitable place for this violation.
    func planted(_ dice: inout StoryDice) -> Planted?

    func verdict(_ operations: [RecordedOperation]) -> Verdict
}

/// A history before and after a violation was planted.
struct Planted {
    var truth: [RecordedOperation]
    var lie: [RecordedOperation]
}

extension ViolationKind {
    var testDescription: String { "\(self)" }

    /// The number of histories tested for each kind.
    static var histories: Int { Sweep.size(1_000, short: 30) }

    /// Expects a violation in every altered history, and verifies that every tenth original is valid.
    func expectAllCaught() {
        var (tried, seed) = (0, 0)
        while tried < Self.histories, seed < 50_000 {
            seed += 1
            var dice = StoryDice(seed)
            guard let planted = planted(&dice) else { continue }
            tried += 1
            if tried % 10 == 0, verdict(planted.truth) != .valid {
                Issue.record("\(self), seed \(seed): \(verdict(planted.truth)) before anything was wrong")
                return
            }
            let verdict = verdict(planted.lie.sorted { $0.invoked < $1.invoked })
            if !verdict.isViolation {
                Issue.record("\(self), seed \(seed): \(verdict)")
                return
            }
        }
        #expect(tried == Self.histories, "\(self): only \(tried) violations could be planted")
    }
}

extension Array where Element == RecordedOperation {
    /// Returns the indices of acknowledged operations, shuffled.
    func acknowledged(_ functions: String..., shuffledBy dice: inout StoryDice) -> [Int] {
        indices.filter { functions.contains(self[$0].function) && self[$0].outcome == .ok }.shuffled(using: &dice)
    }

    /// Whether `one` completed before `other` began.
    func isBefore(_ one: Int, _ other: Int) -> Bool { self[one].returned < self[other].invoked }
}
