package import ConcordChecker
import ConcordModel

/// The observations of all clients: the history for the checker, plus rules that the history cannot express.
///
/// The rules follow the documentation and share no code with the product.
package struct ClientObservations {
    /// The result of one attempt at an operation, counted for coverage.
    package enum Answer: Int, CaseIterable, Sendable {
        case ok
        case replayed
        case notFound
        case parentNotFound
        case notEmpty
        case revisionMismatch
        case alreadyExists
        case conflict
        case limitExceeded
        case overloadedTables
        case idempotencyConflict
        case clientExpired
        case noSpace
        case tooLarge
        case compacted
        case futureRevision
        case valuesOmitted
        case timeout
        case outcomeUnknown
        case noLeader
        case overloaded
        case recovering
        case broken
        case abandoned
        /// A refusal that these clients must never receive.
        case impossible
    }

    /// Completed operations, in order of completion.
    package private(set) var operations: [RecordedOperation] = []
    package private(set) var answers = [Int](
        repeating: 0, count: ClientWorkload.Kind.allCases.count * Answer.allCases.count)

    /// The highest revision of any answer.
    private(set) var newest = Revision.zero
    /// A linearizable response reported that the history below this revision is compacted.
    private(set) var compactedBelow = Revision.zero
    var settings = ObservedSettings()
    var asked = RequestedTotals()
    var unknownOutcomes = 0
    /// When each member last installed a snapshot, in virtual microseconds. A write in flight at that time may be
    /// answered from the outcome stored in the snapshot.
    var snapshotInstalledAt: [Int: UInt64] = [:]
    /// The cluster size, or `nil` if the run changes membership.
    let membersCount: Int?
    private var events = 0
    private var insertions = 0
    /// The boot and revision of each member's newest local read, keyed by member position.
    typealias LocalReads = [Int: (boot: UInt64, revision: Revision)]
    private(set) var local: LocalReads = [:]
    /// Whether jobs answer reads, so that concurrent reads at one member may finish in any order.
    private let hasJobs: Bool

    init(membersCount: Int?, hasJobs: Bool) {
        self.membersCount = membersCount
        self.hasJobs = hasJobs
    }

    package func count(_ kind: ClientWorkload.Kind, _ answer: Answer) -> Int {
        answers[kind.rawValue * Answer.allCases.count + answer.rawValue]
    }

    mutating func tally(_ kind: ClientWorkload.Kind, _ answer: Answer) {
        answers[kind.rawValue * Answer.allCases.count + answer.rawValue] += 1
    }

    // MARK: Positions

    /// Returns the position of the next event. Positions are spaced apart so that events can be inserted later.
    mutating func nextPosition() -> Int {
        events += 1
        return events << ClientObservations.insertionBits
    }

    /// Returns a new position between `event` and the next event.
    mutating func position(behind event: Int) -> Int {
        insertions += 1
        precondition(
            insertions < 1 << ClientObservations.insertionBits, "too many positions were inserted between events")
        return event + insertions
    }

    private static let insertionBits = 24

    mutating func record(_ operation: RecordedOperation) {
        operations.append(operation)
    }

    /// The history, with positions renumbered to 0, 1, 2, …
    package var history: [RecordedOperation] {
        let ends = operations.flatMap { $0.returned == .max ? [$0.invoked] : [$0.invoked, $0.returned] }.sorted()
        func rank(_ position: Int) -> Int {
            var (low, high) = (0, ends.count)
            while low < high {
                let middle = (low + high) / 2
                if ends[middle] < position { low = middle + 1 } else { high = middle }
            }
            return low
        }
        return operations.map { operation in
            var ranked = operation
            ranked.invoked = rank(operation.invoked)
            if operation.returned != .max { ranked.returned = rank(operation.returned) }
            return ranked
        }
    }

    // MARK: Rules

    /// Whether a retention setting was ever lowered, so that history may have been compacted.
    var mayForget: Bool {
        settings.least(.historyBytesMax) < Setting.historyBytesMax.defaultValue
            || settings.least(.historyRevisionsMax) < Setting.historyRevisionsMax.defaultValue
    }

    /// Records that a client saw `revision`. Linearizable operations that start later must see at least this revision.
    mutating func observe(_ revision: Revision) {
        newest = max(newest, revision)
    }

    /// Checks that a member's local reads never go backwards, even across a restart. Returns the violation, if any.
    /// - Parameter earlier: `local` when the read began.
    mutating func checkLocalRead(_ revision: Revision, member: Int, boot: UInt64, earlier: LocalReads) -> String? {
        if let last = (hasJobs ? earlier : local)[member], last.revision > revision {
            return "boot \(boot) of a member showed revision \(revision.rawValue) after boot \(last.boot) showed "
                + "\(last.revision.rawValue)"
        }
        if revision >= local[member]?.revision ?? .zero { local[member] = (boot, revision) }
        return nil
    }

    /// Checks a response that reports revision `asked` as compacted. Returns the violation, if any.
    mutating func checkCompacted(
        _ asked: Revision, firstAvailable: Revision, state: Revision, isLinearizable: Bool
    ) -> String? {
        if isLinearizable { compactedBelow = max(compactedBelow, firstAvailable) }
        guard asked < firstAvailable, firstAvailable <= state else {
            return "revision \(asked.rawValue) is compacted, and \(firstAvailable.rawValue) the first available"
                + " at \(state.rawValue)"
        }
        guard settings.least(.historyBytesMax) == Setting.historyBytesMax.defaultValue else { return nil }
        let kept = settings.least(.historyRevisionsMax)
        guard asked.rawValue + kept <= state.rawValue else {
            return "revision \(asked.rawValue) is compacted at \(state.rawValue), and \(kept) are kept"
        }
        return nil
    }
}

