import Testing

@Suite struct LockAgeTests {
    @Test func `the metrics have the age of the oldest lock, apart from elections and ending leases`() throws {
        let cluster = try CoordinationCluster()
        func age(_ kind: String) throws -> Double {
            let name = "concord_lock_oldest_age_seconds{kind=\"\(kind)\"} "
            let line = try cluster.request("GET", "/metrics").body.split(separator: "\n").first { $0.hasPrefix(name) }
            return try #require(line.flatMap { Double($0.dropFirst(name.count)) })
        }
        #expect(try age("lock") == 0)
        let (old, young) = try (cluster.lease(), cluster.lease())
        _ = try cluster.lock("/z", old)
        try eventually("the lock ages") { try age("lock") > 0.2 }
        _ = try cluster.lock("/a", young)
        #expect(try age("lock") > 0.2 && age("election") == 0 && age("ending") == 0)
        #expect(try cluster.request("POST", "/v1/leases/\(old)/evict").status == 200)
        #expect(try age("lock") < age("ending"))
        #expect(try cluster.request("DELETE", "/v1/leases/\(young)").status == 200)
        let campaign = #"{"lease":"\#(try cluster.lease())","value":"me"}"#
        #expect(try cluster.request("POST", "/v1/locks/leader", campaign).status == 200)
        try eventually("the election ages") { try age("election") > 0 }
        #expect(try age("lock") == 0)
    }
}
