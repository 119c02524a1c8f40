import ConcordDeploy
import Foundation
import Testing

@Suite struct DeployVersionTests {
    private static let commands: [DeployStage] = [
        .install([], isForced: false), .install(["a"], isForced: false), .start(["a"]), .restart(["a"]), .upgrade([]),
        .disk("/dev/x", ["a"]), .add("e=10.0.0.5", isObserver: false), .replace("a=10.0.0.1"), .remove("a"),
        .move(["a=10.0.1.1"]),
        .clear("a", discards: true), .clearAll(discards: true), .restore("a", backup: nil, flags: []), .renew([]),
        .newSecret, .agent(["web1"]), .authorities(.add, agents: [], isForced: true),
        .backUp("a", target: "/mnt", recipient: nil),
    ]

    private func isRefused(_ copy: Rehearsal, at cluster: Rehearsal, _ stage: DeployStage = .restart(["a"])) -> Bool {
        var copy = copy
        copy.facts.machines = cluster.facts.machines
        return copy.refusal(stage).hasPrefix("another copy of this directory has changed the cluster")
    }

    /// Release 0.5.0 has no versions.
    private func released() throws -> Rehearsal {
        var cluster = try Rehearsal()
        cluster["installed"] = nil
        for name in ["a", "b", "c"] { cluster.change(name) { $0.files[".installed.id"] = nil } }
        return cluster
    }

    @Test(arguments: ["c.env", "pki/members/c/server.key"], commands)
    func `an older copy changes nothing, even if the only changed machine is gone`(file: String, command: DeployStage)
        throws
    {
        var cluster = try Rehearsal()
        let older = cluster
        cluster[file]? += "CONCORD_HEARTBEAT=1s\n"
        try cluster.run(.install(["c"], isForced: false))
        cluster.facts.machines["c"] = .unreachable
        #expect(isRefused(older, at: cluster, command))
        #expect(!isRefused(older, at: cluster, .install(["a"], isForced: true)))
        #expect(!isRefused(cluster, at: cluster, command))
    }

    @Test func `a copy does not bring back what the newest has taken back`() throws {
        var cluster = try Rehearsal()
        try cluster.run(.set(["CONCORD_AUDIT_LOG=/log"]))
        try cluster.run(.install([], isForced: false))
        let older = cluster
        try cluster.run(.set(["CONCORD_AUDIT_LOG="]))
        try cluster.run(.install([], isForced: false))
        #expect(isRefused(older, at: cluster))
    }

    @Test func `a copy from before all members were removed puts nothing back`() throws {
        var cluster = try Rehearsal()
        for name in ["a", "b", "c"] {
            cluster.change(name) { $0 = MachineFacts(.empty, files: $0.files.filter { $0.key.hasSuffix(".crt") }) }
        }
        #expect(cluster.refusal(.install([], isForced: false)).hasPrefix("it has been removed"))
    }

    @Test func `a copy from before a removal does not bring the member back`() throws {
        var cluster = try Rehearsal()
        let older = cluster
        try cluster.run(.remove("c"))
        cluster.facts.machines["c"] = .found(MachineFacts(.empty))
        #expect(isRefused(older, at: cluster, .start(["c"])))
    }

    @Test func `an interrupted command can be run again, but not from a copy`() throws {
        var cluster = try Rehearsal()
        let older = cluster
        cluster["pki/members/b/server.key"] = "new"
        try cluster.run(.installFiles("b"))
        #expect(isRefused(older, at: cluster))
        #expect(cluster.refusal(.install([], isForced: false)) == "")
    }

    @Test func `two copies that have changed different machines are both refused`() throws {
        var one = try Rehearsal()
        var other = one
        try one.run(.set(["CONCORD_AUDIT_LOG=/one"]))
        try one.run(.installFiles("b"))
        try other.run(.set(["CONCORD_AUDIT_LOG=/other"]))
        try other.run(.installFiles("c"))
        one.facts.machines["c"] = other.facts.machines["c"]
        #expect(isRefused(one, at: one))
        #expect(isRefused(other, at: one))
        try one.run(.install([], isForced: true))
        #expect(!isRefused(one, at: one))
    }

    @Test func `an older copy does not restore on cleared machines`() throws {
        var cluster = try Rehearsal()
        let older = cluster
        try cluster.run(.newSecret)
        try cluster.run(.clearAll(discards: false))
        #expect(isRefused(older, at: cluster, .restore("a", backup: nil, flags: [])))
    }

    @Test func `a machine of a cluster that was taken over holds up no command`() throws {
        var cluster = try Rehearsal()
        cluster.change("c") { $0.files[".installed.id"] = Array("of the lost workstation".utf8) }
        #expect(isRefused(cluster, at: cluster))
        cluster["c.env"]? += "CONCORD_CLUSTER_ID=1111111111115ecce51a29d3f6b107c2\n"
        #expect(cluster.refusal(.restart(["a"])) == "")
    }

    @Test func `a copy with the same configuration needs no record of versions`() throws {
        var cluster = try Rehearsal()
        cluster["installed"] = nil
        #expect(try cluster.run(.upgrade([])).calls.count { $0.hasSuffix("restart") } == 3)
    }

    @Test(arguments: [false, true])
    func `another cluster's directory gets only machines that were cleared`(isReleased: Bool) throws {
        var cluster = isReleased ? try released() : try Rehearsal()
        cluster["installed"] = nil
        for name in ["a", "b", "c"] { cluster["pki/members/\(name)/peer-ca.crt"] = Rehearsal.authorities("other") }
        for command in Self.commands { #expect(cluster.refusal(command).contains("the data of another cluster")) }
        for name in ["a", "b", "c"] { cluster.change(name) { $0.state = .empty } }
        #expect(try cluster.run(.install([], isForced: false)).calls.count == 3)
    }

    @Test func `a directory of the last release is accepted, and its copies no longer once it has changed`() throws {
        var cluster = try released()
        let older = cluster
        try cluster.run(.set(["CONCORD_AUDIT_LOG=/log"]))
        try cluster.run(.install(["c"], isForced: false))
        #expect(isRefused(older, at: cluster))
    }

    @Test func `a cluster that the last release has restored is safe from an older copy`() throws {
        var cluster = try released()
        cluster.change("c") { $0.files["concord.env"]? += Array("CONCORD_CLUSTER_ID=22\n".utf8) }
        #expect(cluster.refusal(.install([], isForced: false)).contains("the data of cluster 22"))
        cluster["c.env"]? += "CONCORD_JOIN=https://10.0.0.1:7400\n"
        #expect(cluster.refusal(.restart(["a"])) == "")
        #expect(cluster.refusal(.clearAll(discards: true)).hasPrefix("c has the data of cluster 22"))
    }
}
