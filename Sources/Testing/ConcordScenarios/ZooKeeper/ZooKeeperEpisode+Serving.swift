import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import ConcordState
import ConcordZooKeeper

// Pipelines, the limits on writes, four-letter words, and the ways in which a member stops serving.

extension ZooKeeperEpisode {
    /// Pipelined requests take effect in order, however they are cut into pieces and turns.
    func pipeline() throws {
        let links = [try connect(), try connect()]
        surroundings.stride = random.draw(from: [0, 0, 400_000, 1_000_000])
        write(Write(.create2, "/a"), on: links[0])
        for _ in 0..<4 {
            try check()
            let link = random.draw(from: links)
            link.pieceBytes = random.draw(from: [9, 100, .max])
            for _ in 0..<12 {
                let child = "/a/" + random.draw(from: (nodes["/a"]?.children ?? []) + ["x"])
                let (change, found) = (Write(.setData, "/a", [UInt8(random.below(256))]), nodes[child] != nil)
                switch random.below(9) {
                case 0, 1: write(Write(.create, "/a/", nil, mode: chance(50) ? 2 : 3), on: link)
                case 2: write(change, on: link)
                case 3: write([Write(.check, "/a"), change, Write(.create2, "/a/", mode: 2)], on: link)
                case 4: write([change, Write(.delete, child), change], on: link, found ? .ok : .noNode, at: 1)
                case 5: write(Write(.check, child), on: link, found ? .ok : .noNode)
                case 6: read(.exists, child, watches: true, on: link, found ? .ok : .noNode)
                case 7: read(chance(50) ? .getData : .getChildren2, "/a", watches: true, on: link)
                default: addWatch("/a", isRecursive: chance(50), on: link)
                }
            }
        }
        try checkMetrics()
    }

    func writeAtLimits() throws {
        let link = try connect()
        func path(_ bytes: Int) -> String { "/" + String(repeating: "p", count: bytes - 1) }
        func acl(_ bytes: Int) -> [Write.Entry] { [(31, "sasl", path(bytes - 9))] }
        try set(.valueBytesMax, 100)
        try administer(.pathGuard(.set(Key(text: "/g"), lock: Key(text: "/l"))))
        let cases: [(Write, ZooKeeperCode)] = [
            (Write(.create, "/a", Jute.repeated([1], 101)), .badArguments),
            (Write(.create, "/a", Jute.repeated([1], 100)), .ok), (Write(.create, "/g"), .noAuth),
            (Write(.create, path(4096)), .ok), (Write(.create, path(4097)), .badArguments),
            (Write(.create, "/b", acl: acl(4097)), .invalidACL), (Write(.create, "/b", acl: acl(4096)), .ok),
            (Write(.setData, "/zookeeper"), .badArguments), (Write(.create, "/zookeeper/a"), .badArguments),
            (Write(.delete, "/zookeeper/quota"), .badArguments), (Write(.setData, "/zookeeper/config"), .noAuth),
            (Write(.setData, "/.."), .badArguments), (Write(.setData, "/..."), .noNode),
            (Write(.setData, "/ \u{A0}\u{D7FF}\u{F900}\u{FFEF}"), .noNode),
            (Write(.check, "/\u{10000}"), .badArguments),
        ]
        for (attempt, code) in cases { write(attempt, on: link, code) }
        if chance(15) {
            for (bytes, code) in [(65_535, ZooKeeperCode.noNode), (65_536, .badArguments)] {
                write(Write(.check, path(bytes)), on: link, code)
            }
        }
        for call in [ZooKeeperCall.getData, .getACL, .getChildren2, .getAllChildrenNumber] {
            for path in ["/zookeeper", "/zookeeper/config"] { read(call, path, on: link) }
        }
        try administer(.setQuota(of: "/q", keys: 1))
        write([Write(.create, "/q"), Write(.create, "/q/a")], on: link, .overQuota, at: 1)
        write(Write(.create, "/q"), on: link)
        write(Write(.create, "/q/a"), on: link, .overQuota)
        // Clients of a full store can still connect and delete.
        try set(.stateBytesMax, 1)
        let late = try connect()
        write(Write(.create, "/c"), on: late, .quotaExceeded)
        write(Write(.delete, "/a"), on: late)
    }

    // MARK: Four-letter words

    func ask(_ word: String, on accepted: Link? = nil, expecting text: String) throws {
        let link = accepted ?? accept()
        link.pieceBytes = random.draw(from: [1, 4])
        link.unsent += word.utf8
        link.expected += text.utf8
        link.mustBeClosed = true
        counts.packets += 1
        count(.other, .ok)
        if word == "mntr", gateway.member.isLeader {
            // The leader asks for the members once, however often the connection is woken.
            try hold(expecting: ["read"])
            cluster.port.receive([], on: link.channel)
            try hold(expecting: ["read"])
            try release()
        }
        try check()
    }

