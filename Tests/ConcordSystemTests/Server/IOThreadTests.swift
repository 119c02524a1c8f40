import ConcordLinux
import Testing

/// A debug build is slow enough to refuse the end of a burst as overload. A release build must serve all of it.
#if DEBUG
    private let excusedCode: String? = "overloaded"
#else
    private let excusedCode: String? = nil
#endif

@Suite(.serialized) struct IOThreadTests {
    /// The member is paused while the requests are sent, so that one turn finds enough of them for every thread.
    @Test(arguments: [1, 3, 64])
    func `every client gets its own responses in order, with any number of I/O threads`(threads: Int) throws {
        let cluster = try ServerCluster(1, adding: ["--io-threads", "\(threads)"])
        try cluster.waitUntilReady()
        let process = try #require(cluster.processes[0]).process
        var clients = try (0..<200).map { _ in try cluster.client(0) }
        var stored: [Int: String] = [:]
        for round in 0..<5 {
            // Every tenth value needs several reads.
            let values = clients.indices.map { String(repeating: "\(round)-\($0) ", count: $0 % 10 == 0 ? 11_000 : 3) }
            process.send(.stop)
            for (number, client) in clients.enumerated() {
                let path = "/v1/kv/n\(number)"
                try client.send(
                    RawClient.text("PUT", path, body: values[number]) + RawClient.text("GET", path + "?raw"))
            }
            // These disconnect with their requests unanswered.
            clients.removeLast(5)
            process.send(.resume)
            for (number, client) in clients.enumerated() {
                let (write, read) = (try client.answer(), try client.answer())
                if write.code != excusedCode {
                    #expect(write.status == (stored.updateValue(values[number], forKey: number) == nil ? 201 : 200))
                }
                guard read.code != excusedCode else { continue }
                #expect((read.status == 404 ? nil : read.body) == stored[number], "client \(number), round \(round)")
            }
            #expect(stored.contains { values.indices.contains($0) && values[$0] == $1 }, "round \(round) wrote nothing")
        }
        process.send(.terminate)
        try cluster.processes[0]?.expectPlannedStop()
    }
}
