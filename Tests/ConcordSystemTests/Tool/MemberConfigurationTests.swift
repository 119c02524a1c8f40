import ConcordTool
import Foundation
import Testing

@Suite struct MemberConfigurationTests {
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
