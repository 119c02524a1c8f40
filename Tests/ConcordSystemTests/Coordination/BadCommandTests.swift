import ConcordClient
import Testing

/// Invalid command lines and library calls must fail with an explanation and have no side effects.
@Suite(.serialized, .timeLimit(.minutes(3))) struct BadCommandTests {
    @Test func `an invalid command line runs nothing and changes nothing`() throws {
        let scripts = try ShellCluster()
        #expect(try scripts.run("concord put /own && concord put /config").code == 0)
        let commands: [(String, Int32)] = [
            ("lock x -- touch ran", 125), ("lock / -- touch ran", 125), ("lock /a//b -- touch ran", 125),
            ("lock --ttl 500ms /x -- touch ran", 125), ("lock --ttl 10 /x -- touch ran", 125),
            ("lock --ttl 25h /x -- touch ran", 125), ("lock --wait -1s /x -- touch ran", 125),
            ("lock --hold long /x -- touch ran", 125), ("lock --patience 1s /x -- touch ran", 125),
            ("lock /x --", 125), ("lock -- touch ran", 125),
            ("lock /x -- concord lock /x -- touch ran", 125),
            ("service register web -- touch ran", 125), ("service register web --port 0 -- touch ran", 125),
            ("service register a/b --port 80 -- touch ran", 125),
            ("service register web --port 80 --ttl 1ms -- touch ran", 125),
            ("service register web --port 80", 125),
            ("service register web --port 80 --check-http ftp://a -- touch ran", 125),
            ("guard x --lock /x", 1), ("guard /own --lock x", 1), ("guard / --lock /x", 1),
            ("guard /own --lock /x --remove", 2), ("lease show 1", 1), ("lease end 00ffffffffffffff", 1),
            ("watch own", 1), ("watch /own --scope all", 2),
            ("put /own 2 --fencing-token first", 2), ("put /own 2 --fencing-token 7@/x", 1),
        ]
        let before = try scripts.run("concord ls -l /; concord lease list; concord guard /own")
        for (command, code) in commands {
            let run = try scripts.run("concord \(command) 2>complaint; echo $?; test -s complaint")
            #expect(run.code == 0, "concord \(command) says nothing")
            #expect(run.output == "\(code)\n", "concord \(command)")
        }
        #expect(!scripts.hasFile("ran"))
        let after = try scripts.run("concord ls -l /; concord lease list; concord guard /own")
        #expect(after.output == before.output)
    }

    @Test func `the library rejects invalid arguments before running the body`() async throws {
        let cluster = try CoordinationCluster()
        let client = try ConcordClient(endpoints: ["http://127.0.0.1:\(cluster.servers.slots[0].clientPort)"])
        defer { client.shutdown() }
        let before = try cluster.revision()
        func expectRefused(
            _ code: ConcordError.Code, sourceLocation: SourceLocation = #_sourceLocation,
            _ call: () async throws -> Void
        ) async {
            let error = await #expect(throws: ConcordError.self, sourceLocation: sourceLocation) { try await call() }
            #expect(error?.code == code && error?.detail.isEmpty == false, sourceLocation: sourceLocation)
        }
        func body() { Issue.record("a body ran") }
        for path in ["x", "", "/x/", "/a//b", "/a/../b"] {
            await expectRefused(.invalidPath) { try await client.withLock(path) { _ in body() } }
            await expectRefused(.invalidPath) { _ = try await client.tryLock(path) { _ in body() } }
            await expectRefused(.invalidPath) { _ = try await client.guardPath("/a", by: path) }
            await expectRefused(.invalidPath) { _ = try await client.guardPath(path, by: "/x") }
        }
        for ttl in [Duration.zero, .seconds(-1), .milliseconds(999), .seconds(86_401)] {
            await expectRefused(.invalidArgument) { try await client.withLease(ttl: ttl) { _ in body() } }
            await expectRefused(.invalidArgument) { try await client.withLock("/x", ttl: ttl) { _ in body() } }
        }
        for (address, port) in [("", 80), ("10.0.0.7", 0), ("10.0.0.7", 65_536)] {
            let instance = ServiceInstance(address: address, port: port)
            await expectRefused(.invalidArgument) {
                try await client.withRegistration(of: instance, as: "web") { body() }
            }
        }
        #expect(try cluster.revision() == before)
        #expect(try cluster.request("GET", "/v1/leases").json["leases"] as? [String] == [])
    }

    @Test func `lease list fetches every page`() throws {
        let scripts = try ShellCluster()
        let client = try scripts.cluster.client(0)
        let request = RawClient.text("POST", "/v1/leases", body: #"{"ttl":"1h"}"#)
        for _ in 0..<11 {
            try client.send(String(repeating: request, count: 100))
            for _ in 0..<100 { #expect(try client.answer().status == 201) }
        }
        #expect(try scripts.run("concord lease list | grep -c 1h").output == "1100\n")
    }
}
