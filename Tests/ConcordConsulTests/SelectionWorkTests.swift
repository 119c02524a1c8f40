import ConcordScenarios
import ConcordScripted
import ConcordConsul
import ConcordGateway
import Testing

/// A request for few items can still compare many bytes. That work leaves the event loop, and has a limit.
@Suite struct SelectionWorkTests {
    private func register(tagsCount: Int, at consul: ConsulHarness) {
        let tags = (0..<tagsCount).map { #""T\#($0)""# }.joined(separator: ",")
        let meta = (0..<20).map { #""k\#($0)":"v""# }.joined(separator: ",")
        let body = #"{"Name":"web","Address":"10.9.0.1","Tags":[\#(tags)],"Meta":{\#(meta)},"Check":{"TTL":"1h"}}"#
        #expect(consul.fetch("PUT /v1/agent/service/register", body).status == 200)
    }

    @Test(arguments: ["health/service/web?", "catalog/service/web?", "catalog/services?", "agent/services?"])
    func `a long selection counts towards the work of a read`(target: String) {
        let consul = ConsulHarness()
        register(tagsCount: 400, at: consul)
        let field = target.hasPrefix("health") ? "Service.Tags" : target.hasPrefix("agent") ? "Tags" : "ServiceTags"
        func selection(_ count: Int) -> String {
            "filter=" + (0..<count).map { "T\(399 - $0)+in+\(field)" }.joined(separator: "+and+")
        }
        consul.holdsJobs = true
        #expect(consul.fetch("GET /v1/" + target + selection(1)).body.contains("T399"))
        #expect(consul.fetch("GET /v1/" + target + selection(100)).status == 0)
        consul.holdsJobs = false
        consul.pass(10)
        #expect(consul.fetch("GET /v1/" + target + selection(100)).body.contains("T399"))
    }

    @Test(arguments: ["health/service/web?filter=T1+not+in+Service.Tags", "agent/services?filter=T1+not+in+Tags"])
    func `a read is refused once it has used up its budget, and not for the length of its request`(target: String) {
        var settings = ConsulSettings()
        settings.extraSteps = 50_000
        let consul = ConsulHarness(settings)
        register(tagsCount: 1000, at: consul)
        let field = target.hasPrefix("health") ? "Service.Tags" : "Tags"
        func status(seeking tag: String) -> Int {
            let terms = String(repeating: "+or+\(tag)+not+in+\(field)", count: 200)
            return consul.fetch("GET /v1/" + target + terms).status
        }
        #expect([status(seeking: "T1"), status(seeking: "T999")] == [200, 413])
    }

    @Test(arguments: [(240_000, 200), (300_000, 0)] as [(UInt64, Int)])
    func `a reply is kept for five minutes at most`(pause: UInt64, statusWithoutWorker: Int) {
        let consul = ConsulHarness()
        register(tagsCount: 400, at: consul)
        let read =
            "GET /v1/health/service/web?filter="
            + (300..<400).map { "T\($0)+in+Service.Tags" }.joined(separator: "+and+")
        #expect(consul.fetch(read).status == 200)
        consul.scripted.stall(pause)
        consul.pass(2000)
        consul.holdsJobs = true
        #expect(consul.fetch("GET /v1/kv/other").status == 404)
        #expect(consul.fetch(read).status == statusWithoutWorker)
    }

    @Test func `a large read ends although its subject changes while the worker has it`() {
        var settings = ConsulSettings()
        settings.inlineBytes = 1000
        let consul = ConsulHarness(settings)
        for number in 0..<20 { consul.fetch("PUT /v1/kv/app/\(number)", "value") }
        consul.holdsJobs = true
        let reader = consul.dialHTTP()
        reader.send("GET /v1/kv/app?recurse ")
        consul.pass(30)
        consul.fetch("PUT /v1/kv/app/0", "other")
        #expect(reader.status == 0)
        // The worker finishes one job, and no other.
        consul.holdsJobs = false
        consul.step()
        consul.holdsJobs = true
        consul.pass(30)
        #expect(reader.status == 200 && reader.body.contains("app/19"))
    }

    @Test func `a large read waits for one job of a user with very many, and finds a place`() {
        var settings = ConsulSettings()
        settings.inlineBytes = 0
        let consul = ConsulHarness(settings)
        consul.fetch("PUT /v1/kv/a", "value")
        consul.holdsJobs = true
        let read = #"PUT /v1/txn [{"KV":{"Verb":"get","Key":"a"}}]"#
        let flood = (0..<1002).map { _ in consul.dialHTTP(from: "10.0.0.8") }
        for client in flood { client.send(read) }
        consul.pass(30)
        let other = consul.dialHTTP(from: "10.0.0.9")
        other.send(read)
        consul.pass(30)
        #expect(flood.contains { $0.status == 429 } && other.status == 0)
        for _ in 0..<3 {
            consul.gateway.runOldestJob()
            consul.pass(1)
        }
        #expect(other.status == 200)
    }

    /// No estimate had foreseen that a reply repeats these.
    @Test(arguments: ["health/service/web", "catalog/service/web", "health/service/web?node-meta=k0:v"])
    func `the metadata of a node counts for each of its instances`(target: String) {
        let consul = ConsulHarness()
        let meta = (0..<1000).map { #""k\#($0)":"v""# }.joined(separator: ",")
        func register(_ id: Int) {
            let service = #""Service":{"Service":"web","ID":"\#(id)"}"#
            let body = #"{"Node":"n","Address":"10.9.0.1","NodeMeta":{\#(meta)},\#(service)}"#
            #expect(consul.fetch("PUT /v1/catalog/register", body).status == 200)
        }
        register(0)
        consul.holdsJobs = true
        #expect(consul.fetch("GET /v1/" + target).body.contains("k999"))
        for id in 1..<12 { register(id) }
        #expect(consul.fetch("GET /v1/" + target).status == 0)
        consul.holdsJobs = false
        consul.pass(10)
        #expect(consul.fetch("GET /v1/" + target).body.contains("k999"))
    }

    @Test func `many tags and much metadata are listed, matched and filtered like few`() {
        let consul = ConsulHarness()
        register(tagsCount: 100, at: consul)
        for (target, isListed) in [
            ("health/service/web?tag=t99&tag=T0&tag=t99", true), ("health/service/web?tag=t99&tag=T100", false),
            ("health/checks/web?filter=T99+in+ServiceTags", true), ("agent/checks?filter=T100+in+ServiceTags", false),
            ("catalog/service/web?filter=k19+in+ServiceMeta", true), ("agent/services?filter=Meta.k19==v", true),
            ("catalog/node/10.0.0.1?filter=Meta.k19==w", false), ("catalog/node-services/10.0.0.1", true),
            ("catalog/services", true), ("agent/health/service/name/web", true),
        ] {
            #expect(
                consul.fetch("GET /v1/" + target).body.contains(#""T98","T99"]"#) == isListed, "\(target)")
        }
    }
}
