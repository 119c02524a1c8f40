import ConcordAPI
import ConcordBytes
import ConcordHTTP
import ConcordModel
import ConcordReplica

// The handlers for `GET /v1/snapshot`, which streams the whole state as a snapshot file, and for the report of the job that
// saves it.

extension Endpoints {
    func readSnapshot(
        _ request: HTTPRequest, _ parameters: QueryParameters, _ localMember: LocalMember
    ) throws(Problem) -> EndpointDecision {
        guard !localMember.isAtBackupLimit else {
            throw Problem(
                .overloaded,
                "this member is at its limit of concurrent snapshot downloads; retry later or try another member",
                retryAfterMilliseconds: EndpointLimits.backupRetryMilliseconds)
        }
        return .submit(
            .backup(parameters.consistency, minimum: parameters.minRevision),
            timeoutMilliseconds: parameters.timeoutMilliseconds,
            PendingReply(.snapshot(isChunked: !request.isHTTP10), .root, request))
    }

    func reportBackup(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        try EndpointLimits.check(documentOf: request)
        var report = try JSONDocument.decodeRequest(BackupReport.self, from: request.body)
        let period = DurationText.milliseconds(ArraySlice(report.every.utf8)) ?? 0
        guard (1...AccessLimits.ttlMillisecondsMax).contains(period) || report.every == "never" else {
            throw Problem(.invalidRequest, "every must be a duration from 1ms to 87600h, or never")
        }
        guard report.failure != "" else { throw Problem(.invalidRequest, "failure must give a reason, or be absent") }
        report.failure = report.failure.map { HealthCheck.shortened(TokenText.redacted($0)) }
        return try write(
            .sighting(.backupJob(failure: report.failure ?? "", periodMilliseconds: period)),
            .echo(JSONDocument.encode(report)), .root,
            request, parameters)
    }
}

extension ReplyWriter {
    /// Writes the response head. The length is not known in advance, so clients rely on the final chunk, or on an
    /// orderly close, and on the file's own ending to detect truncation.
    func beginBackup(_ source: BackupSource, isChunked: Bool, into writer: inout ByteWriter) {
        begin(200, into: &writer)
        writer.writeHeader("Content-Type", "application/octet-stream")
        writer.writeHeader(
            "Content-Disposition",
            [UInt8]("attachment; filename=\"concord-\(revision.rawValue).snapshot\"".utf8))
        writer.writeHeader("Concord-Index", decimal: source.indexNumber)
        writer.beginStream(isChunked: isChunked)
    }
}
