import ConcordCommandLine
import ConcordHarness
import Foundation
import Testing

@Suite struct CheckCommandTests {
    /// Runs `body` with a temporary directory that contains `files`.
    private func withFiles(_ files: [String: String], _ body: (String) throws -> Void) throws {
        let directory = FileManager.default.temporaryDirectory.appendingPathComponent("check-\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: directory) }
        for (name, text) in files {
            try Data(text.utf8).write(to: directory.appendingPathComponent(name))
        }
        try body(directory.path)
    }

    private func run(_ line: String...) throws -> CheckCommand.Outcome {
        guard case .run(let parsed) = JepsenDeclaration.program.parse(["check"] + line) else {
            throw UsageError(command: "check", .rule("the line was refused: \(line)"))
        }
        return CheckCommand(parsed).run()
    }

    private func code(_ line: String...) -> ExitCode {
        guard case .run(let parsed) = JepsenDeclaration.program.parse(["check"] + line) else { return .usage }
        return CheckCommand(parsed).run().code
    }

    static let written =
        #"{"type":"invoke","process":0,"f":"write","value":1,"time":1000000}"# + "\n"
        + #"{"type":"ok","process":0,"f":"write","value":1,"time":2000000}"# + "\n"
        + #"{"type":"invoke","process":1,"f":"read","time":3000000}"# + "\n"
    static let valid = written + #"{"type":"ok","process":1,"f":"read","value":1,"time":4000000}"# + "\n"
    static let stale = written + #"{"type":"ok","process":1,"f":"read","value":null,"time":4000000}"# + "\n"

    @Test func `a history is read as its byte-order mark says, or refused with its name`() throws {
        let wide = ("\u{FEFF}" + Self.stale).utf16.map { [UInt8($0 & 255), UInt8($0 >> 8)] }
        let readable = [Array(("\u{FEFF}" + Self.stale).utf8), Array(wide.joined()), wide.flatMap { $0.reversed() }]
        let unreadable = [Array(wide.dropFirst().joined()), Array(wide.joined().dropLast()), [0x23, 0xE9]]
        try withFiles([:]) { directory in
            for bytes in readable + unreadable {
                try Data(bytes).write(to: URL(fileURLWithPath: "\(directory)/saved"))
                let outcome = try run("\(directory)/saved")
                #expect(outcome.code == (readable.contains(bytes) ? .failure : .usage))
                #expect(readable.contains(bytes) || outcome.error.contains("saved: the file is not UTF-8 text"))
            }
        }
    }

    @Test func `the exit code distinguishes valid, violation and unknown`() throws {
        let files = [
            "valid.jsonl": Self.valid, "stale.jsonl": Self.stale, "torn.jsonl": Self.valid + "{",
            "set.edn": "{:type :invoke :process 0 :f :add :value 1} {:type :ok :process 0 :f :add :value 1}",
        ]
        try withFiles(files) { directory in
            #expect(code("\(directory)/valid.jsonl") == .success)
            let violation = try run("\(directory)/stale.jsonl")
            #expect(violation.code == .failure)
            #expect(violation.output.contains("0.001000 s to 0.004000 s"), "\(violation.output)")
            #expect(violation.output.contains("Events 0 to 3 of 4"), "\(violation.output)")
            let torn = try run("\(directory)/torn.jsonl")
            #expect(torn.code == .usage && torn.error.contains("line 5, column 2"), "\(torn.error)")
            let guess = try run("\(directory)/set.edn")
            #expect(guess.code == .usage && guess.error.contains("--model"), "\(guess.error)")
            let unread = try run("--model", "set", "\(directory)/set.edn")
            #expect(unread.code == .usage && unread.output.contains("unknown"), "\(unread.output)")
            #expect(code("\(directory)/absent") == .usage)
            #expect(code(directory) == .usage, "a directory is not a history")
        }
    }

    @Test func `only a valid verdict vouches for a property, and says how often it was tested`() throws {
        try withFiles(["valid.jsonl": Self.valid, "stale.jsonl": Self.stale]) { directory in
            let valid = try run("-m", "register", "\(directory)/valid.jsonl").output
            #expect(valid.contains("Checked: 1 × reads and writes are linearizable."), "\(valid)")
            let stale = try run("-m", "register", "\(directory)/stale.jsonl").output
            #expect(!stale.contains("Checked") && stale.contains("Tested: 1 × whether reads"), "\(stale)")
        }
    }

    /// Returns the two lines of an operation that `member` answers at once.
    private func lines(_ function: String, _ key: String, _ argument: String, _ result: String, member: String = "m1")
        -> String
    {
        let common = #""process":0,"f":"\#(function)","key":"\#(key)","time":1"#
        return #"{"type":"invoke",\#(common),"value":\#(argument)}"#
            + #"{"type":"ok",\#(common),"value":\#(result),"member":"\#(member)"}"#
    }

    @Test func `fencing counts as checked only if a stale token was sent to the guarded node`() throws {
        let late = #"{"refused":"stale_token"}"#
        let token = #"{"token":5,"lock":"/l"}"#
        let held =
            lines("acquire", "/l", #"{"ttl_ms":1000}"#, #"{"token":5,"lease":"a"}"#)
            + lines("fenced-write", "/jepsen/guarded/0", token, "null")
            + lines("release", "/l", #"{"token":5}"#, "null")
            + lines("fenced-write", "/outside", #"{"token":5}"#, late)
        let refused = held + lines("fenced-write", "/jepsen/guarded/0", token, late)
        try withFiles(["held.jsonl": held, "refused.jsonl": refused]) { directory in
            let without = try run("-w", "lock", "\(directory)/held.jsonl").output
            #expect(without.contains("Untested: whether writes with a stale token are refused."), "\(without)")
            let with = try run("-w", "lock", "\(directory)/refused.jsonl").output
            #expect(with.contains("Checked: 1 × writes with a stale token are refused."), "\(with)")
        }
    }

    @Test func `a counterexample names the member that answered`() throws {
        let text = lines("write", "r", "1", "1", member: "m2") + lines("read", "r", "null", "null", member: "m3")
        try withFiles(["stale.jsonl": text]) { directory in
            let output = try run("-m", "register", "\(directory)/stale.jsonl").output
            #expect(output.contains(#"m2      write "r""#) && output.contains(#"m3      read "r""#), "\(output)")
        }
    }

    @Test(arguments: [
        (0, ExitCode.failure, "an acknowledged write is missing"), (1, .success, "1 × a put that is sent again"),
        (2, .failure, "a write was applied twice: 1 puts gave the key version 2"),
    ])
    func `a key's version must count a resent put once`(version: Int, code: ExitCode, message: String) throws {
        let text = lines("put", "k", "null", #"{"resent":true}"#) + lines("read", "k", "null", "\(version)")
        try withFiles(["puts.jsonl": text]) { directory in
            let outcome = try run("-w", "grpc", "\(directory)/puts.jsonl")
            #expect(outcome.code == code && outcome.output.contains(message), "\(outcome.output)")
        }
    }

    @Test func `the --initial flag sets the value before the history`() throws {
        let text = #"{"type":"invoke","process":1,"f":"read"}{"type":"ok","process":1,"f":"read","value":5}"#
        try withFiles(["read.jsonl": text]) { directory in
            #expect(code("-m", "register", "\(directory)/read.jsonl") == .failure)
            #expect(code("-m", "register", "--initial", "5", "\(directory)/read.jsonl") == .success)
        }
        guard case .refused = JepsenDeclaration.program.parse(["check", "--initial", "{", "x"]) else {
            Issue.record("invalid JSON was accepted")
            return
        }
    }

    @Test func `a directory passes only if every verdict is as expected`() throws {
        func verdicts(_ stale: String) -> String {
            #"[{"file": "valid.jsonl", "model": "register", "valid": true},"#
                + #" {"file": "stale.jsonl", "model": "cas-register", "initial": null, "valid": \#(stale)}]"#
        }
        var files = ["valid.jsonl": Self.valid, "stale.jsonl": Self.stale, "verdicts.json": verdicts("false")]
        try withFiles(files) { directory in
            let outcome = try run("--all", directory)
            #expect(outcome.code == .success && outcome.output.contains("2 of 2 as expected"), "\(outcome.output)")
        }
        files["verdicts.json"] = verdicts("true")
        try withFiles(files) { directory in
            let outcome = try run("--all", directory)
            #expect(outcome.code == .failure && outcome.output.contains("differs"), "\(outcome.output)")
        }
        files["stale.jsonl"] = "{"
        try withFiles(files) { directory in
            let outcome = try run("--all", directory)
            #expect(outcome.code == .usage)
        }
        files["verdicts.json"] = "[]"
        try withFiles(files) { directory in
            let outcome = try run("--all", directory)
            #expect(outcome.code == .usage)
        }
    }

    @Test func `terminal control characters are escaped in the output`() throws {
        let write = #"{"type":"invoke","process":"\u001b[2J","f":"write","key":"\u001b[31m","value":1}"#
        let read =
            #"{"type":"invoke","process":1,"f":"read","key":"\u001b[31m"}"#
            + #"{"type":"ok","process":1,"f":"read","value":"\u009b"}"#
        try withFiles(["keys.jsonl": write + read]) { directory in
            let violation = try run("\(directory)/keys.jsonl")
            #expect(violation.code == .failure && violation.output.contains("[31m"), "\(violation.output)")
            let raw = violation.output.unicodeScalars.filter { $0.properties.generalCategory == .control && $0 != "\n" }
            #expect(raw.isEmpty, "\(violation.output)")
        }
    }

    @Test func `the --model flag cannot be combined with --all`() throws {
        let verdicts = #"[{"file": "valid.jsonl", "model": "register", "valid": true}]"#
        try withFiles(["valid.jsonl": Self.valid, "verdicts.json": verdicts]) { directory in
            #expect(code("--all", directory) == .success)
            let refused = try run("--all", directory, "--model", "set")
            #expect(refused.code == .usage && refused.error.contains("--model"), "\(refused.error)")
        }
    }

    @Test func `a history of only nemesis events is not valid`() throws {
        let text = #"{"type":"info","process":"nemesis","f":"kill"}"#
        try withFiles(["nemesis.jsonl": text]) { directory in
            let outcome = try run("-m", "register", "\(directory)/nemesis.jsonl")
            #expect(outcome.code == .usage && outcome.output.contains("no operation"), "\(outcome.output)")
        }
    }

    @Test func `check requires either a history or a directory, but not both`() throws {
        #expect(code() == .usage)
        #expect(code("--all", "a", "b") == .usage)
    }

    @Test func `the examples in the help are valid command lines`() {
        #expect(JepsenDeclaration.program.invalidExamples().isEmpty)
    }
}
