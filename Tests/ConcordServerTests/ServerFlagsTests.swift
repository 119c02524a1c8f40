import ConcordAPI
import ConcordCommandLine
import ConcordDrivers
import ConcordLinux
import ConcordRaft
import ConcordReplica
import ConcordServer
import ConcordText
import Testing

@Suite struct ServerFlagsTests {
    /// Returns the parsed configuration or the error message.
    private func parse(_ line: String, environment: [String: String] = [:]) -> Result<ServerConfiguration, Refusal> {
        let words = line.split(separator: " ").map(String.init)
        switch ServerFlags.program.parse(ServerFlags.addingDefaultCommand(words), environment: environment) {
        case .show(let text): return .failure(Refusal(text: text))
        case .refused(let error): return .failure(Refusal(text: error.text))
        case .run(let arguments):
            do throws(UsageError) {
                return .success(try ServerFlags.configuration(from: arguments))
            } catch {
                return .failure(Refusal(text: error.text))
            }
        }
    }

    private struct Refusal: Error {
        var text: String
    }

    private func refusal(_ line: String, environment: [String: String] = [:]) -> String {
        switch parse(line, environment: environment) {
        case .success: "(accepted)"
        case .failure(let refusal): refusal.text
        }
    }

    @Test func `a joining member needs a name and cannot have a cluster list`() throws {
        let configuration = try parse("--name d --join http://10.0.0.1:7400,http://[::1]:7410").get()
        #expect(configuration.join == [.init(host: "10.0.0.1", port: 7400), .init(host: "::1", port: 7410)])
        #expect(refusal("--join http://10.0.0.1:7400").contains("--join needs --name"))
        #expect(refusal("--name d --join http://h:1 --cluster d=127.0.0.1:7401").contains("exclude each other"))
        #expect(refusal("--name d --join nowhere").contains("a URL of scheme"))
    }

    @Test func `probes are allowed only by the flag or its variable`() throws {
        let lists = try [
            parse(""), parse("--probe-allow 10.0.0.0/8:80+443 --probe-allow ::1"),
            parse("", environment: ["CONCORD_PROBE_ALLOW": "10.0.0.0/8:80+443,::1"]),
        ].map { try $0.get().probeAllowList }
        let expected = try ProbeAllowList(parsing: "10.0.0.0/8:80+443,::1")
        #expect(lists == [ProbeAllowList.none, expected, expected])
        #expect(refusal("--probe-allow ::1,10.0.0.7/8").contains("in --probe-allow, '10.0.0.7/8' has address bits"))
    }

    @Test func `the default is a single member on loopback`() throws {
        let configuration = try parse("").get()
        #expect(configuration.name == "concord")
        #expect(configuration.dataDirectory == "./concord-data")
        #expect(configuration.listen == .init(host: "127.0.0.1", port: 7400))
        #expect(configuration.peerListen == .init(host: "127.0.0.1", port: 7401))
        #expect(configuration.cluster == nil)
        #expect(configuration.raft.heartbeatMilliseconds == 50)
        #expect(configuration.raft.electionTimeoutMilliseconds == 250)
    }

    @Test func `flags work without 'serve' and override the environment`() throws {
        let variables = [
            "CONCORD_DATA": "/env", "CONCORD_NAME": "b", "CONCORD_CLUSTER": "a=1.2.3.4:1,b=127.0.0.1:7401",
        ]
        let configuration = try parse("--data /flag", environment: variables).get()
        #expect(configuration.dataDirectory == "/flag")
        #expect(configuration.name == "b")
        #expect(configuration.cluster?.map(\.name) == ["a", "b"])
        #expect(configuration.listedSelf == ListedMember(name: "b", peerAddress: "127.0.0.1:7401"))
    }

