import ConcordBytes
import ConcordReference

/// What a crowd of the greedy token's connections does again and again.
enum GreedyHabit: CaseIterable, Sendable {
    case largePuts, largeEtcdPuts, largeConsulPuts, largeZNodes, largeMessages
    /// Large puts whose clients leave at once.
    case abandonedPuts
    case smallPuts, newKeys, ephemeralKeys, ephemeralZNodes
    /// Transactions that only read, each with a new retry id.
    case retryKeys, retryClients
    case leases, etcdLeases, consulSessions, zooKeeperSessions, renewals
    case locks, lockWaits, schedules, instances, watches, polls
    /// Initial listings that nobody reads, of nodes that are being overwritten.
    case slowReads
    /// Small transactions of etcd that compare some hundred keys a hundred times.
    case costlySearches
    /// The requests of the other kinds of seeds.
    case wholeAPI, wholeConsulAPI

    static let bulk: [GreedyHabit] = [
        .largePuts, .largeEtcdPuts, .largeConsulPuts, .largeZNodes, .largeMessages, .abandonedPuts,
    ]
}

/// A token that takes all it can get. Nothing is owed to it.
final class GreedyToken {
    private let neighbourhood: Neighbourhood
    private let generator: RequestGenerator
    private var consul: ConsulRequests
    private let large: [UInt8]
    /// The member that gets all connections, if they are not spread.
    private let favourite: SimulatedMember?
    private var searchesCount = 0

    init(in neighbourhood: Neighbourhood) {
        self.neighbourhood = neighbourhood
        generator = RequestGenerator(seed: neighbourhood.random.next(), .wholeAPI, RequestGenerator.Conditions())
        consul = ConsulRequests(seed: neighbourhood.random.next())
        large = [UInt8](repeating: 120, count: neighbourhood.plan.valueBytes)
        let members = neighbourhood.simulation.members
        favourite = neighbourhood.random.chance(percent: 50) ? neighbourhood.random.draw(from: members) : nil
    }

    func start(_ habit: GreedyHabit, among count: Int) {
        let client = neighbourhood.client("greedy", at: favourite)
        // The pauses keep a run short. A crowd still offers 4 MB or 200 requests a second.
        let pause = UInt64(count * (GreedyHabit.bulk.contains(habit) ? max(large.count / 4, 10_000) : 5000))
        guard [.ephemeralKeys, .renewals, .locks, .lockWaits, .schedules, .instances].contains(habit) else {
            return pursue(habit, with: client, lease: "", pause: pause)
        }
        client.ask(request(.leases, of: client, lease: ""), patience: 5_000_000) { [self] answer in
            pursue(habit, with: client, lease: answer.document?["lease"]?.string ?? "", pause: pause)
        }
    }

    private func pursue(_ habit: GreedyHabit, with client: NeighbourClient, lease: String, pause: UInt64) {
        guard !neighbourhood.isRevoked else { return client.close() }
        let (simulation, due) = (neighbourhood.simulation, neighbourhood.simulation.now + pause)
        let leaves = [.abandonedPuts, .wholeAPI, .zooKeeperSessions, .slowReads].contains(habit)
        let patience: UInt64 = habit == .abandonedPuts ? 1000 : leaves ? 500_000 : 10_000_000
        client.ask(request(habit, of: client, lease: lease), patience: patience) { [self] answer in
            simulation.traceEvent("\(habit) at \(client.member.name): \(answer.failure ?? "done")")
            if answer.failure == nil, GreedyHabit.bulk.contains(habit) {
                simulation.coverage.reached(.greedyWroteInBulk)
            }
            if answer.failure?.hasPrefix("429") == true { simulation.coverage.reached(.greedyOverloaded) }
            if answer.failure?.hasPrefix("507") == true { simulation.coverage.reached(.greedyFilledState) }
            if leaves { client.close() }
            neighbourhood.after(due - min(due, simulation.now)) { [self] in
                pursue(habit, with: client, lease: lease, pause: pause)
            }
        }
    }

