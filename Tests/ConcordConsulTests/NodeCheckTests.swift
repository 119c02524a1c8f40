import ConcordModel
import ConcordScenarios
import ConcordState
import Testing

/// The checks of a whole node. The caller's node is 10.0.0.1, and has the service `web`.
@Suite struct NodeCheckTests {
    private let consul = ConsulHarness()

    init() {
        put("agent/service/register", #"{"Name":"web","Port":80}"#)
    }

    private func put(_ route: String, _ body: String = "") {
        let reply = consul.fetch("PUT /v1/\(route)", body)
        #expect(reply.status == 200, "\(route): \(reply.body)")
    }

    private func read(_ route: String) -> String { consul.fetch("GET /v1/\(route)").body }

    /// Whether Consul's API, both zones of DNS and Concord's own list have an instance of the service.
    private func lists(_ service: String = "web") -> [Bool] {
        var budget = StepBudget(steps: StepBudget.unlimited)
        let answer = consul.state.answer(.coordination(.instances(service: Array(service.utf8))), &budget)
        guard case .coordination(.instances(let own)) = answer else { return [] }
        #expect(consul.state.brokenInvariants == [])
        return [
            read("health/service/\(service)?passing").contains("10.0.0."),
            read("concord/addresses?service=\(service)").contains("10.0.0."),
            read("concord/addresses?label=\(service)").contains("10.0.0."), own.contains(where: \.isListed),
        ]
    }

    private let everywhere = [true, true, true, true]
    private let nowhere = [false, false, false, false]

    @Test func `a failing one unlists every service of the node, also a later one`() {
        put("agent/check/register", #"{"Name":"disk","TTL":"1h"}"#)
        put("agent/service/register", #"{"Name":"db","Port":81}"#)
        #expect(lists() == nowhere && lists("db") == nowhere)
        put("agent/check/pass/disk")
        #expect(lists() == everywhere && lists("db") == everywhere)
        put("agent/check/warn/disk")
        #expect(lists() == [false, true, true, true])
        put("agent/check/update/disk", #"{"Status":"critical","Output":"full"}"#)
        #expect(lists() == nowhere && consul.fetch("GET /v1/agent/health/service/id/web").status == 503)
        put("agent/check/deregister/disk")
        #expect(lists() == everywhere && !read("agent/checks").contains("disk"))
    }

    @Test func `one whose TTL runs out fails`() {
        put("agent/check/register", #"{"Name":"disk","TTL":"2s","Status":"passing"}"#)
        #expect(lists() == everywhere)
        consul.pass(4000)
        #expect(lists() == nowhere)
    }

    @Test func `it shows with its node, and is no service`() {
        put("agent/check/register", #"{"ID":"disk space","Name":"Disk","TTL":"1h"}"#)
        let shown = #""CheckID":"disk space","Name":"Disk","Status":"critical","Notes":"","Output":"","ServiceID":"","#
        for route in ["agent/checks", "health/node/10.0.0.1", "health/state/critical", "health/service/web"] {
            #expect(read(route).contains(shown), "\(route)")
        }
        for route in ["agent/services", "catalog/services", "catalog/node/10.0.0.1", "health/checks/web"] {
            #expect(!read(route).contains("disk") && !read(route).contains(NodeChecks.name), "\(route)")
        }
        var budget = StepBudget(steps: StepBudget.unlimited)
        let answer = consul.state.answer(.coordination(.services), &budget)
        guard case .coordination(.services(let all)) = answer else { return _ = Issue.record("\(answer)") }
        #expect(all.map(\.name) == [Array("web".utf8)])
        #expect(consul.fetch("PUT /v1/agent/service/register", #"{"Name":"@node"}"#).status == 400)
    }

    @Test func `a change that unlists nothing still wakes the queries of the node's services`() {
        put("agent/check/register", #"{"Name":"disk","TTL":"1h","Status":"passing"}"#)
        let waiting = consul.dialHTTP()
        waiting.send("GET /v1/health/service/web?index=\(consul.state.revision.consulIndex)")
        consul.pass(30)
        #expect(waiting.body.isEmpty)
        put("agent/check/warn/disk")
        consul.pass(1000)
        #expect(waiting.body.contains("warning"))
    }

    @Test func `the catalog takes several beside a service, and states them anew`() {
        func register(_ status: String) {
            let checks = #"[{"Name":"ping","Status":"\#(status)"},{"Name":"load","Status":"passing"}]"#
            put(
                "catalog/register",
                #"{"Node":"Far","Address":"10.0.0.9","Service":{"Service":"db"},"Checks":\#(checks)}"#)
        }
        register("critical")
        #expect(lists("db") == nowhere && lists() == everywhere)
        register("passing")
        #expect(lists("db") == everywhere && read("health/node/far").contains("load"))
        register("critical")
        put("catalog/deregister", #"{"Node":"far","CheckID":"ping"}"#)
        #expect(lists("db") == everywhere)
        put("catalog/deregister", #"{"Node":"far"}"#)
        #expect(read("health/node/far") == "[]")
    }

    @Test func `an id passes between the node and a service`() {
        put("agent/service/register", #"{"Name":"db","Port":81}"#)
        put("agent/check/register", #"{"Name":"disk","TTL":"1h"}"#)
        put("agent/check/register", #"{"Name":"disk","TTL":"1h","ServiceID":"db"}"#)
        #expect(lists() == everywhere && lists("db") == nowhere)
        put("agent/check/register", #"{"Name":"disk","TTL":"1h","Status":"passing"}"#)
        #expect(lists() == everywhere && lists("db") == everywhere)
    }

    @Test func `a right on one service cannot unlist the others`() {
        put("agent/check/register", #"{"Name":"disk","TTL":"1h"}"#)
        let token = consul.issueToken("web", Right(.services, .write, Key(text: "/web")))
        let requests = [
            ("register", #"{"Name":"load","TTL":"1h"}"#), ("pass/disk", ""), ("deregister/disk", ""),
            ("register", #"{"Name":"disk","TTL":"1h","ServiceID":"web"}"#),
        ]
        for (route, body) in requests {
            #expect(consul.fetch("PUT /v1/agent/check/\(route)", body, token: token).status == 403, "\(route)")
        }
        let agents = ["10.0.0.2", "10.0.0.1"].map {
            consul.issueToken("a\($0.suffix(1))", Right(toRunMachine: Array($0.utf8)))
        }
        #expect(agents.map { consul.fetch("PUT /v1/agent/check/pass/disk", token: $0).status } == [403, 200])
    }

    @Test func `they have a limit and a feature level`() {
        let (line, check) = ("PUT /v1/agent/check/register", #"{"Name":"disk","TTL":"1h"}"#)
        #expect(ConsulHarness(level: NodeChecks.featureLevel - 1).fetch(line, check).body.contains("upgrade all"))
        for number in 0..<NodeChecks.countMax {
            put("agent/check/register", check.replacing("disk", with: "c\(number)"))
        }
        #expect(consul.fetch(line, check).body.contains("limit of 64"))
        put("agent/check/register", check.replacing("disk", with: "c0"))
    }
}
