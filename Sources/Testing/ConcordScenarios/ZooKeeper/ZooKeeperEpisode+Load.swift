import ConcordBytes
import ConcordGateway
import ConcordScripted
import ConcordSimulator

// Overload, and work that is too large for one command or one turn.

extension ZooKeeperEpisode {
    private static let slowClient = "the buffers of all connections are full, and this client reads or sends too slowly"

    /// A write that has waited for admission for 1 s queues again, and its client sees only the delay.
    func waitForAdmission() throws {
        let links = [try connect(), try connect(), try connect()]
        let writes = [Write(.create, "/a"), Write(.create, "/b"), Write(.create2, "/c")]
        gateway.limits.admittedRequestsMax = 1
        gateway.metrics.slowMilliseconds = 600
        for (position, wait) in [0, 500, 600].enumerated() {
            send([writes[position]], on: links[position])
            try hold(expecting: ["write 1"])
            try advance(by: wait)
        }
        counts.refusals["queue"] = 3
        for position in [0, 2, 1] { expectSuccess(of: [writes[position]], on: links[position]) }
        links[0].expectedLines.append("zookeeper create /a ok 1100 0")
        links[2].expectedLines.append("zookeeper create2 /c ok 600 600")
        try release()
        // Connections that are left waiting for their turn for 500 ms count too.
        let lag = random.draw(from: [400, 500])
        for link in links.prefix(2) { ping(on: link) }
        counts.refusals["queue"] = lag == 500 ? 4 : 3
        try advance(by: lag)
        // One connection is no queue, however often it is woken.
        for _ in 0..<2 { cluster.port.receive([], on: links[0].channel) }
        try advance(by: 500)
    }

    /// While memory is short, a connection may have 4 KiB of requests waiting, each with 256 bytes besides its packet.
    func meetRequestMemory() throws {
        let large = try connect()
        let (small, slow) = (try connect(accept(beside: large)), try connect(accept(beside: large)))
        gateway.limits.requestBytesMax = 8000
        for (link, count, barriers) in [(large, 40, ["read"]), (small, 20, ["read", "read"])] {
            for _ in 0..<count { send(.sync, Jute.text("/"), on: link) }
            try hold(expecting: barriers)
        }
        send(.sync, Jute.text("/"), on: large)
        slow.unsent += Jute.int(5000) + Jute.repeated([0], 4092)
        try checkMetrics(unparsedCount: 5)
        try require(!large.unsent.isEmpty, "the member reads requests for which it has no memory")
        slow.unsent += [0]
        expectDrop(of: slow, because: Self.slowClient)
        try check()
        for (link, count) in [(large, 41), (small, 20)] {
            for _ in 0..<count { expect(.sync, .ok, Jute.text("/"), on: link) }
        }
    }

    /// While memory is short, a reply waits until the last is read, and a watcher may have 32 KiB unread.
    func meetResponseMemory() throws {
        let (link, deaf, unread) = (try connect(), try connect(), (32 << 10) + Int(random.below(2)))
        write(Write(.create, "/a", Jute.repeated([7], unread - 92)), on: link)
        try check()
        gateway.limits.responseBytesMax = 30_000
        deaf.isDeaf = true
        read(.getData, "/a", watches: true, on: deaf)
        try check()
        switch fork(among: Array(0..<5)) {
        case 0:
            ping(on: deaf)
            ping(on: link)
            try check()
            try require(deaf.channel.unsentBytes == unread, "a client gets a reply before it has read the last")
        case 1:
            // A connection that the member ends has its timeout for reading the rest.
            gateway.limits = OverloadLimits()
            try advance(by: 1000)
            disconnect(link)
            deaf.channel.hasInputEnded = true
            cluster.port.receive([], on: deaf.channel)
            try cluster.settle()
            try advance(by: 30_000)
            try check()
            try require(!gateway.isWatching, "a connection that has ended keeps its watches")
            deaf.mustBeClosed = true
            return try advance(by: 100)
        case 2:
            gateway.limits = OverloadLimits()
            authenticate("", scheme: "world", on: deaf, isValid: false)
            deaf.unsent += Jute.int(8)
            try cluster.settle()
            try require(gateway.buffered.requests == 0, "a connection that has ended keeps its requests")
            disconnect(link)
            deaf.mustBeClosed = false
            let asking = accept()
            let session = "sid=0x\(String(deaf.session.id, radix: 16)),to=30000"
            let ended = " /\(deaf.address):0[1](queued=0,recved=3,sent=3,\(session))\n"
            try ask("cons", on: asking, expecting: ended + " /\(asking.address):0[1](queued=1,recved=1,sent=0)\n\n")
            deaf.mustBeClosed = true
            listen(on: deaf)
        default:
            if unread > 32 << 10 { expectDrop(of: deaf, because: Self.slowClient) }
            write(Write(.delete, "/a"), on: link)
            try check()
        }
        if !deaf.mustBeClosed { listen(on: deaf) }
    }

