import ConcordScenarios
import Testing

@Suite struct StateEpisodeTests {
    @Test(arguments: EpisodeSuite.state.claims)
    func `an episode's claim holds`(claim: String) throws { try EpisodeSuite.state.check(claim) }
}