/// The clients' view of the settings. Each setting is modelled as a separate register.
struct ObservedSettings {
    private struct Change {
        var value: UInt64
        var invoked: Int
        /// `Int.max` if the change is in flight or its outcome is unknown.
        var returned: Int
    }

    /// Indexed by the setting's raw value.
    private var changes: [[Change]]

    init() {
        let last = Setting.allCases.map { Int($0.rawValue) }.max() ?? 0
        changes = Array(repeating: [], count: last + 1)
        for setting in Setting.allCases {
            changes[Int(setting.rawValue)] = [Change(value: setting.defaultValue, invoked: -2, returned: -1)]
        }
    }

    mutating func begin(_ values: [SettingValue], at position: Int) {
        for value in values {
            changes[Int(value.setting.rawValue)].append(
                Change(value: value.value, invoked: position, returned: .max))
        }
    }

    /// - Parameter returned: `nil` when the change had no effect.
    mutating func end(_ values: [SettingValue], begunAt position: Int, returned: Int?) {
        for value in values {
            let setting = Int(value.setting.rawValue)
            guard let index = changes[setting].firstIndex(where: { $0.invoked == position }) else { continue }
            if let returned { changes[setting][index].returned = returned } else { changes[setting].remove(at: index) }
        }
    }

    /// Whether `setting` may have had `value` at some time since `position`. That is the case if a change to `value`
    /// was started and no later change had completed by `position`.
    func isPossible(_ setting: Setting, _ value: UInt64, since position: Int) -> Bool {
        changes[Int(setting.rawValue)].contains { $0.value == value && isPossible($0, of: setting, since: position) }
    }

    /// The highest value that a setting may have had since `position`.
    func highest(_ setting: Setting, since position: Int) -> UInt64 {
        let possible = changes[Int(setting.rawValue)].filter { isPossible($0, of: setting, since: position) }
        return possible.map(\.value).max() ?? 0
    }

    /// The lowest value ever requested for `setting`, including its default.
    func least(_ setting: Setting) -> UInt64 {
        changes[Int(setting.rawValue)].map(\.value).min() ?? 0
    }

    private func isPossible(_ change: Change, of setting: Setting, since position: Int) -> Bool {
        !changes[Int(setting.rawValue)].contains { $0.invoked > change.returned && $0.returned < position }
    }
}
