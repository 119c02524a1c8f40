import ConcordAgentCore
import ConcordBytes
import ConcordClient
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReference
import ConcordScripted
import ConcordTestKit
import Synchronization

/// The clients of a run with several clusters: programs with the real library, programs behind real agents, and callers
/// that remember nothing, as those of other protocols do. Each is given the addresses of all sites.
final class SiteClients {
    /// What the programs have seen. The library's tasks all run on one thread, which the compiler cannot know.
    final class Ledger: Sendable {
        struct Entries: Sendable {
            /// For each program, the number of the cluster in each of its reads, with the read's start and end.
            var reads: [String: [(generation: Int, times: ClosedRange<UInt64>)]] = [:]
            var tenures: [TakeoverJudge.Tenure] = []
        }

        let entries = Mutex(Entries())

        func note(_ value: some Collection<UInt8>, readBy program: String, in times: ClosedRange<UInt64>) {
            guard let generation = Int(String(decoding: value, as: UTF8.self)) else { return }
            entries.withLock { $0.reads[program, default: []].append((generation, times)) }
        }
    }

    static let libraryAddress = "10.2.0.1"

    let ledger = Ledger()
    private(set) var agents: [FleetHost] = []
    private let cluster: FleetCluster
    private let library: VirtualClients
    private var connections: [UInt64: () -> Void] = [:]
    /// What the members have sent since the library last ran.
    private var output: [(connection: UInt64, bytes: [UInt8])] = []

    init(_ cluster: FleetCluster, names: [String]) throws {
        self.cluster = cluster
        var options = ConcordClient.Options()
        options.timeout = .seconds(3)
        options.attemptTimeout = .seconds(1)
        library = try VirtualClients(
            seed: cluster.random.next(), members: names, options: [options, options], wallStart: 0)
        for number in UInt64(1)...2 {
            let agent = FleetHost(
                "agent\(number)", MachineIdentity(id: number, boot: number), address: "10.1.0.\(number)", on: cluster)
            try agent.launch(ttl: 6000, in: FleetHost.Surroundings(tokens: { (nil, nil) }))
            agents.append(agent)
            read(through: agent)
        }
        _ = library.run(until: 1000 * cluster.now) {
            for process in library.processes { start(process, seed: cluster.random.next()) }
        }
        runLibrary()
        write()
    }

    var programs: [String] { agents.map(\.name) + library.processes.map(\.name) }
    var addresses: [String] { agents.map(\.address) + [Self.libraryAddress] }

    func end() {
        for agent in agents { agent.killAgent() }
        library.end()
        connections = [:]
    }

    /// Writes at every member, so that none can serve unseen.
    private func write() {
        let request = MemberRequest(method: .put, target: Array("/v1/kv/probe?timeout=500ms".utf8), body: [0x31])
        for position in cluster.positions {
            cluster.send(request, from: "10.9.0.1", to: position, patience: 1000) { _ in }
        }
        cluster.after(100 + cluster.random.below(300), write)
    }

    private func read(through agent: FleetHost) {
        let began = cluster.now
        let request = agent.request("GET /v1/kv/generation?raw&timeout=1s", nil, isConsul: false, as: .anonymous)
        agent.serve(request) { [self] response in
            if let response, response.status == 200 {
                ledger.note(response.body, readBy: agent.name, in: began...cluster.now)
            }
        }
        cluster.after(500) { [self] in read(through: agent) }
    }

    // MARK: The library

    private func start(_ process: VirtualProcess, seed: UInt64) {
        let (clock, ledger, name) = (library.clock, ledger, process.name)
        let now: @Sendable () -> UInt64 = { UInt64(clock.now.offset / .milliseconds(1)) }
        process.start { client in
            while true {
                let began = now()
                if let value = try? await client.get("/generation").node.value {
                    ledger.note(value.bytes, readBy: name, in: began...now())
                }
                try await clock.sleep(for: .milliseconds(500))
            }
        }
        process.start { client in
            var random = SeededRandom(seed: seed)
            while true {
                // A lease that the backup lacks may be longer than all that it has.
                let ttl: UInt64 = random.chance(percent: 25) ? 15_000 : 1000
                let work = random.below(2 * ttl)
                try? await client.withLock("/lock", ttl: .milliseconds(ttl), wait: .seconds(2)) { lock in
                    let began = now()
                    try? await clock.sleep(for: .milliseconds(work))
                    let tenure = TakeoverJudge.Tenure(token: UInt64(lock.token.rawValue), times: began..<now())
                    ledger.entries.withLock { $0.tenures.append(tenure) }
                }
                try await clock.sleep(for: .milliseconds(200))
            }
        }
    }

    private func runLibrary() {
        let arrivals = library.run(until: 1000 * cluster.now) {
            for (connection, bytes) in exchange(&output, with: []) { library.respond(bytes, on: connection) }
        }
        for arrival in arrivals {
            switch arrival {
            case .request(let connection, let position, let bytes):
                guard let member = cluster.member(at: position, for: Self.libraryAddress) else {
                    library.breakOff(connection, .notSent("the connection was refused"))
                    continue
                }
                connections[connection] = cluster.connect(to: member, from: Self.libraryAddress, sending: bytes) {
                    [unowned self] in output.append((connection, $0))
                }
            case .close(let connection): connections.removeValue(forKey: connection)?()
            }
        }
        cluster.after(20, runLibrary)
    }
}
