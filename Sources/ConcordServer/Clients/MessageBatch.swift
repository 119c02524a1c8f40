internal import ConcordBytes
internal import ConcordEndpoints
internal import ConcordHTTP
internal import ConcordModel
internal import ConcordReplica

/// The next part of a topic's stream, encoded once for all subscribers that are at the same offset.
final class MessageBatch {
    let from: UInt64
    /// The revision of the state that the batch was read from.
    let revision: Revision
    let step: WatchStream.Step
    private(set) var next: UInt64
    private(set) var hasMore = false

    init(of topic: Key, from offset: UInt64, _ replica: Replica) {
        (from, next, revision) = (offset, offset, replica.revision)
        let read = TopicRead(
            topic: topic, from: .offset(offset), limit: ServerLimits.watchedEventsPerTurn,
            bytesMax: ServerLimits.streamOutputBytes)
        switch replica.watchedState(.topic(.messages(read))) {
        case .topic(.page(let page)):
            var (lines, chunk) = (ByteWriter(), ByteWriter())
            WatchLines.messages(page.messages, into: &lines)
            if lines.count > 0 { chunk.writeChunk(lines.bytes) }
            (step, next, hasMore) = (.lines(chunk.bytes), page.next, page.hasMore)
        case .topic(.compacted(_, let isDeleted)): step = .end(isDeleted ? .deleted : .compacted)
        default: step = .end(.diverged)
        }
    }
}
