import ConcordDeploy
import Foundation
import Testing

@Suite struct DeployAddressTests {
    private let moves = ["a=10.0.1.1", "b=10.0.1.2", "c=fd00::3"]

    @Test func `without a leader all restart at once, and one that had joined gets the list too`() throws {
        var cluster = try Rehearsal()
        cluster["c.env"]? += "CONCORD_CLUSTER=\nCONCORD_JOIN=https://10.0.0.1:7400\nCONCORD_OBSERVER=true\n"
        cluster.facts.certificateHosts["c"] = ["c.example", "10.0.0.3"]
        cluster.facts.cluster = .failed("unreachable")
        let steps = try cluster.plan(.move(moves))
        #expect(steps.calls == ["a restart", "b restart", "c restart"])
        #expect(steps.contains(.issueCertificates("c", hosts: ["fd00::3", "c.example"])))
        let firstWait = try #require(steps.firstIndex(of: .next(.awaitReady("a"))))
        #expect(Array(steps[firstWait...]).calls == [])

        for case .write(let file, let bytes) in steps { cluster.facts.directory.files[file] = bytes }
        for name in ["a", "b", "c"] {
            #expect(
                try cluster.setting("CONCORD_CLUSTER", of: name) == "a=10.0.1.1:7401,b=10.0.1.2:7401,c=[fd00::3]:7401")
            #expect(try cluster.setting("CONCORD_JOIN", of: name) == nil)
            #expect(try cluster.setting("CONCORD_OBSERVER", of: name) == nil)
        }
        #expect(
            cluster.facts.directory.files.values.allSatisfy {
                !String(decoding: $0, as: UTF8.self).contains("10.0.0.1:")
            })
    }

    @Test func `a cluster that serves loses only one member at a time`() throws {
        var cluster = try Rehearsal()
        #expect(try cluster.plan(.move(moves)).prefix(3) == moves.map { .next(.moveOne($0)) }[...])
        #expect(
            try cluster.plan(.moveOne(moves[0])).suffix(5).prefix(4) == [
                .next(.installFiles("a")), .next(.awaitMayStop("a")), .run(MachineCommand(["restart"]), on: "a"),
                .next(.awaitReady("a")),
            ])
        try cluster.run(.move(moves))
        #expect(cluster.installed("concord.env", on: "a")?.contains("c=[fd00::3]:7401") == true)
    }

    @Test func `the targets of Prometheus follow the members, and its token and other lines stay`() throws {
        var cluster = try Rehearsal()
        cluster.facts.truths[.hasToken("prometheus")] = false
        try cluster.run(.monitor)
        cluster.facts.truths[.hasToken("prometheus")] = true
        cluster["prometheus.yml"]? += "      - targets: [own]\n"
        #expect(try cluster.run(.monitor) == [.say("kept prometheus.yml")])
        try cluster.run(.remove("b"))
        try cluster.run(.move(["c=fd00::3"]))
        #expect(
            cluster["prometheus.yml"]?.contains("\n      - targets: ['10.0.0.1:7400', '[fd00::3]:7400']  #") == true)
        #expect(cluster["prometheus.yml"]?.hasSuffix("- targets: [own]\n") == true)
    }

    @Test func `a move that is repeated restarts only those that have yet to move`() throws {
        var cluster = try Rehearsal()
        try cluster.run(.move([moves[0]]))
        cluster.changeCluster { $0.members[0].url = "https://10.0.1.1:7400" }
        #expect(try cluster.plan(.move(moves)).first == .next(.moveOne(moves[1])))
    }

    @Test func `a member that has yet to join, and the backups, follow a move`() throws {
        var cluster = try Rehearsal()
        try cluster.run(.backUp("b", target: "/mnt", recipient: nil))
        try cluster.run(.add("d=10.0.0.4", isObserver: false))
        cluster.facts.machines["d"] = .found(MachineFacts(.new))
        try cluster.run(.move(["a=10.0.1.1"]))
        #expect(try cluster.setting("CONCORD_JOIN", of: "d")?.hasPrefix("https://10.0.1.1:7400,") == true)
        #expect(cluster.installed("backup.env", on: "b")?.contains("=https://10.0.1.1:7400,") == true)
        #expect(cluster.refusal(.move(["d=10.0.1.4"])).hasPrefix("d has no data"))
        #expect(cluster.refusal(.move(["a=10.0.0.2"])) == "b has the address 10.0.0.2")
    }
}
