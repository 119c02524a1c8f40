import ConcordDeploy
import Foundation
import Testing

@Suite struct DeployRestartTests {
    private let floor = DeployLimits.featureLevelFloor

    @Test(arguments: [0, 1])
    func `an upgrade caps the level that the cluster has, and then takes one member at a time`(above: Int) throws {
        var cluster = try Rehearsal(featureLevel: floor + above, build: "0.10.0+abc1234")
        let steps = try cluster.run(.upgrade(["a", "c"]))
        #expect(steps.calls == ["a install", "a package", "a restart", "c install", "c package", "c restart"])
        #expect(try cluster.setting("CONCORD_FEATURE_LEVEL_MAX", of: "b") == "\(floor + above)")
        #expect(cluster.installed("concord.env", on: "a")?.contains("LEVEL_MAX=\(floor + above)\n") == true)
    }

    @Test func `a cluster that is still capped below the floor is told both ways out, and is not touched`() throws {
        let reason = try Rehearsal(featureLevel: floor - 1).refusal(.upgrade([]))
        #expect(
            reason.hasPrefix("the cluster is at feature level \(floor - 1). A rolling upgrade needs level \(floor)"))
        #expect(reason.contains("'concord-deploy set CONCORD_FEATURE_LEVEL_MAX= && concord-deploy restart'"))
        #expect(reason.contains("stop all members"))
    }

    @Test func `a member of an older release is named, even if the upgrade is for another`() throws {
        var cluster = try Rehearsal(featureLevel: floor - 1)
        cluster.changeCluster { $0.members[1].build = "0.4.0+87fbb79" }
        let reason = cluster.refusal(.upgrade(["a"]))
        #expect(reason.contains("b runs 0.4.0+87fbb79"))
        #expect(reason.contains("upgrade to \(DeployLimits.floorRelease) with that release's concord-deploy"))
    }

    @Test func `the ways out work below the floor`() throws {
        var cluster = try Rehearsal(featureLevel: floor - 1)
        try cluster.run(.set(["CONCORD_FEATURE_LEVEL_MAX=\(floor - 1)"]))
        try cluster.run(.install([], isForced: false))
        try cluster.run(.set(["CONCORD_FEATURE_LEVEL_MAX="]))
        var stopped = cluster
        try cluster.run(.restart([]))
        #expect(cluster.installed("concord.env", on: "c")?.contains("LEVEL_MAX") == false)
        for name in ["a", "b", "c"] { stopped.change(name) { $0.state = .stopped } }
        #expect(try stopped.run(.start([])).calls.prefix(4) == ["a install", "a start", "b install", "b start"])
    }

    @Test func `an upgrade that lacks the level, the package or a machine writes no cap`() throws {
        var silent = try Rehearsal()
        var bare = silent
        var cut = silent
        silent.facts.cluster = .failed("no leader")
        #expect(silent.refusal(.upgrade([])).hasSuffix("nothing was changed: no leader"))
        bare["concord.deb"] = nil
        #expect(bare.refusal(.upgrade([])).contains("no concord.deb"))
        cut.facts.machines["c"] = .unreachable
        #expect(cut.refusal(.upgrade([])) == "c cannot be reached")
    }

    @Test func `a restart begins with the members that are down`() throws {
        var cluster = try Rehearsal()
        cluster.change("b") { $0.state = .stopped }
        #expect(try cluster.run(.restart([])).calls.filter { $0.hasSuffix("restart") }.map(\.first) == ["b", "a", "c"])
    }

    @Test func `a member stops only if the doctor agrees, or if it is the only voter`() throws {
        var cluster = try Rehearsal()
        cluster.facts.objections[.objectionToStop("a")] = "No"
        #expect(throws: DeployStop.notYet("a keeps running:\nNo")) { try cluster.run(.restart([])) }
        cluster.changeCluster { for index in 1...2 { $0.members[index].role = .observer } }
        #expect(cluster.refusal(.awaitMayStop("a")) == "")
    }

    @Test func `a learner, a silent member and one that is not ready are waited for`() throws {
        var cluster = try Rehearsal()
        cluster.changeCluster { $0.members[0].role = .learner }
        cluster.changeCluster { $0.members[1].isSilent = true }
        cluster.facts.truths[.isReady(url: "c")] = false
        for name in ["a", "b", "c"] { #expect(cluster.refusal(.awaitReady(name)).hasPrefix("not yet: \(name) is not")) }
    }

    @Test func `a change of the secret takes two rounds, and an interrupted one keeps its secrets`() throws {
        var cluster = try Rehearsal()
        let old = cluster["cluster.secret"]
        cluster.facts.objections[.objectionToStop("b")] = "No"
        #expect(throws: DeployStop.self) { try cluster.run(.newSecret) }
        let new = cluster["cluster.secret"]
        #expect(new != old)
        #expect(cluster.installed("previous.secret", on: "a") == old)
        cluster.facts.objections[.objectionToStop("b")] = ""
        #expect(try cluster.run(.newSecret).calls.count { $0.hasSuffix("restart") } == 6)
        #expect(cluster.installed("cluster.secret", on: "c") == new)
        #expect(cluster["previous.secret"] == nil)
    }

    @Test func `no command acts on another cluster that answers`() throws {
        var cluster = try Rehearsal()
        cluster.changeCluster { $0.id = "2" }
        for stage in [DeployStage.recordClusterID, .upgrade([]), .remove("a")] {
            #expect(cluster.refusal(stage) == "cluster 2 answers, and a.env names another")
        }
    }
}
