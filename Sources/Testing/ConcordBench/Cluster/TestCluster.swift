package import ConcordClient
import ConcordLinux
import ConcordLoad
import ConcordText
import Foundation
import Synchronization

/// A temporary cluster of local `concordd` processes, which can be paused, killed and restarted. The kernel kills them
/// when this program exits for any reason.
package final class TestCluster: Sendable {
    package struct Member: Sendable {
        let name: String
        let scheme: String
        let endpoint: HostAndPort
        let dataDirectory: String
        let logPath: String
        let arguments: [String]

        var url: String { "\(scheme)://\(endpoint)" }
    }

    private let program: String
    private let environment: [String]
    package let directory: String
    package let members: [Member]
    private let processes: Mutex<[ChildProcess?]>
    private let access: Mutex<LoadCredentials>
    private let disks: (any MemberDisks)?
    /// Numbers the clusters of this process, so that each gets its own directory.
    private static let clustersCount = Atomic<Int>(0)

    /// Creates the directories and chooses ports, without starting any member.
    /// - Parameters:
    ///   - program: the server binary. Defaults to the `concordd` next to this program.
    ///   - directory: the parent of the cluster's directory. Defaults to the temporary directory.
    ///   - preload: a library to load into every member with `LD_PRELOAD`.
    ///   - count: the number of members, at most nine.
    ///   - flags: extra flags for every member.
    ///   - disks: file systems for the members' data, which `cleanUp` unmounts.
    package init(
        program: String? = nil, directory: String? = nil, preload: String? = nil, members count: Int = 3,
        flags: [String] = [], disks: (any MemberDisks)? = nil, usesTLS: Bool = false
    ) throws {
        let beside = URL(fileURLWithPath: ProcessEnvironment.executablePath).deletingLastPathComponent()
        self.program = program ?? beside.appendingPathComponent("concordd").path
        guard FileManager.default.isExecutableFile(atPath: self.program) else {
            throw BenchFailure(description: "\(self.program) is missing; build it, or name it with --concordd")
        }
        let base = directory ?? FileManager.default.temporaryDirectory.path
        let number = TestCluster.clustersCount.add(1, ordering: .relaxed).newValue
        self.directory = "\(base)/concord-bench-\(ProcessEnvironment.processIdentifier)-\(number)"
        self.disks = disks
        try FileManager.default.createDirectory(atPath: self.directory, withIntermediateDirectories: true)
        var environment = ProcessEnvironment.entries.filter { !$0.hasPrefix("CONCORD_") }
        if let preload { environment.append("LD_PRELOAD=\(preload)") }
        self.environment = environment
        let names = ["a", "b", "c", "d", "e", "f", "g", "h", "i"].prefix(count)
        let ports = try TestCluster.freePorts(2 * names.count)
        let list = zip(names, ports.dropFirst(names.count)).map { "\($0)=127.0.0.1:\($1)" }.joined(separator: ",")
        let certificates = usesTLS ? CertificateDirectory("\(self.directory)/tls") : nil
        try certificates?.createAuthorities()
        access = Mutex(try LoadCredentials(usesTLS: usesTLS, caFile: certificates?.authorityFile))
        var members: [Member] = []
        for (index, name) in names.enumerated() {
            let endpoint = HostAndPort(host: "127.0.0.1", port: ports[index])
            let data = "\(self.directory)/\(name)"
            try certificates?.issueMember(name, hosts: [], days: 365)
            let flags = flags + (certificates.map { ["--tls-dir", $0.directory(ofMember: name)] } ?? [])
            members.append(
                Member(
                    name: name, scheme: usesTLS ? "https" : "http", endpoint: endpoint, dataDirectory: data,
                    logPath: "\(self.directory)/\(name).log",
                    arguments: [
                        "serve", "--name", name, "--data", "\(data)/member", "--listen", "\(endpoint)", "--peer-listen",
                        "127.0.0.1:\(ports[names.count + index])", "--cluster", list,
                    ] + flags))
            try FileManager.default.createDirectory(atPath: data, withIntermediateDirectories: true)
        }
        self.members = members
        self.processes = Mutex([ChildProcess?](repeating: nil, count: names.count))
    }

    /// Returns unused ports below the ephemeral range, so that an outgoing connection cannot take a member's port while
    /// the member is down.
    private static func freePorts(_ count: Int) throws -> [UInt16] {
        for _ in 0..<1000 {
            let base = UInt16.random(in: 10_000...30_000)
            let ports = (0..<count).map { base + UInt16($0) }
            if ports.allSatisfy(isFree) { return ports }
        }
        throw BenchFailure(description: "no free ports were found")
    }

    private static func isFree(_ port: UInt16) -> Bool {
        guard let address = SocketAddress.literal(HostAndPort(host: "127.0.0.1", port: port)) else { return false }
        return (try? ListeningSocket(address, name: "a free port")) != nil
    }

    // MARK: Processes

    /// - Parameters:
    ///   - other: a server binary to run instead of the cluster's default.
    ///   - flags: extra flags for this start only.
    package func start(_ index: Int, program other: String? = nil, flags: [String] = []) throws {
        let member = members[index]
        let log = try Descriptor.appending(member.logPath)
        let process = try ChildProcess(
            path: other ?? program, arguments: member.arguments + flags, environment: environment,
            standard: ChildProcess.StandardIO(output: log.number, error: log.number))
        processes.withLock { $0[index] = process }
    }

    package func startAll() throws {
        for index in members.indices { try start(index) }
    }

    func process(_ index: Int) throws -> ChildProcess {
        guard let process = processes.withLock({ $0[index] }) else {
            throw BenchFailure(description: "the member \(members[index].name) is not running")
        }
        return process
    }

    package var processIdentifiers: [Int32] { processes.withLock { $0.compactMap { $0?.identifier } } }

    /// Sends SIGKILL to all the given members, then waits for them to exit.
    package func kill(_ indices: [Int]) {
        let killed = processes.withLock { processes in
            indices.compactMap { index in
                defer { processes[index] = nil }
                return processes[index]
            }
        }
        for process in killed { process.send(.kill) }
        for process in killed { process.killAndWait() }
    }

    package func killAll() { kill(Array(members.indices)) }

    /// Kills all members and deletes the directory, unless the files are kept for debugging.
    package func cleanUp(keepingFiles: Bool) {
        killAll()
        disks?.detach(keepingFiles: keepingFiles)
        if !keepingFiles { try? FileManager.default.removeItem(atPath: directory) }
    }

    // MARK: Access

    var credentials: LoadCredentials { access.withLock { $0 } }

    /// Turns access control on in a cluster with TLS, and adds a token with the rights of a load to `credentials`.
    func requireToken() throws {
        let tool = URL(fileURLWithPath: program).deletingLastPathComponent().appendingPathComponent("concord").path
        let file = "\(directory)/bench.token"
        for command in [
            ["token", "init", "--out", "\(directory)/admin.token"],
            ["role", "set", "bench", "--allow", "kv:write:\(LoadKeys.parent)/,cluster:read"],
            ["token", "create", "bench", "--role", "bench", "--out", file],
        ] {
            try Subprocess.run(tool, command + ["--socket", "\(members[0].dataDirectory)/member/admin.sock"])
        }
        try access.withLock { try $0.useToken(in: file) }
    }

    // MARK: Queries

    /// - Parameter first: the index of the member that the client tries first.
    package func client(first: Int = 0, timeout: Duration = .seconds(30)) throws -> ConcordClient {
        var options = credentials.options
        options.timeout = timeout
        let order = members.indices.map { members[($0 + first) % members.count].url }
        return try ConcordClient(endpoints: order, options: options)
    }

    func status(of index: Int) async throws -> MemberStatus {
        guard let endpoint = ConcordEndpoint(members[index].url) else {
            preconditionFailure("a member's URL must be a valid endpoint")
        }
        let client = try client()
        defer { client.shutdown() }
        return try await client.status(of: endpoint)
    }

    /// Waits until a member reports that it is the leader and is ready, and returns its index.
    package func waitForLeader(seconds: Double = 30) async throws -> Int {
        let client = try client()
        defer { client.shutdown() }
        let deadline = SystemClock.monotonicMilliseconds() + UInt64(seconds * 1000)
        while SystemClock.monotonicMilliseconds() < deadline {
            for (index, member) in members.enumerated() {
                guard let endpoint = ConcordEndpoint(member.url), let status = try? await client.status(of: endpoint),
                    status.role == "leader", status.isReady
                else { continue }
                return index
            }
            try await Task.sleep(for: .milliseconds(5))
        }
        throw BenchFailure(description: "no leader within \(seconds) s; the logs are in \(directory)")
    }

    /// Waits until every member answers and is ready.
    package func waitUntilAllReady(seconds: Double = 30) async throws {
        let client = try client()
        defer { client.shutdown() }
        let deadline = SystemClock.monotonicMilliseconds() + UInt64(seconds * 1000)
        for member in members {
            guard let endpoint = ConcordEndpoint(member.url) else { continue }
            while (try? await client.status(of: endpoint))?.isReady != true {
                guard SystemClock.monotonicMilliseconds() < deadline else {
                    throw BenchFailure(description: "\(member.name) is not ready; its log is \(member.logPath)")
                }
                try await Task.sleep(for: .milliseconds(5))
            }
        }
    }
}
