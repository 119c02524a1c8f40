import ConcordModel
import ConcordRaft
import ConcordState

// Long polls: reads that are answered when their subject changes after a given revision, or when the wait times out.

/// A read that waits for a change.
struct Poll: Sendable {
    var query: Query
    var subject: WatchSubject
    /// The poll waits for a change after this revision; `nil` means the current revision.
    var after: Revision?
    /// The time at which the poll is answered even if nothing has changed.
    var until: UInt64
}

struct PollTable: Sendable {
    private var waiting: [RequestID: (read: PendingRead, poll: Poll)] = [:]
    private var bySubject: [WatchSubject: Set<RequestID>] = [:]
    /// Waiters have been notified of all changes up to this revision.
    private(set) var notifiedRevision = Revision.zero
    /// The history's position at `notifiedRevision`.
    private(set) var historyMark = HistoryMark()

    var count: Int { waiting.count }

    /// Records that waiters have been notified of every change in `state`.
    mutating func markSeen(_ state: StateMachine) {
        notifiedRevision = state.revision
        historyMark = state.historyMark
    }

    mutating func append(_ read: PendingRead, _ poll: Poll) {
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

    func due(at now: UInt64) -> [RequestID] {
        waiting.filter { $0.value.poll.until <= now }.keys.sorted { $0.rawValue < $1.rawValue }
    }
}

extension Replica {
    /// Answers a poll whose read barrier has completed, or parks it until its subject changes.
    mutating func answerPoll(_ read: PendingRead, _ poll: Poll, stepsTaken: inout Int) {
        if case .topic(.messages(let messages)) = poll.query {
            return answerPoll(read, poll, for: messages, stepsTaken: &stepsTaken)
        }
        let after = poll.after ?? state.revision
        if start.jobThreshold != nil { stepsTaken += state.scannedEventsCount(of: poll.subject, since: after) }
        if now >= poll.until || endsWaits || state.hasChanged(poll.subject, since: after) {
            return answer(poll.query, for: read, stepsTaken: &stepsTaken)
        }
        if polls.count == 0, !tracksChanges { polls.markSeen(state) }
        var poll = poll
        poll.after = after
        polls.append(read, poll)
    }

    /// Requeues the polls whose subjects changed, to be answered within the budget of each turn. No new barrier is
    /// needed: the poll's first barrier guarantees that this state was current at some point after the request arrived.
    mutating func wakePolls() {
        let locks = state.takeChangedLocks()
        let topics = state.takeChangedTopics()
        guard polls.count > 0 || tracksChanges, stateWasReplaced || state.revision > polls.notifiedRevision else {
            stateWasReplaced = false
            return
        }
        // A snapshot does not list individual changes, so any subject may have changed.
        var subjects = stateWasReplaced ? nil : state.subjectsChanged(since: polls.notifiedRevision)
        stateWasReplaced = false
        subjects?.formUnion(locks.map { .lock($0) })
        subjects?.formUnion(topics.map { .topic($0) })
        if tracksChanges {
            effects.changes = ChangedSubjects(
                subjects: subjects, since: polls.notifiedRevision, mayBeEvicted: mustNotifyWatchers)
        }
        polls.markSeen(state)
        for request in polls.waiting(for: subjects) {
            guard case (var read, let poll)? = polls.remove(request) else { continue }
            read.question = .poll(poll)
            reads.appendLocal(read)
        }
    }

    /// Turns timed-out polls into ordinary reads, which go through a new barrier.
    mutating func endPolls() {
        guard polls.count > 0 else { return }
        for request in polls.due(at: now) {
            guard let (read, poll) = polls.remove(request) else { continue }
            var last = read
            last.question = .query(poll.query)
            reads.append(last)
        }
    }

    /// Turns all polls into ordinary reads so that they do not delay shutdown.
    mutating func cutPollsShort() {
        for request in polls.waiting(for: nil) {
            guard let (read, poll) = polls.remove(request) else { continue }
            var last = read
            last.question = .query(poll.query)
            reads.append(last)
        }
    }

    /// Fails all polls when this member stops serving requests.
    mutating func endAllPolls(_ failure: RequestFailure) {
        for request in polls.waiting(for: nil) {
            _ = polls.remove(request)
            reply(request, .failed(failure))
        }
    }
}
