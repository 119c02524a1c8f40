import ConcordBytes
import ConcordHTTP
package import ConcordModel
package import ConcordReplica

/// The next part of a topic's stream, encoded once for all subscribers that are at the same offset.
package final class MessageBatch {
    package let from: UInt64
    /// The revision of the state that the batch was read from.
    package let revision: Revision
    /// An HTTP body chunk; empty if there are no messages.
    package private(set) var chunk: [UInt8] = []
    /// Set if the stream cannot continue.
    package private(set) var end: WatchLines.End?
    package private(set) var next: UInt64
    package private(set) var hasMore = false

    package init(of topic: Key, from offset: UInt64, limit: Int, bytesMax: Int, _ replica: Replica) {
        (from, next, revision) = (offset, offset, replica.revision)
        let read = TopicRead(topic: topic, from: .offset(offset), limit: limit, bytesMax: bytesMax)
        switch replica.watchedState(.topic(.messages(read))) {
        case .topic(.page(let page)):
            var (lines, framed) = (ByteWriter(), ByteWriter())
            WatchLines.messages(page.messages, into: &lines)
            if lines.count > 0 { framed.writeChunk(lines.bytes) }
            (chunk, next, hasMore) = (framed.bytes, page.next, page.hasMore)
        case .topic(.compacted(_, let isDeleted)): end = isDeleted ? .deleted : .compacted
        default: end = .diverged
        }
    }
}
