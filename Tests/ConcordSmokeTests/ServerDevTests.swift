import ConcordLinux
import Testing

/// The first cluster of the README, as real processes. These tests never suspend, so no other test can delay them.
@Suite(.serialized) struct ServerDevTests {
    /// Starts `concordd dev` with three members and waits until it is ready.
    private func start(
        in scratch: ScratchDirectory, name: String = "dev", data: String = "data", _ flags: String...
    ) throws -> (ServerProcess, [UInt16]) {
        let base = try freePorts(22)[0]
        let dev = try ServerProcess(
            ["dev", "--port", "\(base)", "--data", "\(scratch.path)/\(data)"] + flags, in: scratch, name: name)
        try eventually("dev is ready") { try dev.output().hasSuffix("ready\n") }
        return (dev, [base, base + 10, base + 20])
    }

    private func isGone(_ port: UInt16) -> Bool {
        (try? RawClient(port: port)) == nil
    }

    @Test func `concordd dev starts three members, prints examples and stops them on SIGTERM`() throws {
        let scratch = try ScratchDirectory()
        let (dev, ports) = try start(in: scratch)
        let text = try dev.output()
        for port in ports { #expect(text.contains("http://127.0.0.1:\(port)")) }
        #expect(text.contains("curl -X PUT -d world http://127.0.0.1:\(ports[0])/v1/kv/hello"))
        #expect(try RawClient(port: ports[0]).request("PUT", "/v1/kv/hello", body: "world").status == 201)
        #expect(try RawClient(port: ports[2]).request("GET", "/v1/kv/hello?raw").body == "world")
        dev.process.send(.terminate)
        #expect(dev.exitCode() == .exited(code: 0))
        for port in ports { #expect(isGone(port)) }
    }

    @Test func `killing concordd dev also kills its members`() throws {
        let scratch = try ScratchDirectory()
        let (dev, ports) = try start(in: scratch)
        dev.process.killAndWait()
        for port in ports { try eventually("the member on \(port) is gone") { isGone(port) } }
    }

    @Test func `concordd dev prints how to restart a dead member instead of restarting it`() throws {
        let scratch = try ScratchDirectory()
        let (dev, ports) = try start(in: scratch)
        let line = try #require(try dev.output().split(separator: "\n").first { $0.contains("  a  ") })
        let number = try #require(line.split(separator: " ").compactMap { Int32($0) }.first)
        // A minimal Debian has only the shell's `kill`.
        let killing = try ChildProcess(path: "/bin/sh", arguments: ["-c", "kill -9 \(number)"])
        #expect(killing.wait(milliseconds: 10_000) == .exited(code: 0))
        // Paths with spaces are quoted.
        func unquoted() throws -> String { try dev.output().filter { $0 != "'" } }
        try eventually("dev tells how to start the member again") {
            try dev.output().contains("member a was ended by signal 9")
                && unquoted().contains("concordd serve --name a --data \(scratch.path)/data/a --listen")
        }
        #expect(try RawClient(port: ports[1]).request("PUT", "/v1/kv/hello", body: "world").status == 201)
        #expect(isGone(ports[0]))
        #if DEBUG
            #expect(try dev.output().contains(ServerProcess.path))
        #endif
    }

    @Test func `the printed settings work after a start without --secure on secured data`() throws {
        let scratch = try ScratchDirectory()
        let (secure, _) = try start(in: scratch, name: "secure", data: "my data", "--secure")
        secure.process.send(.terminate)
        #expect(secure.exitCode() == .exited(code: 0))
        try takeLocks(asPrintedBy: start(in: scratch, data: "my data").0, in: scratch)
    }

    @Test func `concord takes locks with growing tokens on a cluster with TLS and tokens`() throws {
        let scratch = try ScratchDirectory()
        try takeLocks(asPrintedBy: start(in: scratch, "--secure").0, in: scratch)
    }

    private func takeLocks(asPrintedBy dev: ServerProcess, in scratch: ScratchDirectory) throws {
        let export = try #require(try dev.output().split(separator: "\n").first { $0.hasPrefix("  export ") })
        let tool = String(ServerProcess.path.dropLast())
        let lock = "'\(tool)' lock /billing -- printenv CONCORD_FENCING_TOKEN"
        // The shell prints the tokens, and then runs `concordd --version`.
        let shell = try ServerProcess(["--version"], in: scratch, through: "set -e; \(export); \(lock); \(lock)")
        #expect(shell.exitCode(within: 60_000) == .exited(code: 0), "\((try? shell.log()) ?? "")")
        let tokens = try shell.output().split(separator: "\n").compactMap { UInt64($0) }
        #expect(tokens.count == 2 && tokens[0] < tokens[1], "\((try? dev.output()) ?? "")")
    }
}
