import ConcordDeploy
import Foundation
import Testing

@Suite struct DeployMemberTests {
    private static let report = """
        restored 1 nodes into /var/lib/private/concord
        cluster   22
        member    33 a 10.0.0.1:7401
        revision  1000000000002
        epoch     1000001
        The old voters: c
        The old observers: a b
        The old priorities: c=0

        """

    private func cleared() throws -> Rehearsal {
        var cluster = try Rehearsal()
        try cluster.run(.clearAll(discards: false))
        cluster.facts.cluster = .failed("unreachable")
        cluster.facts.positions[.backup("file")] = StoredPosition(cluster: "1", index: 5, revision: 2, epoch: 1)
        cluster.facts.positions[.clearedLog("a")] = .some(nil)
        return cluster
    }

    @Test func `a new member has the first one's settings at its own address, and joins with a token`() throws {
        var cluster = try Rehearsal()
        cluster["a.env"]? += "CONCORD_DNS_LISTEN=10.0.0.1:53\nCONCORD_ADVERTISE_CLIENT=https://a.example:443\n"
        cluster["admin.env"]? += "alias c=concord\n"
        try cluster.run(.add("d=fd00::4", isObserver: true))
        #expect(try cluster.setting("CONCORD_DNS_LISTEN", of: "d") == "[fd00::4]:53")
        #expect(try cluster.setting("CONCORD_CLUSTER", of: "d") == nil)
        #expect(try cluster.setting("CONCORD_JOIN", of: "d")?.hasPrefix("https://a.example:443,") == true)
        #expect(cluster["admin.env"]?.contains(",https://[fd00::4]:7400'\n") == true)
        #expect(cluster["admin.env"]?.hasSuffix("alias c=concord\n") == true)

        cluster.facts.machines["d"] = .found(MachineFacts(.empty))
        #expect(try cluster.run(.join("d", hasNoData: true)).calls == ["d install", "d restart"])
        #expect(cluster.installed("join.token", on: "d") == "token of join")
        #expect(try cluster.run(.finishStart("d")).contains(.revokeToken("join")))
        #expect(cluster["join.token"] == nil)
    }

    @Test func `a member that the cluster counts is not added, cleared or started without its data`() throws {
        let cluster = try Rehearsal()
        #expect(cluster.refusal(.add("c=10.0.0.9", isObserver: false)).hasPrefix("c is still a member"))
        #expect(cluster.refusal(.clear("c", discards: true)).hasPrefix("c is still a member"))
        #expect(cluster.refusal(.join("c", hasNoData: true)).hasPrefix("c has no data"))
        #expect(cluster.refusal(.add("d=10.0.0.3", isObserver: false)) == "c has the address 10.0.0.3")
    }

    @Test func `only a silent member is replaced, and its successor takes its role`() throws {
        var cluster = try Rehearsal()
        #expect(cluster.refusal(.replace("c=10.0.0.3")).hasPrefix("the leader still hears c"))
        cluster.changeCluster { $0.members[2].isSilent = true }
        cluster.changeCluster { $0.members[2].role = .observer }
        #expect(try cluster.run(.replace("c=10.0.0.3")).calls == ["c install", "c clear"])
        #expect(try cluster.setting("CONCORD_REPLACE", of: "c") == "id-c")
        #expect(try cluster.setting("CONCORD_OBSERVER", of: "c") == "true")
    }

    @Test func `a member leaves the cluster before its machine is retired`() throws {
        var cluster = try Rehearsal()
        let steps = try cluster.run(.remove("c"))
        #expect(steps[0] == .removeMember(name: "c", id: "id-c"))
        #expect(steps.calls == ["c retire"])
        #expect(cluster["c.env"] == nil)
        #expect(cluster["c.env.removed"] != nil)
        #expect(cluster["admin.env"]?.contains("10.0.0.3") == false)
    }

    @Test func `all members stop before any is cleared`() throws {
        var cluster = try Rehearsal()
        cluster.facts.machines["b"] = .unreachable
        #expect(try cluster.run(.clearAll(discards: false)).calls == ["a stop", "c stop", "a clear", "c clear"])
    }

