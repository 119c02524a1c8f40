import ConcordScenarios
import Testing

@Suite struct ConsulEpisodeTests {
    @Test(arguments: Subject.consul.claims)
    func `an episode's claim holds`(claim: String) throws { try Subject.consul.check(claim) }
}
