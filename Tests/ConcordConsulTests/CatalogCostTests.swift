import ConcordConsul
import ConcordScenarios
import ConcordScripted
import Testing

/// A small answer takes little work in a large catalog, so it needs no worker.
@Suite struct CatalogCostTests {
    private let consul = ConsulHarness()

    private func register(node: Int, _ service: String, port: Int = 80, status: String = "passing") {
        let body = """
            {"Node":"n\(node)","Address":"10.9.0.1","Service":{"Service":"\(service)","Port":\(port),"Tags":["t"]},\
            "Check":{"CheckID":"\(service)","ServiceID":"\(service)","Status":"\(status)"}}
            """
        #expect(consul.fetch("PUT /v1/catalog/register", body).status == 200)
    }

    @Test func `a read of one node, of what is critical or of the names looks at nothing else`() {
        for node in 0..<100 { register(node: node, "web") }
        register(node: 7, "db", status: "critical")
        consul.holdsJobs = true
        for target in ["catalog/node/N7", "health/node/n7", "health/state/critical", "catalog/services"] {
            #expect(consul.fetch("GET /v1/" + target).body.contains(#""db""#), "\(target)")
        }
    }

    @Test func `a name with a separator stands for its keys without a look at them`() {
        var settings = ConsulSettings()
        settings.inlineBytes = 1000
        let consul = ConsulHarness(settings)
        for number in 0..<100 { consul.fetch("PUT /v1/kv/app/\(number % 2)/\(number)", "value") }
        consul.holdsJobs = true
        #expect(consul.fetch("GET /v1/kv/app/?keys&separator=/").body == #"["app/0/","app/1/"]"#)
    }
}
