import ConcordBench
import ConcordBytes
import ConcordLoad
import Testing

@Suite struct WorkloadTests {
    private func requests(_ work: LoadPlan.Work, keys: Int) -> LoadRequests {
        LoadRequests(LoadPlan(work: work, clients: 2, seconds: 1, valueBytes: 3, keys: keys, endpoints: [], seed: 1))
    }

    @Test func `scattered writes send the same requests as prepared ones`() {
        var (scattered, random) = (requests(.scatteredPut, keys: 5), SeededRandom(seed: 1))
        var sent: Set<[UInt8]> = []
        for turn in 0..<200 {
            let index = scattered.first(client: turn % 2, &random)
            sent.insert(scattered.all[index])
        }
        #expect(sent == Set(requests(.put, keys: 5).all))
    }

    @Test func `a conditional write names the revision of the last response, and has a new retry id`() {
        var writes = requests(.conditionalPut(.client, keysEach: 1), keys: 2)
        var random = SeededRandom(seed: 1)
        func next(client: Int) -> String {
            let index = writes.first(client: client, &random)
            return String(decoding: writes.all[index], as: UTF8.self)
        }
        #expect(next(client: 1).hasSuffix("; seq=1; done=0\r\n\r\nxxx"))
        writes.acknowledge(client: 1, revision: 17)
        let second = next(client: 1)
        #expect(second.hasPrefix("PUT /v1/kv/bench/k000001 ") && second.contains(#"If-Match: "17""#))
        #expect(second.hasSuffix("; seq=2; done=1\r\n\r\nxxx"))
        let other = next(client: 0)
        #expect(other.hasPrefix("PUT /v1/kv/bench/k000000 ") && other.contains("If-Match: *"))
    }

    @Test func `transactions write a hundred distinct keys each, and together all keys`() {
        let paths = requests(.transaction, keys: 250).all.map { request in
            Set(String(decoding: request, as: UTF8.self).split(separator: "\"").filter { $0.hasPrefix("/bench/") })
        }
        #expect(paths.map(\.count) == [100, 100, 100])
        #expect(Set(paths.joined()).count == 250)
    }

    @Test func `ZooKeeper gets exactly the requested number of clients`() {
        for clients in 1...300 {
            let spread = BaselineCluster.spread(clients)
            #expect(spread.connections * spread.depth + spread.extra == clients)
            #expect(spread.connections <= 8 && spread.extra < spread.connections)
        }
    }

    @Test func `requests that a stall delays keep their due times`() {
        var schedule = OpenLoopSchedule(rate: 4, seconds: 1, start: 7)
        #expect(schedule.take(at: 7)?.due == 7)
        #expect(schedule.take(at: 250_000_006) == nil)
        var late: [UInt64] = []
        while let request = schedule.take(at: 9_000_000_000) { late.append(request.due) }
        #expect(late == [250_000_007, 500_000_007, 750_000_007])
        #expect(schedule.next == nil && schedule.end == 1_000_000_007)
    }

    @Test func `a stopped or empty schedule has no further request`() {
        var schedule = OpenLoopSchedule(rate: 4, seconds: 1, start: 0)
        _ = schedule.take(at: 0)
        schedule.stop()
        #expect(schedule.next == nil && schedule.issued == 1)
        #expect(OpenLoopSchedule(rate: 4, seconds: -1, start: 0).next == nil)
    }
}
