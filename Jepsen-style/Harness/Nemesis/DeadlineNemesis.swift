import ConcordChecker
import Foundation

/// Gives the calls of `library-register` short deadlines, often beside a frozen member. One more program waits for locks
/// with such deadlines, and lives on.
struct DeadlineNemesis: Nemesis {
    static let name = "deadlines"

    /// A program may lose this many calls in a row to a frozen member. A library needs to lose only one or two.
    private static let missesMax = 10

    func strike(_ context: FaultContext, _ random: inout RunRandom) throws -> InjectedFault? {
        guard let site = context.library, let waiter = try ImpatientWaiter(site, context, seed: random.next()) else {
            return nil
        }
        let cluster = context.cluster
        let isFirst = context.recorder.counts.faults[Self.name] == nil
        let freezes = cluster.addresses.count >= 3 && (isFirst || random.oneIn(2))
        let frozen = freezes ? [site.proxy(of: site.spareSeat)?.counts.lastMember ?? 0] : []
        let conditions = FaultConditions(down: frozen)
        site.deadlines.begin()
        // The first waits are abandoned at a member that answers.
        for _ in 0..<6 { try waiter.step() }
        frozen.forEach(cluster.pause)
        if freezes { context.recorder.noteStrike(hasEnded: false) }
        return InjectedFault(
            members: frozen,
            description: "calls have short deadlines" + (freezes ? ", and \(cluster.names(frozen)) is paused" : ""),
            duration: random.duration(2...3), conditions: conditions, sustain: waiter.step,
            heal: {
                context.judge.set(conditions, for: Self.name)
                if freezes { try judgeCalls(beside: frozen[0], site, waiter, context) }
                context.judge.set(nil, for: Self.name)
                let isStopped = frozen.allSatisfy(cluster.isStopped)
                let tally = site.deadlines.end()
                frozen.forEach(cluster.resume)
                if freezes {
                    context.recorder.noteStrike(hasEnded: true)
                    for _ in 0..<tally.recoveries { context.judge.note(.shortCalls) }
                }
                guard let waits = evidence("waits abandoned", try waiter.judgeLocks()), isStopped else { return nil }
                return evidence("calls abandoned", tally.abandoned - waiter.abandonedCount).map { "\($0), \(waits)" }
            })
    }

    /// Waits until each program whose calls fail has had a success. Failures count only while no other fault is active,
    /// and the other members answer the harness in half of the time that a call has.
    private func judgeCalls(beside frozen: Int, _ site: LibrarySite, _ waiter: ImpatientWaiter, _ context: FaultContext)
        throws
    {
        let others = context.cluster.addresses.enumerated().filter { $0.offset != frozen }.map(\.element.clientPort)
        let quick = Duration.milliseconds(CallerDeadlines.fair.lowerBound / 2)
        var counted: [Int: Int] = [:]
        try eventually(within: .seconds(20)) {
            let before = site.deadlines.tally.misses
            guard !before.isEmpty, context.judge.solitude != nil, !site.isBroken else { return true }
            try waiter.step()
            let isQuick = others.allSatisfy { ConcordTarget.probe(port: $0, bytes: 1, within: quick) }
            counted = site.deadlines.tally.misses.reduce(into: [:]) { sums, now in
                let added = isQuick ? now.value - before[now.key, default: 0] : 0
                sums[now.key] = min(now.value, counted[now.key, default: 0] + max(0, added))
            }
            guard let seat = counted.first(where: { $0.value > Self.missesMax })?.key else { return false }
            let problem =
                "the program in seat \(seat) lost more than \(Self.missesMax) short calls in a row while only "
                + "\(context.cluster.names([frozen])) was paused"
            context.judge.note(.shortCalls, problem: problem)
            return true
        }
    }
}

/// A program that asks in turn for a lock that the harness holds, and for a free one.
private final class ImpatientWaiter {
    /// A lease that is merely left to expire blocks its lock for longer than the harness waits.
    private static let ttl = FaultContext.comebackTime * 2

    private let site: LibrarySite
    private let context: FaultContext
    private let program: LibraryProcess
    private let heldLock: String
    private let lease: String
    private var random: RunRandom
    private var callsCount = 0
    private var abandonedLocks: Set<String> = []
    private(set) var abandonedCount = 0

    /// Fails if the program cannot take a lock even without a deadline, as during another fault.
    init?(_ site: LibrarySite, _ context: FaultContext, seed: UInt64) throws {
        let running = site.program(in: site.spareSeat).flatMap { $0.isKilled.isSet ? nil : $0 }
        heldLock = "/jobs/waits-\(String(seed, radix: 16))"
        guard let program = running ?? site.start(["client"], in: site.spareSeat),
            site.ask(Self.request(heldLock + "-first", deadline: nil), of: program).value != nil
        else { return nil }
        self.site = site
        self.context = context
        self.program = program
        random = RunRandom(seed: seed)
        let grant = try context.answer(to: .init("POST", "/v1/leases", json: .object(["ttl": .text("1h")])))
        lease = grant.document["lease"]?.text ?? ""
        try context.answer(to: .init("POST", "/v1/locks\(heldLock)", json: .object(["lease": .text(lease)])))
    }

    func step() throws {
        Thread.sleep(forTimeInterval: 0.01)
        guard !program.isKilled.isSet else { return }
        callsCount += 1
        let lock = callsCount % 3 == 1 ? heldLock : "\(heldLock)-\(callsCount)"
        let completion = site.deadlines.call(in: site.spareSeat, canSucceed: lock != heldLock, &random) {
            site.ask(Self.request(lock, deadline: $0), of: program)
        }
        if completion.value == nil {
            abandonedLocks.insert(lock)
            abandonedCount += 1
        } else if lock == heldLock {
            throw RecoveryFailure(message: "a program took the lock \(lock) while the harness held it")
        }
    }

    /// Releases the harness's lock, and requires that every lock whose wait was abandoned becomes free.
    /// - Returns: how many waits were abandoned.
    func judgeLocks() throws -> Int {
        try context.answer(to: .init("DELETE", "/v1/leases/\(lease)", headers: [("Idempotency-Key", "end-\(lease)")]))
        // Another fault may keep the library from revoking a lease.
        let time = FaultContext.comebackTime + (context.options.nemeses.count == 1 ? .zero : Self.ttl)
        var blocked = abandonedLocks.sorted()
        let areFree = context.waitInCalm(for: time, seats: [site.spareSeat]) {
            blocked.removeAll { lock in
                context.cluster.firstAnswer(to: "/v1/locks\(lock)").map { $0.document["holder"]?["lease"] == nil }
                    ?? false
            }
            return blocked.isEmpty
        }
        let problem = blocked.first.map { "an abandoned wait left \($0) blocked for \(time)" }
        context.judge.note(.abandonedWait, problem: areFree ? nil : problem)
        return abandonedCount
    }

    private static func request(_ lock: String, deadline: Int64?) -> HistoryValue {
        .object([
            "f": .text("lock"), "key": .text(lock), "value": .int(Int64(ttl / .milliseconds(1))),
            "deadline": deadline.map { .int($0) },
        ])
    }
}
