import ConcordGateway
import ConcordScenarios
import ConcordZooKeeper
import Testing

/// The exchange, with a made-up mechanism. `Tests/EndToEnd/ZooKeeper/kerberos` has a real KDC and real clients.
@Suite struct KerberosTests {
    /// Takes the tickets `plain` and `mutual`, and wraps a message by putting `w` in front of it.
    private struct Context: KerberosContext {
        var client = "hbase/rs1@HOME"

        func step(_ token: [UInt8]) throws(KerberosFailure) -> (reply: [UInt8], isEstablished: Bool) {
            if token.elementsEqual("mutual".utf8) { return (Array("proof".utf8), true) }
            guard token.elementsEqual("plain".utf8) else { throw KerberosFailure("Ticket expired") }
            return ([], true)
        }

        func wrap(_ message: [UInt8]) -> [UInt8] { "w".utf8 + message }

        func unwrap(_ token: [UInt8]) throws(KerberosFailure) -> [UInt8] {
            guard token.starts(with: "w".utf8) else { throw KerberosFailure("Bad checksum") }
            return Array(token.dropFirst())
        }

        func names() -> KerberosNames {
            KerberosNames(client: Array(client.utf8), service: Array("zookeeper/a@HOME".utf8), local: nil)
        }
    }

    private static let noLayer = "w\u{1}\0\0\0"

    private func harness(_ context: Context = Context()) -> ZooKeeperHarness {
        let harness = ZooKeeperHarness()
        harness.frontEnds[0].settings.kerberos = KerberosSettings { context }
        return harness
    }

    private func sasl(_ token: String) -> ZooKeeperClient.Request { .init(code: .sasl, body: Jute.text(token)) }

    @Test(arguments: [["plain"], ["mutual", ""]])
    func `a client has its identity only after the last step`(opening: [String]) throws {
        let harness = harness()
        let client = harness.connect(at: 0)
        let create = ZooKeeperWrite(.create, "/hbase", acl: [(31, "sasl", "hbase/rs1@HOME")])
        #expect(harness.call(client, .write(create))?.error == 0)
        #expect(opening.map { harness.call(client, sasl($0))?.text }.last == Self.noLayer)
        #expect(harness.call(client, .read(.getData, "/hbase"))?.error == -102)
        let last = try #require(harness.call(client, sasl(Self.noLayer + "admin@HOME")))
        #expect(last.error == 0 && last.body == Jute.int(-1))
        #expect(harness.call(client, .read(.getData, "/hbase"))?.error == 0)
    }

    @Test(arguments: [
        (["old"], "Ticket expired"), (["plain", "forged"], "Bad checksum"), (["mutual", "early"], "out of turn"),
        (["plain", "w\u{4}\0\0\0"], "security layer"), (["plain", "w"], "security layer"),
        ([String(repeating: "x", count: 65_537)], "too large"),
    ])
    func `a failed login ends the connection, and the log says why`(tokens: [String], reason: String) {
        let harness = harness()
        let client = harness.connect(at: 0)
        #expect(tokens.map { harness.call(client, sasl($0))?.error }.last == -115)
        #expect(!client.isOpen)
        #expect(harness.reports.contains { $0.contains(reason) })
    }

    @Test func `an anonymous ticket is refused`() {
        let harness = harness(Context(client: "WELLKNOWN/ANONYMOUS@HOME"))
        let client = harness.connect(at: 0)
        #expect(["plain", Self.noLayer].map { harness.call(client, sasl($0))?.error } == [0, -115])
    }

    @Test func `a hung library holds back only logins, and is given a bounded number`() {
        let harness = harness()
        var jobs: [Job] = []
        harness.frontEnds[0].runKerberosStep = { jobs.append($0) }
        let clients = (0...ZooKeeperLimits.kerberosStepsMax).map { _ in harness.connect(at: 0, timeout: 40_000) }
        for client in clients { client.send(sasl("plain")) }
        #expect(harness.call(harness.connect(at: 0), .create("/other"))?.error == 0)
        #expect(jobs.count == ZooKeeperLimits.kerberosStepsMax)

        clients[0].disconnect()
        while let job = jobs.popLast() {
            job.run()
            job.finish()
            if jobs.isEmpty { harness.pass(200) }
        }
        #expect(clients.dropFirst().allSatisfy { $0.takePackets().map(\.text) == [Self.noLayer] })
    }

    @Test func `the switches shorten a principal as ZooKeeper's do, but not that of a foreign realm`() {
        func identities(_ client: String, local: String? = nil, usesRules: Bool = true) -> [String] {
            let names = KerberosNames(
                client: Array(client.utf8), service: Array("zookeeper/a@HOME".utf8), local: local.map { Array($0.utf8) }
            )
            return [(false, false), (true, false), (false, true), (true, true)].map {
                String(
                    decoding: names.identity(dropsHost: $0, dropsRealm: $1, usesLocalRules: usesRules), as: UTF8.self)
            }
        }
        #expect(identities("hbase/rs1@HOME") == ["hbase/rs1@HOME", "hbase@HOME", "hbase/rs1", "hbase"])
        #expect(identities("ann@HOME") == ["ann@HOME", "ann@HOME", "ann", "ann"])
        #expect(identities("nn/n1@AWAY", local: "hdfs") == ["hdfs/n1@AWAY", "hdfs@AWAY", "hdfs/n1", "hdfs"])
        #expect(Set(identities("nn/n1@AWAY", local: "hdfs", usesRules: false)) == ["nn/n1@AWAY"])
        #expect(identities("nn/n1@HOME", local: "hdfs", usesRules: false) == ["nn/n1@HOME", "nn@HOME", "nn/n1", "nn"])
        for whole in ["hbase@AWAY", #"hbase\@HOME@AWAY"#, #"hbase\/x@HOME"#, "hbase/a/b@HOME", "hbase"] {
            #expect(Set(identities(whole)) == [whole])
        }
    }

    @Test func `a client's JAAS file chooses a keytab, a cache or no Kerberos`() throws {
        func read(_ options: String) throws -> [String]? {
            let client = try KerberosClient.read(jaas: Array("Client { Module required \(options); };".utf8))
            return client.map { [$0.principal, $0.keytab, $0.cache] }
        }
        #expect(try read(#"useKeyTab=TRUE keyTab="/k" principal="a/b@C""#) == ["a/b@C", "/k", ""])
        #expect(try read(#"useKeyTab=false keyTab="/k" useTicketCache=true ticketCache="/c""#) == ["", "", "/c"])
        #expect(try read(#"username="a" password="b""#) == nil)
        #expect(throws: SASLUsers.Failure.self) { try read("useKeyTab=true") }
    }
}
