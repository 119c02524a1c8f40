import ConcordModel
import ConcordScenarios
import ConcordScripted
import Testing

@Suite struct LoginTests {
    private let etcd: EtcdHarness

    init() { self.init(level: ModelLimits.featureLevel) }

    private init(level: UInt16) {
        etcd = EtcdHarness(level: level)
        etcd.call("auth/user/add", #"{"name":"root","password":"secret"}"#)
        etcd.call("auth/user/grant", #"{"user":"root","role":"root"}"#)
        #expect(etcd.result("auth/enable") == "ok")
    }

    private func logIn(_ name: String = "root", _ password: String = "secret", at member: Int? = nil) -> String {
        let client = etcd.begin("auth/authenticate", #"{"name":"\#(name)","password":"\#(password)"}"#, at: member)
        return client.takeBody().firstMatch(of: /"token":"([^"]*)"/).map { String($0.output.1) } ?? ""
    }

    private func works(_ login: String, at member: Int? = nil) -> Bool {
        etcd.begin("kv/range", #"{"key":"YQ=="}"#, token: login, at: member).status == 200
    }

    @Test func `a login works on every member, and ends where it has been idle for five minutes`() {
        let busy = logIn(at: etcd.leader)
        #expect(works(busy) && works(busy, at: etcd.leader))
        etcd.pass(2000)
        let later = logIn()
        for _ in 0..<2 {
            etcd.pass(290_000)
            #expect(works(busy))
        }
        #expect(etcd.result("kv/range", #"{"key":"YQ=="}"#, token: later) == "invalid auth token")
        #expect(!works(busy, at: etcd.leader) && works(logIn()))
    }

    @Test func `a login cannot be dated anew, exchanged for another, or used as a token`() {
        let parts = logIn().split(separator: ".").map(String.init)
        etcd.pass(301_000)
        let fresh = logIn().split(separator: ".").map(String.init)
        #expect(works(fresh.joined(separator: ".")) && !works(parts[0] + "." + fresh[1]) && !works(fresh[0]))
        #expect(logIn("root", fresh.joined(separator: ".")).isEmpty && logIn("root", fresh[0]).isEmpty)
        #expect(
            [fresh[0], fresh.joined(separator: ".")].allSatisfy {
                etcd.fetch("GET /v1/kv?children", token: $0).status == 401
            })
    }

    @Test func `a login that has ended still renews leases, and does not come back by that`() {
        let login = logIn()
        #expect(etcd.result("lease/grant", #"{"TTL":1000,"ID":5}"#, token: login) == "ok")
        etcd.pass(301_000)
        #expect(etcd.call("lease/keepalive", #"{"ID":5}"#, token: login).contains(#""TTL":"1000""#))
        #expect(!works(login))
    }

    @Test func `a member that has missed a new password does not refuse its login`() {
        let old = logIn()
        etcd.unreachable = [etcd.follower]
        _ = etcd.begin("auth/user/changepw", #"{"name":"root","password":"other"}"#, token: old, at: etcd.leader)
        let client = etcd.begin("kv/range", #"{"key":"YQ=="}"#, token: logIn("root", "other", at: etcd.leader))
        etcd.unreachable = []
        etcd.pass(2000)
        #expect(client.status == 200 && !works(old))
    }

    @Test func `a watch that began with a login while access control was off goes on when it is on again`() {
        let login = logIn(at: etcd.leader)
        #expect(etcd.begin("auth/disable", "", token: login, at: etcd.leader).status == 200)
        let watch = etcd.begin("watch", #"{"create_request":{"key":"YQ=="}}"#, token: login)
        #expect(etcd.result("auth/enable") == "ok" && etcd.result("kv/put", #"{"key":"YQ=="}"#, token: login) == "ok")
        #expect(watch.takeBody().contains("events"))
    }

    @Test func `beside members of the last release, a login is a plain token`() {
        let tests = LoginTests(level: ModelLimits.featureLevelFloor)
        #expect(tests.etcd.fetch("GET /v1/kv?children", token: tests.logIn()).status == 200)
    }
}
