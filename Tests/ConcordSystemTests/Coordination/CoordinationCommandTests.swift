import ConcordBytes
import ConcordLinux
import ConcordText
import Testing

/// Runs `concord watch` and `concord service` as real processes.
@Suite(.serialized) struct CoordinationCommandTests {
    let scripts: ShellCluster

    init() throws {
        scripts = try ShellCluster()
    }

    @Test func `concord watch prints one line per change after the given revision`() throws {
        let watch = try scripts.start(
            """
            revision=$(concord put /config); touch begun
            exec concord watch /config --scope subtree --after $revision
            """)
        try eventually("the watch begins") { scripts.hasFile("begun") }
        #expect(try scripts.run("concord put /config/db 'host=a b'; concord rm -r /config").code == 0)
        try eventually("three changes are printed") { try watch.output().split(separator: "\n").count == 3 }
        let lines = try watch.output().split(separator: "\n").map { $0.drop { $0 != " " } }
        #expect(lines.first == " put /config/db host=a b")
        #expect(Set(lines.dropFirst()) == [" delete /config/db", " delete /config"])
    }

    @Test func `a service is listed once it listens and is drained before it gets SIGTERM`() throws {
        let port = try freePorts(1)[0]
        let server = try scripts.start(
            """
            exec concord service register web --port \(port) --drain 2s -- \\
                sh -c 'trap "touch told; exit 3" TERM; touch started; while true; do sleep 0.1; done'
            """)
        try eventually("the command runs") { scripts.hasFile("started") }
        let list = "concord service list web | grep -c 127.0.0.1:\(port)"
        #expect(try scripts.run(list).output == "0\n")
        // The test listens on the port on behalf of the command.
        let address = try #require(SocketAddress.literal(HostAndPort(host: "127.0.0.1", port: port)))
        let listener = try ListeningSocket(address, name: "a service")
        try eventually("it is listed") { try scripts.run(list).output == "1\n" }
        server.process.send(.terminate)
        try eventually("it leaves the list") { try scripts.run(list).output == "0\n" }
        #expect(!scripts.hasFile("told"))
        #expect(server.exitCode() == 3)
        #expect(scripts.hasFile("told"))
        #expect(try scripts.run("concord help service register | tr -s ' \\n' ' '").output.contains("(default 7s)"))
        _ = consume listener
    }

    /// Registers a command that logs each SIGTERM but keeps running until the file `end` exists.
    private func slowServer(_ port: UInt16, _ flags: String, name: String) throws -> CommandScript {
        let server = try scripts.start(
            """
            exec concord service register web --port \(port) \(flags) -- sh -c '
            trap "echo told >>\(name)" TERM; touch \(name); while [ ! -e end ]; do sleep 0.05; done; exit 3'
            """)
        try eventually("the command runs") { scripts.hasFile(name) }
        return server
    }

    @Test func `a second SIGTERM is forwarded immediately and not repeated after the drain`() throws {
        let port = try freePorts(1)[0]
        let address = try #require(SocketAddress.literal(HostAndPort(host: "127.0.0.1", port: port)))
        let listener = try ListeningSocket(address, name: "a service")
        let server = try slowServer(port, "--drain 5s", name: "log")
        let count = "concord service list web | grep -c 127.0.0.1:\(port)"
        try eventually("it is listed") { try scripts.run(count).output == "1\n" }
        server.process.send(.terminate)
        try eventually("it leaves the list") { try scripts.run(count).output == "0\n" }
        #expect(try scripts.text("log").isEmpty)
        server.process.send(.terminate)
        try eventually("the command is told") { try scripts.text("log") == "told\n" }
        #expect(try scripts.run("sleep 5; touch end").code == 0)
        #expect(server.exitCode() == 3)
        #expect(try scripts.text("log") == "told\n")
        _ = consume listener
    }

    @Test func `SIGTERM is forwarded to a command that is shutting down after being replaced`() throws {
        let port = try freePorts(1)[0]
        let address = try #require(SocketAddress.literal(HostAndPort(host: "127.0.0.1", port: port)))
        let listener = try ListeningSocket(address, name: "a service")
        let first = try slowServer(port, "--id a --ttl 3s", name: "first")
        try eventually("it is listed") { try scripts.run("concord service list web | grep -c ^a").output == "1\n" }
        let second = try slowServer(port, "--id a", name: "second")
        try eventually("the first one is told to end") { try scripts.text("first") == "told\n" }
        first.process.send(.terminate)
        try eventually("the signal arrives") { try scripts.text("first") == "told\ntold\n" }
        #expect(try scripts.run("touch end").code == 0)
        #expect(first.exitCode() == 125 && second.exitCode() == 3)
        _ = consume listener
    }

    @Test func `revoking a lease and removing a guard are idempotent`() throws {
        let run = try scripts.run(
            """
            concord lock --ttl 1h --hold 1h /reboots -- true
            lease=$(concord lease list | awk '$3 == "true" { print $1 }')
            for attempt in 1 2; do concord lease end "$lease" >revision; echo $?; test -s revision; echo $?; done
            concord lease list | grep -c true
            concord put /own >revision; concord guard /own --lock /own >rule
            for attempt in 1 2; do concord lock /own -- concord guard /own --remove >rule; echo $?; done
            concord guard /own; echo $?
            """)
        #expect(run.output == "0\n0\n0\n0\n0\n0\n0\n1\n")
    }
}
