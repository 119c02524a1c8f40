import ConcordScenarios
import Testing

@Suite struct EndpointsEpisodeTests {
    @Test(arguments: EpisodeSuite.endpoints.claims)
    func `an episode's claim holds`(claim: String) throws { try EpisodeSuite.endpoints.check(claim) }
}
