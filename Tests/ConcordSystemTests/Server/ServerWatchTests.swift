import ConcordLinux
import Testing

@Suite(.serialized) struct ServerWatchTests {
    /// Starts a single-member cluster and connects to it.
    private func member() throws -> (ServerCluster, RawClient) {
        let cluster = try ServerCluster(1)
        try cluster.waitUntilReady()
        return (cluster, try cluster.client(0))
    }

    @Test func `watches that share a stream tag each line with their id`() throws {
        let (cluster, writer) = try member()
        _ = try writer.request("PUT", "/v1/kv/a", body: "1")
        let watcher = try cluster.client(0)
        let body = """
            {"watches":[{"id":"first","path":"/a","initial":true},{"id":"below \\"b\\"","path":"/b","scope":"subtree"},
            {"id":"old","path":"/","after":999}]}
            """
        #expect(try watcher.request("POST", "/v1/watch", body: body).status == 200)
        #expect(try watcher.line() == #"{"type":"end","id":"old","reason":"diverged","revision":999}"#)
        #expect(try watcher.line().hasPrefix(#"{"type":"initial","id":"first","node":{"path":"/a","value":"1""#))
        #expect(try watcher.line() == #"{"type":"synced","id":"first","revision":1}"#)
        _ = try writer.request("PUT", "/v1/kv/b/c?parents", body: "2")
        #expect(try watcher.line().hasPrefix(#"{"type":"events","id":"below \"b\"","revision":2,"events":["#))
        _ = try writer.request("PUT", "/v1/kv/a", body: "3")
        #expect(try watcher.line().hasPrefix(#"{"type":"events","id":"first","revision":3,"events":["#))
        #expect(cluster.processes[0]?.process.wait(milliseconds: 0) == nil)
    }

    @Test func `a revision larger than the history limit still reaches an up-to-date watcher`() throws {
        let (cluster, writer) = try member()
        let settings = #"{"settings":{"history_bytes_max":1048576,"history_revisions_max":1000}}"#
        #expect(try writer.request("PUT", "/v1/cluster/settings", body: settings).status == 200)
        let nodes = 4000
        let name = String(repeating: "n", count: 200)
        var text = RawClient.text("PUT", "/v1/kv/large", body: "")
        for number in 0..<nodes { text += RawClient.text("PUT", "/v1/kv/large/\(name)\(number)", body: name) }
        try writer.send(text)
        for _ in 0...nodes { #expect(try writer.answer().status == 201) }

        let watcher = try cluster.client(0)
        #expect(try watcher.request("GET", "/v1/watch?path=/large&scope=subtree").status == 200)
        // Write on many connections at once, so that the deletion is applied in the middle of a batch.
        let others = try (0..<20).map { _ in try cluster.client(0) }
        for (number, other) in others.enumerated() {
            let deletion = number == 10 ? RawClient.text("DELETE", "/v1/kv/large?recursive") : ""
            let puts = (0..<50).map { RawClient.text("PUT", "/v1/kv/other\(number)-\($0)", body: name) }
            try other.send(puts.joined() + deletion + puts.joined())
        }
        var deleted = 0
        while deleted <= nodes {
            let line = try watcher.line()
            try #require(!line.hasPrefix(#"{"type":"end""#), "\(line)")
            deleted += line.ranges(of: #"{"type":"delete""#).count
        }
        #expect(deleted == nodes + 1)
    }

    @Test func `a stalled watcher does not delay a graceful shutdown`() throws {
        let (cluster, writer) = try member()
        let watcher = try cluster.client(0)
        #expect(try watcher.request("GET", "/v1/watch?path=/large").status == 200)
        // Write more than the socket buffers can hold.
        let value = String(repeating: "v", count: 1 << 20)
        for _ in 0..<24 { #expect(try writer.request("PUT", "/v1/kv/large", body: value).status < 300) }
        let server = try #require(cluster.processes[0])
        server.process.send(.terminate)
        try server.expectPlannedStop(within: 3000)
        withExtendedLifetime(watcher) {}
    }

    /// A new connection often reuses the slot of the one that just closed.
    @Test func `a response for a disconnected client is never sent to another client`() throws {
        let (cluster, client) = try member()
        _ = try client.request("PUT", "/v1/kv/read", body: "mine")
        for number in 0..<500 {
            do {
                // Closing a socket with an unread response makes the kernel reset the connection.
                let gone = try cluster.client(0)
                try gone.send(
                    RawClient.text("GET", "/readyz") + RawClient.text("PUT", "/v1/kv/written", body: "\(number)"))
                #expect(try gone.stream.socket.descriptor.waitReadable(milliseconds: 10_000))
            }
            let reader = try cluster.client(0)
            #expect(try reader.request("GET", "/v1/kv/read?raw").body == "mine")
        }
    }
}
