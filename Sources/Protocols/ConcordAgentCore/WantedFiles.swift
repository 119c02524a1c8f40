import ConcordGateway
import ConcordModel
import ConcordServiceFiles

/// What the cluster has made of the service files.
package struct FilesVerdict: Sendable {
    /// How often the files had been read when this was true; 0 while it is incomplete.
    package var readingsCount = 0
    package var refusals: [String] = []
}

/// The services that the files want, and what the cluster has yet to learn of them.
struct WantedFiles {
    var needsLoad = true
    private var saved: [SavedFile]?
    private var filed = FiledServices()
    private var wanted: Set<ServiceInstanceKey> = []
    /// When each service that the cluster lacks is offered next.
    private var owed: [ServiceInstanceKey: UInt64] = [:]
    /// The names of each service's checks, as the cluster showed them after the registration.
    private var checkNames: [ServiceInstanceKey: Set<String>] = [:]
    /// The services that this run has had, and has not deregistered.
    private var everFiled: Set<ServiceInstanceKey> = []
    /// They outlast their files, because a restore of the cluster may bring a service back.
    private var tokens: [ServiceInstanceKey: String] = [:]
    /// The latest registration of each wanted service that the cluster has accepted, and `readingsCount` then.
    private var accepted: [ServiceInstanceKey: (body: [UInt8], readingsCount: Int)] = [:]
    private var readingsCount = 0
    /// The names of each instance's checks in the latest view.
    private var found: [ServiceInstanceKey: Set<String>] = [:]
    /// The instances of the latest view that no file has any more.
    private var surplus: [ServiceInstanceKey] = []

    /// What is wrong with the files, and why the cluster has refused their services.
    private var complaints: [String] = []
    private var refusals: [ServiceInstanceKey: String] = [:]
    /// The reading that has been loaded, and those of its services about which the cluster has yet to say a word.
    private var loaded: (readingsCount: Int, unanswered: Set<ServiceInstanceKey>) = (0, [])

    /// Why the cluster has not removed an instance that no file has any more.
    private var lingering: [ServiceInstanceKey: String] = [:]

    var faults: [String] { complaints + verdict.refusals + lingering.values.sorted() }

    /// The files' own tokens, with the file of each.
    var ownTokens: [(token: String, file: String)] {
        filed.services.compactMap { service in service.token.map { ($0, service.file) } }
    }

    var verdict: FilesVerdict {
        FilesVerdict(
            readingsCount: loaded.unanswered.isEmpty ? loaded.readingsCount : 0,
            refusals: refusals.isEmpty ? [] : filed.services.compactMap { refusals[$0.key] })
    }

    var commands: [ServiceInstanceKey: [ServiceFile.Command]] { filed.commands }
    var nextDeadline: UInt64 { owed.values.min() ?? .max }

    mutating func adopt(_ files: [SavedFile]) {
        saved = files
        readingsCount += 1
        needsLoad = true
    }

    mutating func compare(_ view: MachineView, _ desk: inout Desk) {
        if needsLoad || filed.copiesChecks != (view.fleet == nil), let saved { load(saved, view, &desk) }
        let earlier = found
        found = Dictionary(view.instances.map { ($0.key, Set($0.checks.map(\.definition.name))) }) { one, _ in one }
        offerAgain(needing: Set(earlier.flatMap { $1.subtracting(found[$0] ?? []) }))
        for key in wanted where owed[key] == nil {
            if let names = found[key], names.isSuperset(of: checkNames[key] ?? []) {
                checkNames[key] = checkNames[key] ?? names
            } else if key.isNodeCheck {
                // No service may return before it.
                owed[key] = desk.now
            } else {
                // The pause keeps two machines whose files have the same id from taking it in turns without end.
                owed[key] = desk.now + AgentLimits.retryMilliseconds
            }
        }
        surplus = view.instances.filter { !allows($0) }.map(\.key)
        lingering = lingering.filter { surplus.contains($0.key) }
    }

