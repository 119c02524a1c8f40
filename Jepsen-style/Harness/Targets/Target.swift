import ConcordChecker

/// A system under test: how to start its members and ask for their status.
protocol Target: Sendable {
    var name: String { get }
    /// Returns the program and the arguments that run a member.
    func command(for member: MemberLaunch) -> [String]
    func isReady(port: UInt16) -> Bool
    func isLeader(port: UInt16) -> Bool
    /// Sends a write of about `bytes` that no workload can observe, and returns whether it was committed.
    func probe(port: UInt16, bytes: Int) -> Bool
    /// The statuses with which a member may exit when its disk fails.
    var storageExits: Set<Int32> { get }
}

/// What a member is started with.
struct MemberLaunch: Sendable {
    let address: LocalCluster.MemberAddress
    let data: String
    /// The port at which the other members reach this one.
    let proxyPort: UInt16
    /// All members, as `NAME=HOST:PORT,…`.
    let peers: String
    /// If not empty, the member joins a running cluster through these client ports.
    var joinPorts: [UInt16] = []
    /// The ID of the member in whose place it joins.
    var predecessor: String?
    /// Replaces the target's server.
    var program: String?
    var featureLevelMax: Int64?
    /// Further flags of the server.
    var arguments: [String] = []
}

struct ConcordTarget: Target {
    /// The exit codes of docs/reference/operations.md that faults can cause.
    enum Exit {
        static let corrupt: Int32 = 65
        static let removed: Int32 = 69
        static let storageFailed: Int32 = 74
    }

    enum Listener { case zooKeeper, etcd, consul, admin }

    let name = "concord"
    let storageExits: Set = [Exit.storageFailed]
    let program: String
    /// A low threshold makes even short runs take snapshots. It is `nil` for the server's default.
    var snapshotAfter: String? = "1MiB"
    /// Only the workloads that need a listener ask for it, because older builds do not know its flags.
    var listeners: Set<Listener> = []
    /// The builds that are allowed to probe the workload's backends.
    var probingPrograms: [String] = []
    var arguments: [String] = []

    /// Whether a build has health checks. Older ones do not know the flag.
    static func canProbe(_ program: String) -> Bool {
        (try? HostTools.run(program, ["serve", "--help"]))?.contains("--probe-allow") == true
    }

    func command(for member: MemberLaunch) -> [String] {
        var command = [
            member.program ?? program, "serve", "--name", member.address.name, "--data", member.data,
            "--listen", "127.0.0.1:\(member.address.clientPort)",
            "--peer-listen", "127.0.0.1:\(member.address.peerPort)",
            // Without this, a restarted member announces its own port, and its peers bypass the proxy.
            "--advertise-peer", "127.0.0.1:\(member.proxyPort)",
        ]
        if member.joinPorts.isEmpty {
            command += ["--cluster", member.peers]
        } else {
            let urls = member.joinPorts.map { "http://127.0.0.1:\($0)" }.joined(separator: ",")
            command += ["--join", urls] + (member.predecessor.map { ["--replace", $0] } ?? [])
        }
        if let snapshotAfter { command += ["--snapshot-after", snapshotAfter] }
        if let level = member.featureLevelMax { command += ["--feature-level-max", "\(level)"] }
        if listeners.contains(.admin) { command += ["--admin-socket", member.address.adminSocket] }
        if listeners.contains(.etcd) { command += ["--etcd"] }
        if listeners.contains(.consul) { command += ["--consul-listen", "127.0.0.1:\(member.address.consulPort)"] }
        if listeners.contains(.zooKeeper) {
            command += ["--zookeeper-listen", "127.0.0.1:\(member.address.zooKeeperPort)"]
            command += ["--zookeeper-session-min", "1s"]
        }
        if probingPrograms.contains(command[0]) {
            let ports = CheckedBackend.ports
            command += ["--probe-allow", "127.0.0.1/32:\(ports.lowerBound)-\(ports.upperBound)"]
        }
        return command + arguments + member.arguments
    }

    func isReady(port: UInt16) -> Bool { Self.get("/readyz", port: port) != nil }

    func isLeader(port: UInt16) -> Bool {
        Self.get("/v1/status", port: port, within: .milliseconds(300))?.document["role"] == .text("leader")
    }

    func probe(port: UInt16, bytes: Int) -> Bool { Self.probe(port: port, bytes: bytes, within: .seconds(1)) }

    static func probe(port: UInt16, bytes: Int, within time: Duration) -> Bool {
        guard case .refused = HTTPClient().send(probe(bytes: bytes, time: time), to: port, within: time).effect else {
            return false
        }
        return true
    }

    /// A write whose condition fails goes through the log, but changes nothing and takes no revision.
    static func probe(bytes: Int, time: Duration) -> HTTPClient.Request {
        // By default a member gives up after 5 s, and it accepts at most 60 s.
        let query = time > .seconds(5) ? "?timeout=\(min(time.components.seconds, 60))s" : ""
        return HTTPClient.Request(
            "PUT", "/v1/kv/probe" + query, headers: [("If-Match", "\"1\"")], body: [UInt8](repeating: 120, count: bytes)
        )
    }

    /// - Returns: the response, if it is a success.
    static func get(_ target: String, port: UInt16, within time: Duration = .seconds(1)) -> Answer? {
        let reply = HTTPClient().send(.init("GET", target), to: port, within: time)
        if case .done(let answer) = reply.effect { return answer }
        return nil
    }
}
