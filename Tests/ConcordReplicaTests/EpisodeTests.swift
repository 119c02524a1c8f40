import ConcordScenarios
import Testing

@Suite struct ReplicaEpisodeTests {
    @Test(arguments: EpisodeSuite.replica.claims)
    func `an episode's claim holds`(claim: String) throws { try EpisodeSuite.replica.check(claim) }
}