    private mutating func load(_ saved: [SavedFile], _ view: MachineView, _ desk: inout Desk) {
        needsLoad = false
        var found = filed.load(saved, machine: Array(desk.settings.name.utf8), view: view)
        found += filed.omissions
        complaints = found.map(\.text)
        for complaint in found {
            desk.notify(.fileRefused(file: complaint.file, line: complaint.line, reason: complaint.reason))
        }
        desk.notify(.filesRead(servicesCount: filed.servicesCount))
        wanted = Set(filed.services.map(\.key))
        owed = Dictionary(uniqueKeysWithValues: wanted.map { ($0, 0) })
        loaded = (readingsCount, wanted)
        refusals = refusals.filter { wanted.contains($0.key) }
        checkNames = [:]
        accepted = accepted.filter { wanted.contains($0.key) }
        everFiled.formUnion(wanted)
        for service in filed.services { tokens[service.key] = service.token }
    }

    func wants(_ key: ServiceInstanceKey) -> Bool { wanted.contains(key) }

    /// Returns false for an instance from a file that is known to be gone.
    func allows(_ instance: MachineView.Instance) -> Bool {
        !instance.isFromFile || wanted.contains(instance.key)
            || filed.mayLack(instance.key) && !everFiled.contains(instance.key)
    }

    // MARK: Registrations

    mutating func takeDue(now: UInt64) -> ServiceFile.Service? {
        guard let service = filed.services.first(where: { owed[$0.key] ?? .max <= now }) else { return nil }
        owed[service.key] = nil
        checkNames[service.key] = nil
        return service
    }

    /// A repetition can only restore what the cluster has lost, and the program may be dead by then.
    func body(of service: ServiceFile.Service) -> [UInt8] {
        // The body also changes with the machine's address.
        guard let last = accepted[service.key], last.body == service.body || last.readingsCount == readingsCount else {
            return service.body
        }
        return InitialStatuses.removed(
            from: service.body, isCheck: service.key.isNodeCheck, commands: service.commands.map(\.check))
    }

    mutating func owe(_ key: ServiceInstanceKey, at time: UInt64) { if wanted.contains(key) { owed[key] = time } }

    mutating func offerAgain() { owed = owed.mapValues { _ in 0 } }

    /// A service with a token of its own is refused while another service still has the id of one of its checks.
    private mutating func offerAgain(needing freed: Set<String>) {
        guard !freed.isEmpty else { return }
        for service in filed.services where owed[service.key] != nil && !freed.isDisjoint(with: service.checks) {
            owed[service.key] = 0
        }
    }

    mutating func registered(_ service: ServiceFile.Service, as response: ServiceResponse, _ desk: inout Desk) {
        loaded.unanswered.remove(service.key)
        refusals[service.key] =
            response.status < 300 ? nil : "\(service.file), line \(service.line): \(response.explanation)"
        guard response.status >= 300 else { return accepted[service.key] = (service.body, readingsCount) }
        // Consul's API has one status for a lost leader and for a limit, so even these are logged.
        let pause = response.isTransient ? AgentLimits.callMilliseconds : AgentLimits.complaintMilliseconds
        owe(service.key, at: desk.now + pause)
        desk.notify(.fileRefused(file: service.file, line: service.line, reason: response.complaint))
    }

    mutating func takeSurplus() -> (key: ServiceInstanceKey, token: String?)? {
        surplus.popLast().map { ($0, tokens[$0]) }
    }

    mutating func deregistered(_ key: ServiceInstanceKey) { everFiled.remove(key) }

    /// A file's token may have ended with its service, so the agent then tries its own.
    mutating func noteRefusal(ofRemoving key: ServiceInstanceKey, _ response: ServiceResponse) {
        guard !response.isTransient else { return }
        guard tokens.removeValue(forKey: key) == nil else { return surplus.append(key) }
        lingering[key] =
            "\(String(decoding: key.path, as: UTF8.self)) is in no file, and cannot be removed: \(response.explanation)"
    }

    func token(of key: ServiceInstanceKey) -> String? { tokens[key] }
}
