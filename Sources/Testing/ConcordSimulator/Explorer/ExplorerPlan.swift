/// The bounds of an exploration. Within them, every order of events is explored.
package struct ExplorerSettings: Sendable {
    /// The highest term in which a member may campaign.
    package var terms = 2
    package var proposals = 0
    package var barriers = 0
    /// The limit on timer-driven heartbeat rounds. A new leader's first round does not count.
    package var heartbeats = 0
    package var crashes = 0
    /// The limit on duplicated messages.
    package var copies = 0
    /// The limit on election timeouts without an immediately granted pre-vote.
    package var timeouts = 0
    /// The limit on leaders stepping down within their term.
    package var resignations = 0
    /// The limit on leadership transfers. Transfers never time out in the explorer.
    package var transfers = 0
    /// The limit on steps that leave a member's writes in flight, or `nil` for no limit.
    package var slowWrites: Int? = 0
    /// The limit on messages that overtake earlier ones on the same link, or `nil` for no limit.
    package var reorderings: Int? = 0
    /// Whether pre-vote messages are delivered like all others. Otherwise a successful pre-vote is a single step.
    package var deliversPreVotes = false
    /// The exploration stops early after this many states.
    package var statesMax = 10_000_000
    /// Cross-checks every Nth state by replaying its whole path on fresh Raft cores.
    package var replayEvery: Int?
    /// Simulates a faulty disk that loses the vote in a crash, to test that the explorer finds the violation.
    package var forgetsVotes = false

    /// The maximum value of each limit.
    package static let limitMax = 15
    package static let statesMaxBound = 1_000_000_000

    package init() {}

    var isWithinBounds: Bool {
        let limits = [proposals, barriers, heartbeats, crashes, copies, timeouts, resignations, transfers]
        let limit = 0...ExplorerSettings.limitMax
        return (1...ExplorerSettings.limitMax).contains(terms) && limits.allSatisfy(limit.contains)
            && limit.contains(slowWrites ?? 0) && limit.contains(reorderings ?? 0) && replayEvery != 0
            && (1...ExplorerSettings.statesMaxBound).contains(statesMax)
    }
}

/// A named set of limits that targets one kind of fault. With all kinds enabled at once, millions of states cover only
/// two elections.
package struct ExplorerPlan: Sendable {
    package let name: String
    package let settings: ExplorerSettings

    private init(_ name: String, _ change: (inout ExplorerSettings) -> Void) {
        var settings = ExplorerSettings()
        change(&settings)
        self.name = name
        self.settings = settings
    }

    package static let all: [ExplorerPlan] = [
        ExplorerPlan("elections") { $0.terms = 3 },
        ExplorerPlan("replication") {
            $0.proposals = 1
            $0.heartbeats = 1
        },
        ExplorerPlan("reads") {
            $0.barriers = 1
            $0.resignations = 1
        },
        ExplorerPlan("transfers") {
            $0.proposals = 1
            $0.transfers = 1
        },
        ExplorerPlan("crashes") {
            $0.crashes = 1
            $0.slowWrites = 2
        },
        ExplorerPlan("disorder") {
            $0.proposals = 1
            $0.copies = 1
            $0.reorderings = 1
        },
        ExplorerPlan("everything") {
            $0.proposals = 1
            $0.barriers = 1
            $0.heartbeats = 1
            $0.crashes = 1
            $0.copies = 1
            $0.timeouts = 1
            $0.resignations = 1
            $0.transfers = 1
            $0.slowWrites = nil
            $0.reorderings = nil
            $0.deliversPreVotes = true
        },
    ]
}
