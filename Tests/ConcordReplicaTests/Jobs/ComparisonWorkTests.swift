import ConcordConsul
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import ConcordState
import Testing

/// A request for few items can still compare many bytes. That work leaves the event loop, and has a limit.
@Suite struct ComparisonWorkTests {
    private let etcd = EtcdHarness()

    private func holdJobs(_ isHolding: Bool) {
        for member in etcd.cluster.members.cluster.members { member.held = isHolding ? [.gatewayJobs] : [] }
    }

    // MARK: etcd's protocol

    private func put(_ key: UInt8, _ value: [UInt8]) {
        let operation = Operation.etcd(.transaction(EtcdTransaction(then: [.put(EtcdPut([key], value))])))
        _ = etcd.cluster.request(.write(operation, .none), at: etcd.cluster.leader)
        etcd.pass(10)
    }

    private var sortedRead: EtcdRead {
        var read = EtcdRead(EtcdRange([0], end: [0]))
        read.target = .value
        read.order = .ascending
        read.isKeysOnly = true
        return read
    }

    @Test func `sorting by value costs the bytes that it compares`() {
        func steps() -> Int {
            var budget = StepBudget()
            _ = etcd.cluster.state.answer(EtcdTransaction(then: [.read(sortedRead)]), &budget)
            return StateLimits.stepsPerAnswerMax - budget.stepsLeft
        }
        let filler = [UInt8](repeating: 0, count: 100_000)
        for key in 1...5 as ClosedRange<UInt8> { put(key, [key] + filler) }
        #expect(steps() < 200)
        for key in 1...5 as ClosedRange<UInt8> { put(key, filler + [key]) }
        #expect(steps() > 4 * 100_000 / 256)
    }

    @Test func `values sort by their bytes, and a prefix first`() {
        let long = [UInt8](repeating: 7, count: 16)
        let values: [[UInt8]] = [[], [0], [0, 0], [0, 1], [7], long, long + [0], long + [0], long + [1], [255]]
        for (position, value) in values.enumerated().reversed() { put(UInt8(100 - position), value) }
        var (read, budget) = (sortedRead, StepBudget())
        read.isKeysOnly = false
        guard
            case .success(.transaction(_, let steps)) = etcd.cluster.state.answer(
                EtcdTransaction(then: [.read(read)]), &budget),
            case .read(_, let entries, _, _) = steps[0]
        else { return _ = Issue.record("the read has failed") }
        #expect(entries.map { Array($0.value) } == values)
    }

    // MARK: Consul's API

    private func register(tagsCount: Int, at consul: any FrontEnd) {
        let tags = (0..<tagsCount).map { #""T\#($0)""# }.joined(separator: ",")
        let meta = (0..<20).map { #""k\#($0)":"v""# }.joined(separator: ",")
        let body = #"{"Name":"web","Address":"10.9.0.1","Tags":[\#(tags)],"Meta":{\#(meta)},"Check":{"TTL":"1h"}}"#
        #expect(etcd.fetch("PUT /v1/agent/service/register", body, from: consul).status == 200)
    }

    @Test(arguments: ["health/service/web?", "catalog/service/web?", "catalog/services?", "agent/services?"])
    func `a long selection counts towards the work of a read`(target: String) {
        let consul = etcd.serveConsul()
        register(tagsCount: 400, at: consul)
        let field = target.hasPrefix("health") ? "Service.Tags" : target.hasPrefix("agent") ? "Tags" : "ServiceTags"
        func selection(_ count: Int) -> String {
            "filter=" + (0..<count).map { "T\(399 - $0)+in+\(field)" }.joined(separator: "+and+")
        }
        holdJobs(true)
        #expect(etcd.fetch("GET /v1/" + target + selection(1), from: consul).body.contains("T399"))
        #expect(etcd.fetch("GET /v1/" + target + selection(100), from: consul).status == 0)
        holdJobs(false)
        etcd.pass(10)
        #expect(etcd.fetch("GET /v1/" + target + selection(100), from: consul).body.contains("T399"))
    }

    @Test(arguments: ["health/service/web?filter=T1+not+in+Service.Tags", "agent/services?filter=T1+not+in+Tags"])
    func `a read is refused once it has used up its budget, and not for the length of its request`(target: String) {
        var settings = ConsulSettings()
        settings.extraSteps = 50_000
        let consul = etcd.serveConsul(settings)
        register(tagsCount: 1000, at: consul)
        let field = target.hasPrefix("health") ? "Service.Tags" : "Tags"
        func status(seeking tag: String) -> Int {
            let terms = String(repeating: "+or+\(tag)+not+in+\(field)", count: 200)
            return etcd.fetch("GET /v1/" + target + terms, from: consul).status
        }
        #expect([status(seeking: "T1"), status(seeking: "T999")] == [200, 413])
    }

    /// No estimate had foreseen that a reply repeats these.
    @Test(arguments: ["health/service/web", "catalog/service/web", "health/service/web?node-meta=k0:v"])
    func `the metadata of a node counts for each of its instances`(target: String) {
        let consul = etcd.serveConsul()
        let meta = (0..<1000).map { #""k\#($0)":"v""# }.joined(separator: ",")
        func register(_ id: Int) {
            let service = #""Service":{"Service":"web","ID":"\#(id)"}"#
            let body = #"{"Node":"n","Address":"10.9.0.1","NodeMeta":{\#(meta)},\#(service)}"#
            #expect(etcd.fetch("PUT /v1/catalog/register", body, from: consul).status == 200)
        }
        register(0)
        holdJobs(true)
        #expect(etcd.fetch("GET /v1/" + target, from: consul).body.contains("k999"))
        for id in 1..<12 { register(id) }
        #expect(etcd.fetch("GET /v1/" + target, from: consul).status == 0)
        holdJobs(false)
        etcd.pass(10)
        #expect(etcd.fetch("GET /v1/" + target, from: consul).body.contains("k999"))
    }

    /// Long lists stay encoded while a read holds many instances.
    @Test func `many tags and much metadata are listed, matched and filtered like few`() {
        let consul = etcd.serveConsul()
        register(tagsCount: 100, at: consul)
        for (target, isListed) in [
            ("health/service/web?tag=t99&tag=T0&tag=t99", true), ("health/service/web?tag=t99&tag=T100", false),
            ("health/checks/web?filter=T99+in+ServiceTags", true), ("agent/checks?filter=T100+in+ServiceTags", false),
            ("catalog/service/web?filter=k19+in+ServiceMeta", true), ("agent/services?filter=Meta.k19==v", true),
            ("catalog/node/10.0.0.1?filter=Meta.k19==w", false), ("catalog/node-services/10.0.0.1", true),
            ("catalog/services", true), ("agent/health/service/name/web", true),
        ] {
            #expect(
                etcd.fetch("GET /v1/" + target, from: consul).body.contains(#""T98","T99"]"#) == isListed, "\(target)")
        }
    }
}
