import ConcordScenarios
import Testing

@Suite struct ReplicaEpisodeTests {
    @Test(arguments: Subject.replica.claims)
    func `an episode's claim holds`(claim: String) throws { try Subject.replica.check(claim) }
}
