import ConcordScenarios
import Testing

@Suite struct EndpointsEpisodeTests {
    @Test(arguments: Subject.endpoints.claims)
    func `an episode's claim holds`(claim: String) throws { try Subject.endpoints.check(claim) }
}
