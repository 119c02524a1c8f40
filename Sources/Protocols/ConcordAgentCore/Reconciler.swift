import ConcordAPI
import ConcordBytes
import ConcordConsul
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordServiceFiles

/// Compares what the cluster has of the machine with what it should have, and mends the difference.
///
/// Invariants:
/// - One call of an attachment is under way at a time, so the agent's own changes do not overtake each other.
/// - `view` belongs to the current attachment. Unless `isStale` is set, it shows every change that the agent knows of.
struct Reconciler {
    private enum Purpose {
        case read
        case report([MachineReport], checked: [ServiceInstanceKey])
        case register(ServiceFile.Service)
        case restore
        case repair(RestoreRepairs.Repair)
        case deregister(ServiceInstanceKey)
        case passOn
        case describe([UInt8])
    }

    var checks = AgentChecks()
    var reported = ReportedChecks()
    var isStale = true
    private var attachment: Attachment?
    private(set) var view: MachineView?
    /// That of the remembered registrations.
    private var address: String?
    /// The agent does not tell of itself before this time.
    private var describeAt: UInt64 = 0
    /// Whether the machine has stayed in the lists since the last view, and has only changed its address.
    private var hasOnlyMoved = false
    private var refreshAt: UInt64 = 0
    private var pending: (id: AgentCall.ID, purpose: Purpose)?
    /// The reports of earlier attachments that are still under way, and so may overtake newer ones.
    private var strays: [AgentCall.ID: [ServiceInstanceKey]] = [:]
    /// No call is made before this time, because the last one has failed.
    private var retryAt: UInt64 = 0

    private(set) var files = WantedFiles()
    private(set) var remembered = RememberedRegistrations()
    private var repairs = RestoreRepairs()
    /// What the cluster has lost while the machine was away.
    private var lost: [RegistrationSubject] = []
    /// The instances that may be failing only for want of the agent's report: they are new, have recovered, or have moved
    /// with the machine. If `remove_after` is quicker than that report, they are restored.
    private var recovering: Set<ServiceInstanceKey> = []
    /// Those that met a limit or await their token, which wait for the next refresh so that they hold nothing back.
    private var postponed: [RegistrationSubject] = []
    /// Those among them whose token the cluster refuses.
    private var unrestored: [RegistrationSubject] = []

    private var faults: [String] {
        files.faults
            + unrestored.filter { remembered[$0] != nil }.map {
                "\(String(decoding: $0.id, as: UTF8.self)) cannot be restored with its token; let that in, or register it again"
            }
    }
    /// Until then a refused token may only be newer than the backup from which the cluster has been restored.
    private var awaitsTokensUntil: UInt64 = 0

    var nextDeadline: UInt64 {
        pending != nil ? .max : max(retryAt, min(refreshAt, files.nextDeadline, reported.owed.map(\.at).min() ?? .max))
    }

    mutating func adopt(_ saved: [SavedFile]) {
        files.adopt(saved)
        isStale = true
    }

    mutating func recall(_ memory: AgentMemory, _ settings: AgentCore.Settings) {
        address = memory.address
        guard memory.isOfThisBoot(settings) else { return }
        for registration in memory.registrations { remembered.add(registration) }
        reported.recall(memory.failures)
    }

    /// Another token may have the rights that the last one lacked.
    mutating func offerAgain() { files.offerAgain() }

    /// - Returns: whether a remembered registration has changed.
    mutating func note(_ report: CallerReport, isDelivered: Bool, now: UInt64) -> Bool {
        guard let instance = reported.note(report, isDelivered: isDelivered, now: now), isDelivered,
            let token = report.request.token
        else { return false }
        return remembered.follow(token, of: instance)
    }

    mutating func note(_ change: CallerChange) {
        switch change {
        case .registered(let registration):
            remembered.add(registration)
            unrestored.removeAll { $0 == registration.subject }
            repairs.spare(registration.subject)
            if let service = registration.subject.service {
                recovering.insert(ServiceInstanceKey(service: service, id: registration.subject.id))
            }
        case .removed(let removal):
            remembered.remove(removal.subject)
            repairs.note(removal)
        case .other: break
        }
        isStale = true
    }

    // MARK: Calls

