/// Checks a history by replaying it in the order of the revisions in its results.
///
/// A history that passes is linearizable, and the replay order is the witness: writes are sorted by revision, and every
/// other operation follows the write of its revision. To pass:
/// - Every result must match the object at its revision.
/// - Every revision must be created by exactly one write.
/// - An operation's revision must be at least (for a write, above) every revision returned before its invocation.
///
/// An operation of unknown outcome may take effect once, at any revision above those seen before its invocation.
struct RevisionReplay<Object: RevisionedObject> {
    let object: Object
    let operations: [RecordedOperation]
    let steps: [ReplayStep<Object.Action>]
    /// The revision before the history.
    let base: Int64
    let limits: CheckLimits
    /// The operation that created each revision according to the committed log; empty if no log is available.
    var committed: [CommittedOperation] = []

    func check() -> Verdict {
        if let violation = revisionOutOfRange() { return .violation(violation) }
        var lowerBounds: [Int64] = []
        if let violation = realTimeViolation(&lowerBounds) { return .violation(violation) }
        let timeline = makeTimeline(lowerBounds)
        for (one, other) in zip(timeline.changes, timeline.changes.dropFirst()) where one.revision == other.revision {
            return .violation(violation("two changes have the revision \(one.revision)", [one.index, other.index]))
        }
        if let violation = compareWithLog(timeline) { return .violation(violation) }
        guard let gaps = gaps(of: timeline) else { return .violation(tooManyGaps(timeline)) }
        guard gaps.count <= gapsMax else {
            return .unknown(
                "the replay gave up: \(timeline.unknowns.count) operations of unknown outcome may have made more than "
                    + "\(gapsMax) revisions")
        }
        var search = RevisionGapSearch(object, timeline, gaps: gaps, limits: limits)
        switch search.run() {
        case .consistent: return .valid
        case .failed(let failure): return .violation(violation(failure, timeline))
        case .gaveUp:
            return .unknown(
                "the replay gave up: which of \(timeline.unknowns.count) operations of unknown outcome made "
                    + "\(gaps.count) revisions?")
        }
    }
}

/// A write in the committed log: the request and the revision that it created.
package struct CommittedOperation: Equatable, Sendable {
    package var revision: Int64
    package var function: String
    package var key: HistoryValue?
    package var argument: HistoryValue

    package init(revision: Int64, function: String, key: HistoryValue? = nil, argument: HistoryValue = .null) {
        self.revision = revision
        self.function = function
        self.key = key
        self.argument = argument
    }
}

/// A request without its process and outcome, used to recognize identical requests.
struct Invocation: Hashable {
    let function: String
    let key: HistoryValue?
    let argument: HistoryValue

    init(_ operation: RecordedOperation) {
        (function, key, argument) = (operation.function, operation.key, operation.argument)
    }

    init(_ operation: CommittedOperation) {
        (function, key, argument) = (operation.function, operation.key, operation.argument)
    }
}

// MARK: - Real time

extension RevisionReplay {
    /// The tree's revisions are limited to the integers that JSON represents exactly.
    private static var revisionMax: Int64 { Object.ownsAllRevisions ? 1 << 53 : .max }

    private func revision(_ index: Int) -> Int64? {
        operations[steps[index].position].revision
    }

    private func isChange(_ index: Int) -> Bool {
        if case .change = steps[index].kind { true } else { false }
    }

    private func isUnknown(_ index: Int) -> Bool {
        if case .unknownChange = steps[index].kind { true } else { false }
    }

    private func revisionOutOfRange() -> HistoryViolation? {
        for index in steps.indices where !isUnknown(index) {
            guard let revision = revision(index) else { continue }
            let first = isChange(index) && Object.ownsAllRevisions ? base + 1 : base
            guard revision >= first, revision <= Self.revisionMax else {
                return violation("the revision \(revision) is out of range: the history begins at \(base)", [index])
            }
        }
        return nil
    }

