import ConcordModel
import ConcordRaft
import ConcordState

// Long polls: reads that are answered when their subject changes after a given revision, or when the wait times out.

extension Replica {
    /// Answers a poll whose read barrier has completed, or parks it until its subject changes.
    mutating func answerPoll(_ read: PendingRead, _ poll: Poll, stepsTaken: inout Int) {
        if case .topic(.messages(let messages)) = poll.query {
            return answerPoll(read, poll, for: messages, stepsTaken: &stepsTaken)
        }
        let after = poll.after ?? state.revision
        if start.jobThreshold != nil { stepsTaken += state.scannedEventsCount(of: poll.subject, since: after) }
        if now >= poll.until || polls.endsWaits || state.hasChanged(poll.subject, since: after) {
            return answer(poll.query, for: read, stepsTaken: &stepsTaken)
        }
        if !polls.hasListeners { polls.markSeen(state) }
        var poll = poll
        poll.after = after
        polls.append(read, poll)
    }

    /// Requeues the polls whose subjects changed, to be answered within the budget of each turn. No new barrier is
    /// needed: the poll's first barrier guarantees that this state was current at some point after the request arrived.
    mutating func wakePolls() {
        let locks = state.takeChangedLocks()
        let topics = state.takeChangedTopics()
        let wasReplaced = polls.takeReplacement()
        guard polls.hasListeners, wasReplaced || state.revision > polls.notifiedRevision else { return }
        // A snapshot does not list individual changes, so any subject may have changed.
        var subjects = wasReplaced ? nil : state.subjectsChanged(since: polls.notifiedRevision)
        subjects?.formUnion(locks.map { .lock($0) })
        subjects?.formUnion(topics.map { .topic($0) })
        if polls.tracksChanges {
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
