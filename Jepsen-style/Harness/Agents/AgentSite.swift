import ConcordChecker
import Foundation
import Glibc
import Synchronization

/// The agents of a run of `service`, and the proxy through which they reach the members.
final class AgentSite: Sendable {
    enum Fault: String { case kill, pause, cut }

    private struct Agent {
        var process: Process?
        var startsCount = 0
        /// A fault appears once for each nemesis that keeps it up.
        var faults: [Fault] = []
        /// How often the proxy has held one of the agent's connections.
        var heldCount = 0
    }

    private struct State {
        var agents = [Agent](repeating: Agent(), count: AgentSite.count)
        var unexpectedEnds: [String] = []
        var isOver = false
    }

    /// With three, one silent machine is dead and two are a partition.
    static let count = 3
    /// It is the shortest that an agent accepts, so that faults of seconds outlast it.
    static let ttlMilliseconds: Int64 = 2000

    private let program: String
    private let cluster: LocalCluster
    private let recorder: HistoryRecorder
    private let directory: String
    private let proxy: AgentProxy
    private let state = Mutex(State())

    /// Call it before the members start, since they must advertise the proxy, or the agents would go around it.
    init(program: String, cluster: LocalCluster, recorder: HistoryRecorder, directory: String) throws {
        self.program = program
        self.cluster = cluster
        self.recorder = recorder
        self.directory = directory
        proxy = try AgentProxy(to: cluster.addresses.map(\.clientPort))
        for (index, url) in proxy.urls.enumerated() {
            cluster.configure(index) { $0.arguments += ["--advertise-client", url] }
        }
    }

    static func name(_ agent: Int) -> String { "a\(agent + 1)" }

    func port(_ agent: Int) -> UInt16 { cluster.agentPorts[agent] }

    func startProxy() { proxy.start(for: self) }

    func startAgents() throws {
        try FileManager.default.createDirectory(atPath: servicesFolder, withIntermediateDirectories: true)
        try state.withLock { state in for agent in 0..<Self.count { try start(agent, &state) } }
    }

    /// Kills the agents and completes their part of the history.
    func end() {
        state.withLock { state in
            state.isOver = true
            for agent in 0..<Self.count { kill(agent, &state) }
        }
        proxy.stop()
        try? FileManager.default.removeItem(atPath: servicesFolder)
    }

    /// Describes each exit that the harness did not cause.
    var unexpectedEnds: [String] {
        state.withLock { state in
            for agent in 0..<Self.count { noteEnd(agent, &state) }
            return state.unexpectedEnds
        }
    }

    /// Numbers the processes of an agent; `nil` while a fault hits it.
    func incarnation(_ agent: Int) -> Int? {
        state.withLock { $0.agents[agent].faults.isEmpty ? $0.agents[agent].startsCount : nil }
    }

    // MARK: Faults

    /// - Returns: how many of the agents were running.
    func inject(_ fault: Fault, into agents: [Int]) -> Int {
        state.withLock { state in
            let running = agents.compactMap { state.agents[$0].process }.filter(\.isRunning)
            for agent in agents {
                state.agents[agent].faults.append(fault)
                if fault == .kill { kill(agent, &state) }
            }
            if fault == .pause { for process in running { _ = Glibc.kill(process.processIdentifier, SIGSTOP) } }
            return running.count
        }
    }

    func heal(_ fault: Fault, of agents: [Int]) throws {
        try state.withLock { state in
            for agent in agents {
                state.agents[agent].faults.removeAll { $0 == fault }
                guard state.agents[agent].faults.allSatisfy({ $0 == .cut }) else { continue }
                if let process = state.agents[agent].process {
                    if process.isRunning { _ = Glibc.kill(process.processIdentifier, SIGCONT) }
                } else {
                    try start(agent, &state)
                }
            }
        }
    }

    /// Whether the kernel reports an agent's process as stopped.
    func isStopped(_ agent: Int) -> Bool {
        state.withLock { $0.agents[agent].process?.processIdentifier }
            .map { HostTools.text(of: "/proc/\($0)/stat").contains(") T ") } ?? false
    }

    func heldCount(of agents: [Int]) -> Int {
        state.withLock { state in agents.reduce(0) { $0 + state.agents[$1].heldCount } }
    }

    // MARK: For the proxy

    /// The agent that has opened a connection; `nil` if another process has, or the agent is dead.
    func owner(of accepted: LoopbackSocket) -> Int? {
        let processes = state.withLock { $0.agents.map { $0.process?.processIdentifier } }
        return SocketOwner.find(of: accepted, among: processes.compactMap { $0 }).flatMap(processes.firstIndex)
    }

    func isCut(_ agent: Int) -> Bool { state.withLock { $0.agents[agent].faults.contains(.cut) } }

    func noteHeld(_ agent: Int) { state.withLock { $0.agents[agent].heldCount += 1 } }

    var time: Int64 { recorder.time }

    /// Records an attempt to attach a machine or to renew its lease, which is over.
    func noteContact(of agent: Int, from start: Int64, isRenewed: Bool) {
        let name = HistoryValue.text(Self.name(agent))
        let argument = HistoryValue.object(["ttl_ms": .int(Self.ttlMilliseconds)])
        recorder.record([
            HistoryEvent(.invoke, process: name, "machine-contact", argument, key: name, time: start),
            HistoryEvent(.ok, process: name, "machine-contact", .object(["renewed": .bool(isRenewed)]), key: name),
        ])
    }

    // MARK: Processes

    /// It stays empty. The reaper recognises an agent by this path.
    private var servicesFolder: String { "\(directory)/services" }

    private func logFile(_ agent: Int) -> String { "\(directory)/\(Self.name(agent)).log" }

    private func start(_ agent: Int, _ state: inout State) throws {
        guard !state.isOver else { return }
        let arguments = [
            "agent", "--members", proxy.urls.joined(separator: ","), "--name", Self.name(agent),
            "--ttl", "\(Self.ttlMilliseconds)ms", "--listen", "127.0.0.1:\(port(agent))",
            "--consul-listen", "off", "--dns-listen", "off", "--services", servicesFolder,
        ]
        state.agents[agent].process = try cluster.startClient(
            program, arguments, log: try LocalCluster.appending(logFile(agent)))
        state.agents[agent].startsCount += 1
    }

    private func kill(_ agent: Int, _ state: inout State) {
        noteEnd(agent, &state)
        guard let process = state.agents[agent].process else { return }
        _ = Glibc.kill(process.processIdentifier, SIGKILL)
        process.waitUntilExit()
        state.agents[agent].process = nil
    }

    private func noteEnd(_ agent: Int, _ state: inout State) {
        guard let process = state.agents[agent].process, !process.isRunning else { return }
        state.agents[agent].process = nil
        let cause = process.terminationReason == .exit ? "status" : "signal"
        state.unexpectedEnds.append(
            "the agent \(Self.name(agent)) exited unexpectedly with \(cause) \(process.terminationStatus); "
                + "see \(logFile(agent))")
    }
}
