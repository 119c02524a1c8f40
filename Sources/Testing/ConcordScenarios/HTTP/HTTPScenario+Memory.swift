import ConcordBackup
import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import ConcordState

// Large requests and responses, the work that they give the worker thread, and the budgets for their memory.
extension HTTPScenario {
    /// Requires that `body` gives the worker thread this many jobs.
    func expectJobs(_ count: Int, _ body: () throws -> Void) throws {
        let before = cluster.jobsCount
        try body()
        try require(cluster.jobsCount - before == count, "\(cluster.jobsCount - before) jobs run instead of \(count)")
    }

    // MARK: Requests

    /// Requests of up to 4 KiB are always taken, and urgent ones may fill the budget one and a half times.
    func limitRequestBytes() throws {
        sharesAddress = true
        let (hog, link, taken) = (try connect(), try connect(), pick(100, 9000))
        try send(Request("PUT /v1/kv/a", filler(10_000)), on: hog, upTo: taken)
        try require(gateway.buffered.requests == taken, "\(taken) bytes count as \(gateway.buffered.requests)")
        let (size, isUrgent, isOver) = (fork(among: [4096, 4097, 4097, 6000]), fork(40), fork(60))
        let enough = isUrgent ? ((taken + size) * 2 + 2) / 3 : taken + size
        gateway.limits.requestBytesMax = enough - (isOver ? 1 : 0)
        let (line, isRefused) = (pick("GET ", "HEAD ") + (isUrgent ? "/livez" : "/v1/version"), isOver && size > 4096)
        if fork(50) {
            let served: Reply = isUrgent ? .alive : .version
            try ask(link.padded(Request(line), to: size), isRefused ? .refused("request_bytes") : served, on: link)
        } else {
            try send(link.padded(Request(line, filler(100)), to: size + 10), on: link, upTo: size)
            if isRefused { try expect(.refused("request_bytes").closing, on: link) }
        }
        let expected = taken + (link.asked.isEmpty ? 0 : size)
        try require(gateway.buffered.requests == expected, "\(expected) bytes count as \(gateway.buffered.requests)")
    }

    /// Requests behind another one cannot be refused in order, so their connection ends.
    func discardPipelined() throws {
        sharesAddress = true
        let (link, watcher, request) = (try connect(), try watch("path=/a"), Request("GET /v1/cluster"))
        let held = try hold(request, on: link)
        gateway.limits.requestBytesMax = 1000
        for link in [link, watcher] {
            try send(link.padded(.live, to: 4097), on: link)
            link.asked.removeLast()
        }
        try require(watcher.channel.stage == .closed, "a watcher may exceed the budget for requests")
        try require(gateway.buffered.requests == link.size(of: request), "discarded requests still count")
        try expire(held, on: link, closes: true)
    }

    /// A transaction or an import of more than 256 KiB is parsed beside the event loop.
    func parseOnWorker() throws {
        let (size, isImport, link) = (256 << 10 + pick(0, 1, 1), chance(50), try connect())
        let overhead = write([Stored(path: "/n1000", value: "", revision: 0)], isImport: isImport).0.body.utf8.count
        let node = Stored(path: freshPath(), value: filler(size - overhead), revision: revision + 1)
        let (request, reply) = write([node], isImport: isImport)
        try expectJobs(size > 256 << 10 ? 2 : 0) {
            try send(request, node.get, Request("POST \(request.path)", filler(size)), .live, on: link)
        }
        for reply in [reply, node.found, .invalid("expected an object"), .alive] { try expect(reply, on: link) }
        // The request of a client that has left meanwhile is not submitted.
        cluster.holdsJobs = true
        try send(Request("POST \(request.path)", request.body + " "), on: link)
        try leave(link)
        cluster.holdsJobs = false
        try cluster.settle()
        try require(revision == node.revision, "a request is applied after its client has left")
    }

