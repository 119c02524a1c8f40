package import ConcordAPI
package import ConcordBytes
package import ConcordHTTP
package import ConcordModel
package import ConcordReplica

extension Endpoints {
    /// Appends the response to a request that was handled without the replica.
    package func write(_ reply: ImmediateReply, localMember: LocalMember, into output: inout ByteQueue) {
        output.write { writer in
            var response = ReplyWriter(localMember: localMember, isHead: reply.isHead, keepAlive: reply.keepAlive)
            switch reply.content {
            case .problem(let problem):
                response.allow = reply.allow
                response.write(problem, into: &writer)
            case .metrics(let text):
                response.begin(reply.status, into: &writer)
                writer.writeHeader("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
                response.finish(text, into: &writer)
            case .activity, .findings:
                response.begin(reply.status, into: &writer)
                response.write(json: Array("{}".utf8), into: &writer)
            case .console(let body, let type):
                response.write(console: body, type: type, into: &writer)
            case .json(let document):
                response.begin(reply.status, into: &writer)
                response.write(json: document, into: &writer)
            }
        }
    }

    /// Appends the response for a reply from the replica. For backups and watches this writes only the head, and the
    /// caller streams the body.
    package func write(
        _ reply: ReplicaReply, for pending: PendingReply, localMember: LocalMember, into output: inout ByteQueue
    ) {
        guard case .outcome(let outcome) = reply.result else {
            return write(read: reply, for: pending, localMember: localMember, into: &output)
        }
        var response = ReplyWriter(localMember: localMember, isHead: pending.isHead, keepAlive: pending.keepAlive)
        response.revision = outcome.revision
        response.epoch = reply.epoch
        response.isReplayed = outcome.replayed
        output.write { response.write(outcome, for: pending, into: &$0) }
    }

    @inline(never) private func write(
        read reply: ReplicaReply, for pending: PendingReply, localMember: LocalMember, into output: inout ByteQueue
    ) {
        output.write { writer in
            var response = ReplyWriter(localMember: localMember, isHead: pending.isHead, keepAlive: pending.keepAlive)
            response.revision = reply.revision
            response.epoch = reply.epoch
            switch reply.result {
            case .outcome:
                response.writeMismatch(into: &writer)
            case .answer(let answer):
                response.write(answer, for: pending, into: &writer)
            case .cluster(let view):
                response.begin(200, into: &writer)
                response.write(json: JSONDocument.encode(ClusterDocument(view)), into: &writer)
            case .backup(let source):
                response.beginBackup(source, isChunked: pending.isChunked, into: &writer)
            case .watch:
                response.begin(200, into: &writer)
                writer.writeHeader("Content-Type", "application/x-ndjson")
                writer.beginStream(isChunked: pending.isChunked)
            case .leases(let renewals):
                response.write(renewals, for: pending, into: &writer)
            case .leader(let view):
                response.begin(200, into: &writer)
                response.write(json: JSONDocument.encode(LeaderDocument(view)), into: &writer)
            case .failed(let failure):
                response.write(Problem(failure, for: pending, status: localMember.status), into: &writer)
            }
        }
    }

    package func write(_ node: Node, for pending: PendingReply, localMember: LocalMember, into output: inout ByteQueue)
    {
        output.write { writer in
            ReplyWriter(localMember: localMember, isHead: pending.isHead, keepAlive: pending.keepAlive)
                .write(node, for: pending, into: &writer)
        }
    }

    /// Appends the response to a malformed request. The caller must then close the connection.
    package func write(_ failure: HTTPParseFailure, localMember: LocalMember, into output: inout ByteQueue) {
        write(Problem(failure), isHead: false, localMember: localMember, into: &output)
    }

    /// Appends an error raised by the server itself, such as too many connections or a slow request.
    package func write(_ problem: Problem, isHead: Bool, localMember: LocalMember, into output: inout ByteQueue) {
        output.write { writer in
            let response = ReplyWriter(localMember: localMember, isHead: isHead, keepAlive: false)
            response.write(problem, into: &writer)
        }
    }
}

/// Writes one response, including the headers common to all responses.
struct ReplyWriter {
    static let challenge: StaticString = #"Bearer realm="concord""#

    let localMember: LocalMember
    /// Whether the request was HEAD, so the body is omitted.
    let isHead: Bool
    let keepAlive: Bool
    /// The revision to report. It defaults to this member's current revision, and a replica reply overrides it.
    var revision: Revision
    var epoch: Epoch
    var isReplayed = false
    var allow: [UInt8]?

    init(localMember: LocalMember, isHead: Bool, keepAlive: Bool) {
        self.localMember = localMember
        self.isHead = isHead
        self.keepAlive = keepAlive
        revision = localMember.status.revision
        epoch = localMember.status.epoch
    }

