import ConcordScenarios
import Testing

@Suite struct ZooKeeperEpisodeTests {
    @Test(arguments: Subject.zooKeeper.claims)
    func `an episode's claim holds`(claim: String) throws { try Subject.zooKeeper.check(claim) }
}