    private func request(_ habit: GreedyHabit, of client: NeighbourClient, lease: String) -> NeighbourRequest {
        let number = neighbourhood.nextNumber()
        let small = Array(large.prefix(neighbourhood.random.draw(from: [0, 100, 1000])))
        switch habit {
        case .largePuts, .abandonedPuts: return NeighbourRequest("PUT /v1/kv/greedy/large", value: large)
        case .largeEtcdPuts:
            return .etcd("KV/Put", WireMessage().with(1, "key", Array("greedy".utf8)).with(2, "value", large))
        case .largeConsulPuts: return NeighbourRequest("PUT /v1/kv/greedy", value: large, isConsul: true)
        case .largeZNodes:
            return .zooKeeper(type: 5, JuteCoding.text("/greedy") + JuteCoding.buffer(large) + JuteCoding.int(-1))
        case .largeMessages: return NeighbourRequest("POST /v1/topics/greedy", value: large)
        case .smallPuts: return NeighbourRequest("PUT /v1/kv/greedy/small", value: Array(large.prefix(3500)))
        case .newKeys: return NeighbourRequest("PUT /v1/kv/greedy/\(number)", value: small)
        case .ephemeralKeys: return NeighbourRequest("PUT /v1/kv/greedy/\(number)?lease=\(lease)", value: small)
        case .ephemeralZNodes:
            let acl = JuteCoding.int(1) + JuteCoding.int(31) + JuteCoding.text("world") + JuteCoding.text("anyone")
            let node = JuteCoding.text("/greedy/\(number)") + JuteCoding.buffer(small)
            return .zooKeeper(type: 1, node + acl + JuteCoding.int(1))
        case .retryKeys, .retryClients:
            let read: JSON = ["op": "get", "path": "/greedy/key"]
            let header = neighbourhood.retryHeader(ofClient: habit == .retryClients)
            return NeighbourRequest(
                "POST /v1/txn", ["then": Array(repeating: read, count: 1 + number % 5)], header: header)
        case .leases: return NeighbourRequest("POST /v1/leases", ["ttl": "1h"])
        case .etcdLeases: return .etcd("Lease/LeaseGrant", WireMessage().with(1, "TTL", 3600))
        case .consulSessions: return NeighbourRequest("PUT /v1/session/create", ["TTL": "1h"], isConsul: true)
        case .zooKeeperSessions: return .zooKeeper(type: 11, [])
        case .renewals:
            let count = number.isMultiple(of: neighbourhood.plan.isFocused ? 2 : 10) ? 2000 : 100
            return NeighbourRequest("POST /v1/leases/keepalive", ["leases": Array(repeating: lease, count: count)])
        case .locks:
            let value = String(decoding: small, as: UTF8.self)
            return NeighbourRequest("POST /v1/locks/greedy/\(number)", ["lease": lease, "value": value])
        case .lockWaits: return NeighbourRequest("POST /v1/locks/greedy/one", ["lease": lease, "wait": "1h"])
        case .schedules:
            return NeighbourRequest("POST /v1/schedules/greedy/\(number)", ["lease": lease, "period": "1h"])
        case .instances:
            return NeighbourRequest(
                "PUT /v1/services/greedy/\(number)", ["lease": lease, "address": "10.1.0.2", "port": 80])
        case .watches: return NeighbourRequest("GET /v1/watch?path=/greedy/small")
        case .polls: return NeighbourRequest("GET /v1/kv/greedy/key?wait=5m")
        case .slowReads:
            client.isDeaf = neighbourhood.random.chance(percent: 20)
            guard !client.isDeaf else { return NeighbourRequest("GET /v1/watch?path=/greedy&scope=subtree&initial") }
            return NeighbourRequest("PUT /v1/kv/greedy/\(number % 20)", value: Array(large.prefix(1000)))
        case .costlySearches: return search()
        case .wholeAPI: return anyRequest(of: client)
        case .wholeConsulAPI:
            let (method, target, body) = consul.write().http
            return NeighbourRequest("\(method) \(target)", value: Array(body.utf8), isConsul: true)
        }
    }

    /// The first of these write the keys.
    private func search() -> NeighbourRequest {
        searchesCount += 1
        func put(_ number: Int) -> WireMessage {
            WireMessage().with(2, "request_put", [WireMessage().with(1, "key", Array("greedy/\(number)".utf8))])
        }
        guard searchesCount > 4 else {
            let puts = (0..<120).map { put(searchesCount * 120 + $0) }
            return .etcd("KV/Txn", WireMessage().with(2, "success[]", puts))
        }
        // The version of every key is greater than 0.
        let comparison = WireMessage().with(1, "result", 1).with(3, "key", Array("greedy/".utf8))
            .with(64, "range_end", Array("greedy0".utf8))
        let comparisons = WireMessage().with(1, "compare[]", Array(repeating: comparison, count: 100))
        return .etcd("KV/Txn", comparisons.with(2, "success[]", [put(0)]))
    }

    /// The generator learns names from the answers.
    private func anyRequest(of client: NeighbourClient) -> NeighbourRequest {
        let request = generator.next(for: 1, certificate: "greedy").without(header: "Authorization")
        let (conversation, moment) = (HTTPConversation(generator), neighbourhood.simulation.moment(at: client.member))
        _ = conversation.send(request, at: moment)
        client.tap = { conversation.receive($0, at: moment) }
        return .http(request.bytes)
    }
}
