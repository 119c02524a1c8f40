import ConcordBytes
import ConcordClient
import ConcordTestKit

/// A user's program. Two of its tasks write, publish, take locks, run scheduled jobs and work off a queue, and two follow
/// all of that.
struct LibraryProgram: Sendable {
    private let process: VirtualProcess
    private let clock: VirtualClock
    let ledger: SharedLedger

    init(_ process: VirtualProcess, _ clock: VirtualClock, _ ledger: SharedLedger) {
        self.process = process
        self.clock = clock
        self.ledger = ledger
    }

    var client: ConcordClient { process.client }
    private var now: UInt64 { clock.now.offset.wholeMicroseconds }

    func start() {
        for _ in 0..<2 {
            ledger.update { $0.workerBegan(in: process.name) }
            process.start { _ in try await work() }
        }
        process.start { try await follow($0.watch("/", .subtree)) { $0.receive($1, in: process.name) } }
        process.start { try await follow($0.messages(of: "news", from: .oldest)) { $0.receive($1, in: process.name) } }
    }

    func below(_ bound: UInt64) -> UInt64 { ledger.update { $0.random.below(bound) } }

    /// A stream may fail to start, but one that has started outlasts every outage.
    private func follow<Element>(
        _ stream: ConcordSequence<Element>, _ record: (inout LibraryLedger, Element) -> Void
    ) async throws {
        var hasStarted = false
        while true {
            var end = "its end"
            do {
                for try await element in stream {
                    hasStarted = true
                    ledger.update { record(&$0, element) }
                }
            } catch {
                end = "\(error)"
            }
            try await clock.sleep(for: .milliseconds(50))
            ledger.update { $0.expect(!hasStarted, "a stream of \(process.name) stops with \(end)") }
        }
    }

    private func work() async throws {
        while !ledger.update({ $0.isClosing }) {
            let mustSucceed = ledger.update { $0.mustSucceed }
            do {
                if ledger.update({ $0.random.chance(percent: $0.busyPercent) }) { try await step() }
            } catch {
                ledger.update {
                    $0.expect(!mustSucceed, "a call of \(process.name) fails in a healthy cluster: \(error)")
                }
            }
            try await clock.sleep(for: .milliseconds(below(1000)))
        }
        ledger.update { $0.workerEnded() }
    }

    private func step() async throws {
        let (ttl, wait) = (Duration.seconds(1 + below(2)), Duration.seconds(10))
        if ledger.update({ $0.shelf != nil && $0.random.chance(percent: 35) }) { return try await useShelf() }
        switch below(14) {
        case 0, 1:
            try await client.withLock("/lock", ttl: ttl, wait: wait) {
                try await hold(.lock("/lock", $0.token), $0.lease, ttl: ttl, percent: 100, token: $0.token)
            }
        case 2:
            try await client.withPermit("/permits", limit: 2, ttl: ttl, wait: wait) {
                try await hold(.node(below: "/permits"), $0, ttl: ttl, percent: 50)
            }
        case 3:
            try await client.withReadLock("/shared", ttl: ttl, wait: wait) {
                try await hold(.node(below: "/shared"), $0.lease, ttl: ttl, percent: 1)
            }
        case 4:
            try await client.withWriteLock("/shared", ttl: ttl, wait: wait) {
                try await hold(.node(below: "/shared"), $0.lease, ttl: ttl, percent: 100, token: $0.token)
            }
        case 5:
            let message = ConcordValue("\(below(.max))")
            let offset = try await client.publish(message, to: "news")
            ledger.update { $0.place(message, at: offset) }
        case 6:
            let queue = client.workQueue(at: "/queue")
            _ = try await queue.enqueue(ConcordValue(ledger.update { $0.newCounter() }))
            _ = try await queue.withItem(ttl: ttl, wait: .milliseconds(500)) { try await complete($0, ttl: ttl) }
        case 7, 8: try await runJob(byCalendar: below(2) == 0, retries: below(2) == 0, ttl: ttl)
        case 9, 10: try await addAndRemoveInstance()
        default: try await write()
        }
    }

