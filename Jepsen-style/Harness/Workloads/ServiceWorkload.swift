import ConcordChecker
import Synchronization

/// Clients register, drain, take over and remove service instances, and look up each other's.
///
/// An instance has one owner, so each change states the port that lists must show from then on (`listed`, or null).
/// That makes each instance a register, which must be linearizable. The first clients also own a `CheckedBackend`.
/// If the run has agents, `HostedInstances` live behind them, and some lookups and revocations go through them.
final class ServiceWorkload: Workload {
    /// Each client's current instance, as SERVICE/ID.
    fileprivate let instances = Mutex<[Int: String]>([:])
    fileprivate let finalReads = FinalReads()
    /// The clients whose backend the list did not follow at the end.
    fileprivate let stuckClients = Mutex<[Int]>([])
    fileprivate let hosted: HostedInstances?
    fileprivate let hasStuckMachine = Atomic(false)
    private static let backendsCount = 4

    init(agents: AgentSite? = nil) { hosted = agents.map(HostedInstances.init) }

    var problems: [String] {
        finalReads.problems
            + stuckClients.withLock { $0 }.map { "the backend of client \($0) was not checked after the last fault" }
            + (hasStuckMachine.load(ordering: .relaxed)
                ? ["the instances behind agents were not all listed again after the last fault"] : [])
    }

    func prepare(_ client: WorkloadClient) throws {
        try client.requireEndpoint("/v1/services")
        try hosted?.prepare(client)
    }

    func actor(_ index: Int) -> any WorkloadActor { ServiceActor(self, ownsBackend: index < Self.backendsCount) }

    func summary(of history: History) -> String? {
        let states = history.operations.filter { $0.function == "backend-state" }.map { $0.argument["state"]?.text }
        guard !states.isEmpty else { return "no checked backends" }
        let counts = ["healthy", "sick", "closed"].map { state in "\(states.count { $0 == state }) times \(state)" }
        return "checked backends became " + counts.joined(separator: ", ")
    }

    func check(_ history: History, limits: CheckLimits) -> Verdict {
        guard history.hasAnswer("register", with: nil) else { return .unknown("no instance was registered") }
        let backends = BackendChecker.check(history.operations)
        guard backends == .valid else { return backends }
        let machines = MachineChecker.check(history.operations).verdict
        guard machines == .valid else { return machines }
        var accesses: [RecordedOperation] = []
        for operation in history.operations {
            var access = operation
            if operation.function == "lookup" {
                access.function = "read"
            } else if operation.function == "agent-lookup", operation.result["stale"] == .bool(false) {
                access.function = "read"
                access.argument = .null
                access.result = operation.result["port"] ?? .null
            } else if let listed = operation.argument["listed"] {
                guard operation.result["refused"] == nil else {
                    return .violation(HistoryViolation("the owner of an instance was refused a change", [operation]))
                }
                access.function = "write"
                access.argument = listed
                access.result = listed
            } else if operation.function == "stale-deregister", operation.outcome == .ok, operation.result == .null {
                let before = history.operations.filter {
                    $0.key == operation.key && $0.function == "register" && $0.invoked < operation.invoked
                }
                return .violation(
                    HistoryViolation("a replaced lease removed its successor's instance", before + [operation]))
            } else {
                continue
            }
            // A change that changes nothing takes no revision.
            access.revision = nil
            accesses.append(access)
        }
        let verdict = Checker.check(accesses, model: .register, limits: limits)
        guard case .violation(let violation) = verdict else { return verdict }
        guard let last = violation.operations.last else { return verdict }
        // The latest changes show what the lookup should have returned.
        let changes = accesses.filter { $0.key == last.key && $0.function == "write" && $0.invoked < last.returned }
        let positions = Set((violation.operations + changes.suffix(3)).map(\.invoked))
        return .violation(
            HistoryViolation(
                "a lookup of an instance returned another port than its changes had left listed",
                history.operations.filter { positions.contains($0.invoked) }))
    }
}

private final class ServiceActor: WorkloadActor {
    private struct Instance {
        let name: String
        var lease: String
        var formerLease: String?
        var port: Int64 = 0
        var isDraining = false

        var target: String { "/v1/services/\(name)" }
    }

    /// The lease workload covers expiry. Here, leases end only by revocation.
    private static let ttl = Duration.seconds(86_400)

    private let workload: ServiceWorkload
    private var instance: Instance?
    private var names: [String] = []
    private let backend: CheckedBackend?
    private let caller: AgentCaller?
    private var nextMachineLookup = ContinuousClock.now

    init(_ workload: ServiceWorkload, ownsBackend: Bool) {
        self.workload = workload
        backend = ownsBackend ? CheckedBackend() : nil
        caller = workload.hosted.map { AgentCaller($0.site) }
    }

    func step(_ client: WorkloadClient) {
        backend?.step(client)
        visitMachines(client)
        if let instance { change(instance, client) } else { create(client) }
        let all = workload.instances.withLock { $0.values.sorted() }
        if let name = client.random.oneIn(2) ? names.last : all.randomElement(using: &client.random) {
            lookUp(name, client)
            if let caller, client.random.oneIn(3) { lookUp(name, through: caller, client) }
        }
    }