    @Test func `a cluster id is 32 hexadecimal digits and an empty variable means none`() throws {
        let id = "0f1e2d3c4b5a69788796a5b4c3d2e1f0"
        #expect(try parse("", environment: ["CONCORD_CLUSTER_ID": id]).get().clusterID.map { "\($0)" } == id)
        #expect(try parse("", environment: ["CONCORD_CLUSTER_ID": ""]).get().clusterID == nil)
        for wrong in ["production", String(id.dropLast()), "+" + id.dropFirst(), String(repeating: "0", count: 32)] {
            #expect(refusal("--cluster-id \(wrong)").contains("32 hexadecimal digits"), "\(wrong)")
        }
    }

    @Test func `all examples in the help are valid`() {
        #expect(ServerFlags.program.invalidExamples() == [])
    }

    @Test func `a misspelled flag or command gets a suggestion`() {
        #expect(refusal("serve --lisen 127.0.0.1:1").contains("did you mean '--listen'"))
        #expect(refusal("srve").contains("did you mean 'serve'"))
    }

    @Test(arguments: [
        ("--listen 7400", "a host and a port"), ("--heartbeat 50", "with its unit"),
        ("--election-timeout 10ms", "from 20ms to 1m"), ("--name a/b", "letters, digits"),
        ("--cluster a=127.0.0.1", "NAME=HOST:PORT"), ("--cluster a=h:1,a=h:2", "each name and address once"),
        ("--cluster a=h:1,b=h:1", "each name and address once"), ("--log-level loud", "one of debug"),
        ("dev --members 0", "from 1 to 9"), ("--cluster a=h:1,,b=h:2", "NAME=HOST:PORT"),
        ("--cluster \u{FFFD}\u{FFFD}a=h:1", "not UTF-16"), ("--join \u{FFFD}\u{FFFD}http://h:1", "not UTF-16"),
    ])
    func `the error for an invalid value describes the expected form`(line: String, hint: String) {
        #expect(refusal(line).contains(hint), "\(refusal(line))")
    }

    @Test(arguments: [
        ("--cluster a=127.0.0.1:7401", "--cluster needs --name"),
        ("--name x --cluster a=127.0.0.1:7401", "--name x is not in --cluster, which lists a"),
        ("--heartbeat 200ms", "does not fit twice into --election-timeout 250ms"),
        ("--listen 0.0.0.0:7400", "--allow-unauthenticated"),
        ("--listen 0.0.0.0:7400 --tls-dir d --tls-mode optional", "require TLS on both ports"),
        ("--listen 0.0.0.0:7400 --peer-listen 0.0.0.0:7401 --tls-dir d --peer-tls-mode optional", "TLS on both ports"),
        ("--listen 0.0.0.0:7400 --tls-dir d", "needs a cluster secret"),
        ("--listen 0.0.0.0:7400 --allow-unauthenticated", "needs a cluster secret"),
        ("--peer-listen 10.0.0.1:7401", "needs a cluster secret"),
        ("--listen localhost:7401", "both use port 7401"), ("--listen example.org:7400", "is not an IP address"),
        (
            "--name a --cluster a=127.0.0.1:7401 --advertise-peer 127.0.0.1:9",
            "differs from --cluster, which says a=127.0.0.1:7401"
        ),
        ("--consul-listen 127.0.0.1:7401", "--peer-listen and --consul-listen both use port 7401"),
        ("--dns-listen 127.0.0.1:9 --zookeeper-listen 127.0.0.1:9", "--dns-listen and --zookeeper-listen both use"),
        ("--tls-cert c", "--tls-cert is not enough for TLS"),
        ("--tls-mode required", "--tls-mode is not enough for TLS"),
        ("--peer-tls-cert c --peer-tls-key k", "--peer-tls-cert is not enough for TLS"),
        ("--tls-dir d --advertise-client http://h:1", "--advertise-client http://h:1 must begin with https"),
        ("--cluster-secret-file /no/such/file", "cannot be read"),
        ("--cluster-secret-file /dev/null", "has 0 bytes: expected 16 to 4096"),
    ])
    func `invalid flag combinations are rejected with an explanation`(line: String, hint: String) {
        #expect(refusal(line).contains(hint), "\(refusal(line))")
    }