    /// Nobody else knows the instance, so only a repetition of the removal could fail to find it.
    private func addAndRemoveInstance() async throws {
        let instance = ServiceInstance(address: "10.1.0.1", port: 80, id: "\(below(.max))")
        try await client.addInstance(instance, to: "own")
        do {
            try await client.removeInstance(instance.id, from: "own")
        } catch {
            ledger.update { $0.expect(error.code != .notFound, "the removal of \(instance.id) was repeated: \(error)") }
            throw error
        }
    }

    private func runJob(byCalendar: Bool, retries: Bool, ttl: Duration) async throws {
        struct JobFailure: Error {}
        let path = (byCalendar ? "/calendar" : "/periods") + (retries ? "/retried" : "/once")
        func job(_ run: ConcordRun) async throws -> sending String {
            let name = "\(path) for \(run.occurrence ?? "\(run.period)")"
            ledger.update { ledger in
                ledger.beginRun(name, retries: retries)
                if byCalendar { ledger.reached.insert(.libraryOccurrenceRan) }
            }
            try await hold(.lock(path, run.lock.token), run.lock.lease, ttl: ttl, percent: 100, token: run.lock.token)
            guard below(3) > 0 else { throw JobFailure() }
            return name
        }
        do {
            let name =
                byCalendar
                ? try await client.withLock(
                    path, on: RunCalendar(cron: "* * * * *"), retries: retries, ttl: ttl, wait: ttl, job)
                : try await client.withLock(
                    path, oncePer: .every(.seconds(2)), retries: retries, ttl: ttl, wait: ttl, job)
            if let name { ledger.update { $0.completeRun(name) } }
        } catch is JobFailure {
            return
        } catch let error as ConcordError where error.code == .conflict && error.detail.contains("clock") {
            // A wall clock that has jumped stays wrong, even in a healthy cluster.
            return
        }
    }

    private func write() async throws {
        let counter = ledger.update { $0.newCounter() }
        do {
            let result = try await client.increment(counter)
            ledger.update { ledger in
                ledger.settle(counter, at: 1)
                if result.replayed { ledger.reached.insert(.libraryReplayed) }
            }
        } catch {
            ledger.update { ledger in
                guard error.outcomeUnknown else { return ledger.settle(counter, at: 0) }
                ledger.reached.insert(.libraryOutcomeUnknown)
            }
            throw error
        }
    }

    private func hold(
        _ right: HolderLedger.Right, _ lease: ConcordLease, ttl: Duration, percent: Int, token: FencingToken? = nil
    ) async throws {
        let holder = ledger.update { $0.enter(right.path, lease, percent: percent, token: token) }
        defer { ledger.update { $0.leave(holder) } }
        try await rely(on: right, lease, ttl: ttl) { try await write() }
    }

    /// Works for a while without the library, and then runs `last`. The ledger learns all that the lease claims.
    private func rely(
        on right: HolderLedger.Right, _ lease: ConcordLease, ttl: Duration, last: () async throws -> Void = {}
    ) async throws {
        let tenure = ledger.update { $0.validity.begin(right, under: lease.id, ttl: ttl, in: process.name, at: now) }
        defer { ledger.update { $0.validity.end(tenure, at: now) } }
        func ask() { ledger.update { $0.validity.claim(lease.remaining, for: tenure, at: now) } }
        try await withTaskCancellationHandler {
            ask()
            // Asking makes the library look at its clock, so a body that outlasts its TTL asks only in between.
            let isLong = ledger.update { $0.busyPercent == 100 && !$0.mustSucceed && $0.random.chance(percent: 15) }
            for _ in 0..<2 {
                try await clock.sleep(for: .milliseconds(below(isLong ? 1500 : 200)))
                ask()
            }
            try await last()
        } onCancel: {
            ledger.update { $0.validity.cancel(tenure) }
        }
    }

    private func complete(_ item: WorkItem, ttl: Duration) async throws {
        if item.attempt > 1 { ledger.update { _ = $0.reached.insert(.libraryItemRetaken) } }
        try await rely(on: .node(below: "/queue/claims"), item.lease, ttl: ttl)
        try await item.complete(with: [.increment("\(item.value)")])
        ledger.update { $0.settle("\(item.value)", at: 1) }
    }
}
