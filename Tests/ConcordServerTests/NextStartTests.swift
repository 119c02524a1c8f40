import ConcordCommandLine
import ConcordServer
import ConcordText
import Foundation
import Testing

@Suite struct NextStartTests {
    private static let first = "CONCORD_NAME=a\nCONCORD_HEARTBEAT=1s\nCONCORD_ELECTION_TIMEOUT=2s\n"

    /// Starts with `first` in the file of this flag, and says what the next start would do once that holds `text`.
    private func outcome(_ text: String?, flag: String = "--environment-file") throws -> String {
        let directory = try ScratchDirectory()
        defer { withExtendedLifetime(directory) {} }
        let file = URL(fileURLWithPath: "\(directory.path)/concord.env")
        try Data(Self.first.utf8).write(to: file)
        let arguments = ["serve", flag, file.path]
        let environment = flag == "--config" ? [:] : try EnvironmentFile(Array(Self.first.utf8)).variables
        guard case .run(let parsed) = ServerFlags.program.parse(arguments, environment: environment) else { return "" }
        let next = NextStart(arguments: arguments, parsed, processEnvironment: environment)
        if let text { try Data(text.utf8).write(to: file) } else { try FileManager.default.removeItem(at: file) }
        do throws(UsageError) {
            return switch try next.settings() {
            case .unchanged: "unchanged"
            case .changed(let configuration): "starts as \(configuration.name)"
            case .unknown(let reason): reason
            }
        } catch {
            return error.message
        }
    }

    @Test(arguments: ["--environment-file", "--config"])
    func `the settings are checked together, and a removed line no longer counts`(flag: String) throws {
        #expect(try outcome("# a comment\n" + Self.first, flag: flag) == "unchanged")
        #expect(try outcome("CONCORD_NAME=b", flag: flag) == "starts as b")
        #expect(try outcome("CONCORD_HEARTBEAT=1s", flag: flag).contains("does not fit twice"))
        #expect(try outcome("CONCORD_HEARTBEAT=often", flag: flag).contains("'often' is not a valid value"))
        #expect(try outcome("CONCORD_CLUSTER_SECRET_FILE=/missing", flag: flag).contains("secret cannot be read"))
        #expect(try outcome("CONCORD_CLUSTER_SECRET_FILE=/dev/null", flag: flag) == "/dev/null is no regular file")
        #expect(try outcome(nil, flag: flag).contains("cannot be read"))
    }

    @Test func `the unit's file is judged as systemd and the unit read it`() throws {
        #expect(try outcome("CONCORD_NAEM=b\nCONCORD_NAME=c") == "starts as c")
        #expect(try outcome("\u{FEFF}# a=b\nCONCORD_NAME=c") == "starts as c")
        #expect(try outcome("CONCORD_DATA=/data ; comment").contains("line 1: move the comment"))
        #expect(try outcome("export CONCORD_NAME=b").contains("after 'export'"))
        #expect(try outcome("\u{FEFF}CONCORD_NAME=b").contains("byte-order mark"))
        #expect(try outcome("C\0O\0").contains("not UTF-8"))
    }
}
