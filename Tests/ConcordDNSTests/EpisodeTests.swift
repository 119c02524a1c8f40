import ConcordScenarios
import Testing

@Suite struct DNSEpisodeTests {
    @Test(arguments: Subject.dns.claims)
    func `an episode's claim holds`(claim: String) throws { try Subject.dns.check(claim) }
}
