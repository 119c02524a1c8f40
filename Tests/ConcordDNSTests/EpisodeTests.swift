import ConcordScenarios
import Testing

@Suite struct DNSEpisodeTests {
    @Test(arguments: EpisodeSuite.dns.claims)
    func `an episode's claim holds`(claim: String) throws { try EpisodeSuite.dns.check(claim) }
}
