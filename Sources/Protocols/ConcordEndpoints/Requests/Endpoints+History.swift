import ConcordAPI
import ConcordBytes
import ConcordHTTP
import ConcordModel
import ConcordReplica
import ConcordText

// The handler and the response of /v1/kv/{path}?history.

extension Endpoints {
    func readHistory(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        guard parameters.flags.contains(.history) else {
            throw Problem(.invalidRequest, "time_ms needs history: send ?history&time_ms")
        }
        if let misplaced = parameters.present.intersection([.raw, .children, .recursive, .count]).members.first {
            throw Problem(.invalidRequest, "history and \(misplaced.name) exclude each other; send one")
        }
        try refuseIfMatch(request)
        let key = try key(of: request)
        let withValues = !parameters.present.contains(.values) || parameters.flags.contains(.values)
        var query = HistoryQuery(
            key: key, at: parameters.revision, withValues: withValues, limit: try pageLimit(parameters),
            bytesMax: settings.pageBytesMax)
        if let time = parameters.milliseconds {
            guard parameters.revision == nil, parameters.waitMilliseconds == nil else {
                throw Problem(.invalidRequest, "time_ms selects a revision; leave out revision and wait")
            }
            // The cursor of a later page already names a revision.
            if parameters.next == nil { query.wallMilliseconds = time }
        }
        var minimum = parameters.minRevision
        if let next = parameters.next {
            guard parameters.revision == nil, parameters.waitMilliseconds == nil else {
                throw Problem(.invalidRequest, "next reads at a fixed revision; leave out revision and wait")
            }
            guard let number = DecimalDigits.number(next[...]), (1..<DecimalDigits.limit).contains(number) else {
                throw Problem(.invalidRequest, "next is not a cursor of this history")
            }
            query.at = Revision(number)
            // A linearizable read has every revision that a cursor can name.
            if parameters.consistency == .local { minimum = max(minimum, Revision(number)) }
        }
        return try read(
            .history(query), .node(key), parameters, minimum: minimum,
            PendingReply(.history(withValues: withValues), key, request))
    }
}

extension ReplyWriter {
    func write(_ page: HistoryPage, withValues: Bool, key: Key, into writer: inout ByteWriter) {
        begin(200, into: &writer)
        finishJSON(into: &writer) { writer in
            writer.writeRaw("{\"path\":")
            writer.writeJSONStringLossy(key.isRoot ? [Key.separator] : key.bytes)
            writer.writeRaw(",\"revision\":")
            writer.writeJSONNumber(revision.rawValue)
            writer.writeRaw(",\"oldest_revision\":")
            writer.writeJSONNumber(page.oldestRevision.rawValue)
            if let found = page.revisionAtTime {
                writer.writeRaw(",\"revision_at_time\":")
                writer.writeJSONNumber(found.rawValue)
            }
            writer.writeRaw(",\"events\":[")
            for (index, event) in page.events.enumerated() {
                if index > 0 { writer.writeRaw(",") }
                WatchLines.write(event, withValue: withValues, isDated: true, into: &writer)
            }
            writer.writeRaw("]")
            if let next = page.next { writer.writeRaw([UInt8](",\"next\":\"\(next.rawValue)\"".utf8)) }
            writer.writeRaw("}")
        }
    }
}
