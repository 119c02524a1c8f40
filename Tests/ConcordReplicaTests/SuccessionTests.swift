import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState
import Testing

@Suite struct SuccessionTests {
    @Test(arguments: [[0, 0, 30], [0, 30, 0]])
    func `a stopping leader hands over within its site`(places: [Int]) {
        let cluster = SiteCluster(places: places)
        for round in 0..<5 as Range<UInt64> {
            let stopped = cluster.leader
            cluster.members[stopped].inputs += [.endWaits, .leaveOffice]
            cluster.run(300)
            #expect(cluster.leader != stopped && places[cluster.leader] == 0)
            cluster.restart(stopped)
            cluster.run(1200 + 10 * round)
        }
    }

    @Test func `the lead goes to the highest priority once, and the lowest leads if nobody else can`() {
        let cluster = SiteCluster(places: [0, 0, 0])
        let term = cluster.term
        cluster.assign(priorities: [0, 60, 70])
        cluster.run(15_000)
        #expect(cluster.leader == 2 && cluster.term == term + 1)
        cluster.unreachable = [1]
        cluster.put()
        cluster.members[1].inputs.append(.diskSpace(isFull: true))
        cluster.cutOff([2], for: 10_000)
        #expect(cluster.leader == 0)
    }

    @Test(arguments: [[0], [0, 1]]) func `a site that keeps failing gets the lead ever more rarely`(site: [Int]) {
        let cluster = SiteCluster(places: Array(repeating: 0, count: 2 * site.count + 1))
        cluster.assign(priorities: site.map { _ in 100 })
        var failures = 0
        for _ in 0..<12 {
            if site.contains(cluster.leader) { failures += 1 }
            cluster.cutOff(site, for: 2000)
            cluster.run(8000)
        }
        #expect(failures == 3 * site.count)
    }
}
