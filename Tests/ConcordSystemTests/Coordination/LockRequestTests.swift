import Foundation
import Testing

/// Tests lock requests whose connections end.
@Suite(.serialized) struct LockRequestTests {
    let cluster: CoordinationCluster

    init() throws {
        cluster = try CoordinationCluster()
    }

    @Test func `a request with a truncated body changes nothing`() throws {
        // The JSON is complete, but Content-Length announces more bytes.
        let text = RawClient.text("POST", "/v1/locks/x", body: #"{"lease":"\#(try cluster.lease())"}"#)
        try cluster.servers.client(0).send(text.replacing("Content-Length: ", with: "Content-Length: 1"))
        _ = try cluster.lock("/x", cluster.lease())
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
}
