import ConcordBytes
import ConcordConsul
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordSimulator

// Reads that have an index, and so may block.

extension ConsulScenario {
    struct Query {
        var request: Request
        /// A name in `Model.changes`. A final `*` stands for all that begin so.
        let subject: String
        let right: String
        /// The name of the service that is asked for, whose spelling in the catalog needs a right too.
        var service: String?
        var render: (Model) -> Answer
    }

    struct Waiter {
        let link: Link
        let query: Query
        let known: UInt64
        /// When the wait may end. The member adds up to a sixteenth, and looks every 20 ms.
        let end: ClosedRange<UInt64>
    }

    private static let waits: [(text: String, milliseconds: UInt64)] = [
        ("", 300_000), ("0", 300_000), ("-1s", 300_000), ("1h", 300_000), ("1m30s", 90_000), ("%2B1.5s", 1500),
        ("50ms", 50), ("2000000us", 2000), ("1ns", 1),
    ]

    func index(of query: Query) -> UInt64 {
        guard query.subject.hasSuffix("*") else { return model.changes[query.subject] ?? 1 }
        let prefix = String(query.subject.dropLast())
        return model.changes.reduce(1) { $1.key.hasPrefix(prefix) ? max($0, $1.value) : $0 }
    }

    /// The services that a name stands for. Only without access control do several spellings count as one.
    func services(named name: String, in model: Model) -> [String] {
        let spellings = Set(model.catalog.listings.map(\.service.name).filter { $0.lowercased() == name.lowercased() })
        return !access.isEnabled || spellings.count == 1 ? spellings.sorted() : [name]
    }

    private func rights(of query: Query) -> [String] {
        let shown = query.service.map { services(named: $0, in: model) } ?? []
        return [query.right] + shown.map { "services:read:/\($0.replacing("/", with: "%2F"))/" }
    }

    func answer(_ query: Query, for caller: Caller) -> Answer {
        do { try authorize(caller, rights(of: query)) } catch { if let denial = error as? Answer { return denial } }
        return query.render(model).at(index(of: query))
    }

    /// Sends a read with drawn options.
    func ask(_ query: Query) throws {
        queries = queries.suffix(11) + [query]
        var query = query
        query.render = { [node, render = query.render] model in
            var model = model
            model.catalog.caller = node
            return render(model)
        }
        if chance(30) {
            query.request.query.append(
                pick("stale", "consistent", "cached", "near=x", "dc=", "dc=\(settings.datacenter)"))
        }
        if chance(30), waiters.count < 8, (try? authorize(caller, rights(of: query))) != nil {
            return try block(query, wait: random.draw(from: ConsulScenario.waits))
        }
        // An index from the future counts as none.
        if chance(40) { query.request.query.append("index=" + pick("", "\(index(of: query) - 1)", "\(model.next)")) }
        try read(query)
    }

    func read(_ query: Query) throws { try call(query.request) { _ in answer(query, for: caller) } }

    func block(_ query: Query, wait: (text: String, milliseconds: UInt64) = ("", 300_000)) throws {
        let (known, end) = (pick(index(of: query), model.index), cluster.frontEndTime + wait.milliseconds)
        var request = query.request
        request.query += ["index=\(known)"] + (wait.text.isEmpty && chance(50) ? [] : ["wait=" + wait.text])
        let link = try send(request)
        link.hasBlocked = true
        waiters.append(Waiter(link: link, query: query, known: known, end: end...end + wait.milliseconds / 16 + 20))
        try checkSurroundings()
    }

    func checkWaiters() throws {
        for waiter in waiters {
            let (link, now) = (waiter.link, cluster.frontEndTime)
            let isDue = index(of: waiter.query) > waiter.known || now >= waiter.end.upperBound || records.isStopping
            guard isDue || link.response != nil else { continue }
            let answer = answer(waiter.query, for: link.caller)
            if !isDue, now < waiter.end.lowerBound, answer.status != 403 { try expectSilence(on: link) }
            try expect(answer, on: link)
            waiters.removeAll { $0.link === link }
        }
        try require(gateway.isWatching == !waiters.isEmpty, "the member is wrong about whether anybody waits")
    }

