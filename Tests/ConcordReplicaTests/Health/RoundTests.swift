import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import Testing

/// The rules by which the leader's rounds change the status of one check.
@Suite struct RoundTests {
    private typealias Harness = HealthHarness

    @Test(arguments: [
        ("ffpfff", "pppppf"), ("fffpfpp", "ppffffp"), ("fvfvf", "ppppf"), ("uuuf", "ppuf"), ("fuuuu", "ppfff"),
        ("wwpwwwpp", "pppppwwp"), ("fffpw", "ppffw"),
    ])
    func `only fall or rise rounds in a row change a status`(results: String, statuses: String) {
        var harness = Harness.passingCheck(members: 1)
        #expect(harness.rounds(results) == statuses)
    }

    @Test(arguments: [("fpffff", "pppwwf"), ("ffpp", "pwwp"), ("ffffpff", "pwwffff")])
    func `warn bad rounds in a row make a warning of a passing check alone`(results: String, statuses: String) {
        var harness = Harness.passingCheck(members: 1, fall: 4, warn: 2)
        #expect(harness.rounds(results) == statuses)
    }

    @Test func `a check that falls gives the latest reason among its worst results`() {
        var harness = Harness.passingCheck(members: 1)
        for result in [Harness.sick, .answered(.failing, reason: "500"), Harness.silent] { harness.round(result) }
        #expect(harness.status == .failing && harness.health?.checks.first?.reason == "500")
    }

    @Test func `flapping doubles rise, until the check has been good for five minutes`() {
        var harness = Harness.passingCheck(members: 1, fall: 1)
        #expect(harness.rounds("fpp" + "fpppp" + "fpppppppp") == "ffp" + "ffffp" + "ffffffffp")
        harness.step(HealthLimits.flappingMilliseconds)
        #expect(harness.rounds("fpp") == "ffp")
    }

    @Test func `an answer decides a round, and any other failure takes the better of two results`() {
        let cases = [
            (Harness.sick, Harness.passing, "f"), (Harness.silent, Harness.passing, "p"),
            (Harness.silent, Harness.sick, "f"), (Harness.refused, Harness.silent, "u"),
            (Harness.silent, Harness.refused, "u"),
            (Harness.refused, Harness.refused, "f"), (Harness.refused, .void, "p"), (.void, Harness.refused, "p"),
        ]
        for (own, others, status) in cases {
            var harness = Harness.passingCheck(fall: 1)
            #expect(harness.round(own, others: others) == status, "\(own), \(others)")
        }
    }

    @Test(arguments: [false, true])
    func `a voter that is gone or never replies costs a dead instance at most one round`(isGone: Bool) {
        for offset in 1...2 {
            var harness = Harness.passingCheck()
            let useless = (harness.cluster.leader + offset) % 3
            if isGone { harness.cluster.unreachable = [useless] }
            harness.answer = { member, _ in member == useless ? nil : Harness.silent }
            harness.pass((3 + 1) * (1000 + 2 * 100))
            #expect(harness.status == .unreachable)
        }
    }

    @Test func `a result never changes a check that was defined anew`() {
        var harness = Harness(members: 1)
        harness.answer = { _, probe in probe.host == "old" ? Harness.silent : nil }
        harness.register(host: "old")
        harness.pass(40)
        harness.register(host: "new")
        harness.pass(200)
        #expect(harness.started.map(\.probe.host) == ["old", "new"])
        #expect(harness.health?.checks.first?.hasResult == false)
    }

    @Test func `a new leader keeps statuses and restarts counts`() {
        var harness = Harness.passingCheck()
        #expect(harness.rounds("ff") == "pp")
        harness.cluster.unreachable = [harness.cluster.leader]
        _ = harness.cluster.electAnother()
        #expect(harness.rounds("fff") == "ppf")
    }

    @Test func `a change is proposed once, however long its commit takes`() {
        var harness = Harness.passingCheck(fall: 1)
        let before = harness.leader.lastIndex
        harness.cluster.intercept = {
            if case .raft(let message) = $2, case .append(let append) = message.body, !append.entries.isEmpty {
                nil
            } else {
                $2
            }
        }
        #expect(harness.rounds("ff") == "pp")
        #expect(harness.leader.lastIndex == before.next)
    }

    @Test func `a check of Consul's API recovers by its own threshold, however often it has failed`() {
        var harness = Harness(members: 1)
        harness.register(fall: 1, label: Array("{}".utf8))
        harness.pass(100)
        #expect(harness.rounds(String(repeating: "fpp", count: 5)) == String(repeating: "ffp", count: 5))
    }
}
