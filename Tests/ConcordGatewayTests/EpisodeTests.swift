import ConcordScenarios
import Testing

@Suite struct GatewayEpisodeTests {
    @Test(arguments: Subject.gateway.claims)
    func `an episode's claim holds`(claim: String) throws { try Subject.gateway.check(claim) }
}