    func listen(on link: Link) {
        link.isDeaf = false
        gateway.markDirty(link.channel)
        cluster.member.hasInput = true
    }

    // MARK: Heavy episodes

    /// A command takes 1,000 steps, 8 changes of an ACL or 1 MiB, and a connection's output takes 1 MiB.
    func shareCommands() throws {
        let link = try connect()
        write([Write(.create, "/a"), Write(.create, "/b")], on: link)
        let (look, large) = (Write(.check, "/a"), Write(.setData, "/a", Jute.repeated([1], 300_000)))
        // A step counts 32 bytes besides its path and value.
        let half = Write(.setData, "/b", Jute.repeated([1], (512 << 10) - 34))
        let cases = [
            ([Array(repeating: look, count: 998), [look, look], [look]], 2),
            (Array(repeating: [Write(.setACL, "/a")], count: 9), 8), (Array(repeating: [large], count: 4), 3),
            ([[half], [half], [look]], 2),
        ]
        for (requests, count) in cases {
            try release()
            for writes in requests { write(writes, on: link) }
            try hold(expecting: ["write \(count)"])
        }
        try release()
        link.isDeaf = true
        for _ in 0..<5 { read(.getData, "/a", on: link) }
        try check()
        try require(link.channel.unsentBytes == 4 * 300_092, "\(link.channel.unsentBytes) bytes wait for a client")
        listen(on: link)
    }

    /// The worker thread reads a large batch of changes and a large listing, which keep their order with the rest.
    func useManyChildren() throws {
        let (link, watcher, leaver) = (try connect(), try connect(), try connect())
        let staysWatched = chance(60)
        write(Write(.create, "/a"), on: link)
        try check()
        read(.getChildren, "/a", watches: true, on: staysWatched ? watcher : leaver)
        try check()
        cluster.holdsRequests = true
        leaver.watches = [:]
        write((1000..<5000).map { Write(.create, "/a/\($0)", mode: 1) }, on: link)
        // The worker must first check so large a request.
        try cluster.settle()
        cluster.holdsJobs = true
        cluster.holdsRequests = false
        try cluster.settle()
        ping(on: watcher)
        try cluster.settle()
        try require(watcher.received.isEmpty && gateway.jobs.count == 1, "a reply overtakes a burst of changes")
        disconnect(leaver)
        try cluster.settle()
        try release()
        try spreadCostlyReads(on: link)
        cluster.holdsJobs = true
        read(.getChildren2, "/a", watches: true, on: watcher)
        try cluster.settle()
        write(Write(.setData, "/a"), on: link)
        write([Write(.delete, "/a/4999"), Write(.create, "/a/5000")], on: link)
        ping(on: watcher)
        try cluster.settle()
        try require(watcher.received.isEmpty && gateway.jobs.count == 1, "a large listing is not left to the worker")
        try release()
        // One request lists at most 200,000 children.
        let (asked, listing) = (
            Jute.join(Jute.header(8), Jute.text("/a"), [0]), Jute.header(8) + answer(.getChildren, "/a")
        )
        let deaf = try connect()
        deaf.isDeaf = true
        send(.multiRead, Jute.repeated(asked, 51) + Jute.endOfMulti, on: deaf)
        expect(.multiRead, .ok, Jute.join(Jute.repeated(listing, 50), Jute.multiError(-1), Jute.endOfMulti), on: deaf)
        // The last reply follows one that exceeds the output buffer.
        closeSession(on: deaf)
        try cluster.settle()
        listen(on: deaf)
        try endDuringListing(writer: link)
        gateway.isAuditing = true
        write(Write(.setACL, "/a", acl: [(2, "world", "anyone")]), on: link)
        read(.getChildren, "/a", watches: true, on: link, .noAuth)
        send(.multiRead, asked + Jute.endOfMulti, on: link)
        audit("getChildren", "/a", "noAuth", on: link)
        expect(.multiRead, .ok, Jute.multiError(-102) + Jute.endOfMulti, on: link)
    }