    func askWords() throws {
        let (link, waits) = (accept(), (0..<4).map { _ in 100 * Int(1 + random.below(9)) })
        for (position, wait) in waits.enumerated() {
            switch position {
            case 0: greet(on: link)
            case 3: write([Write(.create, "/1"), Write(.create, "/1/a")], on: link)
            default: addWatch("/\(position)", on: link)
            }
            try hold(expecting: [position == 3 ? "write 1" : "read"])
            try advance(by: wait)
            if position == 0 { expectNewSession(on: link) }
            try release()
        }
        var latencies = waits
        let version = "3.9.0-concord-1.2-x, built on 01/01/1970 00:00 UTC"
        let mode =
            cluster.membersCount == 1 ? "standalone" : cluster.status.raftStatus.role == .leader ? "leader" : "follower"
        let range = settings.sessionMilliseconds
        for word in ["srvr", "stat", "mntr", "cons", "conf", "envi", "wchs", "ruok", "kill"].shuffled(using: &random) {
            try check()
            let (asking, high, average) = (accept(), waits.max() ?? 0, waits.reduce(0, +) / latencies.count)
            let low = latencies.min() ?? 0
            let (received, sent) = (counts.packets + 1, latencies.count + counts.notifications)
            let summary =
                "Latency min/avg/max: \(low)/\(average)/\(high)\nReceived: \(received)\nSent: \(sent)\nConnections: 2\n"
                + "Outstanding: 0\nZxid: 0x\(String(revision, radix: 16))\nMode: \(mode)\nNode count: 3\n"
            func clients(_ session: String) -> String {
                " /\(link.address):0[1](queued=0,recved=4,sent=\(4 + counts.notifications)\(session))\n"
                    + " /\(asking.address):0[1](queued=1,recved=1,sent=0)\n\n"
            }
            let monitor: [(String, Any)] = [
                ("version", version), ("server_state", mode), ("avg_latency", average), ("max_latency", high),
                ("min_latency", low), ("packets_received", received), ("packets_sent", sent),
                ("num_alive_connections", 2),
                ("outstanding_requests", 0), ("znode_count", 3), ("watch_count", 2), ("ephemerals_count", 0),
                ("approximate_data_size", cluster.state.stateBytes), ("uptime", waits.reduce(0, +)),
                ("quorum_size", cluster.membersCount), ("learners", 2), ("followers", 2), ("synced_followers", 2),
                ("synced_observers", 0), ("pending_syncs", 0),
            ]
            let text =
                switch word {
                case "srvr": "Zookeeper version: \(version)\n\(summary)"
                case "stat": "Zookeeper version: \(version)\nClients:\n\(clients(""))\(summary)"
                case "mntr": monitor.dropLast(mode == "leader" ? 0 : 5).map { "zk_\($0)\t\($1)\n" }.joined()
                case "cons": clients(",sid=0x\(String(link.session.id, radix: 16)),to=30000")
                case "conf":
                    "clientPort=2181\nminSessionTimeout=\(range.lowerBound)\nmaxSessionTimeout=\(range.upperBound)\n"
                case "envi": "Environment:\nzookeeper.version=\(version)\n"
                case "wchs": "1 connections watching 2 paths\nTotal watches:2\n"
                case "ruok": "imok"
                default: "kill is not executed because it is not in the whitelist.\n"
                }
            asking.channel.lacksTLS = chance(15)
            let isRefused = asking.channel.lacksTLS && word != "ruok" && word != "kill"
            let refusal = "\(word) is not executed because this port requires TLS.\n"
            try ask(word, on: asking, expecting: isRefused ? refusal : text)
            latencies.append(0)
        }
    }

    // MARK: The end

    func stopServing() throws {
        let (idle, link) = (try connect(), try connect())
        if chance(50) { addWatch("/w", on: idle) }
        try check()
        guard fork(40) else { return try suffer(outageFor: [idle, link]) }
        gateway.stop(.draining)
        try advance(by: 100)
        send([Write(.create, "/a")], on: link)
        try hold(expecting: ["write 1"])
        // A shutdown cuts short the pause after a refusal.
        try advance(by: 50)
        answerHeld(with: .failed(.overloaded))
        audit("create", "/a", "refused", on: link)
        try hold(expecting: [])
        gateway.stop(.closing)
        try advance(by: 50)
        idle.mustBeClosed = true
        try check()
        if fork(50) {
            expectSuccess(of: [Write(.create, "/a")], on: link)
            link.mustBeClosed = true
        } else {
            gateway.stop(.ended)
            cluster.heldRequests = []
            audit("create", "/a", "unknown", on: link)
            disconnect(link)
        }
    }

    private func suffer(outageFor links: [Link]) throws {
        cluster.isCutOff = cluster.membersCount > 1
        cluster.isDiverged = !cluster.isCutOff
        for _ in 0..<30 where gateway.member.hasLeader && !gateway.member.isDiverged { try cluster.tick() }
        if cluster.isCutOff {
            try advance(by: 2900)
            try check()
            try advance(by: 100)
        }
        try advance(by: 100)
        let reason = cluster.isCutOff ? "this member has no leader" : "this member's state is being replaced"
        for link in links { expectDrop(of: link, because: reason) }
        try ask("isro", expecting: "null")
        try ask("srvr", expecting: "This ZooKeeper instance is not currently serving requests\n")
        let late = accept()
        greet(on: late)
        expectDrop(of: late, because: reason)
    }
}
