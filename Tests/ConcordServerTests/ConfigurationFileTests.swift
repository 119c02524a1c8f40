import ConcordCommandLine
import ConcordServer
import ConcordText
import Foundation
import Testing

@Suite struct ConfigurationFileTests {
    private func configuration(
        _ text: String, flags: [String] = [], environment: [String: String] = [:]
    ) throws -> ServerConfiguration? {
        let file = FileManager.default.temporaryDirectory.appending(path: "concord-\(UUID()).env")
        try Data(text.utf8).write(to: file)
        defer { try? FileManager.default.removeItem(at: file) }
        let arguments = ["serve", "--config", file.path] + flags
        let merged = try ServerFlags.environment(environment, withFileOf: arguments)
        guard case .run(let parsed) = ServerFlags.program.parse(arguments, environment: merged) else { return nil }
        return try ServerFlags.configuration(from: parsed, environment: merged)
    }

    @Test func `flags override the file, and the file overrides the environment`() throws {
        let result = try configuration(
            "CONCORD_NAME=file\nCONCORD_DATA=/file\nCONCORD_LISTEN=\nCONCORD_CLUSTER_SECRET=0123456789abcdef\n"
                + "CONCORD_ENDPOINTS=http://127.0.0.1:7400",
            flags: ["--name", "flag"], environment: ["CONCORD_DATA": "/variable", "CONCORD_LISTEN": "127.0.0.1:9"])
        #expect(result?.name == "flag")
        #expect(result?.dataDirectory == "/file")
        #expect(result?.listen.port == 9)
        #expect(result?.secret == Array("0123456789abcdef".utf8))
    }

    @Test(arguments: [
        ("\nCONCORD_NAEM=a", "line 2: CONCORD_NAEM is not a setting; did you mean CONCORD_NAME?"),
        ("data=/a", "line 1: DATA is not a setting; did you mean CONCORD_DATA?"),
        ("CONCORD_HEARTBEAT=soon", "line 1: 'soon' is not a valid value for CONCORD_HEARTBEAT"),
        ("# CONCORD_NAME=a", "contains no settings"),
    ])
    func `a mistake in the file is named`(text: String, message: String) {
        let error = #expect(throws: UsageError.self) { try configuration(text) }
        #expect(error?.message.contains(message) == true)
    }

    @Test(arguments: [
        ("CONCORD_AGENT_TTL=5s\nCONCORD_LOG_LEVEL=debug", nil), ("CONCORD_AGENT_TTL=soon", "line 1: 'soon' is not"),
        ("\nCONCORD_AGENT_MEMBER=a", "line 2: CONCORD_AGENT_MEMBER is not a setting of the agent; did you mean"),
        ("CONCORD_TOKEN_FILE=a", "did you mean CONCORD_AGENT_TOKEN_FILE?"),
    ])
    func `an agent's file has the agent's variables`(text: String, message: String?) throws {
        let file = FileManager.default.temporaryDirectory.appending(path: "concord-\(UUID()).env")
        try Data(text.utf8).write(to: file)
        defer { try? FileManager.default.removeItem(at: file) }
        do throws(UsageError) {
            let merged = try ServerFlags.environment([:], withFileOf: ["agent", "--config", file.path])
            #expect(message == nil && merged["CONCORD_AGENT_TTL"] == "5s")
        } catch {
            #expect(error.message.contains(message ?? "no error"), "\(error.message)")
        }
    }

    @Test func `quotation marks that a container engine has kept do not name a new directory`() {
        let error = #expect(throws: UsageError.self) {
            try configuration("CONCORD_NAME=a", environment: ["CONCORD_DATA": "\"/data\""])
        }
        #expect(error?.message.contains("quotation marks") == true)
    }
}