    @Test func `an older copy does not clear its successor, but the successor clears what is left of the old`() throws {
        var older = try Rehearsal()
        var cluster = try cleared()
        try cluster.run(.recordRestore("a", report: Self.report))
        cluster.change("a") { $0.state = .running }
        cluster.change("c") { $0.state = .running }
        older.facts.machines = cluster.facts.machines
        #expect(older.refusal(.clearAll(discards: true)).hasPrefix("another copy of this directory"))
        #expect(cluster.refusal(.clearAll(discards: false)) == "")
    }

    @Test func `a restore needs the old cluster to be cleared and silent`() throws {
        var cluster = try cleared()
        let restore = DeployStage.restore("a", backup: "file", flags: ["--take-over"])
        cluster.facts.cluster = try Rehearsal().facts.cluster
        #expect(cluster.refusal(restore).hasPrefix("the old cluster still answers"))
        cluster.change("c") { $0.state = .stopped }
        #expect(cluster.refusal(restore).hasPrefix("c still has its data"))
    }

    @Test func `a restore recalls roles and priorities`() throws {
        var cluster = try cleared()
        try cluster.run(.recordRestore("a", report: Self.report))
        #expect(try cluster.setting("CONCORD_OBSERVER", of: "a") == nil)
        #expect(try cluster.setting("CONCORD_OBSERVER", of: "b") == "true")
        #expect(try cluster.setting("CONCORD_JOIN", of: "c") == "https://10.0.0.1:7400")
        #expect(cluster["c.priority"] == "0\n")
        #expect(cluster.installed("concord.env", on: "a")?.contains("CONCORD_CLUSTER_ID=22\n") == true)
        let words = "restore --from - --name a --peer-listen 10.0.0.1:7401 --take-over"
        let command = MachineCommand(words.split(separator: " ").map(String.init), data: "/var/lib/concord")
        #expect(
            try cluster.plan(.restore("a", backup: "file", flags: ["--take-over"])).first
                == .restore(command, on: "a", backup: "file"))
    }

    @Test func `a restore reads the cleared data only if it is of the backup's family`()
        throws
    {
        var cluster = try cleared()
        for (id, reads) in [
            ("1", true), ("5ecce51a29d3f6b107c2", true),
            (String(repeating: "2", count: 32), false),
        ] {
            cluster.facts.positions[.clearedLog("a")] = StoredPosition(cluster: id, index: 9, revision: 6, epoch: 1)
            let steps = try cluster.plan(.restore("a", backup: "file", flags: []))
            #expect("\(steps)".contains("--old-data") == reads)
        }
    }

    @Test func `a survivor is refused if another has later writes, but not for an election alone`() throws {
        var cluster = try cleared()
        let restore = DeployStage.restore("a", backup: nil, flags: ["--take-over"])
        cluster.facts.positions[.clearedLog("a")] = StoredPosition(cluster: "1", index: 5, revision: 2, epoch: 1)
        cluster.facts.positions[.clearedLog("b")] = .some(nil)
        cluster.facts.positions[.clearedLog("c")] = StoredPosition(cluster: "1", index: 6, revision: 2, epoch: 2)
        #expect(cluster.refusal(restore) == "")
        cluster.facts.positions[.clearedLog("c")] = StoredPosition(cluster: "1", index: 6, revision: 3, epoch: 1)
        #expect(cluster.refusal(restore).hasPrefix("c has later writes than a"))
    }

    @Test func `the settings of backups are kept, and the earlier machine stops, only after a backup`() throws {
        var cluster = try Rehearsal()
        try cluster.run(.backUp("a", target: "/mnt", recipient: nil))
        cluster.facts.truths[.hasToken("backup")] = true
        let steps = try cluster.run(.backUp("b", target: "/other", recipient: "age1x"))
        #expect(Array(steps.prefix(1)).calls == ["b back-up"])
        #expect(steps.calls == ["b back-up", "a end-backups"])
        #expect(cluster["backup.env"]?.hasSuffix("TARGET=/other\nCONCORD_BACKUP_RECIPIENT=age1x\n") == true)
        #expect(cluster.refusal(.backUp("a", target: "/mnt; id", recipient: nil)).contains("is not a full path"))
    }
}
