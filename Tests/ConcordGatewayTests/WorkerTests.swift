import ConcordScenarios
import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordState
import Testing

/// What the HTTP front end leaves to the worker thread.
@Suite struct WorkerTests {
    private let member = WatchDriver()

    @Test(arguments: [(10, false), (200, true), (5000, true)])
    func `a registration with many tags is answered by the worker`(tagsCount: Int, needsWorker: Bool) throws {
        let tags = (0..<tagsCount).map { #""t\#($0)""# }.joined(separator: ",")
        let body = #"{"lease":"none","address":"10.0.0.1","port":80,"tags":[\#(tags)]}"#
        member.holdsJobs = true
        let client = member.send("PUT /v1/services/web/a " + body)
        #expect(client.channel.output.isEmpty == needsWorker)
        member.holdsJobs = false
        _ = try member.read(client, until: "weight")
        #expect(client.status == 201)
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
        let lease = grantLease()
        register("first", zone: "a", lease)
        member.holdsJobs = true
        let clients = ["a", "b", "c"].map { member.send("GET /v1/services/web?watch&zone=\($0)") }
        register("second", zone: "b", lease)
        // The first watcher's job is under way, and the others wait for the same next one.
        #expect(member.gateway.jobs.count == 1)
        member.holdsJobs = false
        register("last", zone: "a", lease)
        let lists = try member.read(clients[0], until: #""id":"last""#)
        #expect(lists.contains(#""id":"first""#) && !lists.contains("second"))
        #expect(try member.read(clients[1], until: #""id":"second""#).contains("first") == false)
        #expect(try member.read(clients[2], until: #""service":"web""#).contains(#"{"instances":[]"#))
    }

    @Test func `a service is not sent again for changes elsewhere`() throws {
        let lease = grantLease()
        member.holdsJobs = true
        let client = member.send("GET /v1/services/web?watch")
        member.put("/elsewhere", "")
        member.holdsJobs = false
        member.put("/elsewhere", "")
        register("last", zone: "a", lease)
        #expect(try member.read(client, until: "last").ranges(of: #"{"instances""#).count == 2)
    }

    @Test func `a large revision reaches its watchers whole and in order, even if it is compacted meanwhile`() throws {
        createChildren()
        let clients = ["/d&scope=children", "/d/7", "/other"].map { member.send("GET /v1/watch?path=\($0)") }
        member.apply(.changeSettings([SettingValue(.historyRevisionsMax, 3)]))
        member.holdsJobs = true
        member.apply(.delete(DeleteOperation(key: Key(text: "/d"), recursive: true)))
        #expect(member.gateway.jobs.count == 1, "one scan serves all subjects")
        for path in ["/x", "/other", "/d/7"] {
            member.apply(.put(PutOperation(key: Key(text: path), value: Array("after".utf8), createsParents: true)))
        }
        member.holdsJobs = false
        let deletions = try clients.map { try member.read($0, until: "after").ranges(of: #""type":"delete""#).count }
        #expect(deletions == [3000, 1, 0])
    }

    @Test func `a large revision in the middle of an entry is captured for a watcher that has no room`() throws {
        createChildren()
        member.apply(.changeSettings([SettingValue(.historyRevisionsMax, 3)]))
        let client = member.send("GET /v1/watch?path=/d&scope=children")
        member.put("/d/0", WatchDriver.padding)
        let other = Operation.put(PutOperation(key: Key(text: "/other"), value: nil))
        member.apply(other, .delete(DeleteOperation(key: Key(text: "/d"), recursive: true)), other)
        for _ in 0..<4 { member.apply(other) }
        #expect(try member.read(client, until: #""type":"end""#).ranges(of: #""type":"delete""#).count == 3000)
    }

    @Test func `a queue of jobs lets go of each one that has finished`() {
        final class Reply {}
        let queue = JobQueue(member.gateway)
        weak var first: Reply?
        for _ in 0..<3 {
            let reply = Reply()
            first = first ?? reply
            queue.append(for: nil, while: { true }, { _ in { 0 } }, then: { _ in withExtendedLifetime(reply) {} })
        }
        queue.serve(member.state)
        #expect(first != nil)
        member.pass(5)
        #expect(first == nil && queue.canStart)
    }

    private func createChildren() {
        for start in stride(from: 0, to: 3000, by: 1000) {
            let puts = (start..<start + 1000).map {
                PutOperation(key: Key(text: "/d/\($0)"), value: nil, createsParents: true)
            }
            member.apply(.transaction(Transaction(success: puts.map { .write(.put($0)) })))
        }
    }

    private func grantLease() -> LeaseID {
        member.apply(.lease(.grant(ttlMilliseconds: 60_000)))
        return LeaseID(member.state.revision.rawValue)
    }

    private func register(_ id: String, zone: String, _ lease: LeaseID) {
        let document = Array(#"{"address":"a","port":1,"zone":"\#(zone)"}"#.utf8)
        let key = ServiceInstanceKey(service: Array("web".utf8), id: Array(id.utf8))
        member.apply(.service(.register(key, lease, document: document)))
    }
}
