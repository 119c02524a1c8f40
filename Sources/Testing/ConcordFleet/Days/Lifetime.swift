import ConcordScripted

/// What must end by itself, or stay known, after minutes or days.
package enum TimedRule: CaseIterable, Sendable {
    case lease, evictedLease, ttlNode, token, previousSecret, message, retryRecord, lockWait, reportedCheck, writeDebt
    case pastState
    case deadMachine, partitionedMachines, stoppedMachines

    /// Panic is decided by all machines of a cluster, so a run has only one of these.
    static let ofMachines: [TimedRule] = [.deadMachine, .partitionedMachines, .stoppedMachines]
    static let repeatable = allCases.filter { !ofMachines.contains($0) }
}

/// Something that exists, with the times between which it must end.
final class Lifetime {
    /// What a change of leader does to the latest end.
    enum Timer {
        /// It stands still without a leader, and a restart of all members sets it back to the last entry.
        case clusterClock
        /// The same, but the leader logs the clock once a minute.
        case loggedClock
        /// A new leader may allow this long again.
        case leader(UInt64)
    }

    var rule: TimedRule
    let name: String
    /// Runs once the end has been seen.
    var then: () throws -> Void = {}
    private(set) var notBefore: UInt64 = 0
    private var dueBy: UInt64 = 0
    private var slack: UInt64 = 0
    private let timer: Timer
    private let exists: () throws -> Bool
    private var lookedAt: UInt64 = 0

    init(_ rule: TimedRule, _ name: String, _ timer: Timer = .clusterClock, exists: @escaping () throws -> Bool) {
        self.rule = rule
        self.name = name
        self.timer = timer
        self.exists = exists
    }

    /// - Parameter slack: how much later than due the end may show.
    func ends(from notBefore: UInt64, to dueBy: UInt64, slack: UInt64) {
        self.slack = slack
        self.notBefore = notBefore
        self.dueBy = dueBy + slack
    }

    func shorten(from notBefore: UInt64, to dueBy: UInt64) {
        self.notBefore = min(self.notBefore, notBefore)
        self.dueBy = min(self.dueBy, dueBy + slack)
    }

    /// The last look before the end leaves time for the looks at other things.
    var nextLook: UInt64 { lookedAt + 1000 < notBefore ? notBefore - 1000 : dueBy + 1 }

    /// - Returns: whether it has ended.
    func look(clock: () -> UInt64) throws -> Bool {
        lookedAt = clock()
        let exists = try exists()
        if exists, lookedAt > dueBy { throw Violation("\(name) should have ended \(lookedAt - dueBy) ms ago") }
        if !exists, clock() < notBefore { throw Violation("\(name) has ended \(notBefore - clock()) ms early") }
        return !exists
    }

    /// - Parameter lost: the time without a leader.
    /// - Parameter unlogged: the time since the last entry, if all members have forgotten it.
    func allowForNewLeader(now: UInt64, lost: UInt64, unlogged: UInt64) {
        switch timer {
        case .clusterClock: dueBy += lost + unlogged
        case .loggedClock: dueBy += lost + min(unlogged, Days.minute)
        case .leader(let again): dueBy = max(dueBy + lost, now + again + slack)
        }
    }
}
