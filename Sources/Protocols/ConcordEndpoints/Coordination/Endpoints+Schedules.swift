import ConcordAPI
import ConcordBytes
import ConcordCalendar
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReplica

// Handlers and responses for /v1/schedules.

extension Endpoints {
    func startRun(_ request: HTTPRequest, _ parameters: QueryParameters, _ localMember: LocalMember) throws(Problem)
        -> EndpointDecision
    {
        let lock = try scheduledLock(request)
        try EndpointLimits.check(documentOf: request)
        let document = try JSONDocument.decodeRequest(RunStartRequest.self, from: request.body)
        guard (0...ScheduleLimits.timeMax).contains(document.timeMilliseconds ?? 0) else {
            throw Problem(.invalidRequest, "time_ms is the caller's clock, in milliseconds since 1970")
        }
        guard document.cron == nil else {
            if let zone = document.zone, let message = localMember.zones.complaint(aboutUnknown: zone) {
                return .submit(
                    .read(.coordination(.schedule(lock)), .linearizable, minimum: .zero),
                    timeoutMilliseconds: parameters.timeoutMilliseconds,
                    PendingReply(.coordination(.unknownZone(zone, message: message)), lock, request))
            }
            let start = try OccurrenceStart(lock, byCalendar: document, localMember)
            let reply = CoordinationReply.runStart(
                start.timetable, callerTime: start.callerTime ?? start.excerpt.time)
            return try write(.lock(.schedule(.startOccurrence(start))), .coordination(reply), lock, request, parameters)
        }
        guard let period = document.period else { throw Problem(.invalidRequest, "send either cron or period") }
        guard document.zone == nil, document.late == nil, document.afterMilliseconds == nil else {
            throw Problem(.invalidRequest, "zone, late and after_ms go with cron, and not with period")
        }
        guard let schedule = ScheduleText.schedule(period: period, offset: document.offset) else {
            throw Problem(.invalidRequest, ScheduleText.rule)
        }
        let start = RunStart(
            lock: lock, lease: try document.requiredLease(), schedule: schedule, retries: document.retry ?? false,
            callerTime: document.timeMilliseconds)
        let named = try document.named.map { text throws(Problem) in try OccurrenceStart(start, for: text) }
        return try write(
            .lock(.schedule(named.map { .startOccurrence($0) } ?? .start(start))),
            .coordination(.runStart(.periods(schedule), callerTime: start.callerTime)), lock, request, parameters)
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
    func write(start results: [OperationResult], _ timetable: Timetable, key: Key, into writer: inout ByteWriter) {
        guard var answer = RunAnswer(results) else { return writeMismatch(into: &writer) }
        if answer.period == nil, case .periods(let schedule) = timetable {
            answer.period = schedule.period(startedAt: answer.time, level: ScheduleLimits.featureLevel)
        }
        guard let period = answer.period else { return writeMismatch(into: &writer) }
        let outcomes: [OperationResult.Status: RunStartDocument.Outcome] = [
            .runStarted: .started, .runBlocked: .blocked, .runEarly: .early,
        ]
        var document = RunStartDocument(
            path: key.text, outcomes[answer.status] ?? .skipped, token: answer.token.map { UInt64(clamping: $0) },
            time: answer.time, period: period)
        document.occurrence = ReplyWriter.text(ofName: answer.name)
        document.zone = timetable.calendar?.zone
        document.waitMilliseconds = answer.wait
        if document.outcome == .skipped, document.zone != nil {
            document.reason = answer.isTooLate ? "too_late" : "done"
        }
        document.conflict = answer.isConflict ? true : nil
        document.passedOver = ReplyWriter.text(ofName: answer.passedOver)
        write(document.outcome == .started ? 201 : 200, document, into: &writer)
    }

    func write(_ record: ScheduleRecord?, key: Key, into writer: inout ByteWriter) {
        guard let record else {
            return write(Problem(.notFound, "no run is recorded for this lock", path: key.text), into: &writer)
        }
        write(200, document(of: record, runs: record.runs, nextCount: EndpointLimits.nextTimesCount), into: &writer)
    }

    /// A zone that the job has used before is no mistake of the caller, who takes `recovering` as the advice to ask
    /// another member.
    func problem(withUnknownZone zone: String, of record: ScheduleRecord?, message: String) -> Problem {
        let used = [record?.timetable, record?.ledger?.previous].compactMap { $0?.calendar?.zone }
        guard let name = used.first(where: { $0.lowercased() == zone.lowercased() }) else {
            return Problem(.invalidRequest, message)
        }
        return Problem(
            .recovering, "at \(localMember.status.name), the time zone \(name) is missing; update its tzdata")
    }

    func write(_ records: [ScheduleRecord], into writer: inout ByteWriter) {
        let schedules = records.map { document(of: $0, runs: Array($0.runs.prefix(1)), nextCount: 1) }
        write(200, ScheduleListDocument(revision: revision.rawValue, schedules: schedules), into: &writer)
    }

    private func document(of record: ScheduleRecord, runs: [ScheduledRun], nextCount: Int) -> ScheduleDocument {
        let outlook = ScheduleOutlook(record, wallMilliseconds: UInt64(localMember.wallTime), zones: localMember.zones)
        var document = ScheduleDocument(
            record, at: outlook.now, missed: outlook.missedCount,
            runs: runs.map { RunDocument($0, occurrence: ReplyWriter.text(ofName: $0.name)) })
        document.state = outlook.state?.rawValue
        guard document.state != nil else { return document }
        document.passedOver = outlook.passedOver?.name.description
        let zone = outlook.calendar?.zone ?? .utc
        document.next = outlook.nextOccurrences(nextCount).map {
            ScheduleDocument.NextTime(occurrence: "\($0.name)", time: zone.format($0.time), timeMilliseconds: $0.time)
        }
        return document
    }

    private static func text(ofName name: Int64?) -> String? { name.flatMap(OccurrenceName.init)?.description }
}

extension ZoneDatabase {
    /// Returns the error's message if the name is well-formed, and the database works but has no such zone.
    fileprivate func complaint(aboutUnknown name: String) -> String? {
        do {
            _ = try zone(name)
            return nil
        } catch {
            return error.isLocal || (try? ZoneRules.checkName(name)) == nil ? nil : error.message
        }
    }
}

extension LocalMember {
    var wallTime: Int64 { min(Int64(clamping: wallSeconds), ScheduleLimits.timeMax / 1000) * 1000 }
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
        case .namedRunRule:
            detail =
                switch NamedRunRule(rawValue: refusal.number ?? 0) {
                case .otherTimetable: "this lock has no records of that schedule, so that run may have started before"
                case .inFuture: "that time has not come yet"
                case .hasRun: "a run for that time has started before; only one without a success can be retried"
                case .beforeTakeover:
                    "the old cluster may have run that time before the takeover; only a retry starts it"
                case .beforeRecords, nil:
                    "the records do not reach back to that time, so its run may have started before"
                }
        default:
            if case .coordination(.runStart) = pending.kind {
                detail = "this lease holds the lock for another run; record its result and release the lock first"
            } else {
                detail = "a run of this schedule is going on; wait for its end, or evict its holder"
            }
        }
        self.init(.conflict, detail, path: pending.key.text)
    }
}
