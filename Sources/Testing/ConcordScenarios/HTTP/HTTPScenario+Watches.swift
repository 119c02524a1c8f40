import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordScripted

// Watches with large revisions, slow readers and a short history (docs/reference/specification.md, "Watches").
extension HTTPScenario {
    func watch(_ query: String, isHTTP10: Bool = false) throws -> Link {
        let link = try connect()
        try ask(Request("GET /v1/watch?\(query)", isHTTP10: isHTTP10), .watching, on: link)
        return link
    }

    /// A watch counts from its first turn. If it ends before its listing, the worker frees its copy of the state.
    func startWatches() throws {
        let (link, deaf) = (try connect(), try connect(isDeaf: true))
        let held = try hold(Request("GET /v1/watch?path=/a"), on: link)
        gateway.deliver(reply(to: held, .watch([WatchStart(revision: Revision(revision))])))
        try require(gateway.isWatching, "the replica would not track the changes for a new watch")
        try cluster.settle()
        try expect(.watching.madeUp, on: link)
        gateway.limits.responseBytesMax = 1
        try send(Request("GET /v1/watch?path=/a&initial"), on: deaf)
        record(.watching, on: deaf)
        try expectJobs(1) { try leave(deaf) }
    }

    /// A line has 1 MiB of events, each of which counts 200 bytes besides its path and value.
    func splitRevision() throws {
        let (excess, tail) = (pick(0, 1), pick([], [0], [1 << 20]) as [Int])
        let nodes = ([400_000, 1 << 20 - 400_000 - 2 * 206 + excess] + tail).map {
            Stored(path: freshPath(), value: filler($0), revision: revision + 1)
        }
        var parts = excess == 0 ? [Array(nodes[..<2])] : [[nodes[0]], [nodes[1]]]
        if tail == [0], excess == 1 { parts[1].append(nodes[2]) } else { parts += nodes.dropFirst(2).map { [$0] } }
        func lines(_ parts: [[Stored]], id: String = "", withValues: Bool = true) -> [String] {
            parts.enumerated().map { position, part in
                let mark = parts.count == 1 ? "" : #""part":\#(position + 1),"last":\#(position == parts.count - 1),"#
                return #"{"type":"events",\#(id)"revision":\#(part[0].revision),\#(mark)"events":["#
                    + part.map { $0.event(withValue: withValues) }.joined(separator: ",") + "]}"
            }
        }
        let (plain, deaf) = (try watch("scope=subtree", isHTTP10: chance(50)), try watch("scope=subtree"))
        let (bare, named) = (try watch("scope=subtree&values=false"), try connect())
        let watches = Request("POST /v1/watch", #"{"watches":[{"id":"w","path":"/","scope":"children"}]}"#)
        try ask(watches, .watching, on: named)
        try leave(watch("scope=subtree"))
        deaf.allowance = 0
        // One job parses the request, one encodes for all watchers, and one frees its copy of the state.
        let (request, reply) = write(nodes, isImport: chance(50))
        try expectJobs(3) { try ask(request, reply) }
        let (expected, next) = (lines(parts), try store(1))
        let unsent = deaf.channel.unsentBytes - expected[0].utf8.count
        try require((0..<16).contains(unsent), "a watcher that reads nothing gets \(unsent) bytes beyond a line")
        try read(deaf)
        for link in [plain, deaf] { try expectLines(expected + [next.line()], on: link) }
        try expectLines(lines([nodes], withValues: false) + [next.line(withValue: false)], on: bare)
        try expectLines(lines(parts, id: #""id":"w","#) + lines([[next]], id: #""id":"w","#), on: named)
    }

    /// A revision of more than 2,000 events is scanned beside the event loop, once for all watchers.
    func deleteManyNodes() throws {
        let (parent, count) = (freshPath(), pick(2000, 2001, 2001))
        var nodes: [Stored] = []
        while nodes.count < count {
            let (numbers, next) = (nodes.count..<min(count, nodes.count + 1000), revision + 1)
            let batch = numbers.map { Stored(path: $0 == 0 ? parent : "\(parent)/\($0)", value: "", revision: next) }
            let (request, reply) = write(batch, isImport: true)
            try ask(request, reply)
            nodes += batch
        }
        let watched = [nodes[1], nodes[count - 1]]
        let links = try watched.map { try watch("path=\($0.path)") }
        let deleted = revision + 1
        let reply = Reply(body: .containing(#""deleted_count":\#(count)}"#), headers: Reply.alive.headers)
        // The next revision must wait for the job.
        cluster.holdsJobs = true
        try ask(Request("DELETE /v1/kv\(parent)?recursive"), reply.logging("recursive"))
        let again = Stored(path: nodes[1].path, value: "1", revision: deleted + 2)
        for node in [Stored(path: parent, value: "", revision: deleted + 1), again] { try ask(node.put, node.created) }
        cluster.holdsJobs = false
        try expectJobs(count > 2000 ? 2 : 0) { try cluster.settle() }
        for (node, link) in zip(watched, links) {
            let line = #"{"type":"events","revision":\#(deleted),"events":[\#(node.event(isDeletion: true))]}"#
            try expectLines(node.path == again.path ? [line, again.line()] : [line], on: link)
        }
    }

    /// A listing, a history and a topic are each read only as fast as the client reads them.
    func streamSlowly() throws {
        let (parent, link, kind) = (
            try store(0), try connect(isDeaf: true), fork(among: ["initial", "after", "follow"])
        )
        var lines: [String] = []
        for offset in 1...4 {
            guard kind == "follow" else {
                let node = try store(200_000, under: parent.path)
                lines.append(kind == "after" ? node.line() : #"{"type":"initial","node":"# + node.document() + "}")
                continue
            }
            let (value, members) = (filler(200_000), #""offset":\#(offset),"revision":\#(revision + 1)"#)
            try ask(Request("POST /v1/topics\(parent.path)", value), .json("{\(members)}"))
            lines.append(#"{"type":"message",\#(members),"value":""# + value + "\"}")
        }
        var target = "/v1/watch?path=\(parent.path)&scope=children&after=\(parent.revision)"
        if kind == "initial" {
            target = "/v1/watch?path=\(parent.path)&scope=children&initial"
            lines.append(#"{"type":"synced","revision":\#(revision)}"#)
        } else if kind == "follow" {
            target = "/v1/topics\(parent.path)?follow&from=oldest"
            lines.insert(#"{"type":"progress","next":1,"revision":\#(revision)}"#, at: 0)
        }
        try send(Request("GET \(target)"), on: link)
        let unsent = link.channel.unsentBytes
        try require((400_000..<402_000).contains(unsent), "\(target) buffers \(unsent) bytes instead of two values")
        // A listing has a copy of the state, which the worker thread must free.
        try expectJobs(kind == "initial" ? 1 : 0) {
            guard chance(70) else {
                record(.watching, on: link)
                return try leave(link)
            }
            try read(link)
            try expect(.watching, on: link)
            try expectLines(lines, on: link)
            try require(link.channel.output.storage.capacity == 0, "an idle watch keeps its buffer")
        }
    }

    /// Without a history, the member keeps one more revision for a full watcher, if it has the memory.
    func fallBehindHistory() throws {
        try set("history_revisions_max", 0)
        let (deaf, prompt) = (try watch("scope=subtree"), try watch("scope=subtree&values=false"))
        let (others, path) = (pick(0, 0, 256 << 20), freshPath())
        let idle = try watch("path=\(path)")
        captureBudget?.usedBytes += others
        deaf.allowance = 0
        let nodes = try [300_000, 1000, 1, 1, 1].map { try store($0) }
        let kept = (captureBudget?.usedBytes ?? 0) - others
        try require(kept == (others == 0 ? nodes[1].line().utf8.count + 8 : 0), "\(kept) bytes count as kept")
        captureBudget?.usedBytes -= others
        try read(deaf)
        let sent = nodes.prefix(others == 0 ? 2 : 1)
        let end = #"{"type":"end","reason":"compacted","revision":\#(nodes[sent.count - 1].revision)}"#
        try expectLines(sent.map { $0.line() } + [end], on: deaf, isEnded: true)
        try expectLines(nodes.map { $0.line(withValue: false) }, on: prompt)
        // A watcher whose subject has not changed needs no history.
        let node = Stored(path: path, value: "1", revision: revision + 1)
        try leave(prompt)
        try ask(node.put, node.created)
        try expectLines([node.line()], on: idle)
        // A new watch can resume only from a revision after which nothing is lost.
        try expectLines([], on: watch("path=\(path)&after=\(revision)"))
        try expectLines([end], on: watch("path=\(path)&after=\(nodes[sent.count - 1].revision)"), isEnded: true)
        try set("history_revisions_max", 10_000_000)
    }

    func reportProgress() throws {
        let (interval, path) = (pick(250, 10_000) as UInt64, freshPath())
        let link = try watch("path=\(path)" + (interval == 250 ? "&progress=250ms" : ""), isHTTP10: chance(30))
        for hasEvent in [false, true, false] {
            if hasEvent {
                try pass(100)
                let node = Stored(path: path, value: "1", revision: revision + 1)
                try ask(node.put, node.created)
                try expectLines([node.line()], on: link)
                try pass(interval - 100)
            }
            _ = try store(1)
            try pass(hasEvent ? 99 : interval - 1)
            try expectLines([], on: link)
            // Only a barrier can confirm that the watcher has missed nothing.
            cluster.holdsRequests = true
            try pass(1)
            try expectLines([], on: link)
            try release([])
            try expectLines([#"{"type":"progress","revision":\#(revision)}"#], on: link)
        }
        try ask(.live, .alive)
        link.allowance = 0
        cluster.isDiverged = true
        try cluster.turn()
        try require(!gateway.isBusy, "a shutdown would wait for a watch that has ended")
        try read(link)
        try expectLines([#"{"type":"end","reason":"diverged","revision":\#(revision)}"#], on: link, isEnded: true)
        try ask(Request("GET /readyz"), .problem(503, "recovering", "state differs"))
        cluster.isDiverged = false
        try cluster.turn()
        try ask(.live, .alive)
    }
}
