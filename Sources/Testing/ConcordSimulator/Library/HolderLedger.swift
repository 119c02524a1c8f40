import ConcordClient
import ConcordModel
import ConcordState

/// What the library has told the holders of leases, beside what the cluster has promised on the wire and in its log.
///
/// The library is no witness here. Times are the simulator's microseconds, which the programs' clocks follow exactly.
struct HolderLedger {
    /// What a body was given besides its lease.
    enum Right: Sendable {
        case lock(String, FencingToken)
        /// The ephemeral node of a permit, of shared or exclusive access, or of a queue's item.
        case node(below: String)

        var path: String {
            switch self {
            case .lock(let path, _), .node(let path): path
            }
        }
    }

    /// One run of a body.
    struct Tenure: Sendable {
        let process: String
        let lease: String
        let right: Right
        /// The body must be cancelled this long before its lease ends.
        let margin: UInt64
        let start: UInt64
        /// The body has had reason to rely on its right before this time.
        var end: UInt64
        var isCancelled = false
        var hasLeft = false
    }

    /// The library's timers have a resolution of a millisecond.
    private static let timerMicroseconds: UInt64 = 2000

    private(set) var tenures: [Tenure] = []
    private(set) var problems: [String] = []
    private(set) var reached: Set<Sometimes> = []
    /// For each lease, the latest time at which an acknowledged grant or renewal was seen on its way, plus the TTL.
    private var promises: [String: UInt64] = [:]
    /// When each grant was first seen. The answer to a repetition may be that of the first attempt.
    private var firstAttempts: [String: UInt64] = [:]

    // MARK: The wire

    /// Returns the time from which an answer to this attempt may count.
    mutating func start(ofGrant id: String, seenAt time: UInt64) -> UInt64 {
        let first = firstAttempts[id] ?? time
        firstAttempts[id] = first
        return first
    }

    mutating func promise(_ lease: String, until end: UInt64) { promises[lease] = max(promises[lease] ?? 0, end) }

    // MARK: The bodies

    /// - Returns: the number of the tenure.
    mutating func begin(_ right: Right, under lease: String, ttl: Duration, in process: String, at time: UInt64) -> Int
    {
        tenures.append(
            Tenure(
                process: process, lease: lease, right: right, margin: ttl.wholeMicroseconds / 5, start: time, end: time)
        )
        return tenures.count - 1
    }

    /// The lease has just said that it lasts this long.
    mutating func claim(_ remaining: Duration, for number: Int, at time: UInt64) {
        guard remaining > .zero else { return }
        let (lease, left) = (tenures[number].lease, remaining.wholeMicroseconds)
        let promise = promises[lease] ?? 0
        if time + left > promise {
            problems.append("the lease \(lease) claims to last until \(time + left) µs, but was promised \(promise) µs")
        }
        // The cluster must also allow for a client whose clock is 1 % slow.
        tenures[number].end = max(tenures[number].end, time + left + left / 100)
    }

    mutating func cancel(_ number: Int) {
        tenures[number].isCancelled = true
        reached.insert(.libraryBodyCancelled)
    }

    mutating func end(_ number: Int, at time: UInt64) {
        tenures[number].hasLeft = true
        tenures[number].end = min(tenures[number].end, time)
    }

    /// A body that still runs relies on its right. Call this when all tasks have done what was due.
    mutating func checkBodies(at time: UInt64, frozen: Set<String>) {
        for (number, tenure) in tenures.enumerated()
        where !tenure.hasLeft && !tenure.isCancelled && !frozen.contains(tenure.process) {
            tenures[number].end = max(tenure.end, time)
            let promise = promises[tenure.lease] ?? 0
            guard time + tenure.margin > promise + HolderLedger.timerMicroseconds else { continue }
            problems.append("\(tenure) is not cancelled, although its lease was promised only until \(promise) µs")
        }
    }
}

extension HolderLedger.Tenure: CustomStringConvertible {
    var description: String { "the holder of \(right) in \(process) under the lease \(lease) since \(start) µs" }

    fileprivate func isBacked(by state: StateMachine) -> Bool {
        guard let id = UInt64(lease, radix: 16).map({ LeaseID($0) }) else { return false }
        switch right {
        case .lock(let path, let token):
            let holder = state.lockView(Key(text: path)).holder
            return holder?.lease == id && holder?.token.rawValue == UInt64(token.rawValue)
        case .node(let parent):
            return state.leaseView(id, withOwned: true)?.nodes.contains { $0.isBelow(Key(text: parent)) } == true
        }
    }
}

extension ClusterSimulation {
    /// Every committed state during a tenure must have its lease with its lock or node.
    func checkCommittedStates(during tenures: [HolderLedger.Tenure]) {
        guard plan.hasTrueClocks else { return }
        var open = tenures.filter { $0.end > $0.start }
        var current = (state: StateMachine(), since: UInt64(0))
        func check(until end: UInt64) {
            open.removeAll { $0.end <= current.since }
            guard problems.isEmpty, let wrong = open.first(where: { $0.start < end && !$0.isBacked(by: current.state) })
            else { return }
            problem("\(wrong) is valid until \(wrong.end) µs, but not in the state committed at \(current.since) µs")
        }
        forEachCommittedCommand { committed, state in
            let time = committedAt(committed.index)
            check(until: time)
            current = (state, time)
        }
        check(until: .max)
    }
}

extension Duration {
    var wholeMicroseconds: UInt64 {
        UInt64(components.seconds * 1_000_000 + components.attoseconds / 1_000_000_000_000)
    }
}
