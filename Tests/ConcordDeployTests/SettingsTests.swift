import ConcordCommandLine
import ConcordDeploy
import Foundation
import Testing

@Suite struct DeploySettingsTests {
    @Test func `a second init keeps every file`() throws {
        let steps = try Rehearsal().plan(.initialize(["a=10.0.0.1,b=10.0.0.2", "c=10.0.0.3"]))
        #expect(steps == [.say("kept a.env"), .say("kept b.env"), .say("kept c.env")])
    }

    @Test(arguments: [
        ("a", "is not NAME=ADDRESS"), ("-oProxyCommand=10.0.0.1", "is not NAME=ADDRESS"),
        ("a;b=10.0.0.1", "is not NAME=ADDRESS"), ("backup=10.0.0.1", "has another use"),
        ("a=localhost", "is not an IP address"), ("a=10.1", "is not an IP address"),
        ("a=010.0.0.1", "is not an IP address"), ("a=10.0.0.1:7400", "is not an IP address"),
        ("a=[::1]", "cannot reach"), ("a=0.0.0.0", "cannot reach"), ("a=10.0.0.1,b=10.0.0.1", "repeats"),
        (",", "give each member"),
    ])
    func `init refuses what is no name with an address that others can reach`(entry: String, reason: String) throws {
        #expect(try Rehearsal().refusal(.initialize([entry])).contains(reason))
    }

    @Test(arguments: [("\u{FEFF}", "", "\n"), ("", "export ", "\n"), ("", "", "\r\n"), ("\u{FEFF}", "export ", "\r\n")])
    func `a member's file means the same with a byte-order mark, export or CRLF`(
        mark: String, prefix: String, end: String
    ) throws {
        var cluster = try Rehearsal()
        let plain = try #require(cluster["b.env"])
        cluster["b.env"] = mark + plain.split(separator: "\n").map { prefix + $0 + end }.joined()
        #expect(try cluster.run(.install([], isForced: false)).calls == ["a install", "b install", "c install"])
        #expect(cluster.installed("concord.env", on: "b") == plain)
        try cluster.run(.set(["CONCORD_DATA=", "CONCORD_AUDIT_LOG=/log"]))
        #expect(cluster["b.env"]?.contains("CONCORD_DATA") == false)
        #expect(try cluster.setting("CONCORD_AUDIT_LOG", of: "b") == "/log")
    }

