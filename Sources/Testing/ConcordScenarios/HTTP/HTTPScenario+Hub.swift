import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordScripted

// The watch hub turn by turn: what it encodes, for whom, in which order, and what it keeps.
extension HTTPScenario {
    @discardableResult private func begin(
        _ encoder: StubEncoder, after revision: UInt64, offset: UInt64? = nil, as principal: Principal = .local,
        on stub: Stub
    ) -> Channel {
        var (channel, start) = (stub.connect(), WatchStart(revision: Revision(revision)))
        start.offset = offset
        stub.hub.begin([encoder], [start], as: principal, on: channel)
        return channel
    }

    /// Gives the hub a turn, and runs the jobs that it starts.
    /// - Parameter names: the watches for which something must be encoded.
    /// - Parameter outputs: what the first channels must get.
    private func serve(_ stub: Stub, encoding names: [String], _ outputs: [String] = []) throws {
        stub.hub.serve(cluster.state)
        stub.runJobs()
        let encoded = exchange(&stub.journal.names, with: [])
        let sent = stub.channels.prefix(outputs.count).map {
            String(decoding: $0.output.take($0.output.count), as: UTF8.self)
        }
        try require(
            encoded == names && sent == outputs,
            "a hub encodes \(encoded) and sends \(sent), instead of \(names) and \(outputs)")
    }

    /// Tells the stub's hub what `write` changes.
    private func note(on stub: Stub, namingSubjects: Bool = false, _ write: () throws -> Void) throws {
        // The replica reports its changes only while somebody watches.
        let (observer, _) = (Stub(gateway), try watch("path=/a"))
        try write()
        guard var changes = observer.changes else { throw Violation("a write changes nothing") }
        if !namingSubjects { changes.subjects = nil }
        stub.gateway.member = MemberView(status: cluster.status)
        stub.hub.note(changes)
    }

    /// Watchers at the same revision share a batch, which is released when all have it. Each gets one part a turn.
    func shareEvents(_ stub: Stub) throws {
        let (first, second) = (try store(1).revision, try store(1).revision)
        let encoder = StubEncoder(name: "a", subject: .subtree(.root), journal: stub.journal)
        let channels = [first - 1, first - 1, first, first].map { begin(encoder, after: $0, on: stub) }
        try require(stub.hub.nextDeadline == 0, "a hub with new watchers asks for no turn")
        stub.hub.didSend(on: channels[0])
        stub.gateway.close(channels[3])
        try serve(stub, encoding: ["a", "a"], ["\(first)", "\(first)", "\(second)", ""])
        try serve(stub, encoding: [], ["\(second)", "\(second)", "", ""])
        for _ in 0..<2 {
            begin(encoder, after: first, on: stub)
            try serve(stub, encoding: ["a"])
        }
    }

