import Testing

/// A caller has no agent, and the members may probe nothing.
@Suite struct UnwatchedMachineTests {
    @Test(arguments: [
        ("agent/service/register", #"{"Name":"web","Port":80}"#), ("session/create", ""),
        ("session/create", #"{"TTL":"0s","Checks":[]}"#),
    ])
    func `what only the death of the machine would end is refused`(route: String, body: String) {
        let reply = ConsulHarness(probing: "").fetch("PUT /v1/" + route, body)
        #expect(reply.status == 400 && reply.body.contains("--probe-allow") && reply.body.contains("a TTL"))
        #expect(ConsulHarness().fetch("PUT /v1/" + route, body).status == 200)
    }

    @Test(arguments: [
        ("agent/service/register", #"{"Name":"web","Check":{"TTL":"1m"}}"#), ("session/create", #"{"TTL":"15s"}"#),
        ("catalog/register", #"{"Node":"n","Address":"10.0.0.9","Service":{"Service":"db"}}"#),
    ])
    func `what has a TTL or is meant to last is accepted`(route: String, body: String) {
        #expect(ConsulHarness(probing: "").fetch("PUT /v1/" + route, body).status == 200)
    }
}
