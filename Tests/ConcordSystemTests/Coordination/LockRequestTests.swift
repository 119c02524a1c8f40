import Foundation
import Testing

/// Tests the HTTP API for locks and for writes with fencing tokens.
@Suite(.serialized) struct LockRequestTests {
    let cluster: CoordinationCluster

    init() throws {
        cluster = try CoordinationCluster()
    }

    @Test func `a waiting request fails as soon as its lease is revoked or expires`() throws {
        _ = try cluster.lock("/x", cluster.lease())
        let lease = try cluster.lease()
        let ended = try cluster.wait("/x", lease)
        #expect(try cluster.request("DELETE", "/v1/leases/\(lease)").status == 200)
        #expect(try ended.answer().code == "lease_expired")
        // This lease is never renewed.
        let silent = try cluster.lease("300ms")
        let expired = try cluster.begin("POST", "/v1/locks/x", #"{"lease":"\#(silent)","wait":"60s"}"#)
        let answer = try expired.answer()
        #expect(answer.status == 410 && answer.code == "lease_expired")
        #expect(try cluster.queue("/x").isEmpty)
    }

    @Test func `a fencing token is checked even on an unguarded path`() throws {
        let first = try cluster.lease()
        let old = try cluster.lock("/x", first)
        #expect(try cluster.request("DELETE", "/v1/leases/\(first)").status == 200)
        let new = try cluster.lock("/x", cluster.lease())
        #expect(new > old)
        let late = try cluster.request("PUT", "/v1/kv/report", "old", headers: CoordinationCluster.token(old, of: "/x"))
        #expect(late.status == 409 && late.code == "stale_token")
        #expect(try cluster.request("GET", "/v1/kv/report").status == 404)
        let present = CoordinationCluster.token(new, of: "/x")
        #expect(try cluster.request("PUT", "/v1/kv/report", "new", headers: present).status == 201)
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

    @Test func `a failed try-lock reports the holder, and a timed-out waiter leaves the queue`() throws {
        let (holder, other) = (try cluster.lease(), try cluster.lease())
        let body = #"{"lease":"\#(holder)","value":"worker-1"}"#
        let token = try cluster.request("POST", "/v1/locks/x", body).number("token")
        let refused = try cluster.request("POST", "/v1/locks/x", #"{"lease":"\#(other)"}"#)
        #expect(refused.status == 409 && refused.code == "lock_held" && refused.number("place") == 1)
        let shown = try #require(refused.json["holder"] as? [String: Any])
        #expect(shown["lease"] as? String == holder && shown["token"] as? Int == token)
        #expect(shown["value"] as? String == "worker-1")
        #expect(try cluster.queue("/x").isEmpty)
        let late = try cluster.request("POST", "/v1/locks/x", #"{"lease":"\#(other)","wait":"200ms"}"#)
        #expect(late.status == 409 && late.code == "lock_timeout")
        #expect(try cluster.queue("/x").isEmpty)
    }

    @Test func `ending a lease deletes its nodes and hands over its locks in one revision`() throws {
        for cause in ["lease_revoked", "lease_expired"] {
            let lease = try cluster.lease(cause == "lease_expired" ? "5s" : "1h")
            let next = try cluster.lease()
            for name in ["a", "b"] {
                #expect(try cluster.request("PUT", "/v1/kv/\(name)?lease=\(lease)", "1").status == 201)
                #expect(try cluster.keepAlive(lease).status == 200)
            }
            _ = try cluster.lock("/x", lease)
            #expect(try cluster.keepAlive(lease).status == 200)
            let waiting = try cluster.wait("/x", next)
            #expect(try cluster.keepAlive(lease).status == 200)
            let changes = try cluster.documents("/v1/watch?scope=subtree&after=\(cluster.revision())")
            if cause == "lease_revoked" {
                #expect(try cluster.request("DELETE", "/v1/leases/\(lease)").status == 200)
            }
            let end = try changes.next("events")
            let events = try #require(end["events"] as? [[String: Any]])
            #expect(Set(events.compactMap { $0["path"] as? String }) == ["/a", "/b"])
            #expect(events.allSatisfy { $0["type"] as? String == "delete" && $0["cause"] as? String == cause })
            #expect(try waiting.answer().number("token") == end["revision"] as? Int)
            #expect(try cluster.request("DELETE", "/v1/leases/\(next)").status == 200)
        }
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
