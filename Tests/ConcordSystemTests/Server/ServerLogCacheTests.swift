import ConcordLinux
import Testing

@Suite(.serialized) struct ServerLogCacheTests {
    /// 40 MB are several times the cache and what a start keeps, and too little for a snapshot.
    @Test func `a follower catches up from the leader's disk, and all members restart from their own`() throws {
        let cluster = try ServerCluster()
        try cluster.waitUntilReady()
        let leader = try cluster.leader()
        let follower = (leader + 1) % 3
        cluster.kill(follower)
        let client = try cluster.client(leader)
        func value(_ number: Int) -> String { "\(number) " + String(repeating: "\(number % 10)", count: 500_000) }
        for number in 0..<80 {
            #expect(try client.request("PUT", "/v1/kv/n\(number)", body: value(number)).status == 201)
        }
        for restarted in [[follower], [0, 1, 2]] {
            for member in restarted { cluster.kill(member) }
            for member in restarted { try cluster.start(member) }
            try cluster.waitUntilReady()
            let reader = try cluster.client(follower)
            for number in [0, 17, 40, 79] {
                let isIntact = try reader.request("GET", "/v1/kv/n\(number)?raw").body == value(number)
                #expect(isIntact, "node \(number)")
            }
        }
        #expect(try cluster.processes[follower]?.log().contains("snapshot") == false)
    }
}
