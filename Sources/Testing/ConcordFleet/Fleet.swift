import ConcordAPI
import ConcordAgentCore
import ConcordBytes
import ConcordConsul
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReference
import ConcordReplica
import ConcordScripted
import ConcordState

/// A run of six machines with real agent cores, against real members with tokens. One change follows the other, and the
/// truth judges the lists ten times a second.
package final class Fleet {
    package struct Result: Equatable, Sendable {
        package var changes: [FleetChange] = []
        package var problem: String?
        package var revision: UInt64 = 0
    }

    private static let changesPerSeed = 5

    let cluster: FleetCluster
    let ttl: UInt64
    let removeAfter: UInt64
    var files = FleetFiles()
    var agentTokenID = "agent"
    var areIDsGiven = false
    /// The latest boot that should have each name.
    var machines: [FleetMachine] = []
    var judge = FleetJudge()
    /// The sessions of boots that have ended, until when their holders may rely on them, and when they must be gone.
    var orphans: [(lease: LeaseID, heldUntil: UInt64, dueAt: UInt64)] = []
    /// The keys that a program has tried to increment once.
    var counters: [String] = []
    /// The leader hands over, without any outage, as soon as the lists have this revision.
    var handoverRevision: Revision?
    private var listed: (revision: Revision, entries: Set<FleetEntry>, sessions: Set<LeaseID>) = (.zero, [], [])
    /// The address in each document of an instance, because parsing is slow.
    private var addresses: [[UInt8]: String] = [:]
    private var serial: UInt64 = 0
    private let trace: ((String) -> Void)?

    /// - Parameter only: the changes to make, in place of random ones.
    package static func run(seed: UInt64, only: [FleetChange]? = nil, trace: ((String) -> Void)? = nil) -> Result {
        var result = Result()
        do {
            let fleet = try Fleet(seed: seed, trace: trace)
            defer { fleet.end() }
            try fleet.issueTokens()
            try fleet.start(machinesCount: 6)
            for position in 0..<(only?.count ?? changesPerSeed) {
                let change = only?[position] ?? fleet.draw(FleetChange.drawn)
                result.changes.append(change)
                try fleet.make(change, isRough: only == nil && fleet.cluster.random.chance(percent: 35))
                try fleet.settle()
            }
            try fleet.cluster.checkInvariants()
            result.revision = fleet.listed.revision.rawValue
        } catch {
            result.problem = "seed \(seed), after \(result.changes): \(error)"
        }
        return result
    }

    init(seed: UInt64, trace: ((String) -> Void)?) throws {
        cluster = try FleetCluster(seed: seed)
        ttl = 4000 + 1000 * cluster.random.below(3)
        removeAfter = ttl + cluster.random.below(ttl)
        self.trace = trace
    }

    /// Ends the cycles between the machines, their links and the closures.
    func end() {
        for machine in machines { machine.powerOff() }
        cluster.end()
    }

    func issueTokens() throws {
        let first = cluster.newToken("first").digest
        try cluster.administer(.initialize(id: Array("first".utf8), digest: first, .closed))
        let shared = [Right(.leases, .write), Right(.services, .write)]
        let machineRight = Right(.services, .admin, Key(Array("/@machines".utf8)))
        try cluster.administer(.setRole(AccessRole(name: Array("agent".utf8), rights: shared + [machineRight])))
        try cluster.administer(.setRole(AccessRole(name: Array("program".utf8), rights: shared + [Right(.kv, .write)])))
        files.tokens[.agent] = try cluster.issueToken(agentTokenID, role: "agent")
        files.tokens[.program] = try cluster.issueToken("program", role: "program")
    }

    func start(machinesCount: Int) throws {
        cluster.scripted.afterTurn = { [unowned self] member, _ in
            if member.status.revision > listed.revision { try followLists() }
        }
        judge.promise = checkPromise
        machines = (1...machinesCount).map { machine("m\($0)") }
        for machine in machines { try machine.startAgent() }
        try watch()
        try settle()
    }

    /// - Parameter id: that of an earlier boot, or `nil` for a new machine.
    func machine(_ name: String, id: UInt64? = nil, address: String? = nil) -> FleetMachine {
        let address = address ?? newAddress()
        serial += 1
        return FleetMachine(name, MachineIdentity(id: id ?? serial, boot: serial), address: address, in: self)
    }

    func newAddress() -> String {
        serial += 1
        return "10.1.\(serial / 250).\(serial % 250 + 1)"
    }

    func draw<Element>(_ elements: [Element]) -> Element { elements[Int(cluster.random.below(UInt64(elements.count)))] }

    func note(_ text: @autoclosure () -> String) { trace?("\(cluster.now): \(text())") }

    /// Two failed rounds of a check, and the way to the members.
    var checkPromise: UInt64 { 3500 }

    // MARK: The truth

    /// What one machine gets from another. To be cut off means only from the members.
    func reach(_ probe: Probe) -> ProbeResult {
        guard let machine = machines.first(where: { $0.address == probe.host && $0.isRunning && !$0.isPaused }) else {
            return .unanswered(.unreachable, reason: "")
        }
        return probe.port != 80 || machine.isWebHealthy
            ? .answered(.passing, reason: "") : .unanswered(.failing, reason: "")
    }

    private func watch() throws {
        try look()
        cluster.after(100, watch)
    }

    func look() throws {
        try followLists()
        try judge.judge(listed.entries, against: Set(machines.flatMap(\.healthy)), now: cluster.now)
        for machine in machines {
            guard let (lease, isTrusted) = machine.session, isTrusted else { continue }
            if cluster.now >= machine.core?.standing.safeUntil ?? 0, !machine.isPaused {
                machine.session?.isTrusted = false
            } else if !listed.sessions.contains(lease), cluster.now < machine.core?.standing.safeUntil ?? 0 {
                throw Violation("the session on \(machine.name) has ended before its holder was told")
            }
        }
        if orphans.contains(where: { cluster.now < $0.heldUntil && !listed.sessions.contains($0.lease) }) {
            throw Violation("a session has ended before its machine's lease")
        }
        guard cluster.now >= judge.roughUntil,
            orphans.contains(where: { cluster.now >= $0.dueAt && listed.sessions.contains($0.lease) })
        else { return }
        throw Violation("a session has outlived its machine")
    }

    /// Checks what no revision may show, however briefly.
    private func followLists() throws {
        guard cluster.newest.status.revision > listed.revision else { return }
        readLists()
        for machine in machines {
            try checkInheritance(of: machine)
            guard let stored = cluster.state.machine(named: Array(machine.name.utf8)), stored.departure != nil,
                !stored.isPresent, let entry = listed.entries.sorted().first(where: { $0.address == machine.address }),
                stored.machine.identity == machine.identity
            else { continue }
            throw Violation("\(entry) is listed, although its machine has stopped or left")
        }
        if let revision = handoverRevision, listed.revision >= revision { handOver() }
    }

    func handOver() {
        handoverRevision = nil
        note("the leader hands over")
        cluster.scripted.send(.transferLeadership(to: nil), to: cluster.newest, as: .local)
    }

    /// Once the cluster knows of a boot, no status from before it counts, however little time has passed.
    private func checkInheritance(of machine: FleetMachine) throws {
        guard !machine.hasWebRun,
            let entry = listed.entries.sorted().first(where: { entry in
                machine.ofWeb.contains { $0 == (entry.service, entry.id) }
            }),
            cluster.state.machine(named: Array(machine.name.utf8))?.machine.identity == machine.identity
        else { return }
        throw Violation("\(entry) is listed, although it has not run since the boot")
    }

    private func readLists() {
        let state = cluster.state
        var budget = StepBudget(steps: StepBudget.unlimited)
        guard case .coordination(.registry(let all)) = state.answer(.coordination(.registry), &budget) else { return }
        let entries = Set(
            all.filter(\.instance.isListed).map {
                FleetEntry(
                    service: String(decoding: $0.service, as: UTF8.self),
                    id: String(decoding: $0.instance.id, as: UTF8.self),
                    address: address(in: $0.instance.document))
            })
        for entry in entries.symmetricDifference(listed.entries).sorted() {
            note("\(entries.contains(entry) ? "listed" : "unlisted") \(entry)")
        }
        listed = (state.revision, entries, Set(StepBudget.without(state.consulSessions).map(\.id.lease)))
    }

    private func address(in document: [UInt8]) -> String {
        let address = addresses[document] ?? JSON(parsing: document[...])?["address"]?.string ?? ""
        addresses[document] = address
        return address
    }

    func lease(ofSession id: String) -> LeaseID? {
        readLists()
        return StepBudget.without(cluster.state.consulSessions).map(\.id.lease).first {
            HexadecimalText.text($0.rawValue) == id.filter { $0 != "-" }.suffix(16)
        }
    }

    func awaitPromises() throws {
        try look()
        let end = max(judge.settledAt, orphans.map(\.dueAt).max() ?? 0)
        try cluster.pass(end - min(end, cluster.now) + 100)
    }

    /// Waits for the promised time, and then asks each API for one of the services.
    func settle() throws {
        try awaitPromises()
        // Panic would hide it if all of them were locked out.
        if let lost = machines.first(where: { $0.isRunning && cluster.now >= $0.core?.standing.safeUntil ?? 0 }) {
            throw Violation("\(lost.name) runs, but has no lease")
        }
        for path in counters where cluster.state.node(Key(Array(path.utf8)))?.value ?? [0x31] != [0x31] {
            throw Violation("the write to \(path) has taken effect twice")
        }
        let asked = draw(machines.filter(\.isRunning))
        try checkLookups(of: draw(["web", "plain", "app", "tag"]), through: asked, areStale: false)
    }

    /// Asks each API and DNS for a service.
    func checkLookups(of service: String, through machine: FleetMachine, areStale: Bool) throws {
        let expected = machines.flatMap(\.healthy).filter { $0.service == service }.map(\.address).sorted()
        machine.link?.askedServices.insert(service)
        func fetch(_ target: String, isConsul: Bool = true, as credential: FleetCredential = .program) throws -> [UInt8]
        {
            var request = MemberRequest(
                method: .get, target: Array(((isConsul ? MachineHeader.consulPrefix : "") + target).utf8))
            request.add(token: machine.files.tokens[credential] ?? machine.files.tokens[.program])
            request.add("Concord-Machine", machine.core?.standing.header.text ?? [])
            var result: Swift.Result<AgentLookup.Answer, LinkFailure>?
            machine.link?.lookUp(request, key: request.target, wait: nil) { result = $0 }
            // Each of two silent members holds a new lookup until a renewal has given up on it.
            let deadline = cluster.now + 2 * ttl
            while result == nil, cluster.now < deadline { try cluster.pass(10) }
            guard let answer = try? result?.get(), answer.response.status == 200, answer.isStale == areStale else {
                throw Violation("\(target) through \(machine.name) got \(result.map { "\($0)" } ?? "no answer")")
            }
            return answer.response.body
        }
        let own = JSON(parsing: try fetch("/v1/services/\(service)", isConsul: false)[...])
        let consul = JSON(parsing: try fetch("/v1/health/service/\(service)?passing")[...])
        var answers = [
            ("Concord's API", (own?["instances"]?.elements ?? []).compactMap { $0["address"]?.string }),
            (
                "Consul's API",
                (consul?.elements ?? []).compactMap { entry in
                    [entry["Service"], entry["Node"]].compactMap { $0?["Address"]?.string }.first { !$0.isEmpty }
                }
            ),
        ]
        for query in [AddressQuery.label(Array(service.utf8)), .service(Array(service.utf8), tag: [])] {
            let reply = try fetch(String(decoding: query.target, as: UTF8.self), as: .anonymous)
            let found = AddressQuery.addresses(inReply: reply)
            answers.append(("DNS", found.map { String(decoding: $0.host, as: UTF8.self) }))
        }
        for (api, addresses) in answers where addresses.sorted() != expected {
            throw Violation("\(api) lists \(service) at \(addresses.sorted()), not at \(expected)")
        }
    }
}
