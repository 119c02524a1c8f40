import Testing

/// Tests what depends on real standard streams or on the real server's replies.
@Suite(.serialized) struct ToolProcessTests {
    let scripts: ShellCluster

    init() throws {
        scripts = try ShellCluster()
    }

    @Test func `every program fails if its output cannot be written`() throws {
        let commands: [(String, Int32)] = [
            ("concord put /k v", 6), ("concord get /k", 6), ("concord watch /k --after 0", 6),
            ("concord service watch web", 6), ("concord snapshot save -", 6), ("concord-bench --help", 6),
            ("concord-jepsen --help", 6), ("concord-sim --help", 6), ("concordd --help", 74),
        ]
        for (command, code) in commands {
            let run = try scripts.run("exec \(command) 2>&1 >/dev/full")
            #expect(run.code == code && run.output.contains("standard output cannot be written"), "\(command)")
        }
        // A file size limit stands in for a full disk.
        #expect(try scripts.run("trap '' XFSZ; ulimit -f 0; exec concord snapshot save backup").code == 6)
    }

    @Test func `errors are explained in terms of the command line`() throws {
        #expect(try scripts.run("echo v | concord put /a/b - -p && concord guard /a/b --lock /l").code == 0)
        for (command, advice) in [
            ("put /x/y v", "--parents"), ("put /a v --create", "--create"), ("put /a v --if-match 99", "--if-match"),
            ("put /a/b v", "--fencing-token"), ("put /c/d v -p && concord rm /c", "--recursive"),
            ("rm /", "the root cannot"), ("lease show 1", "concord lease list"),
            ("put /a - <.", "standard input cannot be read"), ("put /a @/dev/zero", "maximum value size"),
        ] {
            let run = try scripts.run("concord \(command) 2>&1")
            #expect(run.code == 1 && run.output.contains(advice), "\(command): \(run.output)")
        }
    }

    @Test func `rm deletes a subtree in batches if it does not fit into one revision`() throws {
        #expect(try scripts.run("concord put /a/b/c/d/e v -p").code == 0)
        let settings = #"{"settings":{"nodes_changed_max":2}}"#
        let client = try scripts.cluster.client(0)
        #expect(try client.request("PUT", "/v1/cluster/settings", body: settings).status == 200)
        let run = try scripts.run("concord rm -r /a --json --if-match $(concord get /a --revision)")
        #expect(run.code == 0 && run.output.replacing(" ", with: "").contains(#""deleted_count":5"#))
        #expect(try scripts.run("concord get /a").code == 1)
    }

    @Test func `a history can be piped from the simulator to the checker`() throws {
        let run = try scripts.run(
            "concord-sim --seed 1 --faults none --clients 1 --faulty 100ms --history - | concord-jepsen check -")
        #expect(run.output.hasPrefix("-: valid"))
        #expect(!scripts.hasFile("-"))
    }
}
