import ConcordClient
package import ConcordCommandLine
import ConcordLinux
import ConcordLoad
import Foundation

/// The commands of `concord-bench`.
package struct Bench {
    let parsed: ParsedArguments

    /// Runs one command line.
    /// - Parameter arguments: the arguments after the program name.
    package static func run(_ arguments: [String], environment: [String: String]) async -> ExitCode {
        let start = Program.start(BenchDeclaration.program, arguments: arguments, environment: environment)
        guard case .run(let parsed) = start else {
            if case .exit(let code) = start { return code }
            return .usage
        }
        do {
            try CleanUp.onSignals()
            SignalSource.ignoreBrokenPipes()
            _ = ProcessEnvironment.raiseDescriptorLimit()
            return try await Bench(parsed: parsed).dispatch()
        } catch {
            let command = (["concord-bench"] + parsed.command).joined(separator: " ")
            StandardStream.error.write("\(command): \(error)\n")
            return .failure
        }
    }

    private func dispatch() async throws -> ExitCode {
        switch parsed.command.first {
        case "put": try await load(.put)
        case "get": try await load(parsed[BenchDeclaration.local] ? .localGet : .get)
        case "txn": try await load(.transaction)
        case "latency": try await latency()
        case "compare": try await compare()
        case "compare-builds": try await compareBuilds()
        case "compare-tls": try await compareTLS()
        case "compare-production": try await compareProduction()
        case "compare-members": try await compareMembers()
        case "call": try await call()
        case "locks": try await locks()
        case "watches": try await watches()
        case "idle-watches": try await idleWatches()
        case "stalled-watcher": try await stalledWatcher()
        case "leases": try await leases()
        case "lease-expiry": try await leaseExpiry()
        case "nodes": try await nodes()
        case "limits": try await limits()
        case "overload": try await overload()
        case "failover": try await failover()
        case "durability": try await durability()
        case "frozen-leader": try await frozenLeader()
        case "rolling-upgrade": try await rollingUpgrade()
        case "disk": try await disk()
        case "snapshot": try await snapshot()
        case "behind": try await followerCatchUp()
        default: preconditionFailure("a declared command has no implementation")
        }
    }

    /// The command line of this run, printed with its results.
    static var commandLine: String { (["concord-bench"] + CommandLine.arguments.dropFirst()).joined(separator: " ") }

    var isJSON: Bool { parsed[BenchDeclaration.json] }

    /// The directory for disk probes and for the data of temporary clusters.
    var dataDirectory: String {
        parsed[BenchDeclaration.directory] ?? FileManager.default.temporaryDirectory.path
    }

    /// Runs `body` against a temporary cluster and then shuts the cluster down. Its files are kept on failure.
    /// - Parameters:
    ///   - program: the server binary. Defaults to `--concordd`.
    ///   - disks: file systems for the members' data.
    func withCluster<Result>(
        program: String? = nil, preload: String? = nil, members: Int = 3, flags: [String] = [],
        disks: (any MemberDisks)? = nil, usesTLS: Bool = false,
        _ body: (TestCluster) async throws -> (result: Result, succeeded: Bool)
    ) async throws -> Result {
        let cluster = try TestCluster(
            program: program ?? parsed[BenchDeclaration.server], directory: parsed[BenchDeclaration.directory],
            preload: preload, members: members, flags: flags, disks: disks, usesTLS: usesTLS)
        let token = CleanUp.add { cluster.cleanUp(keepingFiles: false) }
        defer { CleanUp.remove(token) }
        do {
            try disks?.attach(to: cluster.members.map(\.dataDirectory))
            try cluster.startAll()
            _ = try await cluster.waitForLeader()
            try await cluster.waitUntilAllReady()
            let (result, succeeded) = try await body(cluster)
            end(cluster, succeeded: succeeded)
            return result
        } catch {
            end(cluster, succeeded: false)
            throw error
        }
    }

    private func end(_ cluster: TestCluster, succeeded: Bool) {
        cluster.cleanUp(keepingFiles: !succeeded)
        if !succeeded { StandardStream.error.write("logs and data are kept in \(cluster.directory)\n") }
    }

    func print(_ text: String) {
        StandardStream.output.write(text + "\n")
    }

    func note(_ text: String) {
        if !isJSON { StandardStream.output.write(text + "\n") }
    }
}
