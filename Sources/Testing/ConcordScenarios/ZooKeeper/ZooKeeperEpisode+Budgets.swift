import ConcordGateway
import ConcordSimulator

// The work that one turn spends on watches, changes and reads.

extension ZooKeeperEpisode {
    /// Up to 16 watches go at once with their connection, and more in a later step.
    func abandonWatches() throws {
        let (link, count) = (try connect(), fork(among: [16, 17]))
        for number in 0..<count { addWatch("/\(number)", on: link) }
        try check()
        disconnect(link)
        try require(gateway.isWatching == (count > 16), "\(count) watches are removed at the wrong time")
    }

    /// The worker reads a burst of more than 2,000 changes, and frees it if its last watch fires before its end.
    func changeInBursts() throws {
        let link = try connect()
        write(Write(.create, "/a"), on: link)
        func change(_ count: Int, jobsCount: Int) throws {
            try check()
            let before = cluster.jobsCount
            write(Array(repeating: Write(.setData, "/a"), count: count), on: link)
            try check()
            try require(cluster.jobsCount - before == jobsCount, "\(count) changes do not take \(jobsCount) jobs")
        }
        try change(2001, jobsCount: 0)
        surroundings.stride = 1_000_000
        for (count, jobsCount) in [(2000, 0), (2001, 2)] {
            read(.exists, "/a", watches: true, on: link)
            try change(count, jobsCount: jobsCount)
        }
        surroundings.stride = 0
        let other = try connect()
        addWatch("/w", on: other)
        try change(2001, jobsCount: 1)
        // The ACL of a deleted node waits behind a burst, and is forgotten with it.
        write(Write(.create, "/p", acl: [(1, "world", "anyone")]), on: other)
        try check()
        cluster.holdsJobs = true
        write(Array(repeating: Write(.setData, "/a"), count: 2001), on: link)
        write(Write(.delete, "/p"), on: other)
        try cluster.settle()
        try release()
        write(Write(.create, "/w"), on: other)
    }

    /// A change takes several turns to announce, although it has fired the member's last watches.
    func announceInTurns() throws {
        let links = try (0..<pick(170, 200)).map { _ in try connect() }
        write(Write(.create, "/a"), on: links[0])
        try check()
        for link in links { read(.exists, "/a", watches: true, on: link) }
        try check()
        surroundings.stride = 1_000_000
        write(Write(.setData, "/a"), on: links[0])
        try check()
        surroundings.stride = 0
    }

    /// A read that visits the 4,000 ephemeral children of `/a` counts as several in the work of a turn.
    func spreadCostlyReads(on link: Link) throws {
        let cases: [(ZooKeeperCall, path: String, reply: [UInt8], count: Int, perTurn: Int)] = [
            (.getAllChildrenNumber, "/a", Jute.int(4000), 900, 800), (.getEphemerals, "/b", Jute.int(0), 6, 4),
        ]
        for (call, path, reply, count, perTurn) in cases {
            link.largestRead = 0
            for _ in 0..<count {
                send(call, Jute.text(path), on: link)
                expect(call, .ok, reply, on: link)
            }
            try check()
            try require(link.largestRead <= perTurn * 24, "one turn has answered \(link.largestRead / 24) of \(call)")
        }
    }
}