    func finish(_ client: WorkloadClient) {
        for name in names { workload.finalReads.read(name) { lookUp(name, client, isPaced: false) } }
        if backend?.finish(client) == false { workload.stuckClients.withLock { $0.append(client.index) } }
        guard let hosted = workload.hosted, client.index == 0 else { return }
        let haveReturned = eventually(within: .seconds(30)) { hosted.lookUp(client) }
        workload.hasStuckMachine.store(!haveReturned, ordering: .relaxed)
    }

    private func visitMachines(_ client: WorkloadClient) {
        guard let hosted = workload.hosted, let caller, ContinuousClock.now >= nextMachineLookup else { return }
        nextMachineLookup = .now + .milliseconds(400)
        // The count of clients includes the one that sets up the run.
        for agent in stride(from: client.index, to: AgentSite.count, by: client.clientsCount - 1) {
            hosted.renewBrief(on: agent, client)
        }
        hosted.lookUp(client)
        if client.random.oneIn(3) { hosted.lookUp(through: caller, client) }
    }

    private func create(_ client: WorkloadClient) {
        guard let lease = client.grantLease(ttl: Self.ttl) else { return }
        let name = "s\(client.index % 3)/c\(client.index)-\(names.count)"
        names.append(name)
        workload.instances.withLock { $0[client.index] = name }
        register(Instance(name: name, lease: lease.id), client)
    }

    private func change(_ current: Instance, _ client: WorkloadClient) {
        var next = current
        switch client.random.below(12) {
        case 0..<4: register(next, client)
        case 4..<7:
            next.isDraining.toggle()
            let body = HistoryValue.object(["draining": .bool(next.isDraining)])
            apply(next.isDraining ? "drain" : "undrain", current, next, client) {
                client.sendIdempotent("PUT", "\(current.target)/drain?lease=\(current.lease)", json: body)
            }
        case 7..<10:
            if let former = current.formerLease {
                client.perform("stale-deregister", key: current.name, .object(["lease": .text(former)])) {
                    client.send("DELETE", "\(current.target)?lease=\(former)").completion()
                }
                revoke(former, client)
                instance?.formerLease = nil
            } else if let lease = client.grantLease(ttl: Self.ttl) {
                next.formerLease = current.lease
                next.lease = lease.id
                next.isDraining = false
                register(next, client)
            }
        case 10:
            apply("deregister", current, nil, client) {
                client.sendIdempotent("DELETE", "\(current.target)?lease=\(current.lease)")
            }
            // If the removal failed, ending the lease removes the instance.
            fallthrough
        default:
            apply("revoke", current, nil, client) {
                let target = "/v1/leases/\(current.lease)"
                guard let caller, client.random.oneIn(3) else { return client.send("DELETE", target) }
                return caller.send("DELETE", target, client)
            }
            if let former = current.formerLease { revoke(former, client) }
        }
    }

    private func revoke(_ lease: String, _ client: WorkloadClient) {
        client.revoke(HeldLease(id: lease, ttl: Self.ttl, renewed: .now))
    }

    private func register(_ current: Instance, _ client: WorkloadClient) {
        var next = current
        next.port += 1
        let body = HistoryValue.object([
            "lease": .text(next.lease), "address": .text("127.0.0.1"), "port": .int(next.port),
        ])
        apply("register", current, next, client) { client.sendIdempotent("PUT", current.target, json: body) }
    }

    /// Abandons the instance unless the change is acknowledged, because its state is then uncertain.
    private func apply(
        _ function: String, _ current: Instance, _ next: Instance?, _ client: WorkloadClient, _ send: () -> Effect
    ) {
        let listed = next.map { $0.isDraining ? HistoryValue.null : .int($0.port) } ?? .null
        let argument = HistoryValue.object(["lease": .text(current.lease), "listed": listed])
        let completion = client.perform(function, key: current.name, argument) { send().completion() }
        instance = completion.value == .null ? next : nil
    }

    /// - Returns: whether the lookup was answered.
    @discardableResult
    private func lookUp(_ name: String, _ client: WorkloadClient, isPaced: Bool = true) -> Bool {
        let parts = name.split(separator: "/").map(String.init)
        return client.perform("lookup", key: name, isPaced: isPaced) {
            client.send("GET", "/v1/services/\(parts[0])").reading(missing: .null) { Self.port(of: parts[1], in: $0) }
        }.value != nil
    }

    private func lookUp(_ name: String, through caller: AgentCaller, _ client: WorkloadClient) {
        let parts = name.split(separator: "/").map(String.init)
        caller.lookUp("agent-lookup", key: name, "/v1/services/\(parts[0])", client, as: "port") {
            Self.port(of: parts[1], in: $0)
        }
    }

    private static func port(of id: String, in service: HistoryValue) -> HistoryValue {
        service["instances"]?.list?.first { $0["id"]?.text == id }?["port"] ?? .null
    }
}
