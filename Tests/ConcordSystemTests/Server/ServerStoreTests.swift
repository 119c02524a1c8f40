import ConcordClient
import ConcordCommandLine
import Foundation
import Testing

/// Transactions, topics and node history on a real server.
@Suite(.timeLimit(.minutes(2))) struct ServerStoreTests {
    @Test(arguments: TransportKind.allCases)
    func `the library runs transactions and resumes a topic after a crash`(_ kind: TransportKind) async throws {
        let cluster = try CoordinationCluster()
        var options = ConcordClient.Options()
        options.timeout = .seconds(60)
        let client = try ConcordClient(endpoints: [cluster.firstURL], transport: kind.make(), options: options)
        defer { client.shutdown() }
        let binary = ConcordValue([0xFF, 0])
        let done = try await client.withLock("/l") { lock in
            try await client.transaction(
                if: [
                    .holds(lock), .lock("/l", isHeld: true), .node("/a", .absent), .value(of: "/a", .notEqual, binary),
                    .lease(of: "/a", .equal, nil), .childrenCount(of: "/", .less, 1),
                ],
                then: [
                    .get("/a"), .put("/a", binary, if: .absent).fenced(by: lock), .increment("/n", by: -2),
                    .createSequential(in: "/q", prefix: "j", "é\n", parents: true, lease: lock.lease),
                    .list("/q", values: true), .list("/", limit: 1),
                ]
            ).results
        }
        try #require(done.map(\.created) == [false, true, true, true, false, false])
        let item = done[4].nodes.first
        let facts = [
            done[0].node?.value == binary, done[2].number == -2, item?.path == done[3].path, item?.value == "é\n",
            item?.lease != nil, done[5].hasMore,
        ]
        #expect(!facts.contains(false))
        let refusal = await #expect(throws: ConcordError.self) {
            try await client.transaction(
                if: [.absent("/a")], then: [.get("/")], else: [.delete("/n"), .create("/a", nil)])
        }
        #expect(refusal?.detail == "else[1]: the node already exists" && refusal?.node?.value == binary)
        #expect(try await client.history(of: "/n").entries.map(\.change.value) == ["-2"])

        try await client.publish(binary, to: "a/b")
        var messages = client.messages(of: "a/b", from: .oldest).makeAsyncIterator()
        let first = try await messages.next()
        cluster.servers.kill(0)
        try cluster.servers.start(0)
        let offset = try await client.publish("", to: "a/b")
        let second = try await messages.next()
        #expect([first?.value, second?.value] == [binary, ""] && [second?.offset, offset] == [2, 2])
        try await client.deleteTopic("a/b")
        let end = await #expect(throws: ConcordError.self) { try await messages.next() }
        #expect(end?.code == .compacted)
        withExtendedLifetime(cluster) {}
    }

    @Test func `readers wait for a topic, and the leader expires its messages unprompted`() throws {
        let cluster = try CoordinationCluster()
        let poll = try cluster.begin("GET", "/v1/topics/t?from=next&wait=60s")
        try eventually("the poll waits") { try cluster.request("GET", "/v1/status").number("waiting_requests") > 0 }
        let stream = try cluster.documents("/v1/topics/t?follow&progress=100ms")
        var numbers = [try stream.next("progress")["next"], try cluster.request("GET", "/v1/topics/t").status]
        for _ in 0..<2 {
            numbers.append(
                try cluster.request("POST", "/v1/topics/t", "m", headers: ["Idempotency-Key: k"]).number("offset"))
        }
        numbers += [try stream.next("message")["offset"], try stream.next("progress")["next"]]
        #expect(try poll.answer().body.hasPrefix(#"{"type":"message","offset":1,"revision":1,"value":"m"}"#))
        _ = try cluster.request("PUT", "/v1/topics/t", #"{"retain":{"age":"1s"}}"#)
        try eventually("the message expired") { try cluster.request("GET", "/v1/topics/t?from=1").status == 410 }
        numbers.append(try cluster.request("GET", "/v1/topics/t?from=1&follow").number("offset"))
        _ = try cluster.request("DELETE", "/v1/topics/t")
        #expect(try stream.next("end")["reason"] as? String == "deleted")
        #expect(numbers.map { $0 as? Int } == [1, 404, 1, 1, 1, 2, 2])
    }

    @Test func `the commands print their results and name the cause of bad input`() async throws {
        let cluster = try CoordinationCluster()
        let create = #"{"if":[{"path":"/a","exists":false}],"then":[{"op":"put","path":"/a","value":"x\n"}]}"#
        let rows: [(line: String, input: String, ExitCode, shown: String)] = [
            ("txn -", "\u{FEFF}\r\n\(create)\r\n", .success, "succeeded at revision 1\nput /a created\n"),
            ("txn - --json", create, .failure, #"{"succeeded":false,"revision":1,"results":[]}"#),
            ("txn -", "{\0}", .failure, "is not UTF-8 text"), ("txn move.json", "", .usage, "put '@' before"),
            ("txn {} --fencing-token 9@/l", "", .failure, "stale_token"),
            ("put /a -", "x\ny\n", .success, "2"), ("history /a", "", .success, "Z put x\\ny\\n\n1 "),
            ("diff /a@1", "", .success, "--- /a@1\n+++ /a\n@@ -1,1 +1,2 @@\n x\n+y\n"),
            ("diff /b@1 /b@2", "", .failure, "neither"), ("topic publish t -", "one", .success, "1\n"),
            ("topic follow t --from 1 -n 1 --json", "", .success, #"{"offset":1,"revision":3,"value":"one"}"#),
            ("topic retain t --messages 5", "", .success, ""), ("topic list", "", .success, "1/5"),
            ("topic read t", "", .success, "1 one\n"), ("topic follow t --from 3", "", .failure, "offset is 2"),
            ("topic delete t", "", .success, ""), ("topic delete t", "", .failure, "no such topic"),
        ]
        for row in rows {
            let run = await ToolRun.run(
                row.line.components(separatedBy: " "), on: try TransportKind.socket.make(),
                input: Array(row.input.utf8), environment: ["CONCORD_ENDPOINTS": cluster.firstURL])
            let text = run.output + run.errorOutput
            #expect(run.code == row.2 && (text == row.shown || text.contains(row.shown)), "\(row.line): \(text)")
        }
        withExtendedLifetime(cluster) {}
    }
}

extension CoordinationCluster {
    fileprivate var firstURL: String { "http://127.0.0.1:\(servers.slots[0].clientPort)" }
}
