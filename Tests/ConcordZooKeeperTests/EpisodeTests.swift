import ConcordScenarios
import Testing

@Suite struct ZooKeeperEpisodeTests {
    @Test(arguments: EpisodeSuite.zooKeeper.claims)
    func `an episode's claim holds`(claim: String) throws { try EpisodeSuite.zooKeeper.check(claim) }
}
