import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordModel

/// Encodes the lines of a watch stream, each of which is one JSON document.
///
/// When several watches share a stream, `id` identifies the watch. It must be an encoded JSON string, including the
/// quotes.
enum WatchLines {
    static func initial(_ node: Node, withValue: Bool, id: [UInt8]?, into writer: inout ByteWriter) {
        begin("initial", id, into: &writer)
        writer.writeRaw(",\"node\":")
        writer.writeNodeDocument(node, withValue: withValue)
        writer.writeRaw("}\n")
    }

    static func synced(_ revision: Revision, id: [UInt8]?, into writer: inout ByteWriter) {
        begin("synced", id, into: &writer)
        end(revision, into: &writer)
    }

    /// - Parameter next: for a topic, the offset at which to continue.
    static func progress(
        _ revision: Revision, next: UInt64? = nil, hasMore: Bool = false, into writer: inout ByteWriter
    ) {
        begin("progress", nil, into: &writer)
        if hasMore { writer.writeRaw(",\"more\":true") }
        end(revision, next: next, into: &writer)
    }

    static func noLeader(into writer: inout ByteWriter) { writer.writeRaw("{\"type\":\"no_leader\"}\n") }

    static func end(
        _ reason: WatchEnd, _ revision: Revision, next: UInt64? = nil, id: [UInt8]?, into writer: inout ByteWriter
    ) {
        begin("end", id, into: &writer)
        writer.writeRaw(",\"reason\":\"")
        writer.writeRaw([UInt8](reason.rawValue.utf8))
        writer.writeRaw("\"")
        end(revision, next: next, into: &writer)
    }

    private static func begin(_ type: StaticString, _ id: [UInt8]?, into writer: inout ByteWriter) {
        writer.writeRaw("{\"type\":\"")
        writer.writeRaw(type)
        writer.writeRaw("\"")
        guard let id else { return }
        writer.writeRaw(",\"id\":")
        writer.writeRaw(id)
    }

    private static func end(_ revision: Revision, next: UInt64? = nil, into writer: inout ByteWriter) {
        if let next {
            writer.writeRaw(",\"next\":")
            writer.writeJSONNumber(next)
        }
        writer.writeRaw(",\"revision\":")
        writer.writeJSONNumber(revision.rawValue)
        writer.writeRaw("}\n")
    }
}

// MARK: - Events

extension WatchLines {
    /// Encodes the events of complete revisions, one line per revision. A revision larger than `bytesMax` is split
    /// across several lines.
    /// - Returns: the lines, grouped into parts of up to about that size to bound each connection's output buffer.
    static func events(_ events: [Event], withValues: Bool, id: [UInt8]?, bytesMax: Int) -> [WatchPart] {
        var parts: [WatchPart] = []
        var (writer, first) = (ByteWriter(), Revision.zero)
        var secrets: [WatchPart.Secret] = []
        func close(_ writer: inout ByteWriter) {
            if writer.count > 0 { parts.append(WatchPart(from: first, writer.bytes, secrets: secrets)) }
            secrets = []
            writer = ByteWriter()
        }
        var start = 0
        while start < events.count {
            let revision = events[start].revision
            let end = events[start...].firstIndex { $0.revision != revision } ?? events.count
            var rest = events[start..<end]
            var part: UInt64 = 1
            while !rest.isEmpty {
                let count = length(of: rest, withValues: withValues, bytesMax: bytesMax)
                let isWhole = part == 1 && count == rest.count
                if !isWhole || writer.count >= bytesMax / 4 { close(&writer) }
                if writer.count == 0 { first = revision }
                secrets += write(
                    rest.prefix(count), revision, part: isWhole ? nil : (part, isLast: count == rest.count),
                    withValues: withValues, id: id, into: &writer)
                rest = rest.dropFirst(count)
                part += 1
            }
            start = end
        }
        close(&writer)
        return parts
    }

    /// Returns how many events fit in one line, which is always at least one.
    private static func length(of events: ArraySlice<Event>, withValues: Bool, bytesMax: Int) -> Int {
        var bytes = 0
        for (count, event) in events.enumerated() {
            bytes += event.key.bytes.count + (withValues ? event.value?.count ?? 0 : 0) + 200
            if count > 0, bytes > bytesMax { return count }
        }
        return events.count
    }

    private static func write(
        _ events: ArraySlice<Event>, _ revision: Revision, part: (UInt64, isLast: Bool)?, withValues: Bool,
        id: [UInt8]?, into writer: inout ByteWriter
    ) -> [WatchPart.Secret] {
        var secrets: [WatchPart.Secret] = []
        begin("events", id, into: &writer)
        writer.writeRaw(",\"revision\":")
        writer.writeJSONNumber(revision.rawValue)
        if let part {
            writer.writeRaw(",\"part\":")
            writer.writeJSONNumber(part.0)
            writer.writeRaw(part.isLast ? ",\"last\":true" : ",\"last\":false")
        }
        writer.writeRaw(",\"events\":[")
        for index in events.indices {
            if index > events.startIndex { writer.writeRaw(",") }
            let value = write(events[index], withValue: withValues, into: &writer)
            if !value.isEmpty, !events[index].acls.isEmpty {
                secrets.append(WatchPart.Secret(of: events[index], at: value))
            }
        }
        writer.writeRaw("]}\n")
        return secrets
    }

    /// - Parameter isDated: whether to include the event's revision and time, as a node's history does.
    /// - Returns: where the member with the value is.
    @discardableResult
    static func write(_ event: Event, withValue: Bool, isDated: Bool = false, into writer: inout ByteWriter) -> Range<
        Int
    > {
        writer.writeRaw(event.kind == .put ? "{\"type\":\"put\",\"path\":" : "{\"type\":\"delete\",\"path\":")
        writer.writeJSONStringLossy(event.key.isRoot ? [Key.separator] : event.key.bytes)
        if isDated {
            writer.writeRaw(",\"revision\":")
            writer.writeJSONNumber(event.revision.rawValue)
            writer.writeRaw(",\"time_ms\":")
            writer.writeJSONNumber(event.wallMilliseconds)
        }
        var value = 0..<0
        if withValue, event.kind == .put {
            writer.writeRaw(",")
            let start = writer.count
            if event.isValueHidden { writer.writeHiddenValueMember() } else { writer.writeJSONValueMember(event.value) }
            value = start..<writer.count
        }
        writer.writeRaw(",\"version\":")
        writer.writeJSONNumber(event.version)
        writer.writeRaw(",\"create_revision\":")
        writer.writeJSONNumber(event.createRevision.rawValue)
        writer.writeRaw(",\"previous_revision\":")
        if let previous = event.previousRevision {
            writer.writeJSONNumber(previous.rawValue)
        } else {
            writer.writeRaw("null")
        }
        writer.writeRaw(",\"lease\":")
        if let lease = event.lease {
            writer.writeJSONStringLossy([UInt8](lease.text.utf8))
        } else {
            writer.writeRaw("null")
        }
        writer.writeRaw(",\"cause\":\"")
        writer.writeRaw(event.cause.name)
        writer.writeRaw("\"}")
        return value
    }
}

extension EventCause {
    fileprivate var name: StaticString {
        switch self {
        case .client: "client"
        case .leaseExpired: "lease_expired"
        case .leaseRevoked: "lease_revoked"
        case .ttl: "ttl"
        case .container: "container"
        }
    }
}