    mutating func advance(_ current: Attachment, _ desk: inout Desk) {
        if current.number != attachment?.number {
            if let old = exchange(&address, with: current.view.address) {
                remembered.move(from: old, to: current.view.address)
            }
            if current.view.address != attachment?.view.address { recovering.formUnion(checks.troubles.keys) }
            hasOnlyMoved =
                current.lease == attachment?.lease && current.view.cluster == attachment?.view.cluster
                && current.view.address != attachment?.view.address
                && view?.instances.contains(where: \.isSilent) == false
            attachment = current
            view = nil
            if case (let id, .report(let reports, _))? = pending { strays[id] = reports.map(\.instance) }
            reported.sent(isSettled: false)
            pending = nil
            retryAt = 0
            files.needsLoad = true
            checks.endTrials()
        }
        if view != nil, !recovering.isEmpty { recovering.subtract(checks.failingNow) }
        guard pending == nil, retryAt <= desk.now else { return }
        guard let (purpose, request) = nextCall(current, &desk) else { return }
        pending = (desk.send(request), purpose)
    }

    private mutating func nextCall(_ attachment: Attachment, _ desk: inout Desk) -> (Purpose, MemberRequest)? {
        func forFile(_ request: MemberRequest, token: String?) -> MemberRequest {
            var request = request
            request.add(token: token ?? desk.token)
            request.add("Concord-Machine", attachment.header(desk.settings, isFromFile: true).text)
            return request
        }
        func forCaller(_ request: MemberRequest, isAnonymous: Bool) -> MemberRequest {
            var request = request
            if isAnonymous { request.add(token: desk.lentToken) }
            request.add("Concord-Machine", attachment.header(desk.settings).text)
            return request
        }
        guard let view, desk.now < refreshAt else {
            lost += exchange(&postponed, with: [])
            return read(desk)
        }
        if case let reports = Array(checks.reports.prefix(MachineLimits.reportsMax)), !reports.isEmpty {
            recovering.formUnion(checks.recoveries)
            return report(reports, checked: [], attachment, desk)
        }
        if let (request, isAnonymous) = reported.takeOwed(now: desk.now) {
            return (.passOn, forCaller(request, isAnonymous: isAnonymous))
        }
        if let service = files.takeDue(now: desk.now) {
            let request = MemberRequest(method: .put, target: service.target, body: files.body(of: service))
            return (.register(service), forFile(request, token: service.token))
        }
        if let repair = repairs.next {
            if let removal = repairs.removal(for: repair) {
                return (.repair(repair), forCaller(removal.request, isAnonymous: removal.isAnonymous))
            }
            guard let registration = remembered.registration(of: repair.instance) else {
                return (.repair(repair), forFile(repair.request, token: files.token(of: repair.instance)))
            }
            var request = repair.request
            request.add(credentialsOf: registration.request)
            return (.repair(repair), forCaller(request, isAnonymous: registration.isAnonymous))
        }
        while let subject = lost.first {
            guard let registration = remembered[subject] else {
                lost.removeFirst()
                continue
            }
            return (.restore, forCaller(registration.request, isAnonymous: registration.isAnonymous))
        }
        guard !isStale else { return read(desk) }
        if let (key, token) = files.takeSurplus() {
            let request = MemberRequest(method: .delete, target: key.path + "?lease=none".utf8)
            return (.deregister(key), forFile(request, token: token))
        }
        let unchecked = Set(reported.owed.map(\.instance)).union(checks.unchecked)
        let checked = view.instances.filter { $0.isSilent && !unchecked.contains($0.key) && files.allows($0) }
        guard !checked.isEmpty, !unchecked.contains(where: \.isNodeCheck) else { return describe(attachment, desk) }
        return report([], checked: checked.prefix(MachineLimits.reportsMax).map(\.key), attachment, desk)
    }

    /// A change during the call sets `isStale` again.
    private mutating func read(_ desk: Desk) -> (Purpose, MemberRequest) {
        isStale = false
        return (.read, desk.request(.get))
    }

    private func report(
        _ reports: [MachineReport], checked: [ServiceInstanceKey], _ attachment: Attachment, _ desk: Desk
    ) -> (Purpose, MemberRequest) {
        (.report(reports, checked: checked), attachment.request(telling: .results(reports, checked: checked), desk))
    }

    private func describe(_ attachment: Attachment, _ desk: Desk) -> (Purpose, MemberRequest)? {
        guard let known = view?.fleet?.condition, describeAt <= desk.now,
            let condition = AgentCondition(desk, faults: desk.faults + faults),
            case let stored = condition.stored, stored != known
        else { return nil }
        return (.describe(stored), attachment.request(telling: .condition(condition), desk))
    }

    // MARK: Answers

