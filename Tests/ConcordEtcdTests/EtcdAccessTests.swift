import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import ConcordState
import Testing

// In Base64, YQ== is a, Yg== is b, and Yw== is c.

/// The user `app` may read from a to c, and write a.
@Suite struct EtcdAccessTests {
    let etcd = EtcdHarness()
    var root = ""
    var app = ""

    init() {
        for name in ["root", "app"] { etcd.call("auth/user/add", #"{"name":"\#(name)","password":"secret"}"#) }
        etcd.call("auth/role/add", #"{"name":"app"}"#)
        etcd.call("auth/role/grant", #"{"name":"app","perm":{"key":"YQ==","range_end":"Yg=="}}"#)
        etcd.call("auth/role/grant", #"{"name":"app","perm":{"key":"Yg==","range_end":"Yw=="}}"#)
        etcd.call("auth/role/grant", #"{"name":"app","perm":{"permType":"WRITE","key":"YQ=="}}"#)
        #expect(etcd.result("auth/enable") == "root user does not have root role")
        for name in ["root", "app"] { etcd.call("auth/user/grant", #"{"user":"\#(name)","role":"\#(name)"}"#) }
        #expect(etcd.result("auth/enable") == "ok")
        (root, app) = (logIn("root", "secret"), logIn("app", "secret"))
    }

    func logIn(_ name: String, _ password: String) -> String {
        let text = etcd.call("auth/authenticate", #"{"name":"\#(name)","password":"\#(password)"}"#)
        return text.firstMatch(of: /"token":"([^"]*)"/).map { String($0.output.1) } ?? ""
    }

    @Test(arguments: [
        ("kv/range", #"{"key":"YQ==","range_end":"Yw=="}"#, true),
        ("kv/range", #"{"key":"YQ==","range_end":"AA=="}"#, false),
        ("kv/range", #"{"key":"Yw==","serializable":true}"#, false),
        ("kv/put", #"{"key":"YQ=="}"#, true),
        ("kv/put", #"{"key":"Yg=="}"#, false),
        ("kv/deleterange", #"{"key":"YQ==","range_end":"Yg=="}"#, false),
        ("kv/txn", #"{"compare":[{"key":"Yw=="}],"success":[{"request_put":{"key":"YQ=="}}]}"#, false),
        ("kv/txn", #"{"failure":[{"request_txn":{"failure":[{"request_range":{"key":"Yw=="}}]}}]}"#, false),
        ("lease/grant", #"{"TTL":5}"#, true),
        ("lease/keepalive", #"{"ID":5}"#, true),
        ("lock/lock", #"{"name":"Yw=="}"#, false),
        ("election/leader", #"{"name":"Yw=="}"#, false),
        ("maintenance/status", "", true),
        ("maintenance/snapshot", "", false),
        ("maintenance/defragment", "", false),
        ("maintenance/alarm", #"{"action":"ACTIVATE","alarm":"NOSPACE"}"#, false),
        ("maintenance/transfer-leadership", "", false),
        ("concord/import", #"{"begin":true}"#, false),
        ("concord/range", #"{"key":"Yw=="}"#, false),
        ("auth/user/get", #"{"name":"app"}"#, true),
        ("auth/user/get", #"{"name":"root"}"#, false),
        ("auth/user/list", "", false),
        ("auth/user/changepw", #"{"name":"root","password":"mine"}"#, false),
        ("auth/user/grant", #"{"user":"app","role":"root"}"#, false),
        ("auth/disable", "", false),
    ])
    func `a call needs its right, and a stranger has none`(route: String, body: String, isAllowed: Bool) {
        #expect(etcd.result(route, body) == "user name is empty")
        #expect(etcd.result(route, body, token: String(app.dropLast(4)) + "0000") == "invalid auth token")
        #expect(etcd.result(route, body, token: app) == (isAllowed ? "ok" : "permission denied"))
    }

    @Test func `a password opens only its own user, until it is changed`() {
        #expect(app != root && logIn("app", "wrong").isEmpty && logIn("nobody", "secret").isEmpty)
        #expect(logIn("anybody", app).isEmpty)
        etcd.call("auth/user/changepw", #"{"name":"app","password":"other"}"#, token: root)
        #expect(etcd.result("kv/range", #"{"key":"YQ=="}"#, token: app) == "invalid auth token")
        #expect(logIn("app", "secret").isEmpty)
        #expect(etcd.result("kv/range", #"{"key":"YQ=="}"#, token: "Bearer " + logIn("app", "other")) == "ok")
    }

    @Test func `a lease shows and deletes no key that its caller could not`() {
        etcd.call("lease/grant", #"{"ID":1,"TTL":60}"#, token: app)
        etcd.call("kv/put", #"{"key":"Yw==","lease":1}"#, token: root)
        #expect(etcd.result("lease/timetolive", #"{"ID":1}"#, token: app) == "ok")
        #expect(etcd.result("lease/timetolive", #"{"ID":1,"keys":true}"#, token: app) == "permission denied")
        #expect(etcd.result("lease/revoke", #"{"ID":1}"#, token: app) == "permission denied")
        #expect(etcd.call("lease/timetolive", #"{"ID":1,"keys":true}"#, token: root).hasSuffix(#""keys":["Yw=="]}"#))
    }

    @Test func `a watch is refused without its right, and canceled when it loses it`() {
        let denied =
            #""canceled":true,"cancel_reason":"rpc error: code = PermissionDenied desc = etcdserver: permission denied""#
        let watcher = etcd.begin(
            "watch", #"{"create_request":{"key":"Yg=="}}{"create_request":{"key":"Yw=="}}"#, token: app)
        #expect(etcd.documents(on: watcher).map { $0.contains(denied) } == [false, true])
        etcd.call("auth/role/revoke", #"{"role":"app","key":"Yg==","range_end":"Yw=="}"#, token: root)
        etcd.call("kv/put", #"{"key":"Yg==","value":"Yg=="}"#, token: root)
        #expect(etcd.documents(on: watcher) == [#"{"result":{"revision":"2",\#(denied)}}"#])
    }

    @Test func `the administrator cannot be locked out, and can turn access control off`() {
        #expect(etcd.result("auth/user/delete", #"{"name":"root"}"#, token: root) == "invalid auth management")
        #expect(
            etcd.result("auth/user/revoke", #"{"name":"root","role":"root"}"#, token: root) == "invalid auth management"
        )
        #expect(etcd.result("auth/role/add", #"{"name":"anonymous"}"#, token: root) == "invalid auth management")
        #expect(etcd.result("auth/disable", token: root) == "ok")
        #expect(etcd.result("kv/put", #"{"key":"Yw=="}"#) == "ok")
    }
}