    func shareMessages(_ stub: Stub) throws {
        let (topic, published) = (freshPath(), revision + 1)
        try ask(Request("POST /v1/topics\(topic)", "1"), .json(#"{"offset":1,"revision":\#(published)}"#))
        let encoder = StubEncoder(name: "t", subject: .topic(Key(text: topic)), journal: stub.journal)
        for outputs in [["\(published)", "\(published)"], ["", "", "\(published)", "\(published)"]] {
            for _ in 0..<2 { begin(encoder, after: published - 1, offset: 1, on: stub) }
            try serve(stub, encoding: ["t"], outputs)
        }
        stub.hub.endAll(.stopping)
        try serve(stub, encoding: [], ["stopping \(published)"])
    }

    /// Watches are served in the order of their start, and a turn ends once it has taken more than 2 ms.
    func serveInTurns(_ stub: Stub) throws {
        let nodes = (0..<8).map { _ in Stored(path: freshPath(), value: "1", revision: revision + 1) }
        for path in nodes.map(\.path) {
            let encoder = StubEncoder(name: path, subject: .node(Key(text: path)), journal: stub.journal)
            begin(encoder, after: revision, on: stub)
        }
        try serve(stub, encoding: [])
        let (request, reply) = write(nodes, isImport: false)
        try note(on: stub) { try ask(request, reply) }
        stub.journal.didEncode = { [stopwatch] in stopwatch.nanoseconds += 1_000_000 }
        for range in [0..<3, 3..<6, 6..<8] { try serve(stub, encoding: nodes[range].map(\.path)) }
    }

    /// A turn wakes at most 4,096 groups. The last one's subject changes again before or after its turn has come.
    func overtakeSweep(_ stub: Stub) throws {
        for number in 0..<4096 {
            let encoder = StubEncoder(name: "\(number)", subject: .node(Key(text: "/idle")), journal: stub.journal)
            begin(encoder, after: revision, on: stub)
        }
        let encoder = StubEncoder(name: "last", subject: .subtree(.root), journal: stub.journal)
        let (last, before) = (begin(encoder, after: revision, on: stub), revision)
        func serveAll() { while stub.hub.nextDeadline == 0 { stub.hub.serve(cluster.state) } }
        serveAll()
        try note(on: stub) { _ = try store(1) }
        for _ in 0..<fork(among: [1, 0, 2]) { stub.hub.serve(cluster.state) }
        try note(on: stub, namingSubjects: true) { _ = try store(1) }
        serveAll()
        let sent = String(decoding: last.output.take(last.output.count), as: UTF8.self)
        try require(sent == "\(before + 1)\(before + 2)", "after \(before), the last of many watches gets \(sent)")
    }

    /// One job encodes states at a time, and stops after 32 MiB. A change during a job is not lost.
    func encodeStates(_ stub: Stub) throws {
        let (lock, large, before) = (Key(text: "/a"), Array(filler(16 << 20).utf8), revision)
        func watch(_ name: String, _ state: [UInt8]? = nil) {
            let encoder = StubEncoder(
                name: name, subject: .lock(lock), journal: stub.journal, content: .state(.coordination(.lock(lock))),
                fixedState: state)
            begin(encoder, after: revision, on: stub)
        }
        watch("small")
        for name in ["a", "b", "c"] { watch(name, large) }
        stub.hub.serve(cluster.state)
        try note(on: stub) { _ = try store(1) }
        watch("late")
        try serve(stub, encoding: ["small", "a", "b"], [""])
        try serve(stub, encoding: ["c", "late"], ["\(before)"])
        try serve(stub, encoding: ["small"], [""])
        try serve(stub, encoding: [], ["\(revision)"])
    }

    /// After 3T without a leader, a watcher learns of it at once, and then in place of each progress notification.
    /// - Parameter holder: the caller of the first watch, if that has a token for one hour.
    func reportOutage(_ stub: Stub, to holder: Principal? = nil) throws {
        var replica = restartedReplica()
        func turn(after milliseconds: UInt64, _ outputs: String...) throws {
            stub.beginTurn(after: milliseconds)
            stub.gateway.observe(&replica, nil)
            try serve(stub, encoding: [], outputs)
        }
        var encoder = StubEncoder(name: "a", subject: .node(Key(text: "/a")), journal: stub.journal)
        begin(encoder, after: revision, as: holder ?? .local, on: stub)
        try turn(after: 0, "")
        try require(stub.hub.nextDeadline == stub.gateway.now + 3000, "a hub would sleep through an outage")
        try turn(after: 2999, "")
        try turn(after: 1, "no leader")
        encoder = StubEncoder(name: "b", subject: encoder.subject, journal: stub.journal, progressMilliseconds: 1000)
        begin(encoder, after: revision, on: stub)
        try turn(after: 1000, "", "no leader")
        // A token also expires on a member that is cut off.
        replica.step(.tick(now: 7_200_000, wallMilliseconds: 7_200_000))
        try turn(after: 10_000, holder == nil ? "no leader" : "forbidden \(revision)", "no leader")
    }
}