    mutating func receive(
        _ answer: AgentCall.Answer, of id: AgentCall.ID, _ keeper: inout MachineKeeper, _ desk: inout Desk
    ) {
        if let instances = strays.removeValue(forKey: id) {
            recovering.formUnion(instances)
            isStale = true
        }
        guard let (call, purpose) = pending, call == id, let number = attachment?.number else { return }
        pending = nil
        let response: ServiceResponse
        switch answer {
        case .success(let received) where !received.lacksLeader: response = received
        case .success(let received): return fail(purpose, received.complaint, &desk)
        case .failure(let failure): return fail(purpose, failure.reason, &desk)
        }
        let isDone = response.status < 300
        switch purpose {
        case .read:
            let read = isDone ? try? MachineView(decoding: response.body) : nil
            guard read != nil || response.status == 404 else { return fail(purpose, response.complaint, &desk) }
            if keeper.confirm(read, of: number, desk.settings), let read { compare(read, &desk) }
        case .report(let reports, let checked):
            guard isDone else { return fail(purpose, response.complaint, &desk) }
            checks.reported(reports, now: desk.now)
            if !checked.isEmpty || !recovering.isEmpty { isStale = true }
        case .register(let service):
            isStale = true
            files.registered(service, as: response, &desk)
        case .restore:
            let subject = lost.removeFirst()
            isStale = true
            unrestored.removeAll { $0 == subject }
            guard !isDone else { return remembered.restored(subject) }
            let name = String(decoding: subject.id, as: UTF8.self)
            desk.notify(.registrationRefused("\(name) could not be restored with its token: \(response.complaint)"))
            let awaitsToken = (response.status == 401 || response.status == 403) && desk.now < awaitsTokensUntil
            if awaitsToken { unrestored.append(subject) }
            if response.isTransient || awaitsToken { postponed.append(subject) } else { remembered.forget(subject) }
        case .repair(let repair):
            isStale = true
            repairs.finish(repair)
            guard !isDone, response.status != 404 else { return }
            let path = String(decoding: repair.instance.path, as: UTF8.self)
            desk.notify(.deregistrationRefused("\(path) stays as it was in the backup: \(response.complaint)"))
        case .deregister(let key):
            guard isDone || response.status == 404 else {
                files.noteRefusal(ofRemoving: key, response)
                return desk.notify(.deregistrationRefused(response.complaint))
            }
            isStale = true
            files.deregistered(key)
        case .passOn where response.status == 429: reported.postpone(until: desk.now + AgentLimits.retryMilliseconds)
        case .passOn:
            if response.isTransient { return fail(purpose, response.complaint, &desk) }
            reported.sent(isSettled: true)
        case .describe(let condition):
            if isDone { view?.fleet?.condition = condition }
            describeAt = desk.now + (isDone ? AgentLimits.retryMilliseconds : AgentLimits.refreshMilliseconds)
        }
    }

    /// The call may have taken effect, so the machine is read before it is repeated.
    private mutating func fail(_ purpose: Purpose, _ reason: String, _ desk: inout Desk) {
        if case .register(let service) = purpose { files.owe(service.key, at: 0) }
        reported.sent(isSettled: false)
        retryAt = desk.now + AgentLimits.retryMilliseconds
        refreshAt = 0
        desk.notify(.cutOff(reason))
    }

    private mutating func compare(_ read: MachineView, _ desk: inout Desk) {
        // The time of `remove_after` runs on until an instance has been checked.
        let wasAway = exchange(&view, with: read)?.instances.contains(where: \.isSilent) ?? !hasOnlyMoved
        if refreshAt <= desk.now || wasAway { refreshAt = desk.now + AgentLimits.refreshMilliseconds }
        desk.effects.members = read.members
        if !isStale {
            // `remove_after` takes whole instances, so a check that is missing from one was removed on purpose.
            let taken = recovering.subtracting(read.instances.map(\.key))
            lost += remembered.missing(from: read).filter { taken.contains(where: $0.names) && !lost.contains($0) }
        }
        if repairs.compare(read, remembered, files) {
            remembered.outdateAll()
            awaitsTokensUntil = desk.now + AgentLimits.restoredTokensMilliseconds
        }
        if wasAway {
            lost = remembered.missing(from: read).filter { !postponed.contains($0) }
        } else if lost.isEmpty, postponed.isEmpty, !isStale {
            // Whoever removes a program's instance while its machine is there means it.
            remembered.keep(those: read)
        }
        files.compare(read, &desk)
        checks.adopt(read.instances, commands: files.commands, now: desk.now)
        reported.adopt(read.instances, now: desk.now)
        if !isStale { recovering.formIntersection(checks.notGood) }
    }
}