    /// Checks that revisions respect real time, and records the highest revision seen before each invocation.
    private func realTimeViolation(_ lowerBounds: inout [Int64]) -> HistoryViolation? {
        let invoked = sorted(Array(steps.indices)) { operations[steps[$0].position].invoked }
        let answered = steps.indices.filter { !isUnknown($0) && revision($0) != nil }
        let returned = sorted(answered) { operations[steps[$0].position].returned }
        lowerBounds = Array(repeating: base, count: steps.count)
        var next = 0
        var (highest, seenBy) = (base, -1)
        for index in invoked {
            let now = operations[steps[index].position].invoked
            while next < returned.count, operations[steps[returned[next]].position].returned < now {
                if let revision = revision(returned[next]), revision > highest || seenBy < 0 {
                    (highest, seenBy) = (revision, returned[next])
                }
                next += 1
            }
            lowerBounds[index] = highest
            guard !isUnknown(index), let revision = revision(index), seenBy >= 0 else { continue }
            if revision < highest {
                return violation(
                    "\(name(index)) was answered at revision \(revision), though \(name(seenBy)) had returned with "
                        + "revision \(highest) before it was invoked", [seenBy, index])
            }
            if revision == highest, isChange(index) {
                return violation(
                    "\(name(index)) made revision \(revision), though \(name(seenBy)) had returned with that revision "
                        + "before it was invoked", [seenBy, index])
            }
        }
        return nil
    }

    private func sorted(_ indices: [Int], by time: (Int) -> Int) -> [Int] {
        let times = indices.map { (time($0), $0) }
        let isSorted = zip(times, times.dropFirst()).allSatisfy { $0.0 <= $1.0 }
        return isSorted ? indices : times.sorted { $0 < $1 }.map(\.1)
    }
}

// MARK: - Revision order

extension RevisionReplay {
    private func makeTimeline(_ lowerBounds: [Int64]) -> ReplayTimeline<Object.Action> {
        var timeline = ReplayTimeline(steps: steps)
        var equivalenceClasses: [Invocation: Int] = [:]
        for index in steps.indices {
            switch steps[index].kind {
            case .change: timeline.changes.append(.init(revision: revision(index) ?? 0, index: index))
            case .read(let revision): timeline.reads.append(.init(revision: revision, index: index))
            case .seen: break
            case .unknownChange:
                let next = equivalenceClasses.count
                let equivalenceClass = equivalenceClasses[Invocation(operations[steps[index].position]), default: next]
                equivalenceClasses[Invocation(operations[steps[index].position])] = equivalenceClass
                timeline.unknowns.append(
                    .init(lowerBound: lowerBounds[index], index: index, equivalenceClass: equivalenceClass))
            }
        }
        timeline.changes.sort { ($0.revision, $0.index) < ($1.revision, $1.index) }
        timeline.reads.sort { ($0.revision, $0.index) < ($1.revision, $1.index) }
        timeline.unknowns.sort { ($0.lowerBound, $0.index) < ($1.lowerBound, $1.index) }
        for committed in committed {
            timeline.classOfRevision[committed.revision] = equivalenceClasses[Invocation(committed)] ?? -1
        }
        return timeline
    }

    /// Checks that each acknowledged write matches the log entry at its revision.
    private func compareWithLog(_ timeline: ReplayTimeline<Object.Action>) -> HistoryViolation? {
        guard !committed.isEmpty else { return nil }
        let log = Dictionary(committed.map { ($0.revision, Invocation($0)) }) { first, _ in first }
        for change in timeline.changes {
            guard let invocation = log[change.revision],
                invocation != Invocation(operations[steps[change.index].position])
            else { continue }
            return violation(
                "the log has another operation at revision \(change.revision): \(invocation.function)", [change.index])
        }
        return nil
    }

    /// The number of gaps that fit within the memory limit.
    private var gapsMax: Int { limits.bytesMax / MemoryLayout<RevisionGapSearch<Object>.Choice>.stride }

