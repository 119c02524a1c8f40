import ConcordDeploy
import Foundation
import Testing

@Suite struct DeployAgentTests {
    private static func token(_ id: String, _ digit: Character) -> String {
        "concord_\(id)_\(String(repeating: digit, count: 64))\n"
    }

    private func fleet() throws -> Rehearsal {
        var cluster = try Rehearsal()
        cluster["pki/ca.crt"] = Rehearsal.authorities("old")
        cluster["agent.token"] = Self.token("agent", "1")
        cluster.facts.machines["web1"] = .found(MachineFacts(.new))
        for name in ["a", "web1"] { cluster.facts.objections[.agentDefect(name, host: "127.0.0.1", port: 7400)] = "" }
        return cluster
    }

    @Test func `an agent gets no key of the members, and a member's machine no package`() throws {
        var cluster = try fleet()
        #expect(try cluster.run(.agent(["web1", "a"])).calls == ["web1 package", "web1 agent", "a agent"])
        cluster.change("web1") {
            #expect(
                $0.files.keys.sorted() == [
                    ".installed.agent.env", ".installed.agent.ids", "agent.env", "agent.token", "ca.crt",
                ])
        }
    }

    @Test func `an upgrade brings the present members and secret, and keeps the machine's own settings`() throws {
        var cluster = try fleet()
        try cluster.run(.agent(["web1"]))
        cluster["agent.env"]? += "CONCORD_AGENT_TTL=20s\n"
        try cluster.run(.agent(["web1"]))
        cluster.change("web1") { $0.files["agent.env"]? += Array("CONCORD_AGENT_SERVICES=/srv\nno_proxy=x\n".utf8) }
        cluster["agent.env"]? += "CONCORD_AGENT_TTL=\n"
        cluster["agent.token"] = Self.token("agent", "2")
        try cluster.run(.remove("b"))
        for _ in 0..<2 {
            try cluster.run(.agent(["web1"]))
            let installed = try #require(cluster.installed("agent.env", on: "web1"))
            #expect(installed.hasPrefix("CONCORD_AGENT_MEMBERS=https://10.0.0.1:7400,https://10.0.0.3:7400\n"))
            #expect(installed.hasSuffix("TTL=\nCONCORD_AGENT_SERVICES=/srv\nno_proxy=x\n"))
            #expect(cluster.installed("agent.token", on: "web1") == Self.token("agent", "2"))
        }
    }

    @Test func `a machine that was set up by hand keeps its name and its own token`() throws {
        var cluster = try fleet()
        cluster.change("web1") {
            $0.files["agent.env"] = Array("CONCORD_AGENT_MEMBERS=https://gone:7400\nCONCORD_AGENT_NAME=www\n".utf8)
            $0.files["agent.token"] = Array(Self.token("web1", "3").utf8)
        }
        try cluster.run(.agent(["web1"]))
        #expect(cluster.installed("agent.env", on: "web1")?.contains("gone") == false)
        #expect(cluster.installed("agent.env", on: "web1")?.contains("CONCORD_AGENT_NAME=www\n") == true)
        #expect(cluster.installed("agent.token", on: "web1") == Self.token("web1", "3"))
    }

    @Test func `a token with a new id replaces the one that was installed`() throws {
        var cluster = try fleet()
        try cluster.run(.agent(["web1"]))
        cluster["agent.token"] = Self.token("successor", "2")
        try cluster.run(.agent(["web1"]))
        #expect(cluster.installed("agent.token", on: "web1") == Self.token("successor", "2"))
    }

    @Test func `a directory that has lost the agents' files takes nothing from them`() throws {
        var cluster = try fleet()
        try cluster.run(.agent(["web1"]))
        cluster["agent.env"]? += "CONCORD_AGENT_TTL=20s\n"
        try cluster.run(.agent(["web1"]))
        let before = ["agent.env", "agent.token"].map { cluster.installed($0, on: "web1") }
        (cluster["agent.env"], cluster["agent.token"]) = (nil, nil)
        try cluster.run(.agent(["web1"]))
        #expect(["agent.env", "agent.token"].map { cluster.installed($0, on: "web1") } == before)
    }

    @Test func `a directory whose members are gone changes no agent`() throws {
        var cluster = try fleet()
        cluster.facts.cluster = .failed("nobody answers")
        #expect(cluster.refusal(.agent(["web1"])).contains("may be outdated"))
    }

    @Test func `the authorities are not replaced without a member`() throws {
        var cluster = try fleet()
        cluster["c.env"] = nil
        #expect(cluster.refusal(.authorities(.add, agents: [], isForced: false)).contains("c would be left out"))
        #expect(cluster.refusal(.newSecret).contains("c would be left out"))
    }

    @Test func `no agent gets a token that the cluster refuses`() throws {
        var cluster = try fleet()
        cluster.facts.objections[.tokenDefect(file: "agent.token")] = "it was revoked"
        #expect(cluster.refusal(.agent(["web1"])).hasPrefix("the cluster refuses agent.token"))
        cluster.change("web1") { $0.files["agent.token"] = Array(Self.token("web1", "3").utf8) }
        #expect(cluster.refusal(.agent(["web1"])).isEmpty)
    }

    @Test func `the last member that an agent was given is not removed`() throws {
        var cluster = try fleet()
        cluster.facts.agents = ["web1": ["gone", "c"], "web2": ["b", "c"], "web3": ["proxy"]]
        #expect(cluster.refusal(.remove("c")).hasPrefix("c stays, because the agents of web1 were given"))
        #expect(cluster.refusal(.remove("b")).isEmpty)
    }

    @Test func `the authorities are replaced in order, on members and agents, and a step can be repeated`() throws {
        func step(_ step: AuthorityStep, _ agents: [String] = ["web1"], isForced: Bool = false) -> DeployStage {
            .authorities(step, agents: agents, isForced: isForced)
        }
        var cluster = try fleet()
        cluster["pki/peer-ca.crt"] = Rehearsal.authorities("old")
        cluster.facts.agents = ["web1": []]
        try cluster.run(.agent(["web1"]))
        #expect(cluster.refusal(step(.switch)).hasPrefix("there are no new authorities"))
        try cluster.run(step(.add, []))
        #expect(cluster.refusal(step(.switch, [])).hasPrefix("the agents of web1 might not trust"))
        #expect(cluster.refusal(step(.switch, [], isForced: true)).isEmpty)
        #expect(cluster.refusal(step(.switch)).hasPrefix("web1 does not trust"))
        #expect(cluster.refusal(step(.drop)).hasPrefix("a still uses the old"))
        let (both, switched) = (Rehearsal.authorities("old", "new"), Rehearsal.authorities("new", "old"))
        let order: [(AuthorityStep, String)] = [
            (.add, both), (.add, both), (.switch, switched), (.add, switched), (.switch, switched),
            (.drop, Rehearsal.authorities("new")),
        ]
        for (next, trusted) in order {
            try cluster.run(step(next))
            #expect(cluster.installed("ca.crt", on: "web1") == trusted)
            #expect(cluster.installed("tls/peer-ca.crt", on: "c") == trusted)
            #expect((cluster["pki/ca.key"] == "new key") == (trusted != both))
        }
        #expect(!cluster.facts.directory.files.keys.contains { $0.hasPrefix("pki/next/") })
    }

    @Test func `expired authorities are reset, also on an agent that was away`() throws {
        var cluster = try fleet()
        cluster["pki/peer-ca.crt"] = Rehearsal.authorities("old")
        try cluster.run(.agent(["web1"]))
        let reset = DeployStage.authorities(.reset, agents: [], isForced: false)
        #expect(cluster.refusal(reset).hasPrefix("the cluster answers"))
        try cluster.run(.authorities(.reset, agents: [], isForced: true))
        try cluster.run(.agent(["web1"]))
        for (file, name) in [("ca.crt", "web1"), ("tls/peer-ca.crt", "c")] {
            #expect(cluster.installed(file, on: name) == Rehearsal.authorities("new"))
        }
    }

    @Test func `no machine is touched if one is another cluster's, has no token, or is no name`() throws {
        var cluster = try fleet()
        #expect(cluster.refusal(.agent(["a", "-oProxyCommand=x"])).contains("is not the name of a machine"))
        cluster.change("web1") { $0.files["ca.crt"] = Array(Rehearsal.authorities("other").utf8) }
        #expect(cluster.refusal(.agent(["a", "web1"])).contains("trusts another cluster"))
        cluster["agent.token"] = nil
        #expect(cluster.refusal(.agent(["a"])).hasPrefix("agent.token is missing"))
    }
}
