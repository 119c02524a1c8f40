import Testing

@Suite struct ZooKeeperReadinessTests {
    private let cluster = ZooKeeperHarness()

    private func ask(_ word: String) -> String {
        let client = cluster.open(at: cluster.follower)
        client.send(bytes: Array(word.utf8))
        cluster.pass(10)
        return String(decoding: client.takeOutput(), as: UTF8.self)
    }

    @Test func `a member whose reads fail says that it runs, but does not serve`() {
        #expect(ask("isro") == "rw")
        cluster.failReads()
        #expect(ask("isro") == "null" && ask("srvr").contains("not currently serving") && ask("ruok") == "imok")
    }
}
