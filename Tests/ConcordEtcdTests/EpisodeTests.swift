import ConcordScenarios
import Testing

@Suite struct EtcdEpisodeTests {
    @Test(arguments: EpisodeSuite.etcd.claims)
    func `an episode's claim holds`(claim: String) throws { try EpisodeSuite.etcd.check(claim) }
}
