import ConcordAPI
import ConcordBytes
import ConcordHTTP
import ConcordModel
import ConcordReplica

// Handlers and responses for /v1/schedules.

extension Endpoints {
    func startRun(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let lock = try scheduledLock(request)
        try EndpointLimits.check(documentOf: request)
        let document = try JSONDocument.decodeRequest(RunStartRequest.self, from: request.body)
        guard let schedule = ScheduleText.schedule(period: document.period, offset: document.offset) else {
            throw Problem(.invalidRequest, ScheduleText.rule)
        }
        guard (0...ScheduleLimits.timeMax).contains(document.timeMilliseconds ?? 0) else {
            throw Problem(.invalidRequest, "time_ms is the caller's clock, in milliseconds since 1970")
        }
        let start = RunStart(
            lock: lock, lease: try LeaseID(document.lease), schedule: schedule, retries: document.retry ?? false,
            callerTime: document.timeMilliseconds)
        return try write(
            .lock(.schedule(.start(start))), .coordination(.runStart(schedule, callerTime: start.callerTime)), lock,
            request, parameters)
    }

    func finishRun(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let lock = try scheduledLock(request)
        try EndpointLimits.check(documentOf: request)
        let document = try JSONDocument.decodeRequest(RunFinishRequest.self, from: request.body)
        guard (0...255).contains(document.exitCode ?? 0) else {
            throw Problem(.invalidRequest, "exit_code is from 0 to 255")
        }
        let finish = RunFinish(
            lock: lock, lease: try LeaseID(document.lease), token: Revision(document.token),
            hasSucceeded: document.succeeded, exitCode: document.exitCode.map { UInt8($0) })
        return try write(.lock(.schedule(.finish(finish))), .coordination(.changedSchedule), lock, request, parameters)
    }

    func forgetSchedule(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let lock = try scheduledLock(request)
        return try write(.lock(.schedule(.forget(lock))), .coordination(.changedSchedule), lock, request, parameters)
    }

    func readSchedule(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let lock = try scheduledLock(request)
        return .submit(
            .read(.coordination(.schedule(lock)), .linearizable, minimum: .zero),
            timeoutMilliseconds: parameters.timeoutMilliseconds, PendingReply(.coordination(.schedule), lock, request))
    }

    func listSchedules(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let prefix = try parameters.prefix.map { bytes throws(Problem) in try Endpoints.key(decoded: bytes) }
        return .submit(
            .read(.coordination(.schedules(prefix ?? .root)), .linearizable, minimum: .zero),
            timeoutMilliseconds: parameters.timeoutMilliseconds,
            PendingReply(.coordination(.schedules), .root, request))
    }

    private func scheduledLock(_ request: HTTPRequest) throws(Problem) -> Key {
        let lock = try key(of: request, after: "/v1/schedules")
        guard (1...ScheduleLimits.pathBytesMax).contains(lock.count) else {
            throw Problem(
                .invalidPath,
                "the path of a schedule is that of a lock, with at most \(ScheduleLimits.pathBytesMax) bytes")
        }
        return lock
    }
}

extension ReplyWriter {
    func write(start results: [OperationResult], _ schedule: Schedule, key: Key, into writer: inout ByteWriter) {
        guard let time = results.first?.number,
            (0...ScheduleLimits.timeMax).contains(time)
        else { return writeMismatch(into: &writer) }
        let status = results[0].status
        let document = RunStartDocument(
            path: key.text, status == .runStarted ? .started : status == .runBlocked ? .blocked : .skipped,
            token: results.dropFirst().first?.number.map { UInt64(clamping: $0) }, time: time,
            period: schedule.period(startedAt: time))
        write(status == .runStarted ? 201 : 200, document, into: &writer)
    }

    func write(_ record: ScheduleRecord?, key: Key, into writer: inout ByteWriter) {
        guard let record else {
            return write(Problem(.notFound, "no run is recorded for this lock", path: key.text), into: &writer)
        }
        write(200, ScheduleDocument(record, at: wallTime), into: &writer)
    }

    func write(_ records: [ScheduleRecord], into writer: inout ByteWriter) {
        let schedules = records.map { ScheduleDocument($0, at: wallTime) }
        write(200, ScheduleListDocument(revision: revision.rawValue, schedules: schedules), into: &writer)
    }

    private var wallTime: Int64 { min(Int64(clamping: localMember.wallSeconds), ScheduleLimits.timeMax / 1000) * 1000 }
}

extension Problem {
    init(ofSchedule refusal: Refusal, for pending: PendingReply) {
        let number = Int64(clamping: refusal.number ?? 0)
        let detail: String
        switch refusal.code {
        case .clocksDisagree:
            var lead = number
            if case .coordination(.runStart(_, let callerTime?)) = pending.kind { lead -= callerTime }
            detail =
                "the leader's clock is \(lead.magnitude / 1000) s \(lead < 0 ? "behind" : "ahead of") the caller's, so "
                + "nothing was started; set the one that is wrong, or move the leadership"
        case .runInFuture:
            detail =
                "the latest run is \(number / 1000) s in the future, so nothing was started; set the leader's clock "
                + "or, if it is right now, forget the schedule"
        default: detail = "a run of this schedule is going on; wait for its end, or evict its holder"
        }
        self.init(.conflict, detail, path: pending.key.text)
    }
}