    @Test(arguments: [
        ("/it's", #""/it's""#), (#"/a "b" $c"#, #"'/a "b" $c'"#), (#"'\$"#, #""'\\\$""#), (#"/a #b\"#, #"'/a #b\'"#),
    ])
    func `a value with quotes reaches the machine whole`(value: String, written: String) throws {
        var cluster = try Rehearsal()
        try cluster.run(.set(["CONCORD_AUDIT_LOG=\(value)"]))
        #expect(try cluster.setting("CONCORD_AUDIT_LOG", of: "b") == value)
        try cluster.run(.install(["b"], isForced: false))
        #expect(cluster.installed("concord.env", on: "b")?.hasSuffix("\nCONCORD_AUDIT_LOG=\(written)\n") == true)
    }

    @Test func `comments stay, and hide no setting from systemd`() throws {
        var file = try SettingsFile(Array("# why \\\nA=1,\\\n  2\nhttps_proxy = x\nB=1\nB=2".utf8), named: "x.env")
        #expect(file["A"] == "1,2")
        file["B"] = "3"
        #expect(String(decoding: file.bytesForSystemd, as: UTF8.self) == "# why \nA=1,2\nhttps_proxy=x\nB=3\n")
    }

    @Test(arguments: [
        ("CONCORD_NAME=\"b\n", "b.env, line 1: the quotation mark is not closed"),
        ("CONCORD_NAME=b\nCONCORD_DATA=/a # here\n", "b.env, line 2: move the comment"),
        ("CONCORD_NAME=a\n", "b.env does not set CONCORD_NAME=b"), ("", "b.env does not set CONCORD_NAME=b"),
    ])
    func `a member's file that cannot be understood stops every command`(text: String, reason: String) throws {
        var cluster = try Rehearsal()
        cluster["b.env"] = text
        for stage in [DeployStage.install([], isForced: false), .restart(["a"]), .clearAll(discards: false)] {
            #expect(cluster.refusal(stage).hasPrefix(reason))
        }
    }

    @Test(arguments: [UInt8(0xE4), 0])
    func `bytes that are no text are refused with the file's name`(byte: UInt8) throws {
        var cluster = try Rehearsal()
        cluster.facts.directory.files["b.env"]? += Array("CONCORD_DATA=/".utf8) + [byte, 0x0A]
        #expect(cluster.refusal(.restart([])).hasPrefix("b.env"))
    }

    @Test func `the files of agents and clients are no members`() throws {
        var cluster = try Rehearsal()
        cluster["web1.env"] = "CONCORD_AGENT_NAME=web1\n"
        cluster["agent.env"] = "anything"
        #expect(try cluster.facts.directory.members().keys.sorted() == ["a", "b", "c"])
        #expect(cluster.refusal(.add("web1=10.0.0.4", isObserver: false)).contains("is no member's file"))
    }

    @Test(arguments: [
        ("CONCORD_AUDIT=x", "is no setting"), ("CONCORD_NAME=x", "cannot be set for all"),
        ("CONCORD_DATA", "is not CONCORD_VARIABLE=VALUE"), ("CONCORD_DATA=a\nB=c", "is not CONCORD_VARIABLE=VALUE"),
    ])
    func `one bad assignment keeps all from being set`(assignment: String, reason: String) throws {
        #expect(try Rehearsal().refusal(.set(["CONCORD_AUDIT_LOG=/log", assignment])).contains(reason))
    }

    @Test(arguments: [
        ("install --force a b", DeployStage?.some(.install(["a", "b"], isForced: true))), ("start", .start([])),
        ("disk /dev/x a", .disk("/dev/x", ["a"])), ("add d=10.0.0.4 --observer", .add("d=10.0.0.4", isObserver: true)),
        ("clear --discard --all", .clearAll(discards: true)), ("clear c", .clear("c", discards: false)),
        ("restore a --survivor --drill", .restore("a", backup: nil, flags: ["--drill"])),
        (
            "restore a file --take-over --raise 5",
            .restore("a", backup: "file", flags: ["--take-over", "--raise", "5"])
        ),
        ("restore a file", nil), ("restore a file --take-over --drill", nil),
        ("back-up a /mnt age1x", .backUp("a", target: "/mnt", recipient: "age1x")),
        ("init", nil), ("clear", nil), ("clear a --all", nil), ("restore a", nil), ("remove a b", nil),
    ])
    func `a command line names one stage, or is a usage error`(line: String, stage: DeployStage?) {
        guard case .run(let parsed) = DeployCommand.program.parse(line.split(separator: " ").map(String.init)) else {
            return #expect(stage == nil)
        }
        #expect((try? DeployCommand.stage(of: parsed)) == stage)
    }

    @Test func `a user's text reaches the machine's shell only quoted`() throws {
        var cluster = try Rehearsal()
        cluster.change("a") { $0.files["concord.env"] = Array("CONCORD_DATA='/my $data'".utf8) }
        guard case .run(let command, "a", _) = try cluster.plan(.disk("/dev/it's; $(id)", ["a"]))[1] else {
            Issue.record("the second step must move the data")
            return
        }
        #expect(
            MachineProtocol.commandLine(command, script: Array("x".utf8))
                == #"env 'CONCORD_DATA=/my $data' bash -c "$(echo eA== | base64 -d)" concord-member disk '/dev/it'\''s; $(id)'"#
        )
    }

    @Test func `a report counts only if it is whole, whatever the login has printed`() {
        let machine = MachineProtocol.machine(fromReport: "Welcome to a\nfile concord.env eA==\nstate stopped\n")
        #expect(machine?.state == .stopped)
        #expect(machine?.files == ["concord.env": Array("x".utf8)])
        #expect(MachineProtocol.machine(fromReport: "file concord.env eA==\n") == nil)
    }
}
