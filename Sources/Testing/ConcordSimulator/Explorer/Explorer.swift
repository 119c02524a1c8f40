package import ConcordRaft

/// The progress of a running exploration.
package struct ExplorerProgress: Sendable {
    package var states: Int
    package var depth: Int
    package var frontier: Int
    /// The memory used by the visited-state table and the frontiers.
    package var bytes: Int
}

package struct ExplorerReport: Sendable {
    package var states = 0
    /// The number of steps taken, including those that led to known states.
    package var transitions = 0
    /// The number of steps from the initial state to the farthest one.
    package var depth = 0
    /// Whether the state space within the limits was exhausted.
    package var isClosed = false
    /// The number of distinct single-member states.
    package var members = 0
    package var messages = 0
    /// The number of states that were cross-checked by replaying their path.
    package var replays = 0
    /// Named counts of notable events.
    package var counts: [(name: String, count: Int)] = []
    package var violation: ExplorerViolation?
}

/// A violated invariant and a shortest path to the violation.
package struct ExplorerViolation: Equatable, Sendable {
    package var rule: String
    package var steps: [ExplorerStep]
}

/// A bounded model checker for three Raft cores. It explores every order of deliveries, writes, crashes and timeouts
/// breadth first, and checks Raft's invariants in every state. It simplifies the following:
///
/// - **Time.** Clocks advance only in three steps, which may occur at any point: an election timer fires, the minimum
///   election timeout T elapses, or a heartbeat is due. See `Raft.digest` for the uses of time that this misses.
/// - **Pre-votes.** Unless `deliversPreVotes` is set, a member whose timer fires asks one peer, which has not heard
///   from a leader for T and responds immediately.
/// - **Heartbeats.** They are omitted unless the plan has read barriers, because the accompanying append already
///   identifies the leader.
/// - **Message order.** When a message is delivered ahead of earlier ones, those are either reordered (a limited number
///   of times) or lost (without limit).
/// - **The disk.** Writes are durable immediately, except in a limited number of slow steps.
///
/// Message loss needs no step: the message is simply never delivered. A crashed member restarts immediately, because it
/// looks down until its next step anyway. By symmetry, the first member always campaigns first, with the second
/// member's pre-vote.
package struct Explorer {
    package let settings: ExplorerSettings
    /// An additional invariant over the members' statuses, checked in every state.
    let extraRule: (@Sendable ([RaftStatus]) -> String?)?
    var interner = ExplorerInterner()
    private(set) var histories: [ExplorerHistory] = []
    private var historyNumbers: [ExplorerHistory: UInt32] = [:]
    private var replays = 0
    private var table = ExplorerVisitedStates()
    var counts = ExplorerCounts()
    /// The invariant that the last step violated, if any.
    var problem: String?
    private var lastCode = StepCode(.timeout, 0)

    package init(_ settings: ExplorerSettings, extraRule: (@Sendable ([RaftStatus]) -> String?)? = nil) {
        precondition(settings.isWithinBounds, "the explorer settings are out of bounds")
        self.settings = settings
        self.extraRule = extraRule
    }

    mutating func add(_ history: ExplorerHistory) -> UInt32 {
        if let known = historyNumbers[history] { return known }
        histories.append(history)
        historyNumbers[history] = UInt32(histories.count - 1)
        return UInt32(histories.count - 1)
    }

    mutating func firstState() -> ExplorerState {
        let members = ExplorerMember.configuration.members.map {
            interner.add(ExplorerMember(id: $0.id, forgetsVotes: settings.forgetsVotes))
        }
        let history = ExplorerHistory(
            committed: interner.add(log: []), leaders: Array(repeating: 0, count: settings.terms + 1))
        return ExplorerState(members: members, history: add(history))
    }

    /// - Parameter progress: called periodically; returning false stops the exploration.
    package mutating func run(progress: (ExplorerProgress) -> Bool = { _ in true }) -> ExplorerReport {
        var report = ExplorerReport()
        var level = ExplorerFrontier()
        let first = firstState()
        _ = table.insert(first.fingerprint, parent: 0, step: 0)
        level.append(first)
        var number: UInt32 = 0
        var next = ExplorerFrontier()
        search: while !level.isEmpty {
            var reader = level.reader()
            while let state = reader.next() {
                let found = expand(state, number: number, into: &next)
                report.transitions += found
                if problem != nil || table.count >= settings.statesMax { break search }
                number += 1
                if number & 0xFFFF == 0 {
                    let bytes = table.bytes + level.bytes + next.bytes
                    let frontier = table.count - Int(number)
                    let now = ExplorerProgress(
                        states: table.count, depth: report.depth, frontier: frontier, bytes: bytes)
                    if !progress(now) { break search }
                }
            }
            swap(&level, &next)
            next.removeAll()
            if !level.isEmpty { report.depth += 1 }
        }
        report.isClosed = level.isEmpty && problem == nil
        report.states = table.count
        report.members = interner.members.count
        report.messages = interner.messages.count
        report.replays = replays
        report.counts = counts.named
        if let problem {
            report.violation = ExplorerViolation(rule: problem, steps: path(to: number) + [describe(lastCode)])
        }
        return report
    }

    /// Takes every step that is possible in `state`.
    private mutating func expand(_ state: ExplorerState, number: UInt32, into next: inout ExplorerFrontier) -> Int {
        var taken = 0
        for code in steps(in: state) {
            lastCode = code
            guard let successor = take(code, in: state) else {
                if problem != nil { break }
                continue
            }
            taken += 1
            guard table.insert(successor.fingerprint, parent: number, step: code.rawValue) else { continue }
            problem = brokenRule(in: successor, changed: code.member) ?? replayMismatch(in: successor)
            if problem != nil { break }
            next.append(successor)
        }
        return taken
    }

    /// Periodically replays the path to a state. This tests the interner's assumption that members with equal digests
    /// behave identically.
    private mutating func replayMismatch(in state: ExplorerState) -> String? {
        guard let every = settings.replayEvery, table.count % every == 0 else { return nil }
        replays += 1
        let replay = Explorer.replay(path(to: UInt32(table.count - 1)), settings)
        return replay.digest == digest(of: state) ? nil : "explorer bug: a replay reached a different state"
    }

    private func path(to number: UInt32) -> [ExplorerStep] {
        table.path(to: number).map { describe(StepCode(rawValue: $0)) }
    }
}

/// The states at one depth, stored as length-prefixed sequences of 32-bit words.
struct ExplorerFrontier {
    private var words: [UInt32] = []

    var isEmpty: Bool { words.isEmpty }
    var bytes: Int { words.capacity * 4 }

    mutating func append(_ state: ExplorerState) {
        words.append(UInt32(state.words.count))
        words.append(contentsOf: state.words)
    }

    mutating func removeAll() {
        words.removeAll(keepingCapacity: true)
    }

    func reader() -> Reader { Reader(words: words) }

    struct Reader {
        fileprivate let words: [UInt32]
        private var position = 0

        fileprivate init(words: [UInt32]) {
            self.words = words
        }

        mutating func next() -> ExplorerState? {
            guard position < words.count else { return nil }
            let start = position + 1
            position = start + Int(words[position])
            return ExplorerState(words: words[start..<position])
        }
    }
}
