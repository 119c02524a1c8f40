import ConcordAPI
import ConcordCalendar
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordState

// The member that receives a request evaluates its calendar, so that neither clients nor `apply` need time zones.

extension OccurrenceStart {
    init(_ lock: Key, byCalendar document: RunStartRequest, _ localMember: LocalMember) throws(Problem) {
        guard document.period == nil, document.offset == nil else {
            throw Problem(.invalidRequest, "send either cron, or period with its offset")
        }
        let late = document.late.map { ScheduleText.milliseconds($0) ?? 0 }
        guard late.map(ScheduleLimits.lateMilliseconds.contains) != false else {
            throw Problem(.invalidRequest, ScheduleText.lateRule)
        }
        guard (0...ScheduleLimits.timeMax).contains(document.afterMilliseconds ?? 0),
            document.afterMilliseconds == nil || document.named == nil
        else { throw Problem(.invalidRequest, "after_ms is in milliseconds since 1970, and does not go with for") }
        let schedule: CronSchedule
        var occurrence: Occurrence?
        do throws(CalendarError) {
            schedule = try localMember.zones.schedule(
                of: JobCalendar(cron: document.cron ?? "", zone: document.zone ?? "UTC"))
            if let text = document.named { occurrence = try schedule.occurrence(named: text) }
        } catch {
            // Clients take this code as the advice to ask another member.
            guard !error.isLocal else { throw Problem(.recovering, "at \(localMember.status.name), \(error.message)") }
            throw Problem(.invalidRequest, error.message)
        }
        var calendar = JobCalendar(cron: schedule.expression.text, zone: schedule.zone.name, late: late)
        calendar.cronDigest = schedule.expression.digest
        calendar.zoneDigest = schedule.zone.digest
        let needsLease = document.lease != nil || document.named != nil
        self.init(
            lock: lock, lease: needsLease ? try document.requiredLease() : OccurrenceStart.noLease,
            timetable: .calendar(calendar),
            retries: document.retry ?? false, callerTime: document.timeMilliseconds)
        named = occurrence?.name.rawValue
        after = document.afterMilliseconds
        let time = callerTime ?? localMember.wallTime
        guard let excerpt = occurrence.map(schedule.excerpt(of:)) ?? schedule.excerpt(around: time) else {
            throw Problem(.invalidRequest, "the calendar has no more occurrences; check the clocks")
        }
        let gaps = zip(excerpt.occurrences, excerpt.occurrences.dropFirst()).map { $1.time - $0.time }
        guard gaps.allSatisfy({ $0 <= EndpointLimits.calendarGapMillisecondsMax }) else {
            throw Problem(.invalidRequest, "a calendar must have an occurrence at least every four years")
        }
        self.excerpt = excerpt
    }

    /// Asks for the period that contains a named time.
    init(_ start: RunStart, for text: String) throws(Problem) {
        self.init(
            lock: start.lock, lease: start.lease, timetable: .periods(start.schedule), retries: start.retries,
            callerTime: start.callerTime)
        do throws(CalendarError) {
            named = try ZoneRules.utc.time(text)
        } catch {
            throw Problem(.invalidRequest, error.message)
        }
        guard (0...ScheduleLimits.timeMax).contains(named ?? 0) else {
            throw Problem(.invalidRequest, "for must be a time after 1970")
        }
    }
}

extension RunStartRequest {
    func requiredLease() throws(Problem) -> LeaseID {
        guard let lease else { throw Problem(.invalidRequest, "the member 'lease' of the body is missing") }
        return try LeaseID(lease)
    }
}

extension HTTPFrontEnd {
    /// Adds what takes this member's state: how many occurrences have passed since the job's latest run. A retry id
    /// ignores the excerpt, so nothing else may depend on that state.
    @inline(never) func completingRunStart(_ body: ReplicaRequest.Body) -> ReplicaRequest.Body {
        guard case .write(.lock(.schedule(.startOccurrence(var start))), let retry, let tokens) = body,
            let calendar = start.timetable.calendar, let first = start.excerpt.occurrences.first,
            let state = gateway.currentReplica()?.state, let record = state.schedule(of: start.lock),
            let schedule = try? gateway.environment.zones.schedule(of: calendar)
        else { return body }
        if record.timetable.hasTimes(of: start.timetable) {
            start.excerpt.backlog = schedule.backlog(of: record, through: first.time)
        } else if state.featureLevel >= ScheduleLimits.keptMissesFeatureLevel {
            start.excerpt.backlog = backlog(of: record, changingTo: start)
        }
        return .write(.lock(.schedule(.startOccurrence(start))), retry, tokens: tokens)
    }

    /// Nothing tells when a line was changed, so a gap counts only as far as both calendars have missed it. If a daily job
    /// has missed three days and becomes hourly, that is 3.
    private func backlog(of record: ScheduleRecord, changingTo start: OccurrenceStart) -> CalendarExcerpt.Backlog {
        var changed = record
        changed.timetable = start.timetable
        // The leader's clock may be this far behind.
        let time = UInt64(clamping: start.excerpt.time - ScheduleLimits.calendarToleranceMilliseconds)
        let counts = [record, changed].map {
            ScheduleOutlook($0, wallMilliseconds: time, zones: gateway.environment.zones).closedCount
        }
        return CalendarExcerpt.Backlog(since: record.watchedSince, count: UInt64(counts.min() ?? 0))
    }
}