    /// Returns the revisions that no acknowledged write created, or `nil` if they outnumber the operations that could
    /// have created them.
    ///
    /// If other writers share the revision counter, a gap may be theirs. A run of consecutive gaps is then cut to one
    /// gap per unknown operation. The last ones are kept, since an operation that fits an earlier gap also fits a later
    /// one.
    private func gaps(of timeline: ReplayTimeline<Object.Action>) -> [Int64]? {
        var gaps: [Int64] = []
        var last = base
        for (revision, isTaken) in stops(of: timeline) where revision > last && gaps.count <= gapsMax {
            let spare = Int64(timeline.unknowns.prefixCount { $0.lowerBound < revision })
            let end = isTaken ? revision - 1 : revision
            let (difference, isTooMuch) = end.subtractingReportingOverflow(last)
            let count = isTooMuch ? .max : difference
            if Object.ownsAllRevisions, count > spare - Int64(gaps.count) { return nil }
            if count > 0, spare > 0 { gaps.append(contentsOf: (end - min(count, spare) + 1)...end) }
            last = revision
        }
        return gaps
    }

    /// Returns the revisions that delimit runs of gaps, ascending, each with whether an acknowledged write created it.
    private func stops(of timeline: ReplayTimeline<Object.Action>) -> [(Int64, Bool)] {
        var stops = timeline.changes.map { ($0.revision, true) }
        if Object.ownsAllRevisions {
            stops.append((steps.indices.lazy.filter { !isUnknown($0) }.compactMap(revision).max() ?? base, false))
        } else {
            stops.append(contentsOf: timeline.reads.map { ($0.revision, false) })
        }
        return stops.sorted { one, other in one.0 != other.0 ? one.0 < other.0 : one.1 && !other.1 }
    }
}

// MARK: - Reporting

extension RevisionReplay {
    private func name(_ index: Int) -> String {
        operations[steps[index].position].summary
    }

    private func violation(_ explanation: String, _ indices: [Int]) -> HistoryViolation {
        let positions = Set(indices.map { steps[$0].position }).sorted {
            (operations[$0].invoked, $0) < (operations[$1].invoked, $1)
        }
        return HistoryViolation(explanation, positions.map { operations[$0] })
    }

    private func violation(_ failure: RevisionGapSearch<Object>.Failure, _ timeline: ReplayTimeline<Object.Action>)
        -> HistoryViolation
    {
        guard let index = failure.index else {
            return unexplained(failure.revision, failure.contradiction, timeline)
        }
        let authors = failure.contradiction.authors.map(name).joined(separator: ", ")
        return violation(
            "\(name(index)) returned a wrong result at revision \(failure.revision): "
                + failure.contradiction.expectation + (authors.isEmpty ? "" : " (by \(authors))"),
            failure.contradiction.authors + [index])
    }

    /// Reports an unexplained gap, together with the acknowledged writes around it.
    private func unexplained(
        _ revision: Int64, _ contradiction: Contradiction, _ timeline: ReplayTimeline<Object.Action>
    ) -> HistoryViolation {
        let before = timeline.changes.last { $0.revision < revision }
        let after = timeline.changes.first { $0.revision > revision }?.index
        let seen = steps.indices.first { !isUnknown($0) && (self.revision($0) ?? 0) >= revision }
        let around = contradiction.authors.isEmpty ? [before?.index, after ?? seen].compactMap { $0 } : []
        return violation(
            "nothing explains revision \(revision): \(contradiction.expectation)", contradiction.authors + around)
    }

    private func tooManyGaps(_ timeline: ReplayTimeline<Object.Action>) -> HistoryViolation {
        var last = base
        for (revision, isTaken) in stops(of: timeline) {
            if revision - last > (isTaken ? 1 : 0) { break }
            last = max(last, revision)
        }
        return unexplained(
            last + 1,
            Contradiction(
                expectation: "there are more such revisions than operations of unknown outcome", authors: []),
            timeline)
    }
}

extension RecordedOperation {
    /// The function, key and process, for violation messages.
    var summary: String {
        let process = self.process.int.map(String.init) ?? self.process.text ?? "?"
        return "\(function) \(key?.text ?? key?.int.map(String.init) ?? "") of process \(process)"
    }
}
