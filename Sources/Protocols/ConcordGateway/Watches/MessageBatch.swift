import ConcordModel
import ConcordState

/// The next part of a topic's stream, encoded once for all subscribers that are at the same offset.
final class MessageBatch {
    let from: UInt64
    /// The revision of the state that the batch was read from.
    let revision: Revision
    /// Empty if there are no messages.
    private(set) var bytes: [UInt8] = []
    /// Set if the stream cannot continue.
    private(set) var end: WatchEnd?
    private(set) var next: UInt64
    private(set) var hasMore = false

    init(for encoder: some WatchEncoder, from offset: UInt64, _ state: StateMachine) {
        from = offset
        next = offset
        revision = state.revision
        let read = TopicRead(
            topic: encoder.subject.key, from: .offset(offset), limit: WatchLimits.eventsPerStep,
            bytesMax: OverloadLimits.streamOutputBytes)
        switch state.answer(.topic(.messages(read))) {
        case .topic(.page(let page)):
            bytes = encoder.encode(.messages(page.messages))
            next = page.next
            hasMore = page.hasMore
        case .topic(.compacted(_, let isDeleted)): end = isDeleted ? .deleted : .compacted
        default: end = .diverged
        }
    }
}
