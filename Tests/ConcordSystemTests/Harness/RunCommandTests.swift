import ConcordCommandLine
import ConcordHarness
import ConcordLinux
import ConcordTrials
import Foundation
import Testing

@Suite struct RunCommandTests {
    private func run(_ line: [String]) throws -> CheckCommand.Outcome {
        guard case .run(let parsed) = JepsenDeclaration.program.parse(["run"] + line) else {
            throw UsageError(command: "run", .rule("the line was refused: \(line)"))
        }
        return RunCommand(parsed, connect: RemoteConnections.connect).run()
    }

    private func newDirectory() -> String {
        FileManager.default.temporaryDirectory.appendingPathComponent("run-\(UUID().uuidString)").path
    }

    /// Runs three processes of the `concordd` that was built with these tests.
    @Test func `a real cluster passes the checker under crashes and partitions`() throws {
        let directory = newDirectory()
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let outcome = try run([
            "--time", "5s", "--nemesis", "kill,partition", "--seed", "1", "--clients", "5", "--store", directory,
        ])
        #expect(outcome.code == .success, "\(outcome.output)\(outcome.error)")
        #expect(outcome.output.contains("× kill") && outcome.output.contains("× partition"), "\(outcome.output)")
        let history = try String(contentsOfFile: "\(directory)/history.jsonl", encoding: .utf8)
        let answers = history.split(separator: "\n").filter { $0.hasPrefix(#"{"type":"ok""#) }
        #expect(!answers.isEmpty && answers.allSatisfy { $0.contains(#""member":"m"#) })
        let logs = try (1...3).map { try String(contentsOfFile: "\(directory)/m\($0).log", encoding: .utf8) }
        #expect(!logs.joined().contains("peer_address_moved"), "restarted members stay behind the proxy")
        let again = try run(["--store", directory])
        #expect(again.code == .usage && again.error.contains("not empty"), "an earlier history is kept")
    }

    @Test func `a rolling restart is judged while each member is down, also under a gRPC client`() throws {
        let directory = newDirectory()
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let outcome = try run([
            "-w", "grpc", "--nemesis", "restart", "--time", "2s", "--seed", "1", "--store", directory,
        ])
        #expect(outcome.code == .success, "\(outcome.output)\(outcome.error)")
        for property in ["a key's version counts", "writes commit through each member", "a planned stop costs no"] {
            #expect(outcome.output.contains(" × \(property)"), "\(outcome.output)")
        }
    }

    @Test func `the lock workload runs on a user's cluster, and leaves no guarded node behind`() throws {
        let directory = try RunCommand.newDirectory(newDirectory())
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let cluster = try LocalCluster(1, program: RunCommand.server(nil), directory: directory)
        defer { cluster.end() }
        cluster.proxy.start()
        try cluster.start(0)
        try #require(cluster.waitUntilReady(within: .seconds(60)).isEmpty)
        let port = cluster.addresses[0].clientPort
        let outcome = try run([
            "--endpoints", "http://127.0.0.1:\(port)", "-w", "lock", "--time", "1s", "--store", directory + "/run",
        ])
        #expect(outcome.code == .success, "\(outcome.output)\(outcome.error)")
        let listing = HTTPClient().send(.init("GET", "/v1/kv?children"), to: port, within: .seconds(10))
        guard case .done(let answer) = listing.effect else { throw RunError("no listing: \(listing)") }
        #expect(!String(decoding: answer.body, as: UTF8.self).contains("jepsen"))
    }

    /// The store forgets its counters at each start. It acknowledges additions only after the time for faults, or never.
    @Test(arguments: [
        (#"[ -e "$0.open" ] || (sleep 4; : >"$0.open") &"#, ExitCode.failure, "A read returned"),
        ("", .usage, "nothing was at stake"),
    ])
    func `a fault waits until something is at stake`(opening: String, code: ExitCode, message: String) throws {
        let answer = #"""
            key=${line#*'"key":"'}; sum=$0.sum-${key%%'"'*}
            case $line in
                *'"read"'*) echo "{\"type\":\"ok\",\"value\":$(($(cat "$sum" 2>/dev/null) 0))}" ;;
                *) if [ -e "$0.open" ] && [ -e "/proc/$(cat "$0.pid")" ]; then
                    amount=${line#*'"value":'}; echo "${amount%%,*} +" >>"$sum"; echo '{"type":"ok"}'
                else echo '{"type":"fail"}'; fi ;;
            esac
            """#
        let member = #"rm -f "$0".sum*; echo $$ >"$0.pid"; \#(opening) exec sleep 600"#
        let outcome = try runMock(member: member, answer: answer, ["--nemesis", "kill-all", "--time", "2s"])
        #expect(outcome.code == code && outcome.output.contains(message), "\(outcome.output)\(outcome.error)")
    }

    @Test func `a run is inconclusive if a requested fault was never injected`() throws {
        let directory = newDirectory()
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let outcome = try run(["--members", "1", "--nemesis", "partition", "--time", "1s", "--store", directory])
        #expect(outcome.code == .usage, "\(outcome.output)\(outcome.error)")
        #expect(outcome.output.contains("'partition' never struck"), "\(outcome.output)")
    }

    @Test func `invalid options are rejected with an explanation`() throws {
        let directory = newDirectory()
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let absent = try run(["--concordd", "/absent/concordd", "--store", directory])
        #expect(absent.code == .usage && absent.error.contains("/absent/concordd"), "\(absent.error)")
        let mixed = try run(["--nemesis", "none,kill", "--store", directory])
        #expect(mixed.code == .usage && mixed.error.contains("--nemesis"), "\(mixed.error)")
        #expect(!FileManager.default.fileExists(atPath: directory))
    }

    /// Each case gives the shell commands for a member and for the answer to an operation.
    @Test(arguments: [
        ("exec sleep 600", #"echo '{"type":"ok","value":0}'"#, ExitCode.failure, "A read returned 0"),
        ("exec sleep 600", "echo nonsense", .usage, "not one line of JSON"),
        ("exec sleep 600", "exit", .usage, "exited without an answer"),
        ("exec sleep 600", #"printf '%1048573s{}\n'"#, .usage, "must be ok, fail or info"),
        ("exec sleep 600", #"printf '%1048574s{}\n'"#, .usage, "longer than 1 MiB"),
        (
            #"until [ -e "$0.used" ]; do sleep 0.1; done; echo broken; exit 3"#,
            #": >"$0.used"; echo '{"type":"fail"}'"#, .failure, "m1 exited unexpectedly with status 3: broken"
        ),
    ])
    func `a wrong system violates a run, and a wrong adapter makes it inconclusive`(
        member: String, answer: String, code: ExitCode, message: String
    ) throws {
        let outcome = try runMock(member: member, answer: answer, ["--time", "2s", "--operations-min", "20"])
        #expect(outcome.code == code && outcome.output.contains(message), "\(outcome.output)\(outcome.error)")
    }

    private func runMock(member: String, answer: String, _ flags: [String]) throws -> CheckCommand.Outcome {
        let directory = try RunCommand.newDirectory(newDirectory())
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let script = """
            #!/bin/sh
            case $1 in
                describe) echo '{"name":"mock","workloads":["counter"]}' ;;
                member) \(member) ;;
                client) while read -r line; do
                    case $line in *ready*) echo '{"type":"ok","value":true}' ;; *) \(answer) ;; esac
                done ;;
            esac
            """
        let adapter = directory + "/adapter"
        _ = FileManager.default.createFile(
            atPath: adapter, contents: Data(script.utf8), attributes: [.posixPermissions: 0o755])
        let common = ["--target", adapter, "-w", "counter", "--members", "1", "--clients", "1", "--seed", "1"]
        return try run(common + flags + ["--store", directory + "/run"])
    }

    /// Returns the processes whose command line, or another of their files in `/proc`, contains `path`.
    private func processes(naming path: String, in file: String = "cmdline") throws -> [Int32] {
        try FileManager.default.contentsOfDirectory(atPath: "/proc").compactMap { Int32($0) }.filter { process in
            // The process may have exited since `/proc` was listed.
            let line = try? FileHandle(forReadingAtPath: "/proc/\(process)/\(file)")?.readToEnd()
            return String(decoding: line ?? Data(), as: UTF8.self).contains(path)
        }
    }

    @Test func `killing the harness kills its members, including a paused one`() throws {
        let directory = newDirectory()
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let program = ServerProcess.path.replacing("/concordd", with: "/concord-jepsen")
        let harness = try ChildProcess(path: program, arguments: ["run", "--time", "60s", "--store", directory])
        defer { harness.killAndWait() }
        try eventually("three members start", within: 60_000) { try processes(naming: "\(directory)/m").count == 3 }
        let paused = try #require(processes(naming: "\(directory)/m").first)
        #expect(kill(paused, SIGSTOP) == 0)
        harness.killAndWait()
        try eventually("all processes of the run end") { try processes(naming: directory).isEmpty }
    }

    @Test(arguments: [SIGKILL, SIGTERM])
    func `no job outlives the harness, not even an orphan whose holder is frozen`(signal: Int32) throws {
        let directory = newDirectory()
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let program = ServerProcess.path.replacing("/concordd", with: "/concord-jepsen")
        let harness = try ChildProcess(
            path: program, arguments: ["run", "-w", "jobs", "--shapes", "orphan", "--store", directory])
        defer { harness.killAndWait() }
        func holders() throws -> [Int32] { try processes(naming: "JEPSEN_HOLDER=\(directory)/", in: "environ") }
        try eventually("jobs work", within: 60_000) {
            try !Set(holders()).isDisjoint(with: processes(naming: "bash\0job\0"))
        }
        for process in try holders() { _ = kill(process, SIGSTOP) }
        for process in try processes(naming: "--store\0\(directory)") { _ = kill(process, signal) }
        try eventually("all processes of the jobs end", within: 30_000) { try holders().isEmpty }
    }
}
