import ConcordModel
import ConcordReplica
import ConcordScripted

// The forms of reads and of their answers: conditions, cursors, entity tags and content types.
extension HTTPScenario {
    func readVariants() throws {
        let node = try store(3)
        for query in ["", "?consistency=local", "?children", "?history"] {
            try ask(Request("GET /v1/kv\(node.path)\(query)").with("If-Match: *"), .invalid("only for writes"))
        }
        try ask(node.get.with("Concord-Cluster: \(hexadecimal(1))"), .problem(409, "other_cluster", "rebuilt"))
        var raw = [
            "Content-Type": "application/octet-stream", "X-Content-Type-Options": "nosniff", "ETag": "\"\(revision)\"",
            "Concord-Version": "1", "Concord-Children-Count": "0", "Concord-Kind": "persistent",
        ]
        for name in ["Modify", "Create", "Child"] { raw["Concord-\(name)-Revision"] = "\(revision)" }
        try ask(Request("GET /v1/kv\(node.path)?raw"), Reply(body: .exact(node.value), headers: raw))
        // A write that replaces the node is answered like its creation, at the revision of its own outcome.
        let replaced = OperationResult(status: .replaced, key: node.node.key, node: node.node)
        try answer(
            hold(node.put, on: shared()), .outcome(Outcome(revision: Revision(44), verdict: .applied([replaced]))))
        try expect(node.created.setting(\.status, 200).madeUp.at(44), on: shared())
        let page = TopicPage(messages: [], next: 4, hasMore: false, topicExists: true)
        let progress = #"{"type":"progress","next":4,"revision":70}"# + "\n"
        try ask(
            Request("GET /v1/topics/a"), answering: .answer(.topic(.page(page))),
            Reply(body: .exact(progress), headers: Reply.watching.headers))
    }

    /// A cursor belongs to one listing, and a member that lags waits for its revision.
    func followCursors() throws {
        func cursor(at revision: UInt64) throws -> String {
            let (at, nodes) = (Revision(revision), [Stored(path: "/a/b", value: "", revision: 3).node])
            let page = ListPage(revision: at, childRevision: Revision(3), nodes: nodes, count: 0, hasMore: true)
            try answer(hold(Request("GET /v1/kv/a?children"), on: shared()), .answer(.page(page)))
            let reply = Reply(body: .containing(#""next":""#), headers: Reply.alive.headers).with("ETag", "\"c3\"")
            return String(try expect(reply.madeUp, on: shared()).body.split(separator: "\"").dropLast().last ?? "")
        }
        let (next, other) = (try cursor(at: 9000), try cursor(at: 9001))
        // The first 12 characters hold the revision.
        let spliced = "a?children&next=\(other.prefix(12))\(next.dropFirst(12))"
        let foreign = ["b?children", "a/b?children", "a?children&values", "a?children&recursive"].map {
            "\($0)&next=\(next)"
        }
        for target in foreign + [spliced] { try ask(Request("GET /v1/kv/\(target)"), .invalid("not a cursor")) }
        for query in ["revision=60", "count"] {
            try ask(Request("GET /v1/kv/a?children&\(query)&next=\(next)"), .invalid("next"))
        }
        for query in ["children&next=\(next)", "history&next=9000"] {
            let request = Request("GET /v1/kv/a?\(query)&consistency=local")
            let held = try ask(request, answering: .failed(.timeout), .timedOut)
            guard case .read(_, .local, Revision(9000)) = held.body else { throw Violation("\(query) becomes \(held)") }
        }
    }

    /// The tag of a service changes with the id, the revision and the panic of an instance.
    func tagServices() throws {
        var views = Array(repeating: instance("1", #"{"address":"a","port":2}"#), count: 5)
        views[2].id = Array("2".utf8)
        views[3].revision = Revision(4)
        views[4].status = .failing
        let reply = Reply(body: .containing(#""service":"s""#), headers: Reply.alive.headers).with("ETag", "*")
        let tags = try views.map { view in
            try answer(hold(Request("GET /v1/services/s"), on: shared()), .answer(.coordination(.instances([view]))))
            return try expect(reply.madeUp, on: shared()).headers["ETag"]
        }
        try require(tags[0] == tags[1] && Set(tags).count == 4, "the tags of a service are \(tags)")
    }
}