    /// A connection that the member ends gets the notifications that have waited for a reply.
    private func endDuringListing(writer: Link) throws {
        let link = try connect()
        // The member would answer at once with the list that it has kept.
        write([Write(.delete, "/a/4998"), Write(.create, "/a/5001")], on: writer)
        try check()
        addWatch("/a", on: link)
        try check()
        cluster.holdsJobs = true
        send(.getChildren, Jute.text("/a") + [0], on: link)
        try cluster.settle()
        write(Write(.setData, "/a"), on: writer)
        try cluster.settle()
        link.unsent += Jute.text("short")
        expectDrop(of: link, because: "a packet is too short")
        try check()
        try release()
    }

    /// Watches are set again, and removed, over several turns.
    func useManyWatches() throws {
        let (link, watcher) = (try connect(), try connect())
        let paths = (1000..<5200).map { "/\($0)" }
        sendWatches([.data: paths, .recursive: ["/r"]], after: 0, on: watcher)
        for path in paths { expect(.deleted, of: path, on: watcher) }
        expect(.setWatches2, on: watcher)
        try check()
        sendWatches([.exists: paths], after: 0, on: watcher)
        expect(.setWatches2, on: watcher)
        for path in paths { watcher.watches[path] = [.data] }
        watcher.watches["/r"] = [.recursive]
        try checkMetrics()
        try require(watcher.largestRead <= 4000 * 37, "one turn has restored more than 4,000 watches")
        write(stride(from: Int(random.below(50)), to: 4200, by: 80).map { Write(.create, paths[$0]) }, on: link)
        let count = watchesCount
        try check()
        try ask("wchs", expecting: "1 connections watching \(count) paths\nTotal watches:\(count)\n")
    }

    /// A turn sends about 40,000 notifications, or those for which it has time.
    func notifyManyWatchers() throws {
        let isSlow = chance(40)
        let (link, watchers) = (try connect(), try (0..<(isSlow ? 2 : 100)).map { _ in try connect() })
        write(Write(.create, "/a"), on: link)
        try check()
        for watcher in watchers { addWatch("/a", on: watcher) }
        try check()
        surroundings.stride = isSlow ? 1_000_000 : 0
        for watcher in watchers.dropFirst() { watcher.watches = [:] }
        let changes = chance(50) ? [Write(.create, "/a/b"), Write(.delete, "/a/b")] : [Write(.setData, "/a")]
        write((0..<450).map { changes[$0 % changes.count] }, on: link)
        for watcher in watchers.dropFirst() { watcher.expected = watchers[0].expected }
        counts.notifications *= watchers.count
        try check()
        try require(watchers[0].largestRead <= (isSlow ? 8 : 400) * 34, "one turn has sent too many notifications")
    }

    /// A connection has 1,000 requests waiting, and a turn reads and answers 2,000.
    func floodWithRequests() throws {
        let (writer, link) = (try connect(), try connect())
        // Each operation of a multi counts like a request.
        write(Array(repeating: Write(.check, "/"), count: 2000), on: writer)
        for _ in 0..<1200 { ping(on: link) }
        try hold(expecting: ["write 1"])
        try require(link.largestRead <= 1000 * 20, "a large multi has not used up its step of the turn")
        try release()
        send(.sync, Jute.text("/"), on: link)
        for _ in 0..<5999 { send(.ping, on: link) }
        try hold(expecting: ["read"])
        try checkMetrics(unparsedCount: 5000)
        expect(.sync, .ok, Jute.text("/"), on: link)
        for _ in 0..<5999 { expect(.ping, on: link) }
        try release()
        try require(link.largestRead <= 2501 * 20, "one turn has answered \(link.largestRead / 20) requests")
    }

    /// A multi has at most 65,536 operations, and 6 MiB once its ACLs are expanded.
    func sendLargeMulti() throws {
        let (link, other) = (try connect(), try connect())
        let look = Jute.header(13) + Write(.check, "/").bytes
        for count in [65_536, 65_537] { send(.multi, Jute.repeated(look, count) + Jute.endOfMulti, on: link) }
        expect(.multi, .ok, Jute.repeated(Jute.header(13), 65_536) + Jute.endOfMulti, on: link)
        expect(.multi, .badArguments, on: link)
        for number in 0..<4 { authenticate(String(repeating: "u", count: 980) + ":\(number)", on: link) }
        try check()
        // A multi that is too large leaves the bytes for admission to others.
        gateway.limits.admittedRequestsMax = 2000
        gateway.limits.admittedBytesMax = 1 << 20
        write(Array(repeating: Write(.create, "/a", acl: [(31, "auth", "")]), count: 1600), on: link, .badArguments)
        write(Write(.check, "/"), on: other)
        try hold(expecting: ["write 1", "write 1"])
    }
}
