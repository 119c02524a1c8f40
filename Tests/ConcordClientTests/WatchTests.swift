import ConcordAPI
import ConcordClient
import Testing

@Suite struct WatchTests {
    private func line(_ message: WatchDocument.Message) -> String {
        String(decoding: JSONDocument.encode(WatchDocument(message)), as: UTF8.self)
    }

    private func node(_ path: String, _ value: String = "x") -> String {
        line(
            .initial(
                NodeDocument(
                    path: path, value: .bytes([UInt8](value.utf8)), revision: 5, createRevision: 5, version: 1,
                    childRevision: 5)))
    }

    private func put(_ revision: UInt64, _ path: String = "/a", part: UInt64? = nil, isLast: Bool = true) -> String {
        let event = EventDocument(
            type: "put", path: path, value: .bytes([0x78]), version: 1, createRevision: revision, previousRevision: nil)
        return line(.events(WatchEvents(revision: revision, events: [event], part: part, isLast: isLast)))
    }

    private func client(_ transport: StreamingTransport) throws -> ConcordClient {
        try ConcordClient(
            endpoints: three, transport: transport, options: ConcordClient.Options(),
            environment: VirtualTime().environment())
    }

    /// Collects one-line summaries of the first `count` updates.
    private func updates(_ count: Int, _ sequence: ConcordSequence<WatchUpdate>) async throws -> [String] {
        var seen: [String] = []
        for try await update in sequence {
            switch update {
            case .state(let nodes, let revision): seen.append("state \(nodes.map(\.path)) at \(revision)")
            case .changes(let changes, let revision): seen.append("changes \(changes.map(\.path)) at \(revision)")
            }
            if seen.count == count { break }
        }
        return seen
    }

    @Test func `a watch delivers the state first and then the changes`() async throws {
        let transport = StreamingTransport([
            .init(
                lines: [
                    node("/a"), node("/a/b"), line(.synced(revision: 7)), line(.unknown(type: "news")),
                    put(8, part: 1, isLast: false), put(8, "/a/c", part: 2), put(9),
                ], end: nil)
        ])
        let seen = try await updates(3, try client(transport).watch("/a", .subtree))
        #expect(seen == [#"state ["/a", "/a/b"] at 7"#, #"changes ["/a", "/a/c"] at 8"#, #"changes ["/a"] at 9"#])
        #expect(transport.targets == ["/v1/watch?path=%2Fa&scope=subtree&initial"])
        await eventually { transport.abandonedCount == 1 }
    }