    /// A client leaves, or a wait runs out.
    func endWait() throws {
        guard let first = waiters.map(\.end).min(by: { $0.lowerBound < $1.lowerBound }) else { return }
        guard chance(70) else { return try disconnect(waiters.removeFirst().link) }
        for time in [first.lowerBound - 1, first.upperBound] where time > cluster.frontEndTime {
            try advance(by: time - cluster.frontEndTime)
        }
    }

    /// Waits that have run out end together, 20 ms after the first began. One of less than 16 ms is not extended.
    func endWaitsTogether() throws {
        try dropWaiters()
        try advance(by: 400_000)
        for _ in 0..<2 {
            // The member learns the time only in a turn.
            try wake()
            try block(query(ofKey: "a"), wait: ("10ms", 10))
            try advance(by: 10)
        }
        try require(waiters.isEmpty, "a wait outlasts the sweep at its end")
    }

    func dropWaiters() throws {
        for waiter in exchange(&waiters, with: []) { try disconnect(waiter.link) }
    }

    /// Moves the front end's clock.
    func advance(by milliseconds: UInt64) throws {
        cluster.frontEndTime += milliseconds
        try cluster.settle()
        try checkSurroundings()
    }

    // MARK: The worker thread

    func useWorker() throws {
        guard settings.inlineBytes < 1000 else { return }
        try dropWaiters()
        caller = .admin
        let (query, isLarge) = (query(ofKey: "b"), settings.inlineBytes == 0 || chance(70))
        try change("b", bytes: isLarge ? 900 : 3)
        guard isLarge, chance(60) else {
            // The second read gets the reply of the first.
            try countingJobs(isLarge ? 1 : 0) { for _ in 0..<2 { try read(query) } }
            try countingJobs(isLarge ? 1 : 0) { try transact([Step(verb: "get", key: "b")]) }
            return try countingJobs(isLarge ? 1 : 0) {
                try transact([Step(verb: "delete", key: "z"), Step(verb: "get", key: "b")])
            }
        }
        guard chance(60) else { return try shareJob(for: query) }
        // The key changes while the worker has the old state, which will do only for the read that came before.
        cluster.holdsJobs = true
        var blocking = query.request
        blocking.query.append("index=\(index(of: query))")
        let (old, early, waiting) = (
            answer(query, for: caller), try send(query.request, settles: false), try send(blocking)
        )
        for _ in 0..<pick(1, 6) { try change("b", bytes: 900) }
        let (late, leaving) = (try send(query.request), try send(query.request))
        try disconnect(leaving)
        for link in [early, waiting, late] { try expectSilence(on: link) }
        cluster.holdsJobs = false
        try cluster.settle()
        try expect(early.body == old.body ? old : answer(query, for: caller), on: early)
        for link in [waiting, late] { try expect(answer(query, for: caller), on: link) }
    }

    /// One job serves an equal read that comes while it runs, and its own read even if the key changes.
    private func shareJob(for query: Query) throws {
        let old = answer(query, for: caller)
        cluster.holdsJobs = true
        var links = [try send(query.request)]
        if chance(50) {
            links.append(try send(query.request))
        } else {
            try change("b")
            try read(self.query(ofKey: "y"))
        }
        cluster.holdsJobs = false
        try countingJobs(1) { try cluster.settle() }
        for link in links { try expect(old, on: link) }
        try read(query)
    }

    func countingJobs(_ count: Int, _ body: () throws -> Void) throws {
        let before = cluster.jobsCount
        try body()
        try require(
            cluster.jobsCount - before == count, "the worker gets \(cluster.jobsCount - before) jobs, not \(count)")
    }

    // MARK: A short history

    /// An index moves without a change only after the history has lost the last one, and no change is missed.
    func loseHistory() throws {
        try dropWaiters()
        for key in ["a", "ab"] { try change(key) }
        try transact([Step(verb: "delete", key: "ab")])
        try read(query(ofKey: "a"))
        try set(.historyRevisionsMax, 2)
        try change("a")
        for _ in 0..<4 { try change("b") }
        try read(query(ofKey: "a"))
        let deleted = Query(request: Request("GET kv/ab?raw&flags"), subject: "key ab", right: "") { _ in Answer(404) }
        model.changes[deleted.subject] = model.index
        try read(deleted)
        try block(deleted)
        for _ in 0..<4 { try change("b") }
        try advance(by: 400_000)
        try block(query(ofKey: "a"))
        try change("a")
    }
}
