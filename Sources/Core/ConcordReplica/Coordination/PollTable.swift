import ConcordBytes
import ConcordModel
import ConcordState

/// A read that waits for a change.
struct Poll: Sendable {
    var query: Query
    var subject: WatchSubject
    /// The poll waits for a change after this revision; `nil` means the current revision.
    var after: Revision?
    /// The time at which the poll is answered even if nothing has changed.
    var until: UInt64
}

/// The long polls that wait, and how far they and the watches have been told of changes.
struct PollTable: Sendable {
    private var waiting: [RequestID: (read: PendingRead, poll: Poll)] = [:]
    private var bySubject: [WatchSubject: Set<RequestID>] = [:]
    /// Waiters have been notified of all changes up to this revision.
    private(set) var notifiedRevision = Revision.zero
    /// The history's position at `notifiedRevision`.
    private(set) var historyMark = HistoryMark()
    /// Whether watches exist, for which each turn reports its changes.
    private(set) var tracksChanges = false
    /// Set during shutdown, when long polls and lock waits return immediately.
    private(set) var endsWaits = false
    private var hasUnlistedChanges = false

    var count: Int { waiting.count }
    var hasListeners: Bool { count > 0 || tracksChanges }

    mutating func trackChanges(_ isWatched: Bool) { tracksChanges = isWatched }
    mutating func endWaits() { endsWaits = true }
    mutating func stateWasReplaced() { hasUnlistedChanges = true }

    /// Returns whether a snapshot or a job has replaced the state since the last call.
    mutating func takeReplacement() -> Bool { exchange(&hasUnlistedChanges, with: false) }

    /// Records that waiters have been notified of every change in `state`.
    mutating func markSeen(_ state: StateMachine) {
        notifiedRevision = state.revision
        historyMark = state.historyMark
    }

    mutating func append(_ read: PendingRead, _ poll: Poll) {
        precondition(!endsWaits, "a new poll would delay the shutdown")
        waiting[read.request] = (read, poll)
        bySubject[poll.subject, default: []].insert(read.request)
    }

    mutating func remove(_ request: RequestID) -> (read: PendingRead, poll: Poll)? {
        guard let entry = waiting.removeValue(forKey: request) else { return nil }
        bySubject[entry.poll.subject]?.remove(request)
        if bySubject[entry.poll.subject]?.isEmpty == true { bySubject[entry.poll.subject] = nil }
        return entry
    }

    /// Returns the polls waiting on any of `subjects` (all polls if `nil`), ordered by request id.
    func waiting(for subjects: Set<WatchSubject>?) -> [RequestID] {
        guard let subjects else { return waiting.keys.sorted { $0.rawValue < $1.rawValue } }
        let found =
            subjects.count < bySubject.count
            ? subjects.flatMap { bySubject[$0] ?? [] }
            : bySubject.filter { subjects.contains($0.key) }.flatMap(\.value)
        return found.sorted { $0.rawValue < $1.rawValue }
    }

    var invariants: Invariants {
        [
            "each poll is under its subject": waiting.allSatisfy { bySubject[$1.poll.subject]?.contains($0) == true },
            "the subjects have no other polls": bySubject.values.reduce(0) { $0 + max($1.count, 1) } == waiting.count,
        ]
    }

    func due(at now: UInt64) -> [RequestID] {
        waiting.filter { $0.value.poll.until <= now }.keys.sorted { $0.rawValue < $1.rawValue }
    }
}
