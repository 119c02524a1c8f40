import ConcordScenarios
import Testing

@Suite struct EtcdEpisodeTests {
    @Test(arguments: Subject.etcd.claims)
    func `an episode's claim holds`(claim: String) throws { try Subject.etcd.check(claim) }
}
