/// The responses that each kind of client operation got, in one run or in many. A response that never occurs is
/// untested.
package struct ResponseCoverage: Sendable {
    package typealias Kind = ClientWorkload.Kind
    package typealias Answer = ClientObservations.Answer

    private var answers: [Kind: Set<Answer>] = [:]

    package init() {}

    package init(occurred: (Kind, Answer) -> Bool) {
        for kind in Kind.allCases { answers[kind] = Set(Answer.allCases.filter { occurred(kind, $0) }) }
    }

    package mutating func merge(_ other: ResponseCoverage) {
        answers.merge(other.answers) { $0.union($1) }
    }

    /// Descriptions of the expected responses that never occurred, and of the impossible ones that did.
    package var gaps: [String] {
        var gaps: [String] = []
        for kind in Kind.allCases {
            for answer in Self.expected(kind) where !has(kind, answer) {
                gaps.append("never: \(kind) answered with \(answer)")
            }
            if has(kind, .impossible) { gaps.append("\(kind) got a response that it must never get") }
        }
        for answer in Self.ofSomeWrite where !Self.writes.contains(where: { has($0, answer) }) {
            gaps.append("never: a write answered with \(answer)")
        }
        return gaps
    }

    private func has(_ kind: Kind, _ answer: Answer) -> Bool { answers[kind]?.contains(answer) ?? false }

    private static let failures: [Answer] = [.outcomeUnknown, .noLeader, .recovering, .broken, .abandoned]
    private static let reads: [Answer] = [.ok, .timeout, .noLeader, .recovering, .broken, .abandoned]

    /// Rare responses that only one kind of write needs to hit: a timeout while waiting after a refusal, and a replay
    /// whose values were already compacted.
    private static let ofSomeWrite: [Answer] = [.timeout, .valuesOmitted]
    private static let writes: [Kind] = [.put, .createSequential, .increment, .delete]

    /// The responses that each kind of operation must get in at least one run.
    private static func expected(_ kind: Kind) -> [Answer] {
        switch kind {
        case .get, .list, .count: reads + [.notFound, .compacted, .futureRevision]
        case .readSettings, .readCluster: [.ok, .timeout, .noLeader]
        case .put:
            failures + [
                .ok, .replayed, .parentNotFound, .revisionMismatch, .alreadyExists, .tooLarge, .limitExceeded, .noSpace,
                .overloadedTables, .clientExpired,
            ]
        case .createSequential: failures + [.ok, .replayed, .parentNotFound, .limitExceeded, .noSpace]
        case .increment: failures + [.ok, .replayed, .parentNotFound, .revisionMismatch, .conflict]
        case .delete:
            failures + [.ok, .replayed, .notFound, .notEmpty, .revisionMismatch, .alreadyExists, .limitExceeded]
        case .changeSettings: [.ok, .replayed, .outcomeUnknown]
        case .repeatKey: [.replayed, .valuesOmitted]
        case .misuseKey: [.idempotencyConflict]
        }
    }
}