    @Test func `a wildcard listen address requires an advertised address`() {
        var configuration = ServerConfiguration(
            name: "a", dataDirectory: "d", listen: .init(host: "0.0.0.0", port: 7400),
            peerListen: .init(host: "0.0.0.0", port: 7401), secret: [UInt8](repeating: 1, count: 16),
            allowsUnauthenticated: true)
        #expect(configuration.validationError()?.contains("--advertise-client http://HOST:7400") == true)
        configuration.advertisedClientURL = "http://a.example.org:7400"
        #expect(configuration.validationError()?.contains("--advertise-peer HOST:7401") == true)
        configuration.cluster = [ListedMember(name: "a", peerAddress: "a.example.org:7401")]
        #expect(configuration.validationError() == nil)
    }

    @Test func `the members of a development cluster share the limit of their container`() {
        let limits: [UInt64?] = [nil, 900 << 20, 256 << 20]
        #expect(limits.map { DevCluster.memory(ofEach: 3, within: $0) } == [nil, "300MiB", "128MiB"])
    }

    @Test func `help and version are shown on request`() {
        #expect(refusal("--help").contains("concordd dev"))
        #expect(refusal("serve --help").contains("CONCORD_CLUSTER_SECRET"))
        #expect(refusal("--version").contains(ServerConfiguration.build))
    }

    @Test(arguments: ["\u{FEFF}a=h:1,b=h:2\r", " a = h:1 ,\tb=h:2 ", "a=h:1,\r\nb=h:2\r\n", "a=h:1\r\n \r\nb=h:2\n"])
    func `a member list may have spaces, line ends and a byte-order mark`(list: String) throws {
        let members = try parse("--name a", environment: ["CONCORD_CLUSTER": list]).get().cluster
        #expect(members == [ListedMember(name: "a", peerAddress: "h:1"), ListedMember(name: "b", peerAddress: "h:2")])
    }

    @Test(arguments: ["\u{FEFF}http://h:1 , http://h:2\r", "http://h:1\r\n\r\nhttp://h:2\r\n"])
    func `a list of URLs to join may have spaces, line ends and a byte-order mark`(list: String) throws {
        let targets = try parse("--name a", environment: ["CONCORD_JOIN": list]).get().join?.map(\.description)
        #expect(targets == ["h:1", "h:2"])
    }

    @Test func `invisible bytes stay in the secret and are reported`() throws {
        let plain = Array("0123456789abcdef".utf8)
        let wide: [UInt8] = plain.flatMap { [$0, 0] }
        func check(_ parts: [UInt8]..., at offset: Int?) throws {
            let secret = Array(parts.joined())
            try withScratchDirectory { path in
                try Descriptor.appending("\(path)/secret").writeAll(secret + [0x0D, 0x0A])
                let configuration = try parse("--cluster-secret-file \(path)/secret").get()
                #expect(configuration.secret == secret)
                let previous = "--previous-cluster-secret-file \(path)/secret"
                let changing = try parse("--cluster-secret-file \(path)/secret \(previous)").get()
                #expect(changing.previousSecret == secret)
                #expect(refusal(previous).contains("needs the new secret"))
            }
            #expect(SecretArtifact.firstOffset(in: secret) == offset)
        }
        try check(plain, at: nil)
        try check(plain, [0x0A, 0x20], plain, at: nil)
        try check([0x20], plain, [0x99], at: nil)
        try check([0xEF, 0xBB, 0xBF], plain, at: 0)
        try check([0xFF, 0xFE], wide, at: 0)
        try check(wide, at: 1)
        try check(plain, [0x20], at: 16)
        try check(plain, [0x0D, 0x0A], plain, at: 16)
    }
}
