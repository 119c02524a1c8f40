import Testing

@Suite struct ConsulReadinessTests {
    @Test func `a member whose reads fail names no leader`() {
        let consul = ConsulHarness()
        #expect(consul.fetch("GET /v1/status/leader").body.hasPrefix("\"m"))
        consul.failReads()
        #expect(consul.fetch("GET /v1/status/leader").body.hasPrefix("\"\""))
    }
}
