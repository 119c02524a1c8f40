import ConcordScenarios
import Testing

@Suite struct StateEpisodeTests {
    @Test(arguments: Subject.state.claims)
    func `an episode's claim holds`(claim: String) throws { try Subject.state.check(claim) }
}
