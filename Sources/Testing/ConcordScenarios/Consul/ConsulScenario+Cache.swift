import ConcordBytes
import ConcordGateway
import ConcordScripted
import ConcordSimulator

// The replies that a member keeps, and the scan of the history that tells it which of them are out of date.

extension ConsulScenario {
    /// Changes more keys than the member scans between two looks at the clock.
    private func burst(_ more: Step...) throws {
        try transact((0..<100).map { Step(verb: "set", key: "z\($0)") } + [Step(verb: "delete-tree", key: "z")] + more)
    }

    /// A scan takes as many turns as its time requires, and is left out if nobody has waited.
    func scanBursts() throws {
        let (query, roundsMax) = (query(ofKey: "a"), 20)
        for stride: UInt64 in [0, 3_000_000] {
            clock.stride = stride
            for _ in 0..<6 { try block(query) }
            let links = waiters.map(\.link)
            for link in links { link.roundsCount = 0 }
            try burst(Step(verb: "set", key: "a", flags: model.index))
            let rounds = links.map(\.roundsCount)
            try require((rounds[0] > roundsMax) == (stride > 0), "a scan takes \(rounds[0]) rounds")
            try require(rounds == rounds.sorted(), "blocked queries overtake each other: \(rounds)")
        }
        try burst()
        let link = try call(query.request) { _ in answer(query, for: caller) }
        try require(link.roundsCount <= roundsMax, "a read waits \(link.roundsCount) rounds for a needless scan")
        clock.stride = nil
    }

    /// A member keeps 10,000 replies or 32 MiB of them, and forgets those that nobody waits for beyond that.
    func fillCache() throws {
        clock.stride = 0
        try change("b", bytes: 900)
        try burst()
        for (missingCount, jobsCount) in [(0, 1), (9999, 0), (1, 1), (0, 0)] {
            try readMissingKeys(count: missingCount)
            try countingJobs(jobsCount) { try read(query(ofKey: "b")) }
        }
        try aside("key z") {
            for key in ["z1", "z2"] { try call(Request("PUT kv/", key, body: letters(512 << 10))) }
            // Each list takes a little more than a 24th of the memory.
            for (number, jobsCount) in (0..<23).map({ ($0, 1) }) + [(0, 0), (23, 1), (0, 1)] {
                try countingJobs(jobsCount) { try call(Request("GET kv/z?recurse&n=\(number)")) }
            }
            // The worker frees the one large reply that is left.
            try call(Request("DELETE kv/z?recurse"))
            try countingJobs(1) { try read(query(ofKey: "y")) }
        }
        clock.stride = nil
    }

    private func readMissingKeys(count: Int) throws {
        let channels = (0..<min(count, 500)).map { _ in cluster.port.connect() }
        let rest = " HTTP/1.1\r\nHost: 10.0.0.2\r\nX-Consul-Token: \(Caller.admin.token ?? "")\r\n\r\n"
        for number in 0..<count {
            cluster.port.receive(Array("GET /v1/kv/y\(count)-\(number)\(rest)".utf8), on: channels[number % 500])
            if number % 500 == 499 || number == count - 1 { try wake() }
        }
        for channel in channels { gateway.close(channel) }
        self.count(404, for: Request("GET kv/y"), isTimed: true, times: count)
    }
}