    /// Writes the status line and the common headers.
    func begin(_ status: Int, into writer: inout ByteWriter) {
        writer.writeStatusLine(status, keepAlive: keepAlive)
        let lines = localMember.headerLines
        writer.write(atMost: ReplyWriter.numberLinesBytesMax + lines.count) { writeCommonHeaders(lines, into: &$0) }
        if isReplayed { writer.writeHeader("Idempotency-Replayed", "true") }
    }

    /// Enough for the revision, the epoch and an entity tag.
    private static var numberLinesBytesMax: Int { 56 + 4 * ReservedBytes.digitsMax }

    @inline(__always) private func writeCommonHeaders(_ lines: [UInt8], into bytes: inout ReservedBytes) {
        bytes.writeRaw("Concord-Revision: ")
        bytes.writeDecimal(revision.rawValue)
        bytes.writeRaw("\r\nConcord-Epoch: ")
        bytes.writeDecimal(epoch.rawValue)
        bytes.writeRaw("\r\n")
        bytes.writeRaw(lines)
    }

    /// Writes a whole response with a node's document. This is the most frequent one, so its head is written at once.
    func write(
        document node: Node, status: Int, withValue: Bool, children: Revision? = nil, into writer: inout ByteWriter
    ) {
        let isUsual = status == 200 && keepAlive
        if !isUsual { writer.writeStatusLine(status, keepAlive: keepAlive) }
        let lines = localMember.headerLines
        writer.write(atMost: 128 + ReplyWriter.numberLinesBytesMax + lines.count) {
            if isUsual { $0.writeRaw("HTTP/1.1 200 OK\r\n") }
            writeCommonHeaders(lines, into: &$0)
            if isReplayed { $0.writeRaw("Idempotency-Replayed: true\r\n") }
            $0.writeEntityTag(node.modifyRevision, children: children)
            $0.writeRaw("Content-Type: application/json\r\n")
            $0.writeLengthPlaceholder()
        }
        let mark = HTTPBodyMark(bodyStart: writer.count)
        writer.writeNodeDocument(node, withValue: withValue)
        writer.write(UInt8(ascii: "\n"))
        writer.endBody(mark, keepingBody: !isHead)
    }

    func write(json document: [UInt8], into writer: inout ByteWriter) {
        writer.writeHeader("Content-Type", "application/json")
        finishLine(document, into: &writer)
    }

    func write(_ problem: Problem, into writer: inout ByteWriter) {
        begin(problem.status, into: &writer)
        if let allow { writer.writeHeader("Allow", allow) }
        if problem.status == 429, problem.retryable {
            writer.writeHeader("Retry-After", decimal: max(1, ((problem.retryAfterMilliseconds ?? 0) + 999) / 1000))
        }
        if problem.status == 401 { writer.writeHeader("WWW-Authenticate", ReplyWriter.challenge) }
        if problem.status == 415 { writer.writeHeader("Accept-Encoding", "identity") }
        writer.writeHeader("Content-Type", "application/problem+json")
        finishLine(JSONDocument.encode(problem), into: &writer)
    }

    /// Writes `Content-Length` and, unless the request was HEAD, the body.
    func finish(_ body: [UInt8], into writer: inout ByteWriter) {
        writer.writeBodyLength(body.count)
        if !isHead { writer.writeRaw(body) }
    }

    /// Like `finish`, but adds a newline, so that a shell prompt after the response starts on its own line.
    func finishLine(_ document: [UInt8], into writer: inout ByteWriter) {
        writer.writeBodyLength(document.count + 1)
        guard !isHead else { return }
        writer.writeRaw(document)
        writer.write(UInt8(ascii: "\n"))
    }

    /// Calls `write` to append a JSON body, adds a newline, then fills in its length.
    @inline(__always)
    func finishJSON(into writer: inout ByteWriter, _ write: (inout ByteWriter) -> Void) {
        writer.writeHeader("Content-Type", "application/json")
        let mark = writer.beginBody()
        write(&writer)
        writer.write(UInt8(ascii: "\n"))
        writer.endBody(mark, keepingBody: !isHead)
    }

    /// Writes a header such as `ETag: "17"` or `ETag: "17-c20"`.
    func writeEntityTag(_ revision: Revision, children: Revision? = nil, into writer: inout ByteWriter) {
        writer.write(atMost: ReplyWriter.numberLinesBytesMax) { $0.writeEntityTag(revision, children: children) }
    }
}

extension ReservedBytes {
    @inline(__always) fileprivate mutating func writeEntityTag(_ revision: Revision, children: Revision?) {
        writeRaw("ETag: \"")
        writeDecimal(revision.rawValue)
        if let children {
            writeRaw("-c")
            writeDecimal(children.rawValue)
        }
        writeRaw("\"\r\n")
    }
}
