import ConcordModel
import ConcordState

// Readers that wait for the messages of a topic. Their position is an offset, which is fixed after the read barrier.

extension Replica {
    /// Answers a long poll if there is a message or an error to report, and parks it otherwise.
    mutating func answerPoll(_ read: PendingRead, _ poll: Poll, for messages: TopicRead, stepsTaken: inout Int) {
        let answer = answer(poll.query, stepsTaken: &stepsTaken)
        guard now < poll.until, !polls.endsWaits, case .topic(.page(let page)) = answer, page.messages.isEmpty else {
            return reply(read.request, .answer(answer))
        }
        if !polls.hasListeners { polls.markSeen(state) }
        var (poll, messages) = (poll, messages)
        messages.from = .offset(page.next)
        poll.query = .topic(.messages(messages))
        polls.append(read, poll)
    }

    /// Replies with the starting points of a stream, or with the error of a topic that cannot be read from there.
    mutating func answerWatches(_ watches: [WatchRequest], of request: RequestID) {
        var starts = watches.map { start(of: $0) }
        for (index, watch) in watches.enumerated() {
            guard case .topic(let topic) = watch.subject else { continue }
            let answer = state.answer(.topic(.messages(TopicRead(topic: topic, from: watch.from, limit: 0))))
            guard case .topic(.page(let page)) = answer else { return reply(request, .answer(answer)) }
            starts[index].offset = page.next
        }
        reply(request, .watch(starts))
    }
}
