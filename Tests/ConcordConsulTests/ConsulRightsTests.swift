import ConcordModel
import Testing

/// Consul's API is no way around the rights.
@Suite struct ConsulRightsTests {
    private func service(_ level: Right.Level, _ name: String) -> Right { Right(.services, level, Key(text: name)) }

    @Test(arguments: [["web", "Web"], ["Web", "web"]])
    func `a right on one spelling of a service gives nothing on another`(order: [String]) {
        let consul = ConsulHarness()
        let tokens = [
            "web": consul.issueToken("lower", service(.write, "/web")),
            "Web": consul.issueToken("upper", service(.write, "/Web")),
        ]
        let reader = consul.issueToken("reader", Right(.services, .read))
        func ports(_ target: String, as token: String?) -> [Substring]? {
            let (status, body) = consul.fetch("GET /v1/" + target, token: token)
            return status == 200 ? Array(Set(body.matches(of: /\b700\d\b/).map(\.output))).sorted() : nil
        }
        for name in order {
            let port = name == "web" ? 7001 : 7002
            let body = #"{"ID":"i\#(port)","Name":"\#(name)","Address":"10.9.0.1","Port":\#(port)}"#
            #expect(consul.fetch("PUT /v1/agent/service/register", body, token: tokens[name]).status == 200)
            guard name == order[0] else { continue }
            // The only spelling answers for all, but only to those who may read it.
            #expect(ports("health/service/" + order[1], as: reader) == ["\(port)"])
            #expect(ports("health/service/" + order[1], as: tokens[order[1]]) == nil)
            #expect(ports("concord/addresses?service=" + order[1], as: tokens[order[1]]) == nil)
        }
        for route in ["health/service/", "catalog/service/", "concord/addresses?service="] {
            #expect(ports(route + "Web", as: tokens["Web"]) == ["7002"])
            #expect(ports(route + "web", as: tokens["Web"]) == nil)
            #expect(ports(route + "web", as: tokens["web"]) == ["7001"])
        }
    }

    @Test func `a token without any right is told the one that a renewal needs`() {
        let consul = ConsulHarness()
        let token = consul.issueToken("idle")
        let reply = consul.fetch("PUT /v1/session/renew/81e0b8b8-cb5e-5b7f-0000-000000000026", token: token)
        #expect(reply.status == 403 && reply.body.contains("leases:write"))
    }

    @Test func `a reply with several spellings is not kept when access control begins`() {
        let consul = ConsulHarness()
        for (name, port) in [("web", 7001), ("Web", 7002)] {
            consul.fetch("PUT /v1/agent/service/register", #"{"ID":"i\#(port)","Name":"\#(name)","Port":\#(port)}"#)
        }
        #expect(consul.fetch("GET /v1/health/service/web").body.contains("i7002"))
        let reply = consul.fetch("GET /v1/health/service/web", token: consul.issueToken("t", service(.read, "/web")))
        #expect(reply.body.contains("i7001") && !reply.body.contains("i7002"))
    }

    @Test func `a member without a leader does not call a new token unknown, even in a stale read`() {
        let consul = ConsulHarness()
        let old = consul.issueToken("old", Right(.services, .read))
        consul.pass(100)
        consul.unreachable = [consul.follower]
        let new = consul.issueToken("new", Right(.services, .read))
        consul.pass(5000)
        #expect(consul.fetch("GET /v1/health/service/web?stale", token: old).status == 200)
        #expect(consul.fetch("GET /v1/health/service/web?stale", token: new).status == 500)
    }

    @Test func `a name with a slash is not below the right on its first part, and the members have one name`() {
        let consul = ConsulHarness()
        let token = consul.issueToken("app", service(.write, "/web"), service(.write, "/Consul"))
        let reader = consul.issueToken("reader", Right(.services, .read))
        #expect(consul.fetch("GET /v1/concord/addresses?service=web/x", token: token).status == 403)
        #expect(consul.fetch("GET /v1/catalog/service/Consul", token: token).status == 403)
        let body = #"{"Name":"Consul","Address":"10.9.0.1","Port":7001}"#
        #expect(consul.fetch("PUT /v1/agent/service/register", body, token: token).status == 200)
        let members = consul.fetch("GET /v1/catalog/service/consul", token: reader)
        #expect(members.status == 200 && !members.body.contains("10.9.0.1"))
    }

    /// Like any other write, it ignores the parameters of reads.
    @Test(arguments: ["", "?stale&consistent", "?wait=soon"])
    func `a transaction whose only write is malformed stays out of the log`(query: String) {
        let consul = ConsulHarness()
        let reader = consul.issueToken("reader", Right(.consul, .read, Key([])))
        let before = consul.lastIndex
        let body = #"[{"KV":{"Verb":"set"}},{"KV":{"Verb":"get","Key":"a"}}]"#
        let reply = consul.fetch("PUT /v1/txn" + query, body, token: reader)
        #expect(reply == (409, #"{"Results":null,"Errors":[{"OpIndex":0,"What":"Must provide key"}]}"#))
        #expect(consul.lastIndex == before)
    }
}
