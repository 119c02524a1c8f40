import ConcordModel
import Testing

/// The checks that came with feature level 7.
@Suite struct ExtendedCheckTests {
    private func register(_ check: String, in consul: ConsulHarness) -> (status: Int, body: String) {
        consul.fetch("PUT /v1/agent/service/register", #"{"Name":"web","Check":{\#(check)}}"#)
    }

    @Test(arguments: [
        #""HTTP":"http://h","Interval":"1h","Method":"POST""#, #""HTTP":"http://h","Interval":"1h","Body":"x""#,
        #""TCP":"h:1","Interval":"1h","FailuresBeforeWarning":1,"FailuresBeforeCritical":2"#, #""TTL":"26h""#,
    ])
    func `an extended check waits for its feature level`(check: String) {
        let early = register(check, in: ConsulHarness(level: HealthLimits.extendedFeatureLevel - 1))
        #expect(early.status == 500 && early.body.contains("upgrade all members"))
        #expect(register(check, in: ConsulHarness()).status == 200)
    }

    @Test func `a password in a URL needs no new level, and no reply shows it`() {
        let consul = ConsulHarness(level: HealthLimits.extendedFeatureLevel - 1)
        let replies = [
            register(#""HTTP":"http://me:SECRET@h/up","Interval":"1h""#, in: consul),
            consul.fetch("GET /v1/health/service/web"), consul.fetch("GET /v1/agent/checks"),
            register(#""HTTP":"http://me:SECRET@10.9.9.9/","Interval":"1h""#, in: consul),
            register(#""HTTP":"http://me:SECRET/x@h/","Interval":"1h""#, in: consul),
        ]
        #expect(replies.map(\.status) == [200, 200, 200, 400, 400] && !replies.contains { $0.body.contains("SECRET") })
    }

    @Test func `a body that does not fit is refused`() {
        let check = #""HTTP":"http://h","Interval":"1h","Body":"\#(String(repeating: "x", count: 16 << 10))""#
        let reply = register(check, in: ConsulHarness())
        #expect(reply.status == 400 && reply.body.contains("16 KiB"))
    }
}
