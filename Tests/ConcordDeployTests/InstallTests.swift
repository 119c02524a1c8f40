import ConcordDeploy
import Foundation
import Testing

@Suite struct DeployInstallTests {
    @Test func `a machine gets only its own keys, and no secret is an argument`() throws {
        var cluster = try Rehearsal()
        cluster["join.token"] = "of another member"
        let steps = try cluster.plan(.installFiles("a"))
        guard steps.count == 1, case .run(let command, "a", _) = steps[0] else {
            Issue.record("\(steps)")
            return
        }
        #expect(command.words == ["install", "-"])
        #expect(
            command.files.keys.sorted() == [
                ".installed.id", "cluster.secret", "concord.env", "tls/peer-ca.crt", "tls/server.key",
            ])
        cluster["a.env"]? += "export CONCORD_CLUSTER_SECRET=x\n"
        #expect(cluster.refusal(.installFiles("a", isForced: true)).contains("must not contain a secret"))
    }

    @Test func `only a machine without the package gets it`() throws {
        var cluster = try Rehearsal()
        cluster.facts.machines["b"] = .found(MachineFacts(.new))
        #expect(
            try cluster.run(.install(["a", "b"], isForced: false)).calls == ["a install", "b package", "b install"])
        cluster["concord.deb"] = nil
        #expect(cluster.refusal(.install([], isForced: false)).hasPrefix("b needs the package"))
    }

    @Test func `a plan asks for a fact that it lacks`() throws {
        var cluster = try Rehearsal()
        cluster.facts.machines["b"] = nil
        #expect(throws: DeployStop.needs(.machine("b"))) { try cluster.plan(.start([])) }
        cluster.facts.machines["b"] = .unreachable
        #expect(cluster.refusal(.start([])).hasSuffix("as in 'concord-deploy start a c'"))
    }

    @Test(arguments: [
        ("concord.env", "CONCORD_NAME=b", "CONCORD_NAME=b"), ("concord.env", "CONCORD_CLUSTER_ID=2", "CLUSTER_ID=2"),
        ("concord.env", "export CONCORD_HEARTBEAT='1s'\r\n", "sets CONCORD_HEARTBEAT differently"),
        ("concord.env", "nonsense", "a:/etc/concord/concord.env, line 1"),
        ("cluster.secret", "other", "another cluster secret"),
        ("tls/peer-ca.crt", Rehearsal.authorities("other"), "does not trust yet"),
    ])
    func `a machine keeps its identity and its own settings, unless forced`(file: String, text: String, reason: String)
        throws
    {
        var cluster = try Rehearsal()
        cluster.change("a") { $0.files[file] = Array(text.utf8) }
        #expect(cluster.refusal(.installFiles("a")).contains(reason))
        #expect(try cluster.run(.install(["a"], isForced: true)).calls == ["a install"])
    }

    @Test func `a new data directory must hold the data already`() throws {
        var cluster = try Rehearsal()
        try cluster.run(.set(["CONCORD_DATA=/srv"]))
        cluster.facts.truths[.hasData("a", directory: "/var/lib/concord")] = true
        cluster.facts.truths[.hasData("a", directory: "/srv")] = false
        #expect(cluster.refusal(.installFiles("a")).hasPrefix("CONCORD_DATA would be /srv"))
        cluster.facts.truths[.hasData("a", directory: "/srv")] = true
        #expect(cluster.refusal(.installFiles("a")) == "")
    }

    @Test func `an authority signs only once all peers trust it`() throws {
        var cluster = try Rehearsal()
        cluster["pki/members/a/peer-ca.crt"] = Rehearsal.authorities("old", "new")
        try cluster.run(.installFiles("a"))
        cluster["pki/members/a/peer-ca.crt"] = Rehearsal.authorities("new", "old")
        #expect(cluster.refusal(.installFiles("a")).contains("b, which does not trust the new authority yet"))
        cluster.change("b") { $0.files["tls/peer-ca.crt"] = Array(Rehearsal.authorities("old", "new").utf8) }
        cluster.facts.machines["c"] = .unreachable
        #expect(
            try cluster.run(.installFiles("a"))[0] == .warn("c cannot be asked whether it trusts the new files of a"))
        cluster["pki/members/a/peer-ca.crt"] = Rehearsal.authorities("new")
        #expect(cluster.refusal(.installFiles("a")).contains("b, which still uses an authority"))
    }

    @Test func `a renewal keeps the hosts, and issues nothing that it cannot install`() throws {
        var cluster = try Rehearsal()
        cluster.facts.certificateHosts["b"] = ["b.example", "10.0.0.2"]
        cluster["pki/clients/kube/client.crt"] = ""
        let steps = try cluster.run(.renew([]))
        #expect(steps.contains(.issueCertificates("b", hosts: ["b.example", "10.0.0.2"])))
        #expect(steps.contains(.issueClientCertificate("kube")))
        #expect(steps.calls == ["a install", "b install", "c install"])
        cluster.facts.machines["c"] = .unreachable
        #expect(cluster.refusal(.renew([])).hasSuffix("as in 'concord-deploy renew a b'"))
    }

    @Test func `a certificate that clients would refuse is not installed`() throws {
        var cluster = try Rehearsal()
        let file = "pki/members/a/server.crt"
        cluster[file] = "certificate"
        cluster.facts.objections[.certificateDefect(file: file, address: "10.0.0.1")] = "IP address mismatch"
        #expect(cluster.refusal(.installFiles("a")).hasSuffix("IP address mismatch"))
    }
}