    /// Returns a request that creates nodes in one revision.
    func write(_ nodes: [Stored], isImport: Bool) -> (Request, Reply) {
        let (start, revision) = (isImport ? "{" : #"{"op":"put","#, nodes[0].revision)
        let list = nodes.map { start + #""path":"\#($0.path)","value":""# + $0.value + "\"}" }.joined(separator: ",")
        let details = nodes.map { (isImport ? "import " : "put ") + $0.path }
        if isImport {
            let reply = Reply.json(#"{"imported_count":\#(nodes.count),"revision":\#(revision)}"#)
            return (Request("POST /v1/import", #"{"nodes":["# + list + "]}"), reply.setting(\.details, details))
        }
        let results = nodes.map { #"{"op":"put","path":"\#($0.path)","created":true}"# }.joined(separator: ",")
        let reply = Reply.json(#"{"succeeded":true,"revision":\#(revision),"results":[\#(results)]}"#)
        return (Request("POST /v1/txn", #"{"then":["# + list + "]}"), reply.setting(\.details, details))
    }

    // MARK: Responses

    /// Returns a connection whose client has asked for a node, and reads nothing.
    private func leaveUnread(_ node: Stored) throws -> Link {
        let link = try connect(isDeaf: true)
        try send(node.get, on: link)
        record(node.found, on: link)
        return link
    }

    /// A response of more than 512 KiB is encoded beside the event loop, and counts as 1 MiB meanwhile.
    func readLargeValue() throws {
        let (node, link) = (try store(fork(among: [512 << 10 - 6, 512 << 10 - 5, 1 << 20])), try connect())
        let isLarge = node.path.count + node.value.utf8.count > 512 << 10
        cluster.holdsJobs = true
        try send(Request("\(pick("GET", "GET", "HEAD")) /v1/kv\(node.path)"), .live, on: link)
        let counts = [gateway.jobs.count, gateway.buffered.responses]
        try require(counts == (isLarge ? [1, 1 << 20] : [0, 0]), "the jobs and the bytes of a read are \(counts)")
        // The response holds back the next request of its connection, but no other.
        if isLarge { try expectSilence(on: link) }
        try ask(Request("GET /v1/kv/none"), .problem(404, "not_found", "", path: "/none"))
        let leaves = isLarge && fork(20)
        if leaves { try leave(link) }
        cluster.holdsJobs = false
        try cluster.settle()
        for reply in [node.found, .alive] where !leaves { try expect(reply, on: link) }
        try require(gateway.buffered.responses == 0, "a response counts after it was sent")
    }

    /// Each item of a list counts 256 bytes more. The first two fill a turn exactly.
    func readLargeList() throws {
        let (count, at) = (fork(among: [2, 3]), Revision(3))
        let nodes = [1000, 512 << 10 - 1000 - 2 * (256 + 6), 0].prefix(count).map {
            Stored(path: freshPath(), value: filler($0), revision: 3)
        }
        let page = ListPage(revision: at, childRevision: at, nodes: nodes.map(\.node), count: 0, hasMore: false)
        let list = #"{"path":"/","revision":3,"nodes":["# + nodes.map { $0.document() }.joined(separator: ",") + "]}"
        try expectJobs(count == 3 ? 1 : 0) {
            try ask(Request("GET /v1/kv?children&values"), answering: .answer(.page(page)), .json(list, tag: "\"c3\""))
        }
        // The reads of a transaction count too.
        let large = try store(512 << 10)
        let transaction = Request("POST /v1/txn", #"{"then":[{"op":"get","path":"\#(large.path)"}]}"#)
        let reply = Reply(body: .containing(#""children_count":0}}]}"#), headers: Reply.alive.headers)
        try expectJobs(1) { try ask(transaction, reply) }
    }

    /// Output is copied as fast as the client reads it, and the next request waits until less than 1 MiB is left.
    func readSlowly() throws {
        let large = Stored(path: "/a", value: filler(pick(1 << 20, 2 << 20, 3_000_000)), revision: 3)
        let (link, next) = (try connect(isDeaf: true), Stored(path: freshPath(), value: "1", revision: revision + 1))
        let held = try hold(large.localGet, on: link)
        try send(next.put, on: link)
        try answer(held, .answer(.node(large.node)))
        let (channel, total) = (link.channel, link.channel.unsentBytes)
        try require(channel.output.count == 1 << 20, "\(channel.output.count) bytes are copied at once")
        if chance(20) {
            gateway.limits.requestBytesMax = 1000
            try send(link.padded(.live, to: 5000), on: link)
            try require(channel.stage == .closing, "a connection stays open after its requests were discarded")
            record(large.found.madeUp, on: link)
            try read(link)
            let (bytes, isEnded) = try link.takeStream()
            return try require(bytes.count == total && isEnded, "\(bytes.count) of \(total) bytes precede the end")
        }
        while channel.unsentBytes >= 1 << 20 {
            try require(revision < next.revision && !channel.wantsInput, "a request passes an unread response")
            let counts = [channel.unsentBytes, gateway.buffered.responses]
            try require(counts.allSatisfy { $0 == total - link.input.count }, "of \(total) bytes, \(counts) are left")
            try require(channel.output.count < 2 << 20, "the output is copied faster than it is read")
            try read(link, upTo: pick(1, 300_000, 1 << 20))
        }
        try read(link)
        try expect(large.found.madeUp, on: link)
        try expect(next.created, on: link)
    }

    func limitResponseBytes() throws {
        sharesAddress = true
        let (unread, small, large) = (try store(20_000), try store(4090), try store(4091))
        let (watcher, gap) = (try watch("scope=subtree"), 1 + random.below(400))
        let (late, early) = (try connect(isDeaf: true), try connect(isDeaf: true))
        for (link, pause) in [(early, 0), (late, gap)] {
            try pass(pause)
            try send(unread.get, on: link)
            record(unread.found, on: link)
        }
        let size = late.channel.unsentBytes
        try require(size > 20_000 && gateway.buffered.responses == 2 * size, "unread responses are miscounted")
        gateway.limits.responseBytesMax = 2 * size
        try ask(large.get, large.found)
        gateway.limits.responseBytesMax -= 1
        try ask(large.get, .refused("response_bytes"))
        try ask(small.get, small.found)
        // A watcher that is up to date pauses only once the budget is exceeded by a quarter.
        try expectLines([try store(1).line()], on: watcher)
        gateway.limits.responseBytesMax = size * 3 / 2
        let written = try store(1)
        // Reading a little does not count as catching up.
        try read(early, upTo: 1)
        early.input = ByteQueue()
        try expectLines([], on: watcher)
        let waited = pick(999, 1000, 1500) as UInt64
        try pass(waited - gap)
        try require((early.channel.stage == .open) == (waited < 1000), "a reader is misjudged after \(waited) ms")
        try pass(50)
        try require(early.channel.closeReason != nil && late.channel.stage == .open, "the wrong readers are dropped")
        try expectLines([written.line()], on: watcher)
        // At twice the limit, a client has no time at all.
        try read(late)
        late.input = ByteQueue()
        late.allowance = 0
        try send(unread.get, on: late)
        record(unread.found, on: late)
        for (limit, stage) in [(1, Channel.Stage.open), (-1, .closed)] {
            gateway.limits.responseBytesMax = (late.channel.unsentBytes + limit) / 2
            try read(late, upTo: 0)
            try require(late.channel.stage == stage, "at twice the limit, a reader is \(late.channel.stage)")
        }
        records.counters["concord_slow_readers_dropped_total", default: 0] += 2
    }

    /// Slow readers make way before a read is refused, also if the budget has run out in the same turn.
    func dropBeforeRefusing() throws {
        sharesAddress = true
        let node = try store(20_000)
        let (slow, links) = (try leaveUnread(node), [try connect(), try connect()])
        try pass(1000)
        let held = try links.map { try hold(node.localGet, on: $0) }
        gateway.limits.responseBytesMax = slow.channel.unsentBytes + 100
        cluster.replies = held.map { reply(to: $0, .answer(.node(node.node))) }
        try cluster.settle()
        for link in links { try expect(node.found.madeUp, on: link) }
        records.counters["concord_slow_readers_dropped_total", default: 0] += 1
    }

    /// Returns the nodes whose responses have 1 MiB and so many bytes more.
    private func nodes(fillingOutputWith excesses: Int...) throws -> [Stored] {
        let (link, sample) = (try connect(), Stored(path: "/a", value: filler(1_000_000), revision: 3))
        try answer(hold(sample.localGet, on: link), .answer(.node(sample.node)))
        record(sample.found, on: link)
        let valueBytes = 1_000_000 + 1 << 20 - link.input.count
        link.input = ByteQueue()
        return excesses.map { Stored(path: "/a", value: filler(valueBytes + $0), revision: 3) }
    }

    /// A read of more than 1 MiB is also refused if the budget has run out while it was encoded.
    func refuseEncodedRead() throws {
        sharesAddress = true
        let (deaf, link) = (try leaveUnread(store(20_000)), try connect())
        let nodes = try nodes(fillingOutputWith: 0, 1)
        for (large, lack, isRefused) in [(nodes[0], 1, false), (nodes[1], 0, false), (nodes[1], 1, true)] {
            gateway.limits = OverloadLimits()
            cluster.holdsJobs = true
            try answer(hold(large.localGet, on: link), .answer(.node(large.node)))
            gateway.limits.responseBytesMax = deaf.channel.unsentBytes - lack
            cluster.holdsJobs = false
            try cluster.settle()
            try expect(isRefused ? .refused("response_bytes") : large.found.madeUp, on: link)
        }
    }

    /// A full output delays neither the freeing of a discarded request, nor the end of a half-closed connection.
    func fillOutput() throws {
        sharesAddress = true
        let nodes = try nodes(fillingOutputWith: 0, -1)
        let links = try nodes.map { _ in try connect(isDeaf: true) }
        for (node, link) in zip(nodes, links) { try answer(hold(node.localGet, on: link), .answer(.node(node.node))) }
        links[0].channel.hasInputEnded = true
        cluster.port.receive([], on: links[0].channel)
        try read(links[0])
        try expect(nodes[0].found.madeUp, on: links[0])
        // The interim response fills the other output.
        gateway.limits.requestBytesMax = 1000
        let request = Request("PUT /v1/kv/a").with("Content-Length: 1").with("Expect: 100-continue")
        try send(links[1].padded(request, to: 5000), on: links[1])
        try require(links[1].channel.stage == .closing && gateway.buffered.requests == 0, "a discarded head counts")
        record(nodes[1].found, on: links[1])
    }

    // MARK: Backups

    private var backup: Reply {
        let headers = [
            "Content-Type": "application/octet-stream", "Concord-Index": "\(cluster.status.appliedNumber)",
            "Content-Disposition": #"attachment; filename="concord-\#(revision).snapshot""#,
        ]
        return Reply(body: .stream, headers: headers, revision: revision)
    }

    /// Begins a backup over HTTP/1.0, of which the client reads only 100,000 bytes.
    /// - Returns: how much of it the member has encoded.
    func stallDownload(on link: Link) throws -> Int {
        link.allowance = 100_000
        try ask(Request("GET /v1/snapshot", isHTTP10: true), backup, on: link)
        try require(link.channel.resetsIfCutShort, "a part of a backup could pass for the whole")
        return try link.takeStream().bytes.count + link.channel.unsentBytes
    }

    func download() throws {
        _ = try store(400_000)
        // None of these keeps one of the two places.
        let (request, gone) = (Request("GET /v1/snapshot", isHTTP10: fork(30)), try connect())
        try ask(Request("HEAD /v1/snapshot"), backup)
        try ask(request, answering: .failed(.timeout), .timedOut)
        try leave(gone, abandoning: hold(request, on: gone))
        audit(request, on: gone, "unknown")

        let (slow, link, reply, hash) = (
            try connect(), try connect(isDeaf: true), backup, cluster.state.withoutHistory.stateHash
        )
        let stalledBytes = try stallDownload(on: slow)
        try send(request, on: link)
        try require(link.channel.resetsIfCutShort == request.isHTTP10, "the end of a backup is marked wrongly")
        let refusal = Reply.problem(429, "overloaded", "snapshot downloads", retryAfter: 2000)
        try ask(request, refusal.setting(\.isDenial, true))
        _ = try store(1)
        // A download has a limit of its own, and is no slow reader.
        gateway.limits.responseBytesMax = gateway.buffered.responses - 1
        try pass(2000)
        gateway.limits = OverloadLimits()
        try cluster.turn()
        try read(link)
        try expect(reply, on: link)
        let (bytes, isEnded) = try link.takeStream()
        var reader = BackupReader(.state)
        try reader.take(bytes)
        try require(try reader.finish().state?.stateHash == hash && isEnded, "the backup has another state")
        try require(!link.channel.isDownloading, "a connection stays exempt after its backup")
        try ask(Request("HEAD /v1/snapshot"), backup, on: request.isHTTP10 ? shared() : link)

        // After 10 s, a client must have read 256 KiB a second.
        let allowed: UInt64 = 10_000 + 100_000 * 1000 / (256 << 10)
        cluster.port.enforcesDeadlines = true
        try pass(allowed - 2001)
        try require(slow.channel.stage == .open, "a download is dropped early")
        try pass(1)
        try require(slow.channel.stage == .closed, "a download outlasts its deadline")
        records.notices += ["backup \(bytes.count) 2000 sent", "backup \(stalledBytes) \(allowed) aborted"]
    }
}
