import ConcordBytes
import ConcordDrivers
import ConcordGateway
import ConcordLinux
import ConcordModel
import ConcordReplica
import ConcordServer
import ConcordState
import Testing

/// What the HTTP front end leaves to the worker thread.
@Suite struct WorkerTests {
    private let member: WatchDriver

    init() throws { member = try WatchDriver() }

    @Test(arguments: [(10, false), (200, true), (5000, true)])
    func `a registration with many tags is answered by the worker`(tagsCount: Int, needsWorker: Bool) throws {
        let tags = (0..<tagsCount).map { #""t\#($0)""# }.joined(separator: ",")
        let body = #"{"lease":"none","address":"10.0.0.1","port":80,"tags":[\#(tags)]}"#
        member.holdsJobs = true
        let channel = try member.send(
            "PUT /v1/services/web/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: \(body.count)\r\n\r\n\(body)")
        #expect(channel.output.isEmpty == needsWorker)
        member.holdsJobs = false
        #expect(try member.read(channel, until: "weight").hasPrefix("HTTP/1.1 201"))
    }

    @Test func `a call that has been served is freed while others still wait`() {
        final class Call: QueuedCall {
            let isOpen = true
            func check(_: StateMachine) {}
            func timeOut() {}
        }
        let queue = BarrierQueue(member.gateway)
        weak var request: Call?
        do {
            let held = Call()
            request = held
            queue.appendReady(Call()) { _ in withExtendedLifetime(held) {} }
        }
        queue.appendReady(Call()) { _ in }
        #expect(request != nil && queue.serveNext(StateMachine()))
        #expect(request == nil && queue.nextDeadline == 0)
    }

    @Test func `one job serves all filters of a service, and a change during it is sent afterwards`() throws {
        let lease = try grantLease()
        try register("first", zone: "a", lease)
        member.holdsJobs = true
        let clients = try ["a", "b", "c"].map { try member.get("/v1/services/web?watch&zone=\($0)") }
        try register("second", zone: "b", lease)
        // The first watcher's job is under way, and the others wait for the same next one.
        #expect(member.gateway.jobs.count == 1)
        member.holdsJobs = false
        try register("last", zone: "a", lease)
        let lists = try member.read(clients[0], until: #""id":"last""#)
        #expect(lists.contains(#""id":"first""#) && !lists.contains("second"))
        #expect(try member.read(clients[1], until: #""id":"second""#).contains("first") == false)
        #expect(try member.read(clients[2], until: #""service":"web""#).contains(#"{"instances":[]"#))
    }

    @Test func `a service is not sent again for changes elsewhere`() throws {
        let lease = try grantLease()
        member.holdsJobs = true
        let client = try member.get("/v1/services/web?watch")
        try member.put("/elsewhere", "")
        member.holdsJobs = false
        try member.put("/elsewhere", "")
        try register("last", zone: "a", lease)
        #expect(try member.read(client, until: "last").ranges(of: #"{"instances""#).count == 2)
    }

    @Test func `a large revision reaches its watchers whole and in order, even if it is compacted meanwhile`() throws {
        for start in stride(from: 0, to: 3000, by: 1000) {
            let puts = (start..<start + 1000).map {
                PutOperation(key: Key(text: "/d/\($0)"), value: nil, createsParents: true)
            }
            try member.write(.transaction(Transaction(success: puts.map { .write(.put($0)) })))
        }
        let clients = try ["/d&scope=children", "/d/7", "/other"].map { try member.get("/v1/watch?path=\($0)") }
        try member.write(.changeSettings([SettingValue(.historyRevisionsMax, 3)]))
        member.holdsJobs = true
        try member.write(.delete(DeleteOperation(key: Key(text: "/d"), recursive: true)))
        #expect(member.gateway.jobs.count == 1, "one scan serves all subjects")
        for path in ["/x", "/other", "/d/7"] {
            try member.write(.put(PutOperation(key: Key(text: path), value: Array("after".utf8), createsParents: true)))
        }
        member.holdsJobs = false
        let deletions = try clients.map { try member.read($0, until: "after").ranges(of: #""type":"delete""#).count }
        #expect(deletions == [3000, 1, 0])
    }

    @Test func `a large revision in the middle of an entry is captured for a watcher that has no room`() throws {
        for start in stride(from: 0, to: 3000, by: 1000) {
            let puts = (start..<start + 1000).map {
                PutOperation(key: Key(text: "/d/\($0)"), value: nil, createsParents: true)
            }
            try member.write(.transaction(Transaction(success: puts.map { .write(.put($0)) })))
        }
        try member.write(.changeSettings([SettingValue(.historyRevisionsMax, 3)]))
        let client = try member.get("/v1/watch?path=/d&scope=children")
        try member.put("/d/0", WatchDriver.padding)
        let other = Operation.put(PutOperation(key: Key(text: "/other"), value: nil))
        try member.write(other, .delete(DeleteOperation(key: Key(text: "/d"), recursive: true)), other)
        for _ in 0..<4 { try member.write(other) }
        #expect(try member.read(client, until: #""type":"end""#).ranges(of: #""type":"delete""#).count == 3000)
    }

    @Test func `a large response holds back the next request of its connection, but no other`() throws {
        let value = String(repeating: "v", count: OverloadLimits.inlineBytesMax + 1)
        try member.put("/large", value)
        try member.put("/small", "short")
        member.holdsJobs = true
        let client = try member.send(
            ["large", "small"].map { "GET /v1/kv/\($0) HTTP/1.1\r\nHost: localhost\r\n\r\n" }.joined())
        #expect(member.response(on: try member.get("/v1/kv/small")).contains("short"))
        #expect(member.gateway.jobs.count == 1 && member.gateway.buffered.responses > value.utf8.count)
        member.holdsJobs = false
        #expect(try member.read(client, until: "short").count { $0 == "v" } > value.utf8.count)
    }

    private func grantLease() throws -> LeaseID {
        try member.write(.lease(.grant(ttlMilliseconds: 60_000)))
        return LeaseID(member.replica.revision.rawValue)
    }

    private func register(_ id: String, zone: String, _ lease: LeaseID) throws {
        let document = Array(#"{"address":"a","port":1,"zone":"\#(zone)"}"#.utf8)
        let key = ServiceInstanceKey(service: Array("web".utf8), id: Array(id.utf8))
        try member.write(.service(.register(key, lease, document: document)))
    }
}