    @Test(arguments: [TransportReply.problem(401, "unauthenticated"), .problem(403, "forbidden"), .init(status: 404)])
    func `a watch outlasts a refusal, unless it is the first answer`(refusal: TransportReply) async throws {
        let refused = StreamingTransport.Script(lines: [], end: .success(refusal))
        let transport = StreamingTransport([
            .init(lines: [line(.synced(revision: 7))]), refused, .init(lines: ["<html>"]),
            .init(lines: [put(8)], end: nil),
        ])
        #expect(try await updates(2, try client(transport).watch("/a")) == ["state [] at 7", #"changes ["/a"] at 8"#])
        await #expect(throws: ConcordError.self) {
            try await updates(1, try client(StreamingTransport([refused])).watch("/a"))
        }
    }

    @Test func `a cache ends at the last of several changes to a path in one revision`() async throws {
        let events = [("put", "/a/b"), ("put", "/a/c"), ("delete", "/a/b"), ("put", "/a/b"), ("delete", "/a/c")]
            .enumerated().map { number, event in
                EventDocument(
                    type: event.0, path: event.1, value: event.0 == "put" ? .bytes([UInt8(number)]) : .omitted,
                    version: 1, createRevision: 8, previousRevision: nil)
            }
        let changes = line(.events(WatchEvents(revision: 8, events: events, part: nil, isLast: true)))
        let transport = StreamingTransport([.init(lines: [node("/a"), line(.synced(revision: 7)), changes], end: nil)])
        let client = try client(transport)
        let snapshot = try await client.cache(of: "/a").snapshots.first { $0.revision == 8 }
        #expect(snapshot?.entries.map(\.path) == ["/a", "/a/b"] && snapshot?.count == 2)
        #expect(snapshot?["/a/b"]?.value?.bytes == [3])
        client.shutdown()
    }

    @Test func `an interrupted watch resumes on another member after the last complete revision`() async throws {
        let transport = StreamingTransport([
            .init(lines: [node("/a")]),
            .init(lines: [node("/a"), line(.synced(revision: 7)), put(8), put(9, part: 1, isLast: false)]),
            .init(lines: [put(8), put(9), line(.progress(revision: 20))]),
            .init(lines: [line(.noLeader)], end: nil),
            .init(lines: [line(.end(reason: "stopping", revision: 22))]),
            .init(lines: [put(23)], end: nil),
        ])
        let seen = try await updates(4, try client(transport).watch("/a"))
        #expect(seen == [#"state ["/a"] at 7"#] + [8, 9, 23].map { #"changes ["/a"] at \#($0)"# })
        let after = transport.targets.map { $0.split(separator: "&").last.map(String.init) }
        #expect(after == ["initial", "initial", "after=8", "after=20", "after=20", "after=22"])
        #expect(transport.ports == [1, 2, 3, 1, 2, 3])
        #expect(transport.patience.allSatisfy { $0 == .seconds(30) }, "a watch has an idle timeout of 30 s")
    }

    @Test(arguments: [true, false])
    func `a watch delivers the full state again after a gap`(isRefused: Bool) async throws {
        let end = line(.end(reason: "compacted", revision: 8))
        let gap: StreamingTransport.Script =
            isRefused ? .init(lines: [], end: .success(.problem(410, "compacted"))) : .init(lines: [end])
        let transport = StreamingTransport([
            .init(lines: [node("/a"), line(.synced(revision: 7)), put(8)]), gap,
            .init(lines: [node("/b"), line(.synced(revision: 90))], end: nil),
        ])
        let seen = try await updates(3, try client(transport).watch("/a"))
        #expect(seen == [#"state ["/a"] at 7"#, #"changes ["/a"] at 8"#, #"state ["/b"] at 90"#])
    }

    @Test func `a watch started from a revision throws compacted at a gap`() async throws {
        let transport = StreamingTransport([
            .init(lines: [put(8)]), .init(lines: [], end: .success(.problem(410, "compacted"))),
        ])
        let sequence = try client(transport).watch("/a", .children, after: 7)
        let error = try await failure { () throws(ConcordError) in
            for try await update in sequence {
                guard case .changes(_, revision: 8) = update else {
                    Issue.record("unexpected update: \(update)")
                    return
                }
            }
        }
        #expect(error.code == .compacted)
        #expect(transport.targets.first == "/v1/watch?path=%2Fa&scope=children&after=7")
    }

    @Test func `a watch survives a long outage only if it has already started`() async throws {
        let away = StreamingTransport.Script(lines: [], end: .failure(.notSent("refused")))
        let outage = [StreamingTransport.Script](repeating: away, count: 300)
        let begun = StreamingTransport(
            [.init(lines: [line(.progress(revision: 9))])] + outage + [.init(lines: [put(10)])])
        #expect(try await updates(1, try client(begun).watch("/a", after: 7)) == [#"changes ["/a"] at 10"#])
        for script in [away, .init(lines: [line(.noLeader)], end: nil)] {
            let sequence = try client(StreamingTransport([script])).watch("/a")
            let error = try await failure { () throws(ConcordError) in for try await _ in sequence {} }
            #expect(error.code == .unreachable || error.code == .noLeader)
        }
    }

    @Test func `a cancelled watch ends`() async throws {
        let transport = StreamingTransport([.init(lines: [], end: nil)])
        let sequence = try client(transport).watch("/a")
        let watch = Task { try await failure { () throws(ConcordError) in for try await _ in sequence {} } }
        await eventually { transport.targets.count == 1 }
        watch.cancel()
        #expect(try await watch.value.code == .cancelled)
        await eventually { transport.abandonedCount == 1 }
    }

    @Test func `values are long-polled from the revision of the last reply`() async throws {
        let transport = ScriptedTransport { sent, index in
            switch index {
            case 0: .success(.node(revision: 5, value: "1"))
            case 1: .success(.node(revision: 5, value: "1"))
            case 2: .failure(.timedOut)
            case 3: .success(.node(revision: 9, value: "2"))
            default:
                .success(
                    TransportReply(
                        status: 404, headers: [(name: "Concord-Revision", value: "11")],
                        body: TransportReply.problem(404, "not_found").body))
            }
        }
        var values: [String?] = []
        for try await node in try ConcordClientTests.client(transport).values(of: "/a") {
            values.append(node?.value?.string)
            if values.count == 3 { break }
        }
        #expect(values == ["1", "2", nil])
        let polls = transport.sent.dropFirst().map(\.request.target)
        #expect(polls == [5, 5, 5, 9].map { "/v1/kv/a?wait=30000ms&after=\($0)" })
        #expect(transport.sent[1].timeout > .seconds(30))
    }

    @Test func `values are long-polled if a proxy refuses their shared stream`() async throws {
        struct Proxy: ConcordTransport {
            let base = ScriptedTransport { sent, index in
                .success(sent.request.method == "POST" ? TransportReply(status: 405) : .node(value: "\(index)"))
            }
            let streamsReplies = true

            func send(_ request: TransportRequest, to endpoint: ConcordEndpoint, timeout: Duration)
                async throws(TransportFailure) -> TransportReply
            {
                try await base.send(request, to: endpoint, timeout: timeout)
            }

            func close() {}
        }
        let proxy = Proxy()
        let client = try ConcordClient(
            endpoints: three, transport: proxy, options: ConcordClient.Options(),
            environment: VirtualTime().environment())
        for try await node in client.values(of: "/a") where node?.value == "3" { break }
        let poll = "/v1/kv/a?wait=30000ms&after=7"
        #expect(proxy.base.sent.dropFirst().map(\.request.target) == ["/v1/watch", poll, poll])
    }

    /// Returns the pauses between the first value and the second, which follows these answers.
    private func pauses(after answers: [ScriptedTransport.Answer]) async throws -> [Duration] {
        let time = VirtualTime()
        let transport = ScriptedTransport([.success(.node(value: "1"))] + answers + [.success(.node(value: "2"))])
        for try await node in try ConcordClientTests.client(transport, time).values(of: "/a")
        where node?.value?.string == "2" { break }
        return time.waits
    }

    @Test func `a long poll moves to the next member at once`() async throws {
        #expect(try await pauses(after: [.failure(.interrupted("reset")), .failure(.notSent("refused"))]) == [])
    }

    @Test func `a long poll that all members refuse waits as long as they ask`() async throws {
        let refusal = TransportReply.problem(429, "overloaded", retryable: true, retryAfter: 700)
        #expect(try await pauses(after: Array(repeating: .success(refusal), count: 3)) == [.milliseconds(700)])
    }

    @Test func `a long poll asks another cluster afresh only once`() async throws {
        let refusal = ScriptedTransport.Answer.success(.problem(409, "other_cluster"))
        #expect(try await pauses(after: [refusal]) == [])
        await #expect(throws: ConcordError.self) { try await pauses(after: [refusal, refusal]) }
    }

    @Test func `a long poll backs off while it is answered at once without a change`() async throws {
        let pauses = try await pauses(after: Array(repeating: .success(.node(value: "1")), count: 8))
        #expect(pauses == [20, 40, 80, 160, 320, 640, 1000, 1000].map { .milliseconds($0) })
    }

    @Test func `an invalid path or an unreachable cluster ends a sequence with an error`() async throws {
        let transport = ScriptedTransport([.failure(.notSent("refused"))])
        let client = try ConcordClientTests.client(transport)
        let wrong = try await failure { () throws(ConcordError) in for try await _ in client.values(of: "a") {} }
        #expect(wrong.code == .invalidPath)
        let away = try await failure { () throws(ConcordError) in for try await _ in client.holders(of: "/x") {} }
        #expect(away.code == .unreachable)
        let whole = try await failure { () throws(ConcordError) in for try await _ in client.watch("/x") {} }
        #expect(whole.code == .invalidArgument, "this transport cannot stream")
    }

    @Test(OneThread()) func `the holders sequence reports each new lock holder`() async throws {
        let clock = ManualClock()
        let cluster = clock.member()
        let client = try clock.client(of: cluster)
        let watcher = Task { () async throws -> [FencingToken?] in
            var tokens: [FencingToken?] = []
            for try await holder in client.holders(of: "/x") {
                tokens.append(holder?.token)
                if tokens.count == 3 { break }
            }
            return tokens
        }
        await eventually { cluster.count("GET /v1/locks/x") == 2 }
        let token = try await client.withLock("/x") { lock in
            await clock.pass(.seconds(3))
            return lock.token
        }
        #expect(try await clock.pass(until: watcher).get() == [nil, token, nil])
    }
}
