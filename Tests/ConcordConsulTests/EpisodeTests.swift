import ConcordScenarios
import Testing

@Suite struct ConsulEpisodeTests {
    @Test(arguments: EpisodeSuite.consul.claims)
    func `an episode's claim holds`(claim: String) throws { try EpisodeSuite.consul.check(claim) }
}
