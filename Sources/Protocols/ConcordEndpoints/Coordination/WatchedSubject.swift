import ConcordAPI
import ConcordBytes
package import ConcordGateway
import ConcordHTTP
package import ConcordModel

/// The subject and options of one watch. It encodes the watch's lines as chunks of an HTTP body.
package struct WatchedSubject: WatchEncoder {
    package struct State {
        fileprivate var lock: LockView?
        fileprivate var instances: [StoredInstance]?
    }

    package var subject: WatchSubject
    package var content: WatchContent
    package var progressMilliseconds = EndpointLimits.progressMilliseconds
    /// The watch id as an encoded JSON string. It tags each line when several watches share a stream.
    package var id: [UInt8]?
    /// The output format, if `content` is `.state`.
    var reply: CoordinationReply?
    /// False for HTTP/1.0, which gets the bare lines.
    var isChunked = true
    var eventsBytesMax = EndpointLimits.eventsBytesMax

    private var withValues: Bool { content == .events(withValues: true) }

    /// Only watches of one subject share a table, so this takes only what may have many values there.
    package func hash(into hasher: inout Hasher) {
        hasher.combine(id)
        hasher.combine(progressMilliseconds)
        guard case .service(_, let filter, let known) = reply else { return }
        hasher.combine(filter)
        hasher.combine(known)
    }

    package static func parse(_ answer: QueryResult) -> State {
        switch answer {
        case .coordination(.lock(let view)): State(lock: view)
        case .coordination(.instances(let views)): State(instances: views.compactMap { StoredInstance($0) })
        default: State()
        }
    }

    /// A state's line is the document that a read returns.
    package func encode(_ state: State, at revision: Revision) -> [UInt8] {
        var document: [UInt8]
        if let view = state.lock {
            document = JSONDocument.encode(LockDocument(view))
        } else if let instances = state.instances, case .service(let name, let filter, _) = reply {
            document = InstanceList(instances, filter).document(service: name, revision: revision)
        } else {
            return []
        }
        document.append(UInt8(ascii: "\n"))
        return chunk(document)
    }

    package func encode(_ events: [Event]) -> [WatchPart] {
        WatchLines.events(events, withValues: withValues, id: id, bytesMax: eventsBytesMax)
            .map { WatchPart(from: $0.revision, chunk($0.bytes), secrets: $0.secrets) }
    }

    /// The ranges count from the first line, which follows the size of the chunk.
    package func hide(_ secrets: [WatchPart.Secret], in bytes: [UInt8]) -> [UInt8] {
        let lines = isChunked ? bytes.drop { $0 != UInt8(ascii: "\n") }.dropFirst().dropLast(2) : bytes[...]
        var (writer, kept) = (ByteWriter(), lines.startIndex)
        for secret in secrets {
            writer.writeRaw(lines[kept..<lines.startIndex + secret.range.lowerBound])
            writer.writeHiddenValueMember()
            kept = lines.startIndex + secret.range.upperBound
        }
        writer.writeRaw(lines[kept...])
        return chunk(writer.bytes)
    }

    package func encode(_ notice: WatchNotice) -> [UInt8] {
        var lines = ByteWriter()
        switch notice {
        case .initial(let nodes):
            for node in nodes { WatchLines.initial(node, withValue: withValues, id: id, into: &lines) }
        case .synced(let revision): WatchLines.synced(revision, id: id, into: &lines)
        case .messages(let messages): WatchLines.messages(messages, into: &lines)
        case .progress(let revision, let next): WatchLines.progress(revision, next: next, into: &lines)
        case .noLeader: WatchLines.noLeader(into: &lines)
        case .end(let reason, let revision, let next):
            WatchLines.end(reason, revision, next: next, id: id, into: &lines)
        }
        return chunk(lines.bytes)
    }

    private func chunk(_ lines: [UInt8]) -> [UInt8] {
        guard isChunked, !lines.isEmpty else { return lines }
        var writer = ByteWriter(capacity: lines.count + 16)
        writer.writeChunk(lines)
        return writer.bytes
    }
}
