import ConcordBytes
import ConcordGateway
import ConcordZooKeeper
import Testing

/// Logins that fail, and the file of users. `Tests/EndToEnd/ZooKeeper/logins` has real clients log in.
@Suite struct SASLTests {
    private static let file = """
        // user_commented="x"
        QuorumServer { Module required user_peer="p"; };
        Server {
            Module required /* user_hidden="y" */
            user_kafka = "a=b;\\"é//"  user_b='{';
        };
        """

    private func sasl(_ token: [UInt8]) -> ZooKeeperClient.Request {
        ZooKeeperClient.Request(code: .sasl) { $0.writeBuffer(token[...]) }
    }

    @Test func `a JAAS file gives the same users however it was saved`() throws {
        let windows = Self.file.split(separator: "\n").joined(separator: "\r\n")
        let files: [[UInt8]] = [
            Array(Self.file.utf8), Array(("\u{FEFF}" + windows).utf8), Self.file.utf8.map { $0 == 10 ? 13 : $0 },
            ("\u{FEFF}" + windows).utf16.flatMap { [UInt8($0 & 255), UInt8($0 >> 8)] },
            windows.utf16.flatMap { [UInt8($0 >> 8), UInt8($0 & 255)] },
        ]
        let expected = [Array("kafka".utf8): Array("a=b;\"é//".utf8), Array("b".utf8): Array("{".utf8)]
        for file in files { #expect(try SASLUsers(jaas: file).passwords == expected) }
    }

    @Test func `a wrong JAAS file is refused with its cause, and a cut one never traps`() {
        let cases = [
            "": "names no user", "Client { M required user_a=\"b\"; };": "names no user",
            "Server { user_a=; }": "without a password", "Server { user_a=\"b }": "does not end",
            "Server { user_a=“b” }": "curly",
        ]
        for (text, cause) in cases {
            let failure = #expect(throws: SASLUsers.Failure.self) { try SASLUsers(jaas: Array(text.utf8)) }
            #expect(failure?.reason.contains(cause) == true, "\(text)")
        }
        for count in 0...Self.file.utf8.count {
            #expect((try? SASLUsers(jaas: Array(Self.file.utf8.prefix(count))))?.passwords.count ?? 0 <= 2)
        }
    }

    @Test func `a failed login gets AuthFailed with a null token, and the log says why`() throws {
        let harness = ZooKeeperHarness(level: 4, saslUsers: try SASLUsers(jaas: Array(Self.file.utf8)))
        let (kerberos, guesser) = (harness.connect(at: 0), harness.connect(at: 0))
        let challenge = try #require(harness.call(guesser, sasl([]))).text
        let response = challenge + ",username=\"b\",cnonce=\"c\",nc=00000001,digest-uri=\"u\",response=0"
        for (client, token) in [(kerberos, [0x60, 0x82]), (guesser, Array(response.utf8))] {
            let reply = harness.call(client, sasl(token))
            #expect(reply?.error == -115 && reply?.body == [255, 255, 255, 255] && !client.isOpen)
        }
        #expect(
            harness.reports == ["the only SASL mechanism is DIGEST-MD5", "a SASL login has a wrong user or password"])
    }
}
