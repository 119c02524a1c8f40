import ConcordState
import ConcordScenarios
import ConcordBytes
import ConcordGateway
import ConcordReplica
import Testing

// In Base64, YQ== is a, Yg== is b, Yw== is c, and AA== is a zero byte.

@Suite struct EtcdGatewayTests {
    let etcd = EtcdHarness()

    @Test func `an empty cluster is at revision 1, and its first write takes 2`() {
        #expect(etcd.call("kv/range", #"{"key":"YQ=="}"#) == #"{"revision":"1"}"#)
        #expect(etcd.call("kv/put", #"{"key":"YQ==","value":"Yg=="}"#) == #"{"revision":"2"}"#)
        let entry = #"{"key":"YQ==","create_revision":"2","mod_revision":"2","version":"1","value":"Yg=="}"#
        #expect(etcd.call("kv/range", #"{"key":"YQ=="}"#) == #"{"revision":"2","kvs":[\#(entry)],"count":"1"}"#)
    }

    @Test(arguments: [
        #"{"key":"AA==","range_end":"AA==","count_only":true,"limit":"1"}"#,
        #"{"key":"AA","rangeEnd":"AA\n==","countOnly":true,"limit":1,"sort_order":"ASCEND"}"#,
        #" {"later":[{"a":1.5e3},null],"key":"AA==","range_end":"AA==","count_only":true,"revision":null,"sortOrder":2} "#,
    ])
    func `a request may be spelled as etcd's gateway allows`(body: String) {
        etcd.call("kv/put", #"{"key":"YQ=="}"#)
        #expect(etcd.call("kv/range", body) == #"{"revision":"2","count":"1"}"#)
    }

    @Test(arguments: [
        ("kv/put", "", "key is not provided"),
        ("kv/put", #"{"key":"!!!!"}"#, "'key' must be Base64"),
        ("kv/put", #"{"key":"YQ==","lease":1.5}"#, "'lease' must be a whole number of 64 bits"),
        ("kv/put", #"{"key":"YQ==","lease":7}"#, "requested lease not found"),
        ("kv/put", #"{"key":"YQ==","ignore_value":true}"#, "key not found"),
        ("kv/put", #"{"key":"YQ==","ignore_value":true,"lease":7}"#, "requested lease not found"),
        ("kv/txn", #"{"success":[{"request_put":{"key":"YQ==","ignore_value":true,"lease":7}}]}"#, "key not found"),
        ("kv/put", #"{"key":"YQ==","value":"YQ==","ignore_value":true}"#, "value is provided"),
        ("kv/range", #"{"key":"YQ==","revision":2}"#, "mvcc: required revision is a future revision"),
        (
            "kv/txn", #"{"success":[{"request_put":{"key":"YQ=="}},{"request_put":{"key":"YQ=="}}]}"#,
            "duplicate key given in txn request"
        ),
        (
            "kv/txn",
            #"{"success":[{"request_delete_range":{"key":"AA==","range_end":"AA=="}},{"request_put":{"key":"YQ==","ignore_lease":true}}]}"#,
            "duplicate key given in txn request"
        ),
        ("lease/grant", #"{"TTL":9000000001}"#, "too large lease TTL"),
        ("auth/authenticate", "", "authentication is not enabled"),
        ("cluster/member/add", "", "concord: MemberAdd is not implemented; use 'concord member'"),
        ("kv/nothing", "", "concord: etcd's gateway has no such route"),
    ])
    func `a refusal names its cause and changes nothing`(route: String, body: String, message: String) {
        #expect(etcd.result(route, body) == message)
        #expect(etcd.call("kv/range", #"{"key":"YQ=="}"#) == #"{"revision":"1"}"#)
    }

    @Test func `pipelined requests of both APIs are answered in order on one connection`() {
        let (client, put) = (etcd.dialHTTP(), #"POST /v3/kv/put {"key":"YQ=="}"#)
        for request in [put, "GET /v1/kv?children", put] { client.send(request) }
        etcd.pass(30)
        let text = client.body
        #expect(client.status == 200 && text.ranges(of: "HTTP/1.1 200").count == 2 && client.channel.stage == .open)
        #expect(text.matches(of: /"revision":"(\d)"/).map(\.output.1) == ["2", "3"])
        #expect(text.contains(#""nodes":[]"#), "the tree shows no etcd key")
    }

    @Test(arguments: ["Host: evil.example", "Origin: http://evil.example"])
    func `a foreign web page cannot use the gateway`(header: String) {
        let client = etcd.begin("kv/put", #"{"key":"YQ=="}"#, headers: [header])
        #expect(etcd.documents(on: client).joined().contains("_not_allowed"))
        #expect(etcd.call("kv/range", #"{"key":"YQ=="}"#) == #"{"revision":"1"}"#)
    }

    @Test func `HashKV gives a revision one hash, or none`() {
        for key in ["YQ==", "Yg=="] { etcd.call("kv/put", #"{"key":"\#(key)"}"#) }
        let request = #"{"revision":\#(etcd.state.etcdRevision)}"#
        #expect(etcd.result("maintenance/hashkv", request) == "ok")
        etcd.call("kv/put", #"{"key":"Yw=="}"#)
        #expect(etcd.result("maintenance/hashkv", request).hasSuffix("has been compacted"))
        #expect(etcd.result("maintenance/hashkv", #"{"revision":99}"#).hasSuffix("a future revision"))
    }

    @Test func `an import keeps revisions and leases, and shuts clients out until it ends`() {
        let entry = #"{"key":"YQ==","create_revision":"40","mod_revision":"50","version":"3","lease":"9"}"#
        #expect(etcd.result("concord/import", #"{"kvs":[\#(entry)]}"#) == "concord: no import is under way")
        #expect(etcd.result("concord/import", #"{"begin":true,"leases":[{"ID":9,"TTL":2}],"kvs":[\#(entry)]}"#) == "ok")
        #expect(etcd.result("kv/range", #"{"key":"YQ=="}"#) == "concord: 'concord import-etcd' has not finished")
        etcd.pass(3000)
        #expect(etcd.result("concord/import", #"{"final_revision":60}"#) == "ok")
        #expect(etcd.call("kv/range", #"{"key":"YQ=="}"#) == #"{"revision":"61","kvs":[\#(entry)],"count":"1"}"#)
        #expect(
            etcd.result("concord/import", #"{"begin":true}"#) == "concord: the cluster already has etcd keys or leases")
        let watcher = etcd.begin("watch", #"{"create_request":{"key":"YQ==","start_revision":61}}"#)
        etcd.pass(2300)
        #expect(
            etcd.documents(on: watcher).last?.contains(#"{"type":"DELETE","kv":{"key":"YQ==","mod_revision":"62"}}"#)
                == true)
    }

    @Test func `an abandoned call does not withdraw the claim of its retry`() {
        for id in 1...2 { etcd.call("lease/grant", #"{"ID":\#(id),"TTL":60}"#) }
        etcd.call("lock/lock", #"{"name":"YQ==","lease":1}"#)
        let attempts = (0..<2).map { _ in etcd.begin("lock/lock", #"{"name":"YQ==","lease":2}"#) }
        etcd.disconnect(attempts[0])
        etcd.call("lease/revoke", #"{"ID":1}"#)
        #expect(etcd.documents(on: attempts[1]).joined().contains("YS8y"))
        #expect(etcd.call("kv/range", #"{"key":"YS8y"}"#).contains(#""count":"1""#))
    }

    @Test func `a response counts with its JSON while the worker writes that`() {
        etcd.call("kv/put", #"{"key":"YQ==","value":"\#(String(repeating: "AAAA", count: 40_000))"}"#)
        etcd.holdsJobs = true
        let client = etcd.begin("kv/range", #"{"key":"YQ=="}"#)
        #expect(etcd.gateway.buffered.responses >= 120_000 + 160_000)
        etcd.holdsJobs = false
        etcd.pass(15)
        #expect(etcd.documents(on: client).count == 1)
        etcd.pass(15)
        #expect(etcd.gateway.buffered.responses == 0)
    }
}
