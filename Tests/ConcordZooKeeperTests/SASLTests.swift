import ConcordBytes
import ConcordGateway
import ConcordZooKeeper
import Testing

/// The file of users. `Tests/EndToEnd/ZooKeeper/logins` has real clients log in.
@Suite struct SASLTests {
    private static let file = """
        // user_commented="x"
        QuorumServer { Module required user_peer="p"; };
        Server {
            Module required /* user_hidden="y" */
            user_kafka = "a=b;\\"é//"  user_b='{';
        };
        """

    @Test func `a JAAS file gives the same users with any line ends`() throws {
        let windows = Self.file.split(separator: "\n").joined(separator: "\r\n")
        let files: [[UInt8]] = [Array(Self.file.utf8), Array(windows.utf8), Self.file.utf8.map { $0 == 10 ? 13 : $0 }]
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
}
