import ConcordDeploy
import Foundation
import Testing

@Suite struct DeployRebuildTests {
    private static let authority = Rehearsal.authorities("old")

    private func deployed() throws -> Rehearsal {
        var cluster = try Rehearsal()
        cluster["pki/peer-ca.key"] = ""
        for name in ["a", "b", "c"] { cluster["pki/members/\(name)/ca.crt"] = Self.authority }
        for stem in ["ca", "peer-ca"] {
            cluster["pki/\(stem).crt"] = Self.authority
            cluster.facts.truths[.isAuthority(stem, certificate: Array(Self.authority.utf8))] = true
        }
        try cluster.run(.install([], isForced: false))
        return cluster
    }

    private func lost(_ cluster: Rehearsal) -> Rehearsal {
        var empty = cluster
        empty.facts.directory.files = cluster.facts.directory.files.filter {
            $0.key.hasSuffix("ca.key") || ["admin.token", "concord.deb"].contains($0.key)
        }
        return empty
    }

    @Test func `one member and one agent give back every file, and no machine changes`() throws {
        var cluster = try deployed()
        cluster["agent.token"] = "token"
        cluster.facts.machines["web1"] = .found(MachineFacts(.empty))
        cluster.facts.objections[.agentDefect("web1", host: "127.0.0.1", port: 7400)] = ""
        try cluster.run(.agent(["web1"]))
        try cluster.run(.backUp("c", target: "/mnt", recipient: nil))
        var rebuilt = lost(cluster)
        #expect(try rebuilt.run(.rebuild(["b", "web1"])).calls == [])
        #expect(rebuilt.refusal(.restart([])) == "")
        rebuilt["installed"] = cluster["installed"]
        #expect(rebuilt.facts.directory.files == cluster.facts.directory.files)
    }

    @Test func `an older copy keeps nothing that it could roll back, and can replace the member that it lacks`() throws
    {
        var cluster = try deployed()
        cluster["agent.token"] = "old"
        var older = cluster
        cluster["agent.token"] = "new"
        try cluster.run(.set(["CONCORD_AUDIT_LOG=/log"]))
        try cluster.run(.newSecret)
        older.facts.machines = cluster.facts.machines
        older.facts.machines["c"] = .unreachable
        try older.run(.rebuild(["a"]))
        for file in ["a.env", "b.env", "cluster.secret"] { #expect(older[file] == cluster[file]) }
        for file in ["c.env", "agent.token"] { #expect(older[file] == nil && older["\(file).old"] != nil) }

        older.facts.machines["c"] = .found(MachineFacts(.new))
        older.changeCluster { $0.members[2].isSilent = true }
        try older.run(.replace("c=10.0.0.3"))
        #expect(try older.setting("CONCORD_REPLACE", of: "c") == "id-c")
        #expect(try older.setting("CONCORD_AUDIT_LOG", of: "c") == "/log")
    }

    @Test func `the agents' members follow again after a rebuild from an agent that lags`() throws {
        var cluster = try deployed()
        cluster["agent.token"] = "token"
        cluster.facts.machines["web1"] = .found(MachineFacts(.empty))
        cluster.facts.objections[.agentDefect("web1", host: "127.0.0.1", port: 7400)] = ""
        try cluster.run(.agent(["web1"]))
        try cluster.run(.move(["a=10.0.1.1"]))
        var rebuilt = lost(cluster)
        try rebuilt.run(.rebuild(["b", "web1"]))
        #expect(rebuilt["agent.env"] == cluster["agent.env"] && cluster["agent.env"]?.contains("10.0.1.1") == true)
    }

    @Test func `a change of the secret that was interrupted goes on`() throws {
        var cluster = try deployed()
        let old = try #require(cluster["cluster.secret"])
        cluster.change("c") {
            $0.files.merge(["cluster.secret": Array("new".utf8), "previous.secret": Array(old.utf8)]) { $1 }
        }
        var rebuilt = lost(cluster)
        try rebuilt.run(.rebuild(["a"]))
        #expect(rebuilt["cluster.secret"] == "new")
        #expect(rebuilt["previous.secret"] == old)
    }

    @Test func `nothing is read with the wrong key, or from a cluster that was taken over`() throws {
        var cluster = try deployed()
        let successor = Array("CONCORD_CLUSTER_ID=1111111111115ecce51a29d3f6b107c2\n".utf8)
        cluster.change("c") { $0.files["concord.env"]? += successor }
        #expect(cluster.refusal(.rebuild(["a"])).hasPrefix("the cluster of c has taken over"))
        #expect(cluster.refusal(.rebuild(["a", "c"])).contains("are of different clusters"))
        #expect(cluster.refusal(.rebuild(["c"])) == "")
        cluster.facts.truths[.isAuthority("peer-ca", certificate: Array(Self.authority.utf8))] = false
        #expect(cluster.refusal(.rebuild(["c"])).hasPrefix("pki/peer-ca.key is not the key"))
    }
}
