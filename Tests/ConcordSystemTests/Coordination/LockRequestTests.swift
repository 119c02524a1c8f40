import Foundation
import Testing

/// Tests the HTTP API for locks and for writes with fencing tokens.
@Suite(.serialized) struct LockRequestTests {
    let cluster: CoordinationCluster

    init() throws {
        cluster = try CoordinationCluster()
    }

    @Test func `closing a connection neither releases a lock nor leaves its queue`() throws {
        let (holder, waiter) = (try cluster.lease(), try cluster.lease())
        _ = try cluster.lock("/x", holder)
        // Dropping the client closes its connection.
        do { _ = try cluster.wait("/x", waiter) }
        let last = try cluster.lease()
        let behind = try cluster.wait("/x", last)
        #expect(try cluster.queue("/x") == [waiter, last])
        let released = try cluster.request("DELETE", "/v1/locks/x?lease=\(holder)")
        #expect(released.status == 200)
        let again = try cluster.request("POST", "/v1/locks/x", #"{"lease":"\#(waiter)"}"#)
        #expect(again.status == 200 && again.json["repeated"] as? Bool == true)
        #expect(again.number("token") == released.number("revision"))
        #expect(try cluster.request("DELETE", "/v1/locks/x?lease=\(waiter)").status == 200)
        #expect(try behind.answer().status == 200)
    }

    @Test func `watches and long polls report that a lock was released`() throws {
        let lease = try cluster.lease()
        let token = try cluster.lock("/x", lease)
        let states = try cluster.documents("/v1/locks/x?watch&progress=100ms")
        let held = try states.next(nil)
        #expect((held["holder"] as? [String: Any])?["token"] as? Int == token)
        #expect(try states.next("progress")["revision"] as? Int == token)
        let poll = try cluster.begin("GET", "/v1/locks/x?wait=5m&after=\(token)&timeout=60s")
        #expect(try cluster.request("DELETE", "/v1/locks/x?lease=\(lease)&token=\(token)").status == 200)
        #expect(try poll.answer().json["holder"] is NSNull)
        var state = try states.next(nil)
        while state["holder"] is [String: Any] { state = try states.next(nil) }
        #expect(state["holder"] is NSNull)
    }

    @Test func `a write must satisfy all enclosing guards, and a deletion nested ones too`() throws {
        let lease = try cluster.lease()
        let tokens = try ["/x", "/y"].map { CoordinationCluster.token(try cluster.lock($0, lease), of: $0)[0] }
        #expect(try cluster.request("PUT", "/v1/kv/a/b/c?parents", "1").status == 201)
        #expect(try cluster.request("PUT", "/v1/guards/a", #"{"lock":"/x"}"#).status == 200)
        let inner = #"{"lock":"/y"}"#
        #expect(try cluster.request("PUT", "/v1/guards/a/b", inner).code == "guarded")
        #expect(try cluster.request("PUT", "/v1/guards/a/b", inner, headers: [tokens[0]]).status == 200)
        let both = [tokens[0] + tokens[1].replacing("Concord-Fencing-Token:", with: ",")]
        for (method, target) in [
            ("PUT", "/v1/kv/a/b/c"), ("DELETE", "/v1/kv/a?recursive"), ("DELETE", "/v1/guards/a"),
        ] {
            for shown in [[], [tokens[0]], [tokens[1]]] {
                let refused = try cluster.request(method, target, method == "PUT" ? "2" : nil, headers: shown)
                #expect(refused.status == 403 && refused.code == "guarded", "\(method) \(target) \(shown)")
            }
            #expect(try cluster.request(method, target, method == "PUT" ? "2" : nil, headers: both).status == 200)
        }
        // The outer guard was removed, but the inner guard outlives its deleted node.
        #expect(try cluster.request("PUT", "/v1/kv/a/b?parents", "3").code == "guarded")
        #expect(try cluster.request("PUT", "/v1/kv/a/b?parents", "3", headers: [tokens[1]]).status == 201)
        // Revoking the lease deletes its guarded node without a token. With the lock free, nobody can write.
        #expect(try cluster.request("PUT", "/v1/kv/a/b/e?lease=\(lease)", "4", headers: [tokens[1]]).status == 201)
        #expect(try cluster.request("DELETE", "/v1/leases/\(lease)").status == 200)
        #expect(try cluster.request("GET", "/v1/kv/a/b/e").status == 404)
        #expect(try cluster.request("PUT", "/v1/kv/a/b", "5").code == "guarded")
    }
}
