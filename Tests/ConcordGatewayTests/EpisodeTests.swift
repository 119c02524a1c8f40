import ConcordScenarios
import Testing

@Suite struct GatewayEpisodeTests {
    @Test(arguments: EpisodeSuite.gateway.claims)
    func `an episode's claim holds`(claim: String) throws { try EpisodeSuite.gateway.check(claim) }
}
