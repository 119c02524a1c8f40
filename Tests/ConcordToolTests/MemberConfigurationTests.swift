import ConcordClient
import ConcordTool
import Foundation
import Testing

@Suite struct MemberConfigurationTests {
    @Test func `the other members are taken from the configuration only if it leaves no doubt about them`() throws {
        let own = "CONCORD_NAME=a\nCONCORD_LISTEN=0.0.0.0:1\n"
        let cases: [(text: String, others: [String]?)] = [
            (own + "CONCORD_CLUSTER=a=a:2,b=b:2,c=[::2]:2", ["http://b:1", "http://[::2]:1"]),
            (own + "CONCORD_CLUSTER=a=a:2,b=a:4", []),
            (own + "CONCORD_JOIN=http://b:3\nCONCORD_TLS_DIR=/d", ["https://b:3"]),
            (own + "CONCORD_CLUSTER=a=a:2,b=b:2\nCONCORD_ENDPOINTS=http://proxy:1", nil),
            ("", []),
        ]
        let directory = try TemporaryDirectory()
        for (text, expected) in cases {
            try directory.write("env", text)
            let file = directory.path + "/env"
            #expect(MemberConfiguration.otherMembers([:], file: file)?.map(\.description) == expected, "\(text)")
            #expect(MemberConfiguration.otherMembers(["CONCORD_ENDPOINTS": "own"], file: file) == nil)
        }
    }

    @Test func `the unit's configuration supplies the endpoints unless the environment has its own`() throws {
        let cases: [(text: String, endpoints: String?)] = [
            ("CONCORD_LISTEN=a:1", "http://a:1"),
            ("CONCORD_LISTEN=0.0.0.0:1\n", "http://127.0.0.1:1"),
            ("CONCORD_LISTEN='[::]:1'\n", "http://[::1]:1"),
            ("\u{FEFF}CONCORD_LISTEN = \"a:1\" \r\n\r\n", "http://a:1"),
            ("CONCORD_LISTEN=a:1\nCONCORD_LISTEN=b:2\n#CONCORD_LISTEN=c:3\nCONCORD_ENDPOINTS=", "http://b:2"),
            ("CONCORD_ENDPOINTS=http://b:2,\\\nhttp://c:3\nCONCORD_LISTEN=a:1", "http://b:2,http://c:3"),
            ("CONCORD_LISTEN=a:1\nCONCORD_TLS_DIR=/d", "https://a:1"),
            ("CONCORD_LISTEN=a:0", nil),
            ("CONCORD_LISTEN\n=\n", nil),
        ]
        let file = FileManager.default.temporaryDirectory.appendingPathComponent(UUID().uuidString)
        defer { try? FileManager.default.removeItem(at: file) }
        func endpoints(_ environment: [String: String]) -> String? {
            MemberConfiguration.addingEndpoints(to: environment, file: file.path)["CONCORD_ENDPOINTS"]
        }
        #expect(endpoints([:]) == nil)
        for (text, expected) in cases {
            try Data(text.utf8).write(to: file)
            #expect(endpoints([:]) == expected, "\(text)")
            #expect(endpoints(["CONCORD_ENDPOINTS": "own"]) == "own")
        }
    }
}
