import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReference
import ConcordReplica
import ConcordScripted

/// The course of a run with a greedy token and a bystander. An administrator sets both up, and in the end revokes the
/// greedy token while it is still at work.
final class Neighbourhood {
    unowned let simulation: ClusterSimulation
    let plan: NeighbourPlan
    var random: SeededRandom
    /// The client of each open channel.
    var clients: [ObjectIdentifier: NeighbourClient] = [:]
    var answersCount = 0
    private(set) var isRevoked = false
    private var allClients: [NeighbourClient] = []
    /// The follower that all clients of a focused run use.
    private var focus: SimulatedMember?
    private var serial = 0
    private var isOver = false

    init(_ plan: NeighbourPlan, _ simulation: ClusterSimulation) {
        self.plan = plan
        self.simulation = simulation
        random = SeededRandom(seed: simulation.plan.seed ^ 0x4E45_4947)
        if plan.holdsLevel {
            for member in simulation.members { member.build.featureLevelMax = ModelLimits.featureLevelFloor }
        }
        after(1_200_000, setUp)
        after(plan.greedMicroseconds.lowerBound, beginGreed)
        after(plan.greedMicroseconds.upperBound, revoke)
    }

    /// A lease that is renewed as promised outlasts this.
    var ttlSeconds: Int { Int(plan.renewalMicroseconds / 1_000_000) * 2 + 2 }
    /// A client of ZooKeeper trusts a reply for two thirds of its timeout, so a renewal has only the first third.
    var sessionSeconds: Int { max(ttlSeconds, Int(3 * plan.renewalMicroseconds / 1_000_000) + 1) }

    func after(_ microseconds: UInt64, _ action: @escaping () -> Void) {
        simulation.events.schedule(.call { [self] in if !isOver { action() } }, at: simulation.now + microseconds)
    }

    func client(_ token: String?, at member: SimulatedMember? = nil) -> NeighbourClient {
        let client = NeighbourClient(token, at: focus ?? member ?? random.draw(from: simulation.members), in: self)
        allClients.append(client)
        return client
    }

    func nextNumber() -> Int {
        serial += 1
        return serial
    }

    func retryHeader(ofClient: Bool = false) -> String {
        let number = String(nextNumber())
        let id = String(repeating: "0", count: 32 - number.count) + number
        return ofClient ? "Concord-Client: \(id); seq=1; done=0" : "Idempotency-Key: \(number)"
    }

    /// Sends a request that must succeed in the promised time.
    func demand(
        _ what: String, _ request: NeighbourRequest, of client: NeighbourClient, isRenewal: Bool = false,
        then next: @escaping (NeighbourClient.Answer) -> Void
    ) {
        let (began, name) = (simulation.now, "\(what) at \(client.member.name)")
        guard !client.isCutOff else { return simulation.problem("\(name) finds its connection closed") }
        let promise = isRenewal ? plan.renewalMicroseconds : plan.requestMicroseconds
        // The cluster may still be forming.
        client.ask(request, patience: answersCount == 0 ? 5_000_000 : promise) { [self] answer in
            simulation.traceEvent("\(name) took \((simulation.now - began) / 1000) ms")
            guard let failure = answer.failure else { return next(answer) }
            simulation.problem("\(name) failed beside a greedy token: \(failure)")
        }
    }

    /// The same for several requests, one after the other.
    func demand(
        _ what: String, _ requests: [NeighbourRequest], of client: NeighbourClient, then next: @escaping () -> Void
    ) {
        guard let first = requests.first else { return next() }
        demand(what, first, of: client) { [self] _ in demand(what, Array(requests.dropFirst()), of: client, then: next)
        }
    }

    // MARK: The administrator

    private func setUp() {
        var requests = [NeighbourRequest("POST /v1/auth/init", [:])]
        // The others are the names in the requests of the whole API.
        for (token, names) in [("calm", ["calm", "held"]), ("greedy", ["greedy", "a", "b", "l", "t", "web"])] {
            var rights: [JSON] = [["scope": "leases", "level": "write"]]
            for name in names {
                rights += ["kv", "locks", "services", "topics"].map {
                    ["scope": $0, "level": "admin", "prefix": "/\(name)/"]
                }
                rights += ["etcd", "consul"].map { ["scope": $0, "level": "write", "prefix": name] }
            }
            requests.append(NeighbourRequest("PUT /v1/auth/roles/\(token)", ["rights": rights]))
            requests.append(NeighbourRequest("PUT /v1/auth/tokens/\(token)", ["roles": [token], "certificate": token]))
            requests.append(
                NeighbourRequest("PUT /v1/kv/\(token)/key?parents", value: [UInt8](repeating: 48, count: 500)))
        }
        requests.append(NeighbourRequest("PUT /v1/auth/tokens/root", ["roles": ["admin"], "certificate": "root"]))
        requests += [
            NeighbourRequest("PUT /v1/kv/calm/pair/a?parents", value: [49]),
            NeighbourRequest("PUT /v1/quotas?prefix=/calm/pair/", ["keys": 2]),
            NeighbourRequest("PUT /v1/quotas?prefix=consul:calm", ["written_bytes_per_minute": 10]),
        ]
        if plan.hasQuota { requests.append(NeighbourRequest("PUT /v1/quotas?prefix=/greedy/", ["bytes": 1000])) }
        demand("the set-up", requests + changeSettings(factor: 1), of: client(nil)) { [self] in
            if plan.isFocused { focus = simulation.members.first { !$0.isLeader } }
            Bystander(in: self).start()
        }
    }

    private func changeSettings(factor: Int) -> [NeighbourRequest] {
        let values = Dictionary(uniqueKeysWithValues: plan.settings.map { ($0.name, JSON.number($0.value * factor)) })
        let request = NeighbourRequest(
            "PUT /v1/cluster/settings?timeout=60s", ["settings": JSON.object(values)], header: retryHeader())
        return values.isEmpty ? [] : [request]
    }

    private func beginGreed() {
        for gateway in simulation.members.compactMap(\.running?.gateway) where plan.admitsFew {
            gateway.limits.admittedRequestsMax = 64
            gateway.limits.admittedBytesMax = 2 * plan.valueBytes
            gateway.limits.requestBytesMax = 6 * plan.valueBytes
            gateway.limits.waitsMax = 32
        }
        for gateway in simulation.members.compactMap(\.running?.gateway) where plan.has([.slowReads]) {
            gateway.limits.streamBytes = 1000
            gateway.limits.copiedBytesMax = 20_000
        }
        let greedy = GreedyToken(in: self)
        for (habit, count) in plan.crowds {
            let start = random.below(1_000_000)
            for _ in 0..<count { after(start + random.below(300)) { greedy.start(habit, among: count) } }
        }
        after(plan.endMicroseconds - simulation.now) { [self, term = simulation.highestTerm] in
            if simulation.highestTerm > term { simulation.problem("a greedy token has deposed the leader") }
            if !isRevoked { simulation.problem("the greedy token was never revoked") }
            end()
        }
    }

    private func revoke() {
        let revocation = NeighbourRequest(
            "DELETE /v1/auth/tokens/greedy?timeout=60s", header: retryHeader(ofClient: true))
        demand("an administrator's request", [revocation] + changeSettings(factor: 10_000), of: client("root")) {
            [self] in
            isRevoked = true
        }
    }

    func end() {
        isOver = true
        for client in exchange(&allClients, with: []) { client.close() }
    }
}
